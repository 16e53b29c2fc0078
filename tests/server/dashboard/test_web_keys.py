"""Keys in Chromium: people join, log in and out, and take their key to another device."""

import json
import os
import re
import shutil
import subprocess
from base64 import b64decode, b64encode
from pathlib import Path
from urllib.parse import quote

import msgspec
import pytest
from nacl.public import PrivateKey
from support.http_app import SECRET
from support.world import World

from workloadmanager.client.key_files import KeyFile
from workloadmanager.server import Gedis, Http
from workloadmanager.signing import Key

from .browsers import READER, browser, download, expect, findings, join, open_page, read_code, script

__all__ = ["browser", "open_page"]
pytestmark = pytest.mark.browser

NAME = "Zoë Ünal"
CAMERA = """
navigator.mediaDevices.getUserMedia = async () => document.querySelector("#seen").captureStream();
window.BarcodeDetector = class {
  async detect(video) {
    const canvas = new OffscreenCanvas(video.videoWidth, video.videoHeight), context = canvas.getContext("2d");
    context.drawImage(video, 0, 0);
    const {data, width, height} = context.getImageData(0, 0, canvas.width, canvas.height);
    const found = jsQR(data, width, height);
    return found ? [{rawValue: found.data}] : [];
  }
};"""
"""A camera that sees the element ``seen``, and what reads codes on phones."""
FIREFOX_129 = """
const {put} = IDBObjectStore.prototype;
IDBObjectStore.prototype.put = function (value, name) {
  if ([value, ...Object.values(value)].some(each => each instanceof CryptoKey))
    throw new DOMException("The object could not be cloned.", "DataCloneError");
  return put.call(this, value, name);
};
crypto.subtle.exportKey = async () => { throw new DOMException("The operation failed.", "OperationError"); };"""
"""What the oldest Firefox of the manual cannot do with a key that was made of a seed: store it, and export it."""
STORE_AS_RELEASED = """async ([seed, name, of]) => {
  const key = await crypto.subtle.importKey("pkcs8", bytes(PKCS8 + seed), "Ed25519", true, ["sign"]);
  await keys("readwrite", all => all.put({key, of}, name));
}"""


@pytest.fixture(scope="module")
def world():
    """A grid where everybody has to log in."""
    closed = Gedis(listen=(), closed=True, secrets={"operator": SECRET})
    http = Http(listen="127.0.0.1:0", contact="hello@club.example")
    with World(settings={"http": http, "gedis": closed}) as shared:
        yield shared


@pytest.fixture
def device(world, open_page):
    """Open the dashboard in a browser of its own, as on another device."""

    def opened(path="/", width=390):
        page = open_page(world.manager.addresses[0], path, width=width)
        page.on("dialog", lambda dialog: dialog.accept())
        return page

    return opened


def test_a_new_customer_joins_with_a_name_and_logs_out_and_in(world, device):
    """The key never leaves the browser, except in the file."""
    page = device("/reservations")
    page.get_by_label("New here?").fill("alice.3bot")
    page.get_by_role("button", name="Join").click()
    expect(page.locator("#problem")).to_contain_text("Somebody has this name already.")
    file = json.loads(join(page, NAME))
    assert Key.from_hex(file["seed"]).public_key == world.manager.phonebook.find(NAME).pubkey
    page.get_by_role("link", name="Continue").click()
    page.wait_for_url("**/reservations")
    page.get_by_role("link", name="account").click()
    expect(page.get_by_role("heading", name=f"You are {NAME}")).to_be_visible()
    page.get_by_role("button", name="Log out").click()
    page.get_by_role("button", name=f"Log in as {NAME}").click()
    expect(page.get_by_role("heading", name="Your apps")).to_be_visible()
    assert not [each for each in page.sent if file["seed"] in each]
    page.get_by_role("link", name="account").click()
    page.get_by_role("button", name=f"Remove the key of {NAME}").click()
    expect(page.locator("#keys")).to_be_hidden()
    page.get_by_role("button", name="Log out").click()
    expect(page.get_by_role("button", name="Join")).to_be_visible()


@pytest.mark.long
def test_joining_goes_on_only_when_the_key_was_saved(device):
    """Also after a reload. The browser is asked to keep its storage."""
    page = device("")
    page.add_init_script("navigator.storage.persist = async () => { window.asked = true; }")
    page.goto("/")
    assert findings(page) == []
    page.get_by_label("New here?").fill("Edith")
    page.get_by_role("button", name="Join").click()
    expect(page.get_by_text("Safari may delete it after a week")).to_be_visible()
    expect(page.get_by_role("link", name="Continue")).to_be_hidden()
    assert page.evaluate("window.asked")
    page.goto("/apps")
    page.get_by_role("button", name="Log in as Edith").click()
    assert json.loads(download(page))["name"] == "Edith"
    expect(page.get_by_role("link", name="Continue")).to_be_focused()
    assert findings(page) == []
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", name="Your apps")).to_be_visible()


@pytest.mark.long
def test_who_lost_her_browser_and_types_her_name_is_led_to_her_key_file(device, tmp_path):
    file = tmp_path / "Joan.key"
    file.write_text(join(device(), "Joan"), encoding="utf-8")
    page = device()
    page.get_by_label("New here?").fill("Joan")
    page.get_by_role("button", name="Join").click()
    expect(page.locator("#problem")).to_contain_text("Is it you? Log in with your key file.")
    expect(page.locator("#lost").get_by_text("hello@club.example")).to_be_visible()
    page.get_by_role("link", name="Log in with your key file").click()
    expect(page.get_by_label("Your name")).to_be_visible()
    assert findings(page) == []
    page.get_by_label("File…").set_input_files(file)
    expect(page.get_by_role("heading", name="Your apps")).to_be_visible()


@pytest.mark.long
def test_a_browser_that_can_neither_store_nor_export_its_keys_joins_and_logs_in_again(world, device):
    page = device("")
    page.add_init_script(FIREFOX_129)
    page.goto("/login")
    file = json.loads(join(page, "Nina"))
    assert Key.from_hex(file["seed"]).public_key == world.manager.phonebook.find("Nina").pubkey
    page.context.clear_cookies()
    page.goto("/login")
    page.get_by_role("button", name="Log in as Nina").click()
    expect(page.get_by_role("heading", name="Your apps")).to_be_visible()


def test_a_key_that_a_released_version_stored_logs_in_and_gives_its_file(world, device):
    page, key = device("/login"), world.bob.key
    page.evaluate(STORE_AS_RELEASED, [key.seed_hex(), key.public_key, "bob.3bot"])
    page.reload()
    page.get_by_role("button", name="Log in as bob.3bot").click()
    page.get_by_role("link", name="account").click()
    page.get_by_role("button", name="Show… the key of bob.3bot").click()
    assert json.loads(download(page))["seed"] == key.seed_hex()


@pytest.mark.long
def test_a_phone_logs_in_with_the_code_that_another_browser_shows(device):
    """Its own camera opens a link, which logs nobody in without a click, and is gone from the address at once."""
    first = device("/", width=1440)
    join(first, "Ada")
    first.goto("/account")
    first.get_by_role("button", name="Show… the key of Ada").click()
    expect(first.locator("#shown")).to_be_visible()
    assert findings(first) == []
    link = read_code(first)
    phone = device(link)
    expect(phone.get_by_label("Your name")).to_have_value("Ada")
    assert "#" not in phone.url
    phone.locator("#add-key").get_by_role("button", name="Log in").click()
    expect(phone.get_by_role("heading", name="Your apps")).to_be_visible()
    seed = re.search("key=([0-9a-f]{64})", link)[1]
    assert not [each for each in phone.sent if seed in each.partition("#")[0] + each.partition(" ")[2]]


@pytest.mark.long
def test_the_camera_reads_a_code_on_the_page_that_asks_for_a_key(device):
    first = device()
    join(first, "Grace")
    picture = first.evaluate("""() => {
        const {width, height} = document.querySelector("#shown canvas");
        const {data} = document.querySelector("#shown canvas").getContext("2d").getImageData(0, 0, width, height);
        return {width, height, data: [...data]};
    }""")
    phone = device("/login")
    phone.add_init_script(f"{script(*READER)};{CAMERA}")
    phone.reload()
    phone.evaluate(
        """async ({width, height, data}) => {
            const seen = Object.assign(document.createElement("canvas"), {id: "seen", width: 400, height: 400});
            const image = await createImageBitmap(new ImageData(new Uint8ClampedArray(data), width, height));
            const context = seen.getContext("2d");
            document.body.append(seen);
            context.imageSmoothingEnabled = false;
            setInterval(() => {
                context.fillStyle = "white";
                context.fillRect(0, 0, 400, 400);
                context.drawImage(image, 20, 20, 360, 360);
            }, 50);
        }""",
        picture,
    )
    phone.get_by_text("Log in with a key of another device").click()
    phone.get_by_role("button", name="Scan…").click()
    phone.wait_for_url("**/apps")


@pytest.mark.long
def test_the_file_of_a_key_logs_in_on_another_device_and_works_in_a_terminal(device, tmp_path):
    file = tmp_path / "mary.key"
    file.write_text(join(device(), "Mary"), encoding="utf-8")
    file.chmod(0o600)
    page = device("/login?next=/nodes")
    page.get_by_text("Log in with a key of another device").click()
    page.get_by_label("File…").set_input_files(file)
    page.wait_for_url("**/nodes")
    program = [shutil.which("workloadmanager") or str(Path(os.sys.executable).with_name("workloadmanager")), "--keys"]
    subprocess.run([*program, tmp_path / "keys", "key", "import", "mary", file], check=True, capture_output=True)


def test_a_key_file_of_the_command_line_logs_in_with_its_passphrase(world, device, tmp_path):
    file = tmp_path / "alice.key"
    words = "grüße #1"
    locked = KeyFile.of("alice.3bot", world.alice.key, passphrase=words)
    file.write_bytes(msgspec.json.format(msgspec.json.encode(locked)))
    page = device("/login?next=/nodes")
    page.get_by_text("Log in with a key of another device").click()
    expect(page.get_by_label("Its passphrase")).to_be_hidden()
    page.get_by_label("File…").set_input_files(file)
    page.get_by_label("Its passphrase").fill("wrong")
    page.keyboard.press("Enter")
    expect(page.locator("#problem")).to_contain_text("This is not the passphrase")
    page.get_by_label("Its passphrase").fill(words)
    page.keyboard.press("Enter")
    page.wait_for_url("**/nodes")


@pytest.mark.long
def test_a_wrong_key_says_so_in_plain_words(device):
    page = device("/login")
    page.get_by_text("Log in with a key of another device").click()
    for name, seed, problem in (
        ("alice.3bot", "00" * 32, "This is not the key of alice.3bot."),
        ("nobody", "00" * 32, "This is not the key of nobody."),
        ("alice.3bot", "secret", "A key has 64 letters and digits: 0 to 9, and a to f."),
    ):
        page.get_by_label("Your name").fill(name)
        page.get_by_role("textbox", name="Your key").fill(seed)
        page.locator("#add-key").get_by_role("button", name="Log in").click()
        expect(page.locator("#problem")).to_have_text(problem)


@pytest.mark.long
def test_a_session_that_ends_while_somebody_orders_loses_nothing(device):
    """The form stays as it is, and the key that signs the order logs in again."""
    page = device("/order")
    join(page, "Radia")
    page.get_by_role("link", name="Continue").click()
    page.get_by_label("Name", exact=True).fill("Choir")
    page.context.clear_cookies()
    page.get_by_text("More volumes, databases").click()
    page.get_by_role("button", name="Add a volume").click()
    expect(page.get_by_text("You are logged out.")).to_be_attached()
    page.get_by_role("button", name="Review the order").click()
    expect(page.get_by_text("Log in to go on with your order.")).to_be_visible()
    expect(page.get_by_label("Your secret")).to_be_hidden()  # only a login with a key keeps the order
    page.get_by_role("button", name="Log in as Radia").click()
    expect(page.get_by_role("heading", name="Order this?")).to_be_visible()
    page.context.clear_cookies()
    page.get_by_role("button", name="Sign the order").click()
    expect(page.get_by_role("heading", name="Choir")).to_be_visible()
    expect(page.get_by_role("link", name="Cancel…")).to_be_visible()


@pytest.mark.long
def test_who_orders_in_the_browser_has_a_file_whose_private_key_nobody_else_saw(world, device):
    """The page of the customer's device has it, also as a code for a phone."""
    machines = {world.north: world.frank, world.south: world.grace, world.named: world.frank}
    for number, machine in enumerate(machines, 1):
        public = {"master": "eth0", "ipv4": f"192.0.2.{number}/24"}
        world.call("nodes_set_public_iface", node_id=machine.node_id, public=public)
    page = device("/order")
    join(page, "Hedy")
    page.get_by_role("link", name="Continue").click()
    page.get_by_label("Name", exact=True).fill("Choir")
    page.get_by_label("Image").fill("https://hub.example/shop.flist")
    page.get_by_role("button", name="Review the order").click()
    page.get_by_role("button", name="Sign the order").click()
    page.wait_for_url("**/reservations/*")
    expect(page.locator("#live")).to_have_text("live")
    (made,) = world.manager.reservation_list(customer_tid=world.manager.phonebook.find("Hedy").id).reservations
    (node_id,) = {workload.node_id for workload in world.status(made).workloads}
    (machine,) = (each for each in machines if each.node_id == node_id)
    world.sign(made, "farmer", machines[machine])
    for workload in world.status(made).workloads:
        world.report(workload.workload_id, machine)
    page.get_by_role("region", name="Devices").get_by_role("link", name="First device").click()
    file = download(page)
    assert read_code(page) == file
    private = re.search("PrivateKey = (\\S+)", file)[1]
    (peer,) = made.data_reservation.networks[0].network_resources[0].peers
    assert b64encode(bytes(PrivateKey(b64decode(private)).public_key)).decode() == peer.public_key
    assert not [each for each in page.sent if private in each or quote(private, safe="") in each]
