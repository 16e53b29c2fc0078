"""A customer changes an app, rolls it back and adds devices, on pages that end in one review."""

import base64
import json
from urllib.parse import quote

import pytest
from support.revisions import container

from workloadmanager.signing import unseal

from ..choir import COMPOSE, Choir, sign_review
from .steps import CHANGE, DEVICE, ROLLBACK, app, choir, inputs, shown, submit, touched, wrong

__all__ = ["app", "choir", "submit"]

PHONE, LAPTOP = (base64.b64encode(bytes([number]) * 32).decode() for number in (251, 7))


def add(app, submit, name, key):
    """Add a device."""
    return sign_review(app, submit(DEVICE, {"name": name, "public_key": key}))


def path_of(key):
    """The page of a device."""
    return f"{DEVICE}?key={quote(key, safe='')}"


def test_the_form_has_what_runs_and_the_review_only_what_differs_with_its_price(new_world, choir, submit):
    web, disk = choir.number("web"), choir.number("uploads")
    form = inputs(submit(CHANGE))
    assert (form[f"image-{web}"], form[f"address-{web}-1"]) == ("registry.example/songbook:2.4", "choir.gw.example")
    typed = {f"image-{web}": " registry.example/songbook:2.5 ", f"size-{disk}": "10"}
    typed |= {f"memory-{web}": str(float(form[f"memory-{web}"]) + 1.5).replace(".", ",")}
    before = new_world.content()
    page = submit(CHANGE, form | typed | {f"secrets-{web}": "TOKEN=\r\nMODE\r\nMAIL=pass wörd\r\n"})
    for fragment in (
        "Change choir? From revision 1 to revision 2.",
        "web restarts Image registry.example/songbook:2.4 → registry.example/songbook: 2.5",
        "Sealed variable MAIL added",
        "volume uploads cannot shrink again Size 5 GiB → 10 GiB",
        "The rest stays: db, the public name, the devices and the end",
        "You pay frank.3bot once 2.00 EUR",
        "You now frank.3bot when the payment arrives",
    ):
        assert fragment in shown(page)
    assert ("postgres" in shown(page), "wörd" in page.response.text, new_world.content()) == (False, False, before)
    reply = sign_review(choir, page)
    assert sorted(touched(reply)) == ["flist", "memory", "secret_environment.MAIL", "size"]
    choir.answer("change-paid", new_world.frank)
    sealed = next(each for each in choir.text()["containers"] if each["workload_id"] == web)["secret_environment"]
    assert unseal(new_world.north.key, sealed["MAIL"]) == "pass wörd"


@pytest.mark.usefixtures("app")
def test_the_new_price_is_that_of_an_extension_afterwards(submit):
    assert "After that, 30 days cost 3.00 EUR instead of 1.00 EUR." in submit(CHANGE, size_2="30")


def test_correcting_an_image_that_never_started_costs_nothing_and_needs_no_farmer(app, submit):
    app.change(app.edited(4, flist="docker://docker.io/library/ngnix:1.27"))
    app.work("error", "there is no such image")
    assert "It failed: there is no such image" in submit(CHANGE)
    page = submit(CHANGE, image_4="nginx:1.27")
    assert "web starts Image ngnix:1.27 → nginx:1.27" in page
    assert ("Nothing to pay" in page, "frank" in shown(page), "old one" in page) == (True, False, False)
    reply = sign_review(app, page)
    assert (reply.outcome, reply.prices, touched(reply)) == ("starting", [], ["flist"])


def test_what_the_form_does_not_show_stays_exactly_as_it_is(app, submit):
    environment = {"MODE": "plain", "KEY": "two\nlines", "PAD": " x"}
    draft = app.edited(4, environment=environment, capacity={"cpu": 1, "memory": 1001}) | {"ticket": {"id": 7}}
    draft["options"][2] |= {"command": ["sh", "-c", "a\nb"], "millicores": 250, "user": "www", "attempt": 2}
    app.change(draft)
    form = submit(CHANGE)
    assert "stay as they are: KEY, PAD" in form
    untouched = inputs(form) | {"command-4": "sh -c 'a\r\nb'", "variables-4": "MODE=plain\r\n"}
    assert "Nothing differs" in submit(CHANGE, untouched)
    reply = sign_review(app, submit(CHANGE, untouched | {"variables-4": "MODE=fancy"}))
    assert (touched(reply), app.draft()["ticket"]) == (["environment.MODE"], {"id": 7})
    assert app.draft()["options"][2] == draft["options"][2]


def test_cores_and_commands_change_and_go_back_to_those_of_the_image(app, submit):
    sign_review(app, submit(CHANGE, cpu_4="0,5", command_4="serve 'a b'"))
    assert app.draft()["options"][2] == {
        "workload_id": 4,
        "name": "web",
        "millicores": 500,
        "command": ["serve", "a b"],
    }
    sign_review(app, submit(CHANGE, cpu_4="1", command_4=""))
    assert app.draft()["options"][2] == {"workload_id": 4, "name": "web"}


def test_a_later_up_changes_only_what_its_file_says_otherwise(new_world, choir, submit):
    web, disk = choir.number("web"), choir.number("uploads")
    sign_review(choir, submit(CHANGE, {f"image-{web}": "registry.example/songbook:2.5", f"cpu-{web}": "0.25"}))
    add(choir, submit, "Phone", PHONE)
    newer = COMPOSE.replace("2.4", "2.5")
    assert (choir.up(), choir.up(newer)) == (["flist"], [])
    sign_review(choir, submit(CHANGE, {f"secrets-{web}": "TOKEN=second\nMODE=", f"size-{disk}": "5"}))
    assert (choir.up(newer, value=""), choir.up(newer)) == ([], ["secret_environment.TOKEN"])
    choir.file(COMPOSE).revise(choir.customer, 1).sign(new_world.manager, choir.customer)
    assert [each["name"] for each in choir.text()["devices"]] == ["Phone"]


def test_a_new_password_survives_the_way_back_to_the_form_without_being_shown(new_world, app, submit):
    back = submit(CHANGE, inputs(submit(CHANGE, secrets_4="TOKEN=hunter2")) | {"do": "change"})
    assert ("Typed anew: TOKEN" in back, "hunter2" in back.response.text) == (True, False)
    sign_review(app, submit(CHANGE, inputs(back), secrets_4="TOKEN="))
    assert unseal(new_world.north.key, app.draft()["containers"][1]["secret_environment"]["TOKEN"]) == "hunter2"
    assert "Sealed variable TOKEN removed" in submit(CHANGE, secrets_4="")


def test_a_sealed_command_stays_and_a_sealed_login_goes_to_no_other_registry(app, submit):
    draft = app.draft()
    draft["options"][2] |= {"sealed": "ab" * 60}
    app.change(draft)
    assert "Its command may be sealed" in submit(CHANGE)
    assert "Nothing differs" in submit(CHANGE, command_4="serve")
    assert wrong(submit(CHANGE, image_4="other.example/web:1")) == ["image-4"]
    assert touched(sign_review(app, submit(CHANGE, image_4="registry.example/web:2"))) == ["flist"]


def test_a_corrected_port_starts_the_service_anew_that_waits_for_the_wrong_one(new_world, choir, submit):
    web = choir.number("web")
    assert "attempt" not in touched(sign_review(choir, submit(CHANGE, {f"port-{web}-1": "8080"})))
    choir.work()
    new_world.report(f"1-{web}", new_world.north, "error", message="it does not listen on its published port 8080")
    assert "attempt" in touched(sign_review(choir, submit(CHANGE, {f"port-{web}-1": "80"})))


@pytest.mark.usefixtures("app")
def test_each_error_is_reported_at_its_field(submit):
    typed = {"image-4": "NGINX", "cpu-4": "0", "memory-4": "much", "command-4": "a | b", "variables-4": "MODE"}
    typed |= {"secrets-4": "NEW=", "secrets-3": "A=b", "variables-3": "A=c", "size-2": "9"}
    assert sorted(wrong(submit(CHANGE, typed))) == sorted(typed.keys() - {"variables-3"})


def test_web_addresses_are_added_moved_and_taken_away(new_world, choir, submit):
    web, db = choir.number("web"), choir.number("db")
    assert wrong(submit(CHANGE, {f"address-{db}-1": "Choir", f"port-{db}-1": "80"})) == [f"address-{db}-1"]
    assert wrong(submit(CHANGE, {f"address-{db}-1": "a b", f"port-{db}-1": "99999"})) == [
        f"address-{db}-1",
        f"port-{db}-1",
    ]
    page = submit(CHANGE, {f"port-{web}-1": "8000", f"address-{web}-2": "https://Band/", f"port-{web}-2": "81"})
    assert "https://band.gw.example: port 81" in page
    sign_review(choir, page)
    choir.answer("change-paid", new_world.frank)
    sign_review(choir, submit(CHANGE, {f"address-{web}-2": ""}))
    assert [(each["name"], each["port"]) for each in choir.text()["publish"]] == [("choir.gw.example", 8000)]


def test_a_form_of_an_earlier_version_undoes_nothing(app, submit):
    form = inputs(submit(CHANGE))
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    page = submit(CHANGE, form | {"size-2": "20"})
    assert ("changed meanwhile" in page, inputs(page)["image-4"]) == (True, "registry.example/web:2")


def test_the_review_says_which_version_it_replaces(app, submit):
    app.change(app.edited(2, size=30))
    page = submit(CHANGE, size_2="10")
    assert ("It replaces revision 2" in page, "Nothing differs from what runs" in page) == (True, True)
    sign_review(app, page)
    assert app.status().waiting == 0


def test_only_its_customer_changes_an_app_and_only_while_it_runs(new_world, app, submit):
    for path in (CHANGE, ROLLBACK, DEVICE, path_of(PHONE)):
        assert "web:1" not in submit(path, who="mallory", status=403)
    new_world.sign(app.reservation, "delete", new_world.alice)
    assert "has ended" in submit(CHANGE, status=409)


def test_the_review_names_the_data_that_a_new_image_would_not_find(new_world, submit):
    choir = Choir(new_world)
    choir.change(choir.edited(choir.number("db"), flist="docker://docker.io/library/postgres:16"))
    choir.work(image_volumes=["/var/lib/postgresql/data"])
    field = f"image-{choir.number('db')}"
    page = submit(CHANGE, inputs(submit(CHANGE)) | {field: "postgres:18"})
    assert "The data of db in /var/lib/postgresql/data goes out of sight" in page
    assert "Sign, and go on without that data" in page
    assert "out of sight" not in submit(CHANGE, inputs(submit(CHANGE)) | {field: "postgres:16.4"})


def test_rolling_back_offers_the_last_version_that_ran_and_keeps_volumes(new_world, app, submit):
    assert "no earlier revision" in submit(ROLLBACK)
    for tag, state in (("2", "ok"), ("3", "error"), ("4", "ok")):
        app.change(app.edited(4, flist=f"docker://registry.example/web:{tag}"))
        app.work(state)
    app.change(app.edited(2, size=30))
    app.answer("change-paid", new_world.frank)
    page = submit(f"{ROLLBACK}?to=2")
    assert [mark["value"] for _, mark in page.elements if "checked" in mark] == ["2"]
    assert ("Revision 3 failed" in page, "Data is not rolled back" in page) == (True, True)
    assert ("run or wait already" in submit(ROLLBACK, to="4"), "Choose one" in submit(ROLLBACK, to="9")) == (True, True)
    page = submit(ROLLBACK, to="2")
    assert ("with the services of revision 2" in page, "Data is not rolled back" in page) == (True, True)
    assert touched(sign_review(app, page)) == ["flist"]
    assert (app.draft()["containers"][1]["flist"][-5:], app.draft()["volumes"][0]["size"]) == ("web:2", 30)


def test_rolling_back_deletes_no_data(new_world, app, submit):
    draft = app.draft()
    draft["containers"].append(container(new_world, 5, "cache:1"))
    app.change(draft)
    app.answer("change-paid", new_world.frank)
    app.work(image_volumes=["/var/cache"])
    assert "Going back would delete that data" in submit(ROLLBACK, to="1")


def test_each_device_gets_an_address_of_its_own_and_a_way_through_the_gateway(choir, submit):
    first = choir.text()["networks"]
    page = submit(DEVICE, {"name": " <b>Nadia's  电话 ", "public_key": PHONE})
    assert "Devices nothing restarts Device <b>Nadia's 电话 added" in page
    assert ("Nothing to pay" in page, "who can connect" in shown(page).lower()) == (True, False)
    sign_review(choir, page)
    add(choir, submit, "Laptop", LAPTOP)
    gateway, hidden = choir.text()["networks"][0]["network_resources"]
    ways = [text for peer in gateway["peers"] for text in peer["allowed_iprange"]]
    assert (len(ways), len(set(ways))) == (8, 8)
    (hub,) = hidden["peers"]
    assert {*ways[2:]} <= {*hub["allowed_iprange"]}
    file = next(mark["data-file"] for _, mark in submit(path_of(LAPTOP)).elements if "data-file" in mark)
    assert f"PrivateKey = \nAddress = {ways[7]}, {ways[6]}\n" in file
    assert (f"Endpoint = 192.0.2.7:{gateway['wireguard_listen_port']}" in file, hidden["iprange"] in file) == (
        True,
        True,
    )
    for key in (PHONE, LAPTOP):
        sign_review(choir, submit(path_of(key), do="review"))
    assert (choir.text()["networks"], "devices" in choir.text()) == (first, False)
    submit(path_of(PHONE), status=404)


def test_a_device_needs_a_name_of_its_own_and_a_key(choir, submit):
    add(choir, submit, "Phone", PHONE)
    for name in ("  ", "PHONE", "x" * 61):
        assert wrong(submit(DEVICE, {"name": name, "public_key": LAPTOP})) == ["name"]
    assert "added already" in submit(DEVICE, {"name": "Laptop", "public_key": PHONE})
    assert "has no key" in submit(DEVICE, {"name": "Laptop", "public_key": ""})
    assert "not a WireGuard key" in submit(DEVICE, {"name": "Laptop", "public_key": "abc"})


@pytest.mark.usefixtures("app")
def test_the_page_says_if_no_device_can_reach_the_network(submit):
    page = submit(DEVICE)
    assert ("No machine of its network has an address" in page, inputs(page)) == (True, {})


def test_co_signers_sign_devices_and_no_later_version_loses_one(new_world, submit):
    order = f"signing_request_provision: {{signers: [{new_world.alice.tid}, {new_world.bob.tid}], quorum_min: 0}}\n"
    order += (
        f"signing_request_delete: {{signers: [{new_world.bob.tid}]}}\ncontainers: [{{name: web, flist: 'nginx:1'}}]\n"
    )
    choir = Choir(new_world, order)
    written = f"{order}networks: {json.dumps([choir.text()['networks'][0] | {'farmer_tid': new_world.frank.tid}])}"
    assert "bob.3bot as co-signer" in submit(DEVICE, {"name": "Phone", "public_key": PHONE})
    add(choir, submit, "Phone", PHONE)
    assert "Its file works once everybody has signed revision 2" in submit(path_of(PHONE))
    assert choir.up(order) == []
    add(choir, submit, "Laptop", LAPTOP)
    asked = shown(submit("/reservations/1/sign", who="bob"))
    assert ("Device Phone added" in asked, f"Device Laptop added Its key {LAPTOP}" in asked) == (True, True)
    choir.answer("change", new_world.bob)
    assert (choir.up(order), choir.up(written)) == ([], [])
    sign_review(choir, submit(CHANGE, {f"image-{choir.number('web')}": "nginx:2"}))
    choir.answer("change", new_world.bob)
    assert touched(sign_review(choir, submit(ROLLBACK, to="1"))) == ["flist"]


def test_more_than_the_machine_has_is_refused_in_the_form(choir, submit):
    field = f"memory-{choir.number('web')}"
    assert field in wrong(submit(CHANGE, {field: "64 GB"}))


def test_a_stopped_app_says_so_and_stays_stopped_through_a_change(submit, app):
    assert "app Running" in submit("/reservations/1")
    draft = app.draft()
    for options in draft["options"][1:]:
        options["stopped"] = True
    app.change(draft)
    app.work(stopped=True)
    page = submit("/reservations/1")
    assert "app Stopped" in page
    assert "workloadmanager start 1" in page
    assert "Running" not in submit("/apps")
    review = submit(CHANGE, inputs(submit(CHANGE)) | {"image-4": "registry.example/web:2"})
    assert "stays stopped" in review
    assert "Then web is stopped, and keeps its data." in review
