"""Four real apps, each with the Compose file and the first steps that Docker's users get, and with a client.

The settings of each have a word such as ``edition1``, which the app shows to its visitors.
"""

import json
import re
import secrets
from contextlib import suppress
from typing import ClassVar

import httpx

from ...waiting import TIMEOUT, until
from ..node_grids import application

LOGIN = ("alice", "correct-horse-7")
EDITION = re.compile("edition([0-9]+)")


class SelfHosted:
    """An app on Alice's `TwoServers`. It has one service of its own name, with one open port."""

    name = ""
    repository = ""  # of its image
    port = 0
    compose = ""
    folders = ()  # those that its Compose file mounts
    her_files: ClassVar = {}  # by their paths in the customer's folder; the first has the settings
    settings = ""  # their path in the container
    page = ""  # shows their edition

    def __init__(self, servers):
        self.servers = servers
        servers.publish(self.repository, application(self.name.replace("-", "_")))
        for folder in self.folders:
            (servers.home / folder).mkdir()

    def up(self, tag, options="", status=0):
        """Deploy a tag of its image."""
        self.servers.write({"compose.yaml": self.compose.replace("IMAGE", f"{self.repository}:{tag}")})
        return self.servers.up(f"--open {self.name}:{self.port} {options}", status)

    def install_from_nothing(self):
        """Start it with empty folders, and give it the first edition of its settings."""
        raise NotImplementedError

    def install_with_her_files(self):
        self.servers.write(self.her_files)
        self.up("1")

    def sign_up(self):
        """Make what `store` needs."""

    def store(self, word):
        raise NotImplementedError

    def list_stored(self):
        raise NotImplementedError

    def read_edition(self):
        """Wait until it answers, and return the edition of the settings that it uses."""
        response = self.wait_for(self.page)
        return int(EDITION.search(f"{response.headers} {response.text}")[1])

    def edit_on_server(self, change):
        """Fetch its settings, let a function change their text, send them back, and restart it."""
        self.servers.type(f"cp {self.name}:{self.settings} fetched")
        self.servers.write({"fetched": change((self.servers.home / "fetched").read_text())})
        self.servers.type(f"cp fetched {self.name}:{self.settings}")
        self.restart()

    def restart(self):
        self.servers.type(f"restart {self.name}")

    @property
    def url(self):
        return f"http://{self.servers.node.address}:{self.port}"

    def send(self, method, path, **request):
        """Send a request from the customer's computer."""
        with self.servers.grid.laptop.network(), httpx.Client(trust_env=False, timeout=TIMEOUT) as client:
            return client.request(method, self.url + path, **request)

    def ask(self, method, path, **request):
        """Send a request that has to succeed."""
        response = self.send(method, path, **request)
        assert response.is_success, f"{method} {path}: {response.status_code} {response.text[:1000]}"
        return response

    def wait_for(self, path):
        """Return the first good answer to a GET."""

        def get():
            with suppress(httpx.TransportError):
                response = self.send("GET", path)
                return response.is_success and response
            return None

        return until(get, f"an answer of {self.name} at {path}", interval=0.2)


class Radicale(SelfHosted):
    """It only reads its folder of settings, and writes its calendars to another one, by renaming."""

    name = "radicale"
    repository = "kozea/radicale"
    port = 5232
    compose = """\
name: radicale
services:
  radicale:
    image: IMAGE
    ports: ["5232:5232"]
    volumes: [config:/etc/radicale, data:/var/lib/radicale]
volumes:
  config: {name: radicale-config, driver: local, driver_opts: {type: none, o: bind, device: ./config}}
  data: {name: radicale-data, driver: local, driver_opts: {type: none, o: bind, device: ./data}}
"""
    folders = ("config", "data")
    her_files: ClassVar = {
        "config/config": "[auth]\ntype = htpasswd\nhtpasswd_filename = /etc/radicale/users\n"
        "htpasswd_encryption = plain\n[headers]\nX-Settings = edition1\n",
        "config/users": ":".join(LOGIN),
    }
    settings = "/etc/radicale/config"
    page = "/.web/"

    def install_from_nothing(self):
        self.up("1")
        self.wait_for(self.page)
        assert self.send("PROPFIND", "/alice/", auth=LOGIN).status_code == 401
        self.servers.write({f"later/{path}": text for path, text in self.her_files.items()})
        self.servers.type("cp later/config/. radicale:/etc/radicale")
        self.restart()

    def sign_up(self):
        self.ask("MKCALENDAR", "/alice/choir/", auth=LOGIN)

    def store(self, word):
        event = ["BEGIN:VEVENT", f"UID:{word}", "DTSTART:20260101T190000Z", f"SUMMARY:{word}", "END:VEVENT"]
        lines = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:tests", *event, "END:VCALENDAR"]
        self.ask("PUT", f"/alice/choir/{word}.ics", auth=LOGIN, content="\r\n".join(lines))

    def list_stored(self):
        return set(re.findall(r"SUMMARY:(\w+)", self.ask("GET", "/alice/choir/", auth=LOGIN).text))


class NodeRed(SelfHosted):
    """It runs as user 1000, and replaces the ``flows.json`` that the customer has brought along, by renaming."""

    name = "node-red"
    repository = "nodered/node-red"
    port = 1880
    compose = """\
name: node-red
services:
  node-red:
    image: IMAGE
    environment: [TZ=Europe/Brussels]
    ports: ["1880:1880"]
    volumes: [./data:/data]
"""
    folders = ("data",)
    her_files: ClassVar = {
        "data/settings.js": 'module.exports.editorTheme = {page: {title: "edition1"}};\n',
        "data/flows.json": json.dumps([{"id": "1", "type": "tab", "label": "Her first flow"}]),
    }
    settings = "/data/settings.js"
    page = "/theme"

    def install_from_nothing(self):
        self.up("1")
        self.edit_on_server(lambda text: f"{text}\n{self.her_files['data/settings.js']}")

    def install_with_her_files(self):
        super().install_with_her_files()
        assert [flow["label"] for flow in self.wait_for("/flows").json()] == ["Her first flow"]

    def store(self, word):
        self.ask("POST", "/flow", json={"label": word, "info": "stored", "nodes": []})

    def list_stored(self):
        return {flow["label"] for flow in self.ask("GET", "/flows").json() if flow.get("info") == "stored"}


class Gitea(SelfHosted):
    """It starts as root, keeps SQLite and repositories beside its settings, and adds its own secrets to those."""

    name = "gitea"
    repository = "gitea/gitea"
    port = 3000
    compose = """\
name: gitea
networks:
  gitea: {external: false}
services:
  gitea:
    image: IMAGE
    container_name: gitea
    environment: [USER_UID=1000, USER_GID=1000]
    restart: always
    networks: [gitea]
    volumes: [./gitea:/data, /etc/timezone:/etc/timezone:ro, /etc/localtime:/etc/localtime:ro]
    ports: ["3000:3000", "222:22"]
"""
    folders = ("gitea",)
    her_files: ClassVar = {
        "gitea/gitea/conf/app.ini": "APP_NAME = edition1\nWORK_PATH = /data/gitea\n"
        "[database]\nDB_TYPE = sqlite3\n[security]\nINSTALL_LOCK = true\n"
    }
    settings = "/data/gitea/conf/app.ini"
    page = "/user/login"

    def install_from_nothing(self):
        self.up("1")
        form = dict(re.findall(r'<input[^>]* name="(\w+)"[^>]* value="([^"]+)"', self.wait_for("/").text))
        self.ask("POST", "/", data=form | {"db_type": "sqlite3", "app_name": "edition1", "app_url": self.url})
        self.wait_for("/api/v1/version")

    def sign_up(self):
        user = "--username {} --password {} --email alice@example.org --must-change-password=false".format(*LOGIN)
        self.servers.type(f"exec --user git gitea -- gitea admin user create {user}")
        self.ask("POST", "/api/v1/user/repos", auth=LOGIN, json={"name": "songs", "auto_init": True})

    def store(self, word):
        self.ask("POST", "/api/v1/repos/alice/songs/issues", auth=LOGIN, json={"title": word})
        clone = self._clone()
        (clone / f"{word}.song").write_text(word)
        author = ("-c", "user.name=Alice", "-c", "user.email=alice@example.org")
        for command in (("add", "."), (*author, "commit", "--message", word), ("push",)):
            self.servers.grid.laptop.run("git", *command, cwd=clone)

    def list_stored(self):
        issues = {issue["title"] for issue in self.ask("GET", "/api/v1/repos/alice/songs/issues", auth=LOGIN).json()}
        assert {file.read_text() for file in self._clone().glob("*.song")} == issues
        return issues

    def _clone(self):
        clone = self.servers.home / f"clone-{secrets.token_hex(4)}"
        url = self.url.replace("//", "//{}:{}@".format(*LOGIN))
        self.servers.grid.laptop.run("git", "clone", f"{url}/alice/songs.git", clone)
        return clone


class Synapse(SelfHosted):
    """It starts as root, and as user 991 writes SQLite, uploads and its signing key beside its settings."""

    name = "synapse"
    repository = "matrixdotorg/synapse"
    port = 8008
    compose = """\
name: synapse
services:
  synapse:
    image: IMAGE
    restart: unless-stopped
    environment: [SYNAPSE_CONFIG_PATH=/data/homeserver.yaml]
    volumes: [./files:/data]
    ports: ["8008:8008"]
"""
    folders = ("files",)
    her_files: ClassVar = {
        "files/homeserver.yaml": """\
server_name: choir.example
public_baseurl: https://edition1.example/
report_stats: false
listeners: [{port: 8008, type: http, resources: [{names: [client, federation]}]}]
database: {name: sqlite3, args: {database: /data/homeserver.db}}
media_store_path: /data/media_store
signing_key_path: /data/choir.example.signing.key
registration_shared_secret: only-for-tests
trusted_key_servers: []
"""
    }
    settings = "/data/homeserver.yaml"
    page = "/.well-known/matrix/client"

    def install_from_nothing(self):
        self.up("1", "--no-start")
        self.servers.type("run --rm -e SYNAPSE_SERVER_NAME=choir.example -e SYNAPSE_REPORT_STATS=no synapse generate")
        self.servers.sign("start")
        self.edit_on_server(lambda text: f"{text}\npublic_baseurl: https://edition1.example/\n")

    def sign_up(self):
        user, password = LOGIN
        register = f"register_new_matrix_user -c {self.settings} -u {user} -p {password} --no-admin"
        self.servers.type(f"exec synapse -- {register} http://localhost:8008")
        login = {"type": "m.login.password", "identifier": {"type": "m.id.user", "user": user}, "password": password}
        token = self.ask("POST", "/_matrix/client/v3/login", json=login).json()["access_token"]
        self._headers = {"Authorization": f"Bearer {token}"}
        self._room = self._call("POST", "client/v3/createRoom", json={}).json()["room_id"]
        self._keys = self._read_keys()

    def store(self, word):
        upload = self._call("POST", "media/v3/upload", content=word).json()["content_uri"]
        message = {"msgtype": "m.file", "body": word, "url": upload}
        self._call("PUT", f"client/v3/rooms/{self._room}/send/m.room.message/{word}", json=message)

    def list_stored(self):
        assert self._read_keys() == self._keys, "other servers would no longer know it"
        events = self._call("GET", f"client/v3/rooms/{self._room}/messages?dir=b&limit=100").json()["chunk"]
        messages = [event["content"] for event in events if event["type"] == "m.room.message"]
        for message in messages:
            path = message["url"].replace("mxc://", "client/v1/media/download/")
            assert self._call("GET", path).text == message["body"]
        return {message["body"] for message in messages}

    def _read_keys(self):
        return self._call("GET", "key/v2/server").json()["verify_keys"]

    def _call(self, method, path, **request):
        return self.ask(method, f"/_matrix/{path}", headers=self._headers, **request)
