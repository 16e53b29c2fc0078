"""What drafts learn from a registry before anybody pays. The registry is a mock on the loopback."""

import base64
import json
import socket
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from workloadmanager.client.image_registry import ImageRepository
from workloadmanager.drafts import BuildPlan, BuildTarget, RegistryLogins, Sources, read_compose
from workloadmanager.errors import InputError
from workloadmanager.rules import RegistryLogin

from .conftest import NODE, container_with

LOGIN = RegistryLogin("alice", "hunter2")
BASIC = f"Basic {base64.b64encode(b'alice:hunter2').decode()}"


def index(*architectures):
    return {"manifests": [{"platform": {"os": "linux", "architecture": each}} for each in architectures]}


BUILT = f"sha256:{'a' * 64}"
DOCUMENTS = {
    f"/v2/private/manifests/{BUILT}": index("amd64"),
    "/v2/public/manifests/1": index("arm64", "amd64"),
    "/v2/public/manifests/arm": index("arm64"),
    "/v2/public/manifests/single": {"config": {"digest": "sha256:1"}},
    "/v2/public/manifests/v2": {"manifests": [{"platform": {"os": "linux", "architecture": "amd64", "variant": "v2"}}]},
    "/v2/public/manifests/odd": {"manifests": 7},
    "/v2/private/manifests/1": index("amd64"),
    "/v2/public/manifests/web": {
        "manifests": [{"platform": {"os": "linux", "architecture": "amd64"}, "digest": "single"}]
    },
    "/storage": {"os": "linux", "architecture": "riscv64", "config": {"ExposedPorts": {"2368/tcp": {}, "53/udp": {}}}},
}


class Registry(BaseHTTPRequestHandler):
    """Gives tokens as Docker Hub does, or asks for the password itself. Strangers see only the repository public."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        given, server = self.headers.get("Authorization", ""), self.server
        server.clients.add(self.client_address)
        self.close_connection = server.hangs_up
        server.asked.append((self.path, given))
        is_known = given in ("Bearer alice", BASIC)
        if self.path.startswith("/token"):
            self.answer(401 if given and not is_known else 200, {"token": "alice" if is_known else "guest"})
        elif self.path.startswith("/v2/") and not (is_known or (given == "Bearer guest" and "/public/" in self.path)):
            self.answer(401, {}, **{"WWW-Authenticate": server.challenge})
        elif "/blobs/" in self.path:
            self.answer(307, {}, Location="/storage")
        elif self.path.endswith("/busy"):
            self.answer(429, {})
        else:
            self.answer(200 if self.path in DOCUMENTS else 404, DOCUMENTS.get(self.path))

    def do_CONNECT(self):
        self.server.asked.append((self.path, self.headers.get("Proxy-Authorization", "")))
        self.answer(502, {})

    def answer(self, status, document, **headers):
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture
def grid(shared):
    """These tests store no reservation, and `registry` resets the node for each."""
    return shared


@pytest.fixture
def registry(grid):
    with ThreadingHTTPServer(("127.0.0.1", 0), Registry) as server:
        server.host, server.asked = f"127.0.0.1:{server.server_port}", []
        server.clients, server.hangs_up = set(), False
        server.challenge = f'Bearer realm="http://{server.host}/token",service="mock"'
        grid.add_node(NODE, "north", architecture="amd64", registries=["127.0.0.1"])
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server
        server.shutdown()


@pytest.fixture
def tried(grid, registry):
    def order(image, fields="", stored=None, **sources):
        usual = {"asks_registries": True, "logins": RegistryLogins(stored=lambda _: stored)}
        return grid.register(container_with(fields, f"{registry.host}/{image}"), dry_run=True, **usual | sources)

    return order


def test_a_name_gets_the_port_that_its_image_exposes(grid, tried):
    grid.add_node(NODE, "north", architecture="amd64", registries=["127.0.0.1"], gateway="gw.example")
    assert json.loads(tried("public:web", "publish: blog").json)["publish"][0]["port"] == 2368
    with pytest.raises(InputError, match="as in blog:80"):
        tried("public:busy", "publish: blog")


@pytest.mark.parametrize("image", ["public:1", "public:odd", "public:busy"])
def test_nothing_is_said_of_an_image_that_is_there_or_an_answer_that_is_not_clear(tried, registry, image):
    made = tried(image, stored=LOGIN)
    assert (made.remarks, made.options, registry.asked[-1][1]) == ([], [], "Bearer guest")


@pytest.mark.parametrize(
    ("image", "stored", "said"),
    [
        ("public:2", None, "there is no image"),
        ("private:1", None, "does not exist, or needs a login"),
        ("private:1", RegistryLogin("alice", "wrong"), "does not exist, or needs a login"),
        ("privat:1", LOGIN, "there is no image"),
    ],
)
def test_an_image_that_cannot_be_pulled_gets_a_warning_and_no_login(tried, image, stored, said):
    made = tried(image, stored=stored)
    assert (said in made.remarks[0], made.options) == (True, [])


@pytest.mark.parametrize("challenge", ["", 'Basic realm="mock"'])
def test_a_stored_login_is_sent_if_the_image_needs_it(tried, registry, challenge):
    registry.challenge = challenge or registry.challenge
    made = tried("private:1", stored=LOGIN)
    assert (made.options[0].registry_login, "hunter2" in made.json) == (LOGIN, False)
    assert ["is sent to the node" in each for each in made.remarks] == [True]


def test_the_login_that_has_pushed_a_built_image_is_sent_only_if_she_names_it(tried, registry):
    image = f"private:build-0123456789ab-abcdef@{BUILT}"
    with pytest.raises(InputError, match="a token that can only pull"):
        tried(image, stored=LOGIN)
    assert tried(image, logins=RegistryLogins({registry.host: LOGIN})).options[0].registry_login == LOGIN


def test_a_login_that_cannot_be_read_is_mentioned_only_if_the_image_needs_it(tried):
    def locked(_image):
        raise InputError("the key chain is locked")

    assert tried("public:1", logins=RegistryLogins(stored=locked)).remarks == []
    assert tried("private:1", logins=RegistryLogins(stored=locked)).remarks[-1] == "Warning: the key chain is locked."


def test_the_file_decides_about_a_stored_login_if_it_wants_to(tried):
    assert tried("private:1", "registry_login: no", stored=LOGIN).options == []
    assert tried("public:1", "registry_login: yes", stored=LOGIN).options[0].registry_login == LOGIN


def test_a_given_login_goes_only_with_the_images_of_its_registry(tried, registry):
    made = tried("public:1", logins=RegistryLogins({"registry.example": LOGIN}))
    assert (made.options, "is not sent" in made.remarks[0]) == ([], True)
    wrong = tried("private:1", logins=RegistryLogins({registry.host: RegistryLogin("alice", "wrong")}))
    assert "refuses your login" in wrong.remarks[0]


@pytest.mark.parametrize(("tag", "made_for"), [("arm", "arm64"), ("single", "riscv64")])
def test_an_image_for_another_processor_is_refused(grid, registry, tag, made_for):
    (problem,) = grid.problems_of(container_with("", f"{registry.host}/public:{tag}"), asks_registries=True)
    assert (problem.line, f"only for {made_for}, but node north has amd64" in problem.message) == (4, True)
    assert dict(registry.asked).get("/storage", "") == "", "a token does not follow a redirect"


def test_an_image_for_a_level_of_amd64_needs_a_node_that_offers_it(grid, tried):
    with pytest.raises(InputError, match="only for amd64/v2, but node north has amd64"):
        tried("public:v2")
    grid.add_node(
        NODE, "north", architecture="amd64", registries=["127.0.0.1"], features=["options", "filled", "amd64/v2"]
    )
    assert tried("public:v2").remarks == []


@pytest.mark.parametrize(("hangs_up", "connections"), [(False, 1), (True, 5)])
def test_a_look_up_keeps_its_connection_for_as_long_as_the_registry_does(tried, registry, hangs_up, connections):
    registry.hangs_up = hangs_up
    with pytest.raises(InputError, match="only for riscv64"):
        tried("public:single")
    assert (len(registry.asked), len(registry.clients)) == (5, connections)


@pytest.mark.parametrize("scheme", ["http://", ""])
def test_a_registry_is_reached_through_the_proxy_of_the_environment_with_its_login(registry, monkeypatch, scheme):
    monkeypatch.setenv("https_proxy", f"{scheme}alice:hunter%32@{registry.host}")
    monkeypatch.setenv("no_proxy", "")
    with (
        closing(ImageRepository("https://registry.invalid", "public", None)) as repository,
        pytest.raises(OSError, match="502"),
    ):
        repository.resolve("1")
    assert set(registry.asked) == {("registry.invalid:443", BASIC)}


def test_the_storage_of_a_registry_gets_no_login(tried, registry):
    with pytest.raises(InputError, match="only for riscv64"):
        tried("public:single")
    assert ("/storage", "") in registry.asked


def test_a_registry_cannot_send_the_login_elsewhere_on_this_computer(tried, registry):
    registry.challenge = f'Bearer realm="http://localhost:{registry.server_port}/token"'
    assert tried("private:1", "registry_login: yes", stored=LOGIN).options[0].registry_login == LOGIN
    assert registry.asked == [("/v2/private/manifests/1", "")]


def test_no_registry_is_asked_unless_that_is_wanted_and_the_node_is_real(grid, tried, registry):
    tried("public:2", asks_registries=False)
    grid.add_node(NODE, "north", registries=["127.0.0.1"])
    tried("public:2")
    assert registry.asked == []


@pytest.mark.usefixtures("registry")
def test_a_registry_that_is_down_or_silent_holds_up_no_reservation(grid, nobody, monkeypatch):
    monkeypatch.setattr("workloadmanager.drafts.images._registry.RESPONSE_TIMEOUT", 0.05)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        for host in (nobody, f"127.0.0.1:{silent.getsockname()[1]}"):
            assert grid.register(container_with("", f"{host}/a"), dry_run=True, asks_registries=True).remarks == []


def test_a_resolver_that_does_not_answer_holds_up_no_reservation(tried, registry, monkeypatch):
    answers = threading.Event()
    monkeypatch.setattr("workloadmanager.drafts.images._registry.DNS_TIMEOUT", 0.05)
    monkeypatch.setattr("workloadmanager.drafts.images._registry.getproxies", dict)
    monkeypatch.setattr("socket.getaddrinfo", lambda *_: answers.wait())
    remarks = tried("public:2").remarks
    answers.set()
    assert (remarks, registry.asked) == ([], [])


@pytest.mark.parametrize(
    ("image", "stored", "is_built"),
    [("public:1", None, False), ("public:2", None, True), ("private:1", LOGIN, False), ("private:1", None, True)],
)
def test_an_image_beside_a_build_is_built_only_if_she_cannot_pull_it(grid, registry, tmp_path, image, stored, is_built):
    (tmp_path / "Dockerfile").touch()
    project = read_compose(f"services: {{web: {{build: ., image: '{registry.host}/{image}'}}}}", "compose.yaml")
    host = BuildTarget(grid.manager.nodes_find().nodes[0], {})
    sources = Sources(asks_registries=True, logins=RegistryLogins(stored=lambda _: stored))
    assert bool(BuildPlan(project, tmp_path, host, sources, build=False, pull=False).jobs) == is_built


def test_code_goes_to_no_registry_that_only_the_server_names(grid, tmp_path):
    project = read_compose("services: {web: {build: .}}", "compose.yaml", may_keep=True)
    images = {"web": f"docker://registry.example/web:build-0123456789ab-abcdef@{BUILT}"}
    host = BuildTarget(grid.manager.nodes_find().nodes[0], images, is_signed=False)
    with pytest.raises(InputError, match="needs a registry"):
        BuildPlan(project, tmp_path, host, Sources(), build=False, pull=False)
