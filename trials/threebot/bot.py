"""A real 3Bot in a sandbox, as its operator and its clients use it."""

import json
import os
import select
import subprocess

from support.waiting import TIMEOUT

from .installation import read_block

_STATUSES = {"BAD_REQUEST": 400, "PERMISSION_ERROR": 403, "NOT_FOUND": 404, "ACTOR_ERROR": 500}


class ShellError(Exception):
    """What a line has raised in the 3Bot's shell."""


class Refusal(Exception):
    """The error of a call, as ``404: message``."""


class Bot:
    """The shell of a 3Bot, in which its server runs after `start`."""

    def __init__(self, sandbox, way):
        self.sandbox = sandbox
        self.way = way
        self.store = sandbox.home / "grid"
        self.folder = sandbox.home / "workloadmanager"
        if way == "inside":
            self.folder /= "threebot/js-sdk/workloads"
        self.name = self.folder.name
        self.actor = f"{self.name}_workload_manager"
        self.socket = f"unix://{sandbox.home}/grid.sock"
        self._address = ""  # of the workload manager; empty for the default
        self._open_shell()

    def run(self, code):
        """Run code in the shell, and return what it has assigned to ``value``."""
        print(json.dumps(code), file=self._shell.stdin, flush=True)
        if not select.select([self._answers], [], [], 2 * TIMEOUT)[0]:
            self._shell.stdin.close()  # or a later test would get this answer
            raise TimeoutError(f"the 3Bot hangs in {code}")
        answer = json.loads(self._answers.readline())
        if "error" in answer:
            raise ShellError(answer["error"])
        return answer["value"]

    def start(self):
        self.run("\n".join(read_block(self.way, "python")[:-2]))
        assert self.run("value = server.started")

    def stop(self):
        """Stop the 3Bot, and go on in a new process."""
        self.run("server.stop()")
        self.close()
        self._open_shell()
        self.point_at(self._address)

    def close(self):
        self._shell.stdin.close()
        self._answers.close()
        self._shell.wait(TIMEOUT)

    def add(self, **options):
        self.run(f"server.packages.add(path={str(self.folder)!r}, **{options!r})")

    def reload(self):
        self.run(f"server.packages.reload({self.name!r})")

    def delete(self):
        self.run(f"server.packages.delete({self.name!r})")

    def has_package(self):
        return self.name in self.run("value = server.packages.list_all()")

    def has_actor(self):
        return self.actor in self.run("value = j.clients.gedis.get('trial').list_actors()")

    def point_at(self, address):
        """Give the 3Bot another address of the workload manager, also for later starts. An empty one is the default."""
        self._address = address
        self.run("import os\nos.environ.pop('WORKLOADMANAGER_THREEBOT', None)")
        if address:
            self.run(f"os.environ['WORKLOADMANAGER_THREEBOT'] = {address!r}")

    def call_by_gedis(self, name, *values, **arguments):
        call = f"execute({self.actor!r}, {name!r}, *{values!r}, **{arguments!r})"
        reply = self.run(f"value = vars(j.clients.gedis.get('trial').{call})")
        if not reply["success"]:
            status = _STATUSES[reply["error_type"].removeprefix("GedisErrorTypes.")]
            raise Refusal(f"{status}: {reply['error']}")
        return reply["result"]

    def call_by_http(self, name, **arguments):
        status, text = self.sandbox.post(f"http://127.0.0.1:8000/{self.name}/workload_manager/{name}", **arguments)
        if status != 200:
            raise Refusal(f"{status}: {json.loads(text)['error']}")
        return json.loads(text)

    def _open_shell(self):
        reading, writing = os.pipe()
        self._answers = os.fdopen(reading)
        command = ["env", f"ANSWERS={writing}", "jsng", "import runpy; runpy.run_path('trials/threebot/shell.py')"]
        self._shell = self.sandbox.start(*command, stdin=subprocess.PIPE, stdout=None, pass_fds=[writing])
        os.close(writing)
        self.run("server = j.servers.threebot.get()")
