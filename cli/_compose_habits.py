"""What users of Compose and similar tools type: other spellings of what exists here, and the way for what does not."""

from collections.abc import Collection, Sequence
from typing import Any

LOOKING = frozenset(
    {"ps", "ls", "logs", "events", "top", "stats", "port", "config", "version", "whoami", "attention", "explain"}
    | {"list", "show", "get", "find", "history", "watch", "usage", "check", "log", "stat", "state", "status", "ports"}
    | {"results", "restarts", "started", "stopped", "running", "uptime"}
)
"""Words that ask for a look. None is ever corrected to a command that changes something."""

_REPLICAS = "a service has one container; give it more with up --cpu and --memory"
_BUILDS = "up builds and delivers the code that has changed, and up --build builds all of it"
_STOP_TIME = "set stop_grace_period in the file, and run up"
_IN_FILE = "set that in the file, and run up"
_FOLLOW = "up returns when the app runs; then use logs -f, or run for a command with an exit status"
_VOLUMES = "reservation get APP lists the volumes, and stats shows how full they are"

_WAYS_OF_COMPOSE = {
    "attach": "logs -f SERVICE follows its output, and exec SERVICE opens a shell",
    "build": _BUILDS,
    "commit": "put the change into a Dockerfile, and run up",
    "compose": "leave that word out, as in workloadmanager up",
    "convert": "use config",
    "create": "use up --no-start",
    "export": "use workload export APP/SERVICE / FILE",
    "images": "ps shows the image of each service",
    "inspect": "use ps --json, or reservation get APP",
    "kill": "stop SERVICE ends it, by force after its stop_grace_period; "
    "for a signal, use exec SERVICE sh -c 'kill -HUP 1'",
    "pause": "use stop, and later start",
    "publish": "up --publish SERVICE gives a service a public name, and up --registry pushes built images",
    "pull": "the node pulls images when it deploys them; up --pull deploys the newest ones",
    "push": "up --registry HOST/NAMESPACE pushes the images that it builds",
    "rm": "take the service out of the file, and run up; for a fresh container, use up --force-recreate SERVICE",
    "scale": _REPLICAS,
    "status": "use ps",
    "unpause": "use start",
    "volumes": _VOLUMES,
    "wait": "up waits for jobs, and run ends with the status of its command",
    "watch": "reservation watch APP follows the state of an app; code is deployed by each up",
}
_WAYS_OF_OTHER_TOOLS = {  # by the commands of Docker, Fly and Kamal
    "deploy redeploy launch apply update": "use up",
    "destroy remove delete": "down -v deletes an app with its data, and down keeps the data",
    "app accessory container service stack": "leave that word out, as in workloadmanager logs; ls lists your apps",
    "apps": "use ls",
    "info details checks machine machines": "use ps",
    "releases history audit": "reservation history APP lists the revisions of an app",
    "ssh console": "exec SERVICE opens a shell",
    "sftp": "use cp",
    "proxy": "workload forward APP/SERVICE HERE:THERE reaches a port, and up --publish SERVICE gives it a public name",
    "certs domains ips open": "up --publish SERVICE gives a service a name with HTTPS, and ps shows its addresses",
    "secrets env": "put the variables into the file or into .env, and run up",
    "suspend resume": "use stop, and later start",
    "volume": _VOLUMES,
    "import": "use workload import APP/SERVICE FOLDER FILE",
    "image prune": "the node manages its images, and ps shows that of each service",
    "registry": "up --registry pushes built images, and up --registry-login lets the node pull private ones",
    "auth": "use login, logout or whoami",
    "server": "setup makes this machine your server, and serve runs that of a grid",
    "help": "use --help, also after a command",
}
COMMAND_WAYS = _WAYS_OF_COMPOSE | {
    command: way for commands, way in _WAYS_OF_OTHER_TOOLS.items() for command in commands.split()
}

_OPTION_WAYS = (  # the commands, or none for all; their options; the way
    ("up", "--scale", _REPLICAS),
    ("up", "--no-deps", "leave it out; what a service depends on is recreated only if the plan says so"),
    ("up", "--no-build", "name an image with --image SERVICE=IMAGE"),
    ("up", "--no-recreate", "start runs the services without applying the file"),
    ("up", "--always-recreate-deps", "name those services too, with --force-recreate"),
    ("up", "--wait-timeout", "use --timeout SECONDS"),
    ("up", "--renew-anon-volumes -V", "take the volume out of the file, and give --delete-data NAME"),
    ("up", "--abort-on-container-exit --abort-on-container-failure --exit-code-from --attach --no-attach", _FOLLOW),
    ("up", "--watch -w", "run up again after each change"),
    ("up down stop restart", "-t --timeout", _STOP_TIME),
    ("down", "--rmi", "leave it out; the node manages its images"),
    ("logs", "--until", "-t prints the time of each line, and --since leaves out earlier ones"),
    ("logs", "--no-log-prefix", "name one service"),
    ("exec run", "-d --detach", "a command ends with its connection; make it a service of the file"),
    ("exec run", "--privileged --cap-add", "containers get no special rights; --user root is the most"),
    ("run restart", "--no-deps", "leave it out; no other service is started"),
    ("run", "--build --pull", "give that to up first"),
    ("run", "-p --publish -P --service-ports", "use workload forward APP/SERVICE HERE:THERE"),
    ("run", "-v --volume", _IN_FILE),
    ("ps ls stats config version", "--format --filter --status --services --images -q --quiet", "use --json"),
    ("exec logs port", "--index", "leave it out; a service has one container"),
    ("", "--no-color --ansi", "set NO_COLOR=1"),
    ("", "--quiet-pull --progress --parallel --compatibility", "leave it out"),
    ("", "--project-directory", "change to that folder, or name its file with -f"),
    ("", "--profile", "put it after up, or set COMPOSE_PROFILES"),
    ("up down ps logs exec stop start restart", "-p --project-name", "put it before the command, or use --name"),
)

_TAIL = ("--tail", "-n")
_SPELLINGS = {  # by command, option and value
    ("up", "--pull", "always"): ["--pull"],
    ("up", "--pull", "missing"): [],
    **{("logs", flag, "all"): [flag, "0"] for flag in _TAIL},
}
_ONLY_BEFORE_COMMAND = frozenset({"variables", "workdir", "interactive", "tty", "rm", "env_files"})


def find_option_way(command: str, option: str) -> str:
    """Return what to do instead of giving an option of Compose; empty for any other."""
    for commands, options, way in _OPTION_WAYS:
        if option in options.split() and (not commands or command in commands.split()):
            return way
    return ""


def respell(session: Any, words: list[str]) -> list[str]:  # noqa: ANN401 - typer's types have no public names
    """Return the words after a command as its parser needs them."""
    name = session.command.name
    if name in ("exec", "run") and session.parent and session.parent.info_name != "node":
        return _end_options(session, words)
    respelled = []
    rest = list(words)
    while rest and rest[0] != "--":
        typed = rest[:1] if "=" in rest[0] else rest[:2]
        option, _, value = "=".join(typed).partition("=")
        meaning = (name, option, value.lower())
        if meaning == ("up", "--pull", "never"):
            session.fail("A node pulls each image that it lacks; leave out --pull never, and it pulls no others")
        if meaning in _SPELLINGS:
            respelled += _SPELLINGS[meaning]
            del rest[: len(typed)]
        else:
            respelled.append(rest.pop(0))
    return respelled + rest


def _end_options(session: Any, words: list[str]) -> list[str]:  # noqa: ANN401 - as above
    """Put ``--`` before the command of ``exec`` or ``run``. As in Compose, that has options of its own.

    ``run`` also takes some of its options after the command. Those must not be mixed.
    """
    options = [each for each in session.command.get_params(session) if each.param_type_name == "option"]
    start = _find_command({flag for option in options if not option.is_flag for flag in option.opts}, words)
    command = words[start:]
    ended = [*words[:start], "--", *command]
    if not command:
        return words
    if session.command.name == "exec":
        return ended
    own = {flag for option in options if option.name not in _ONLY_BEFORE_COMMAND for flag in option.opts}
    flags = _list_flags(command)
    if "--" not in command and own.isdisjoint(flags):
        return ended
    if not own.issuperset(flags):
        session.fail("It is not clear which options belong to your command; put -- before that")
    return words


def _find_command(valued: Collection[str], words: Sequence[str]) -> int:
    """Return the index of the second argument; the number of words if there is none before ``--``."""
    has_service = False
    numbered = enumerate(words)
    for index, word in numbered:
        if word == "--":
            break
        if word in valued:
            next(numbered, None)
        elif not word.startswith("-"):
            if has_service:
                return index
            has_service = True
    return len(words)


def _list_flags(words: Sequence[str]) -> list[str]:
    """Return the options before ``--``, without their values."""
    flags = []
    for word in words:
        if word == "--":
            break
        if word.startswith("--"):
            flags.append(word.partition("=")[0])
        elif word.startswith("-") and word != "-":
            flags.append(word[:2])
    return flags
