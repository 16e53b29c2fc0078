"""What the tests of the server share: a package whose calls answer when they are let, and a client of raw bytes."""

import contextlib
import json
import logging
import queue
import socket
import threading

import hiredis

TCP = "tcp://127.0.0.1:0"
SECRETS = {
    "operator": "the-secret-of-the-operator",
    "node:node-1": "secret.of.node.number.1",
    "user:7": "secret_of_user~007.of.7",
}
MANIFEST = '[source]\nname = "gates"\nthreebot = "test"\nversion = "1.0.0"\n'
ACTOR = '''
import queue
import threading

from workloadmanager.actors import Access, CallActor


class {title}(CallActor):
    """Answer with a word, so many times; one that begins with "wait" is answered when the gate is opened.

    ```in
    word = (S)      # what comes back
    times = 1 (I)   # how often
    tone = "warm,cold" (E)
    ```

    ```out
    word = (S)
    ```
    """

    _access = Access.session
    _aliases = ("{name}_as_before",)

    def __init__(self, context):
        super().__init__(context)
        type(self)._entered = queue.SimpleQueue()
        type(self)._gate = threading.Event()

    def {name}(self, *, word: str, times: int = 1, tone: object = None) -> object:
        """Answer."""
        self._entered.put(word)
        if word.startswith("wait"):
            assert self._gate.wait(30)
        if word == "die":
            raise SystemExit("of old age")
        if word == "fail":
            raise RuntimeError("hunter2 is in /srv/secret")
        return {{1, object()}} if word == "nonsense" else self._output.type(word=word * times)
'''
NAMES = ("hold", "pass_on")
HOLD, PASS_ON = "test.gates.hold", "test.gates.pass_on"


def write_gates(folder):
    """Write a package with two calls that answer when they are let, and return its folder."""
    actors = folder / "gates" / "actors"
    actors.mkdir(parents=True)
    (folder / "gates" / "package.toml").write_text(MANIFEST, encoding="utf-8")
    for name in NAMES:
        text = ACTOR.format(name=name, title=name.title().replace("_", ""))
        (actors / f"{name}.py").write_text(text, encoding="utf-8")
    return folder / "gates"


class Gate:
    """The gate of the first call, which is closed at first."""

    def __init__(self, manager):
        self._actor_class = manager.actors["hold"].actor_class
        self._actor_class._gate.clear()
        while self.count():
            self.entered()

    def entered(self):
        """Wait until the actor has a message at hand, and return its word."""
        return self._actor_class._entered.get(timeout=30)

    def count(self):
        """Return how many messages the actor began that were not seen yet."""
        return self._actor_class._entered.qsize()

    def open(self):
        """Let all through, now and later."""
        self._actor_class._gate.set()


def command(*argv):
    """Return a command as clients send it."""
    parts = [word.encode() if isinstance(word, str) else word for word in argv]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%b\r\n" % (len(part), part) for part in parts)


PING = command("PING")


def say(word, times=1, *, name=HOLD):
    """Return the command for one of the calls of the package."""
    return command(name, json.dumps({"word": word, "times": times}))


def word_of(reply):
    """Return the word of a reply; its first letters, where it is long."""
    assert isinstance(reply, bytes), reply
    return json.loads(reply)["word"][:20]


class Client:
    """A client that sends bytes and reads replies, at any kind of address."""

    def __init__(self, address, source=None):
        scheme, _, host_port = address.partition("://")
        host, _, port = host_port.rpartition(":")
        family = socket.AF_UNIX if scheme == "unix" else socket.AF_INET6 if "[" in host_port else socket.AF_INET
        self.socket = socket.socket(family)
        self.socket.settimeout(30)
        try:
            if source:
                self.socket.bind((source, 0))
            self.socket.connect(host_port if scheme == "unix" else (host.strip("[]"), int(port)))
        except OSError:
            self.socket.close()
            raise
        self._reader = hiredis.Reader()

    def send(self, data):
        """Send bytes."""
        self.socket.sendall(data)

    def reply(self):
        """Return the next reply: bytes, an integer, None, or an error as an object."""
        while (reply := self._reader.gets()) is False:
            data = self.socket.recv(65536)
            if not data:
                raise EOFError("the server closed the connection")
            self._reader.feed(data)
        return reply

    def ask(self, data):
        """Send a command and return its reply."""
        self.send(data)
        return self.reply()

    def say(self, *argv):
        """Send a command as its words, and return its reply."""
        return self.ask(command(*argv))

    def call(self, name, /, **arguments):
        """Make a call with JSON, and return what its reply says."""
        return json.loads(self.say(name, json.dumps(arguments)))

    def error(self):
        """Return what the next reply, which is an error, has to say; its first word is the code."""
        reply = self.reply()
        assert isinstance(reply, hiredis.ReplyError), reply
        code, _, facts = str(reply).partition(" ")
        return {"code": code, **json.loads(facts)}

    def refused(self, *argv):
        """Send a command, and return what the error says with which it is answered."""
        self.send(command(*argv))
        return self.error()

    def is_closed(self):
        """Whether the server closes, without a word more."""
        try:
            self.reply()
        except EOFError, ConnectionError:
            return True
        return False

    def close(self):
        """Close."""
        self.socket.close()


class Logged(logging.Handler):
    """Collects what a logger says, for who waits for it."""

    def __init__(self):
        super().__init__(logging.DEBUG)
        self._records = queue.SimpleQueue()
        self.lines = []
        self.levels = {}

    def emit(self, record):
        """Keep a line."""
        line = record.getMessage()
        self.lines.append(line)
        self.levels[line] = record.levelno
        self._records.put(line)

    def wait_for(self, argv, *, seconds=30):
        """Wait for a line with some words; False where none comes within the seconds."""
        with contextlib.suppress(queue.Empty):
            while argv not in self._records.get(timeout=seconds):
                pass
            return True
        return False


@contextlib.contextmanager
def logged():
    """Collect what the server logs, for a ``with`` block."""
    logger = logging.getLogger("workloadmanager.server")
    handler, level = Logged(), logger.level
    logger.addHandler(handler)
    logger.setLevel(logging.DEBUG)
    try:
        yield handler
    finally:
        logger.removeHandler(handler)
        logger.setLevel(level)


def server_threads():
    """Return the threads of servers that run."""
    return [thread for thread in threading.enumerate() if thread.name == "Gedis"]
