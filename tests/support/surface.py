"""What the installed package offers: names, commands, calls over gedis and HTTP routes, each with its arguments.

Run as a script, it adds them to ``released.txt``. It needs only the package, so that of the last release will do.
"""

import importlib.util
import inspect
import io
import json
import re
from contextlib import closing, redirect_stdout
from enum import EnumType
from http.client import HTTPConnection
from pathlib import Path

import redis

import workloadmanager
from workloadmanager.cli import main

RELEASED = Path(__file__).parent.parent / "released.txt"
MODULES = (
    *("", ".actors", ".bcdb", ".client", ".directory", ".errors", ".rules", ".schema", ".server", ".signing"),
    *(".threebot", ".threebot.client", ".threebot.directory", ".threebot.gedis", ".threebot.phonebook"),
    *(".threebot.service", ".drafts", ".apps"),
)
DOCUMENTED = {".node": ("read_traffic", "AppTraffic", "Destination"), ".models.manager": ("Manager",)}
"""Of these modules, only the names that the manual has are promised."""


def arguments_of(thing):
    """Return the arguments of a function or a class, as ``name! other``."""
    if isinstance(thing, EnumType):  # newer Pythons show another signature, and still take these arguments
        return "value! names module qualname type start boundary"
    try:
        parameters = inspect.signature(thing).parameters.values()
    except (TypeError, ValueError):
        return ""
    marks = {inspect.Parameter.VAR_KEYWORD: "**", inspect.Parameter.VAR_POSITIONAL: "*"}
    named = [each for each in parameters if each.name not in ("self", "cls")]
    return " ".join(marks.get(each.kind) or each.name + ("!" if each.default is each.empty else "") for each in named)


def names():
    """Yield the public names of all modules, and the public members of their classes."""
    for part in (*MODULES, *DOCUMENTED):
        if not importlib.util.find_spec(f"workloadmanager{part}"):  # in an earlier release
            continue
        module = importlib.import_module(f"workloadmanager{part}")
        for name in DOCUMENTED.get(part) or module.__all__:
            thing = getattr(module, name)
            yield f"{module.__name__}.{name}", arguments_of(thing) if callable(thing) else ""
            if inspect.isclass(thing):
                yield from ((f"{module.__name__}.{name}.{member}", given) for member, given in members_of(thing))


def model_types():
    """Yield the types of documents and replies, which only have names."""
    documents = importlib.import_module("workloadmanager.models.documents")
    replies = importlib.import_module("workloadmanager.models.replies")
    for module, listed in ((documents, documents.MODELS), (replies, replies.SCHEMAS)):
        yield from ((f"type {module.__name__}.{name}", "") for name in listed if hasattr(module, name))


def programs():
    """Yield the modules that installed units run with ``python -m``."""
    for name in ("workloadmanager.node.firewalls",):
        if importlib.util.find_spec(f"{name}.__main__"):
            yield f"python -m {name}", ""


def members_of(kind):
    """Yield the public members of a class, without those that every error, text or tuple has."""
    fields = (*getattr(kind, "__struct_fields__", ()), *getattr(kind, "__dataclass_fields__", ()))
    for name in {*dir(kind), *fields} - {*dir(Exception), *dir(str), *dir(tuple)}:
        if not name.startswith("_"):
            member = inspect.getattr_static(kind, name, None)
            member = getattr(member, "__func__", member)
            yield name, arguments_of(member) if inspect.isfunction(member) else ""


def commands(*path):
    """Yield the commands below a command, with the options that its help names."""
    with redirect_stdout(io.StringIO()) as output:
        main([*path, "--help"])
    text = re.sub(r"\x1b\[[0-9;]*m", "", output.getvalue()).split(" Example")[0]
    options = sorted(set(re.findall(r"^\W* (--[a-z-]+)", text, re.MULTILINE)))
    yield " ".join(("$ workloadmanager", *path)), " ".join(options)
    listed = re.search(r"─ Commands ─(.*?)╰", text, re.DOTALL)
    for command in re.findall(r"^│ ([a-z][a-z-]*) ", listed[1] if listed else "", re.MULTILINE):
        yield from commands(*path, command)


def calls():
    """Yield the calls over gedis."""
    with workloadmanager.start(":memory:", gedis="tcp://127.0.0.1:0") as manager:
        host, _, port = manager.addresses[0].removeprefix("tcp://").rpartition(":")
        with redis.Redis(host, int(port)) as client:
            described = json.loads(client.execute_command("system.api_meta"))
    for call in described["calls"]:
        yield call["command"], " ".join(each["name"] + "!" * each["required"] for each in call["arguments"])


def routes():
    """Yield the routes of HTTP, with their parameters."""
    if "http" not in inspect.signature(workloadmanager.start).parameters:  # in an earlier release
        return
    with (
        workloadmanager.start(":memory:", http="127.0.0.1:0") as manager,
        closing(HTTPConnection(manager.addresses[0].removeprefix("http://"), timeout=30)) as connection,
    ):
        connection.request("GET", "/openapi.json")
        described = json.load(connection.getresponse())
    for path, methods in described["paths"].items():
        for method, operation in methods.items():
            named = [each for each in operation.get("parameters", ()) if each["in"] != "path"]
            given = (each["name"] + "!" * each.get("required", False) for each in named)
            yield f"{method.upper()} {re.sub(r'{.*?}', '*', path)}", " ".join(given)


def released():
    """Return the lines of ``released.txt``: the arguments by name."""
    return dict(line.partition(": ")[::2] for line in RELEASED.read_text().splitlines())


def extended(known, offered):
    """Return what is known with what is offered. Nothing is lost, and what was optional once stays so."""
    both = dict(known)
    for name, arguments in offered:
        tokens = dict.fromkeys((*known.get(name, "").split(), *arguments.split()))
        both[name] = " ".join(word for word in tokens if not (word.endswith("!") and word[:-1] in tokens))
    return both


if __name__ == "__main__":
    offered = [*names(), *model_types(), *programs(), *commands(), *calls(), *routes()]
    lines = sorted(extended(released(), offered).items())
    RELEASED.write_text("".join(f"{name}: {arguments}".removesuffix(": ") + "\n" for name, arguments in lines))
