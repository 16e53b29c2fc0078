"""What the first page of the help says of all commands, without loading them."""

from collections.abc import Mapping

NOUNS = {
    "key": "Your keys, and secrets for logging in: create, show, import, export, sign with, delete.",
    "user": "Users and their public keys: the phonebook.",
    "farm": "Farms: prices, accounts and earnings.",
    "node": "Nodes: join a farm, run, approve, pause, find.",
    "reservation": "Reservations: list, get, sign, extend, renew.",
    "workload": "Containers and volumes: copies of data, usage, ports.",
    "backup": "Backups: order a store, list, take, open, delete.",
    "balance": "Money paid ahead: list, add, resend receipts.",
    "package": "Your own packages, with models and calls.",
    "clock": "The clock, which deadlines follow.",
    "recovery": "After a restore of the server: adopt what it has forgotten.",
    "bcdb": "The store: check, back up, restore, copy, upgrade.",
}
"""The nouns with their help."""
SUMMARIES = {
    "up": "Run a Compose file or an order file, or apply its changes.",
    "down": "Stop an app until its next up; with -v, delete it with its data.",
    "ps": "List the services of an app: state, image and uptime.",
    "events": "List when and why the services of an app exited.",
    "logs": "Print the logs of an app, or of some of its services.",
    "exec": "Run a command or a shell in the container of a service.",
    "run": "Run a one-off command with a service's image and volumes.",
    "cp": "Copy files between a service and this computer.",
    "stop": "Stop an app, or some of its services.",
    "start": "Start an app again, or some of its services.",
    "restart": "Restart an app, or some of its services.",
    "rollback": "Run an earlier revision of an app again.",
    "restore": "Bring a backup back: in place, as a copy, or elsewhere.",
    "move": "Move an app to another node, with all its data.",
    "ls": "List your apps.",
    "stats": "Show what services use of their cores, memory and disks.",
    "top": "List the processes of an app, or of some of its services.",
    "port": "Print the public address of a service's port.",
    "config": "Print the merged Compose files, as up understands them.",
    "version": "Show the version of this program.",
    "setup": "Make this machine a whole private grid, or the server of a grid.",
}
"""The first line of the help of commands that are slow to load. Their docstrings have the rest."""
ROLES = {
    "For customers": (
        *("up", "down", "ps", "logs", "exec", "run", "stop", "start", "restart", "rollback"),
        *("backup", "restore", "move", "reservation", "workload"),
    ),
    "For inspection": ("ls", "events", "stats", "top", "cp", "port", "config", "version"),
    "For farmers": ("node", "farm"),
    "For payments": ("balance",),
    "For operators": ("setup", "serve", "doctor", "bcdb", "recovery", "metrics", "clock"),
    "For everybody": ("demo", "user", "login", "whoami", "logout", "attention", "key", "explain", "completion"),
    "For developers": ("shell", "package"),
}
"""The top-level commands and nouns, grouped by the role that needs them."""

FIRST_STEPS = [
    ("Try it", "workloadmanager demo"),
    ("Join a grid", "workloadmanager user add NAME --connect https://HOST"),
    ("Offer a machine", "Open https://HOST/offer, which has the command for it."),
    ("Your own server", "sudo workloadmanager setup HOST --single-host --owner NAME"),
    ("Log in there", "workloadmanager login INVITATION"),
    ("Deploy an app", "workloadmanager up --publish SERVICE"),
]
"""The first step for each goal."""


def group_first_page(boxes: Mapping[str, list[tuple[str, str]]]) -> dict[str, list[tuple[str, str]]]:
    """Return the boxes for the program itself, with a row for each command and option, as pagers and scripts need."""
    about = dict(boxes["Commands"])
    groups = ([(role, ""), *((name, about[name]) for name in names)] for role, names in ROLES.items())
    return {**boxes, "Commands": [row for group in groups for row in group], "Where to begin": FIRST_STEPS}


def shorten_first_page(boxes: Mapping[str, list[tuple[str, str]]]) -> dict[str, list[tuple[str, str]]]:
    """Return the same for a terminal. It explains a customer's commands, and only names the others."""
    about = dict(boxes["Commands"])
    (_, first), *others = ROLES.items()
    flags = ", ".join(label.split()[0] for label, _ in boxes["Shared options"])
    return {
        "Commands": [(name, about[name]) for name in first],
        "More commands; --help | less explains each": [(role, ", ".join(names)) for role, names in others],
        "Options": [*boxes["Options"], ("Shared options", f"{flags}. A command's help explains them.")],
        "Where to begin": FIRST_STEPS,
    }
