"""How a service is configured: its file, the command line, the file of secrets, and every error before a start."""

import os
import re
import socket
import subprocess
import sys
from dataclasses import fields
from pathlib import Path

import pytest

from workloadmanager.common.address import parse_address
from workloadmanager.errors import InputError, Problem
from workloadmanager.server import (
    ADDRESS,
    Configuration,
    Gedis,
    Http,
    Limits,
    check,
    new_secret,
    read_configuration,
    read_options,
    read_secrets,
)

CERTIFICATES = Path(__file__).parent / "certificates"
STRONG = "p7Qm.x2Vt~9Lk_w4Hs-Zc"
KEY = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"
NOWHERE = "n" * 64  # no part of a name is so long, so that nobody is asked for it
WHOLE = """
store = "store"

[serve]
listen = ["tcp://127.0.0.1:0", "unix:///run/wm.sock"]
http = "127.0.0.1:0"
metrics_listen = "127.0.0.1:0"
insecure = true
closed = false
tls_certificate = "/etc/server.pem"
tls_key = "server.key"
secrets = "~/secrets.toml"
log_format = "json"
log_level = "debug"

[web]
hosts = ["grid.example"]
origins = ["https://shop.example"]
proxies = ["10.0.0.1"]
legacy = true

[limits]
maximum_connections = 20

[settings]
unknown_nodes = "declared"
unsigned_results = true

[packages]
folders = ["one", "/two"]
"""


def problems_of(action, *arguments):
    """Return what something is refused for; a secret is never quoted."""
    with pytest.raises(InputError) as refusal:
        action(*arguments)
    assert STRONG not in str(refusal.value) + repr(refusal.value.as_dict())
    return [str(problem) for problem in refusal.value.errors]


def test_every_key_is_read(write, tmp_path):
    """Relative paths are counted from the folder of the file."""
    configuration, problems = read_configuration(write("serve.toml", WHOLE))
    assert problems == []
    assert configuration == Configuration(
        store=str(tmp_path / "store"),
        listen=("tcp://127.0.0.1:0", "unix:///run/wm.sock"),
        http="127.0.0.1:0",
        metrics_listen="127.0.0.1:0",
        insecure=True,
        tls_certificate=Path("/etc/server.pem"),
        tls_key=tmp_path / "server.key",
        secrets=Path("~/secrets.toml").expanduser(),
        log_format="json",
        log_level="debug",
        hosts=("grid.example",),
        origins=("https://shop.example",),
        proxies=("10.0.0.1",),
        legacy=True,
        limits={"maximum_connections": 20},
        settings={"unknown_nodes": "declared", "unsigned_results": True},
        packages=(tmp_path / "one", Path("/two")),
        places=configuration.places,
    )
    assert read_configuration(write("serve.toml", "")) == (Configuration(), [])
    assert Configuration().listen == (ADDRESS,) == ("tcp://127.0.0.1:8901",)


def test_a_value_of_the_wrong_type_is_an_error_and_not_read(write):
    """Programs that read a file can rely on the types."""
    text = "store = 1\n[serve]\ninsecure = 'no'\nlisten = 'tcp://[::1]:0'\nlog_level = 5\nsecrets = 5\n"
    configuration, problems = read_configuration(write("serve.toml", text))
    assert configuration == Configuration(listen=("tcp://[::1]:0",), places=configuration.places)
    found = [problem.path for problem in problems]
    assert found == ["store", "serve.insecure", "serve.log_level", "serve.secrets"]


def test_a_good_configuration_is_what_the_server_is_told_and_makes_nothing(write, tmp_path):
    secrets, folder = write("secrets.toml", f'operator = "{STRONG}"\n', mode=0o400), tmp_path / "new"
    text = f'store = "new/store"\n[serve]\nlisten = ["tls://[::1]:0", "unix://{tmp_path}/s"]\nclosed = true\n'
    text += f'secrets = "secrets.toml"\ntls_certificate = "{CERTIFICATES}/certificate.pem"\n'
    text += f'tls_key = "{CERTIFICATES}/key.pem"\n[limits]\nmaximum_connections = 7\n[settings]\ntimeout = 0.5\n'
    checked = check(*read_configuration(write("serve.toml", text)))
    assert [str(each) for each in checked.gedis.addresses] == ["tls://[::1]:0", f"unix://{tmp_path}/s"]
    assert (checked.gedis.closed, checked.gedis.limits.maximum_connections) == (True, 7)
    assert checked.gedis.secrets == {"operator": STRONG}
    assert STRONG not in repr(checked)
    assert (folder.exists(), {*tmp_path.iterdir()}) == (False, {secrets, tmp_path / "serve.toml"})


def test_the_command_line_wins_over_the_file(write):
    """Value for value; settings join, one of closed and insecure takes the place of the other, and '' was said."""
    configuration, _ = read_configuration(write("serve.toml", WHOLE))
    settings = {"unknown_nodes": "refuse", "maximum_signers": 3}
    said = {"listen": ("tcp://[::1]:0",), "log_level": None, "insecure": False, "settings": settings}
    both = configuration.with_options(said)
    assert (both.listen, both.log_level, both.insecure) == (("tcp://[::1]:0",), "debug", True)
    assert both.settings == {"unknown_nodes": "refuse", "unsigned_results": True, "maximum_signers": 3}
    assert not {"listen", "settings.unknown_nodes"} & set(both.places)
    assert {"log_level", "settings.unsigned_results"} <= set(both.places)
    closed = configuration.with_options({"closed": True, "insecure": False, "store": ""})
    assert (closed.closed, closed.insecure, closed.store) == (True, False, "")
    assert configuration.with_options({"store": "./~grid"}).store == "./~grid"  # the service says it as it was typed


NOTIFY = "[web]\nurl = 'https://grid.example'\n[notify]\n"
HERE = 'store = ":memory:"\n[serve]\n'
BAD_INPUTS = {
    "[serve": "serve.toml:1: this is not TOML",
    "[serve]\nclosed\xa0= true": "there is a no-break space, as in text copied from a web page",
    "nonsense = 1": "serve.toml:1: nonsense: unknown key",
    'http = "127.0.0.1:8900"': "serve.toml:1: http: this key belongs below [serve]",
    '[serve]\nhosts = ["grid.example"]': "serve.toml:2: serve.hosts: this key belongs below [web]",
    "[serv]\n": "serve.toml:1: serv: unknown key; did you mean 'serve'?",
    "serve = 1": "serve.toml:1: serve: this must be a table: write [serve] on a separate line",
    "store = 1": "serve.toml:1: store: give a path as a string that is not empty, not 1",
    'store = "/dev/null/store"': "serve.toml:1: store: /dev/null is a file, and a store needs a folder",
    f"{HERE}listen = 8901": "serve.toml:3: serve.listen: give a string, or a list of strings, not 8901",
    f"{HERE}listen = [8901]": "serve.toml:3: serve.listen[0]: must be a string, not 8901",
    f"{HERE}listen = []": "serve.toml:3: serve.listen: give at least one address",
    f'{HERE}listen = "8901"': "serve.toml:3: serve.listen: '8901' is not an address: write tcp://127.0.0.1:8901",
    f'{HERE}listen = ["tcp://h:1", "tcp://h:1"]': "serve.listen[1]: tcp://h:1 is listed twice",
    f'{HERE}listen = "tcp://{STRONG}@h:1"': "serve.listen: the address of a server cannot include a secret",
    f'{HERE}listen = "tcp://{NOWHERE}:1"': f"serve.listen[0]: cannot resolve the host of tcp://{NOWHERE}:1",
    f'{HERE}listen = "tcp://192.0.2.7:1"': "serve.listen[0]: this machine does not have the address tcp://192.0.2.7",
    f'{HERE}listen = "unix:///no/such/folder/s"': "serve.listen[0]: there is no folder /no/such/folder for a socket",
    f'{HERE}listen = "unix:///dev/null"': "serve.listen[0]: /dev/null exists and is not",
    f'{HERE}listen = "tls://127.0.0.1:0"': "--tls-certificate: an address with tls:// needs a certificate",
    f'{HERE}http = "8900"': "serve.http: '8900' is not an address for HTTP: write 127.0.0.1:8900",
    f'{HERE}http = ["127.0.0.1:0", "192.0.2.7:1"]': "serve.http[1]: this machine does not have the address",
    f'{HERE}http = "https://127.0.0.1:0"': "--tls-certificate: an address with https:// needs a certificate",
    f'{HERE}metrics_listen = "9901"': "serve.toml:3: serve.metrics_listen: '9901' is not an address for HTTP",
    f'{HERE}insecure = "yes"': "serve.toml:3: serve.insecure: must be true or false, not the text 'yes'",
    f"{HERE}insecure = true\nclosed = true": "serve.insecure: insecure and closed exclude each other",
    f'{HERE}log_format = "jsn"': "serve.log_format: must be one of text, json, not the text 'jsn'",
    f"{HERE}log_level = 3": "serve.log_level: must be one of debug, info, warning, error, not 3",
    f'{HERE}secrets = "~nobody-has-this-name/k"': "~nobody-has-this-name/k: the secrets cannot be read",
    f'{HERE}tls_key = "server.key"': "serve.tls_key: there is a key and no certificate",
    f'{HERE}tls_certificate = "server.pem"': "serve.tls_certificate: no address begins with tls://",
    '[web]\nhosts = ["grid.example", "a b"]': "serve.toml:2: web.hosts[1]: is not a host",
    '[web]\norigins = "https://shop.example/page"': "serve.toml:2: web.origins: is not an origin",
    '[web]\nproxies = "*"': "serve.toml:2: web.proxies: is not an IP address or network",
    "[web]\nurl = 'grid.example'\n[notify]\nm = 'json://h/{address}'": "web.url: must be an address such as https://grid.example",
    f"{NOTIFY}m = 5": "serve.toml:4: notify.m: give a URL for apprise with {address}",
    f"{NOTIFY}m = 'json://h/'": "serve.toml:4: notify.m: give a URL for apprise with {address}",
    f"{NOTIFY}m = 'json://{{address}}/'": "notify.m: give a URL for apprise with {address} after the host",
    f"{NOTIFY}m = 'json://u:{{NOWHERE_SET}}@h/{{address}}'": "notify.m: {NOWHERE_SET} is neither in the environment",
    f"{NOTIFY}m = 'jsom://u:{STRONG}@h/{{address}}'": "notify.m: apprise does not take",
    "[limits]\nidle_seconds = [1]": "serve.toml:2: limits.idle_seconds: must be a whole number from 1, not a list",
    "[limits]\nidle_second = 1": "limits.idle_second: unknown limit; did you mean 'idle_seconds'?",
    "[settings]\nmap_size = 5": "settings.map_size: give the maximum size of the store in bytes, 1048576 or more",
    "[settings]\nunknown_node = 1": "settings.unknown_node: unknown setting; did you mean",
    '[packages]\nfolders = "one"': "one/package.toml: there is no package.toml",
    "[packages]\nfolders = [1]": "serve.toml:2: packages.folders[0]: give a path as a string",
}


@pytest.mark.parametrize("text", BAD_INPUTS, ids=[text.replace("\n", " ")[-60:] for text in BAD_INPUTS])
def test_an_error_is_reported_with_file_line_and_path(write, text):
    (problem,) = problems_of(lambda: check(*read_configuration(write("serve.toml", text))))
    assert BAD_INPUTS[text] in problem


def test_an_empty_path_is_no_configuration():
    """As a variable that is not set gives it."""
    with pytest.raises(InputError, match="not a regular file"):
        read_configuration("")


def test_all_errors_are_reported_at_once(write):
    """Those that are known already, of a file and of the command line, by the names that they have there."""
    text = 'stor = "x"\n[serve]\ninsecure = 1\n[limits]\nidle = 1\n'
    configuration, problems = read_configuration(write("serve.toml", text))
    options = {"listen": ("x",), "tls_key": Path("k"), "settings": {"nonsense": 1}, "store": "/dev/null"}
    found = problems_of(check, configuration.with_options(options), [Problem("known", "before"), *problems])
    locations = [re.sub(r"^.*serve.toml:", "", problem).split(": ")[0] for problem in found]
    assert sorted(locations) == sorted(
        ["before", "1", "3", "5", "--listen[0]", "--tls-key", "--set nonsense", "--store"]
    )


def test_a_program_is_told_all_errors_at_once():
    wrong = Configuration(store=":memory:", limits={"idle": 1, "maximum_page": 0}, hosts="a b", legacy=1)
    assert [problem.split(": ")[0] for problem in problems_of(check, wrong)] == [
        "limits.idle",
        "limits.maximum_page",
        "hosts",
        "legacy",
    ]


@pytest.mark.parametrize(
    ("make", "path", "fragment"),
    [
        (lambda: Gedis(listen="127.0.0.1:1"), "gedis.listen", "is not an address"),
        (lambda: Gedis(secrets=["operator"]), "gedis.secrets", "give a mapping"),
        (lambda: Gedis(limits={"maximum_page": 5}), "gedis.limits", "give limits as a Limits"),
        (lambda: Gedis(tls_key="key.pem"), "gedis.tls_key", "no certificate"),
        (
            lambda: Gedis.of({"listen": "tcp://h:1"}),
            "gedis.listen",
            "strings, not an object",
        ),
        (lambda: Http(listen="127.0.0.1:70000"), "http.listen", "the port 70000 is above 65535"),
        (lambda: Http(url=7), "http.url", "not 7"),
        (lambda: Http(legacy=1), "http.legacy", "true or false"),
        (lambda: Http(notify=["m"], url="https://h"), "http.notify", "give a mapping"),
        (lambda: read_options([], None), "gedis.listen", "at least one"),
        (lambda: read_options(None, 8900), "http.listen", "strings, not 8900"),
        (lambda: read_options(Gedis(tls_certificate="c"), "h:1"), "gedis.tls_certificate", "would be encrypted"),
    ],
)
def test_a_program_is_told_the_name_of_its_argument(make, path, fragment):
    with pytest.raises(InputError, match=fragment) as refusal:
        make()
    assert refusal.value.path == path


def test_who_connects_is_a_guest_only_at_a_unix_socket():
    """Unless the operator says that it is so everywhere, or nowhere."""
    for address, expected in (("tcp://127.0.0.1:1", False), ("unix:///run/s", True), ("tcp://10.0.0.1:1", False)):
        target = parse_address(address)
        assert Gedis(listen=[address]).is_open(target) is expected
        assert Gedis(insecure=True).is_open(target)
        assert not Gedis(closed=True).is_open(target)


# Secrets

WRONG_SECRETS = {
    'operator = "short"': ":1: operator: this secret is easy to guess; it needs 20 characters, 8 of them",
    f'operator = "{"ab" * 20}"': ":1: operator: this secret is easy to guess",
    f'operator = "{STRONG}@"': ":1: operator: a secret has only letters, digits and . _ ~ -",
    "operator = 7": ":1: operator: a secret is a string in quotes",
    f'operato = "{STRONG}"': ':1: operato: a role is operator, "node:<node id>" or "user:<threebot id>"; did you mean',
    f'"user:0" = "{STRONG}"': "user:0: a role is operator",
    f'admin = "{STRONG}"': ":1: a role is operator",
    f'"{STRONG}" = "operator"': ":1: a role is operator",
    f'operator = "{STRONG}"\n"user:7" = "{STRONG}"': "user:7: this is also the secret of operator; give each role",
    'operator_keys = ["abc"]': ":1: operator_keys[0]: is not a public key of 64 hex digits",
    "[notify]\nPASSWORD = 12345678901": ":2: notify.PASSWORD: a secret is a string in quotes",
    f"{STRONG}": ":1: this is not TOML",
    f'node:n-1 = "{STRONG}"': ':1: this is not TOML: write each line as "name" = "text"',
    f'operator = "{STRONG}"\noperator = "{STRONG}"': ":2: this is not TOML: write each line as",
    "#" * 2**19: "larger than",
}


@pytest.mark.parametrize("text", WRONG_SECRETS, ids=range(len(WRONG_SECRETS)))
def test_an_error_in_a_secret_is_reported_without_it(write, text):
    """Also where the secret stands in the place of something else."""
    assert any(WRONG_SECRETS[text] in problem for problem in problems_of(read_secrets, write("secrets.toml", text)))


def test_the_secrets_of_all_roles_are_read(write):
    first, second = new_secret(), new_secret()
    text = f'operator = "{first}"\n"user:7" = "{second}"\noperator_keys = ["{KEY.upper()}"]\n'
    found = read_secrets(write("secrets.toml", text))
    assert (found.secrets, found.operator_keys) == ({"operator": first, "user:7": second}, (KEY,))
    assert first not in repr(found)


def test_the_urls_of_services_get_their_secrets_from_the_file_or_the_environment(write, monkeypatch):
    """Whatever is in a password, it stays one."""
    monkeypatch.setenv("WORD", "a@b/c")
    write("secrets.toml", f'[notify]\nPASSWORD = "{STRONG}{{}}"\n')
    text = (
        f"{NOTIFY}mail = 'mailto://{{WORD}}:{{PASSWORD}}@h.example/?to={{address}}'\n[serve]\nsecrets = 'secrets.toml'"
    )
    checked = check(*read_configuration(write("serve.toml", text)))
    assert checked.http.notify == {"mail": f"mailto://a%40b%2Fc:{STRONG}%7B%7D@h.example/?to={{address}}"}
    assert STRONG not in repr(checked)


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o660, 0o610])
def test_a_file_that_others_may_read_is_refused(write, mode):
    """The sentence is the command that puts it right."""
    path = write("secrets.toml", f'operator = "{STRONG}"\n', mode=mode)
    (problem,) = problems_of(read_secrets, path)
    assert problem.endswith(f"other users can read the secrets (mode 0{mode:o}): chmod 600 {path}")


def test_what_is_no_file_is_refused(tmp_path):
    """Nobody waits for a pipe that nobody writes to."""
    os.mkfifo(tmp_path / "pipe", 0o600)
    (problem,) = problems_of(read_secrets, tmp_path / "pipe")
    assert (problem.startswith(f"{tmp_path}/pipe: "), "regular file" in problem) == (True, True)
    assert "cannot be read: No such file" in problems_of(read_secrets, tmp_path / "none")[0]
    assert "cannot be read: No such file" in problems_of(read_configuration, tmp_path / "none")[0]


# What only a start can tell, and what is on the pages for operators


def test_a_port_that_something_else_has_is_no_error(tmp_path):
    """It may be the service itself, whose next configuration is looked at; a socket of it is none either."""
    with socket.create_server(("127.0.0.1", 0)) as other, socket.socket(socket.AF_UNIX) as unix:
        unix.bind(f"{tmp_path}/s")
        listen = (f"tcp://127.0.0.1:{other.getsockname()[1]}", f"unix://{tmp_path}/s")
        check(Configuration(store=":memory:", listen=listen))


ALONE = """
import os, sys
from workloadmanager.errors import InputError
from workloadmanager.server import Configuration, check
if os.geteuid() == 0:  # root writes wherever it wants to; what may be written is asked for the real user
    os.setresuid(65534, 0, 0)
socket = {"listen": ("unix://" + os.getcwd() + "/s",), "store": ":memory:"}
for given in ({"store": "."}, {"store": "new/store"}, socket):
    try:
        check(Configuration(**given))
    except InputError as error:
        print(error.message)
"""


@pytest.mark.process
def test_a_folder_that_cannot_be_written_to_is_refused(tmp_path):
    """Neither for a store, where it is or where it would be made, nor for a socket."""
    tmp_path.chmod(0o555)
    done = subprocess.run([sys.executable, "-c", ALONE], capture_output=True, text=True, check=True, cwd=tmp_path)
    tmp_path.chmod(0o700)
    assert done.stdout.count("cannot be written to") == 3


def test_the_example_has_the_keys_that_are_read(repository, write, monkeypatch, tmp_path):
    """As it is, it passes; with the keys that it only shows, it is read without an error."""
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    check(*read_configuration(repository / "examples" / "serve.toml"))
    text = (repository / "examples" / "serve.toml").read_text(encoding="utf-8")
    everything = re.sub(r"^# (\w+ = )", r"\1", text, flags=re.MULTILINE)
    configuration, problems = read_configuration(write("serve.toml", everything))
    assert (configuration.store, problems) == ("/var/lib/workloadmanager/bcdb", [])


def test_the_page_for_operators_has_every_key_and_the_unit_enough_files(repository):
    page = (repository / "docs" / "reference" / "server.md").read_text(encoding="utf-8")
    section = page.partition("### The configuration file")[2].partition("###")[0]
    rows = "".join(line for line in section.splitlines() if line.startswith("|"))
    names = [field.name for field in fields(Configuration) if field.name != "places"]
    assert [name for name in names if f"`{name}`" not in rows and f"`[{name}]`" not in rows] == []
    unit = (repository / "cli/commands/setup/files/workloadmanager.service").read_text(encoding="utf-8")
    (allowed,) = re.findall(r"^LimitNOFILE=(\d+)$", unit, re.MULTILINE)
    assert int(allowed) > Limits().maximum_connections
