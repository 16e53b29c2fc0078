"""The dearest values that fit into a request: just within each limit, and as far past it as the bytes allow.

Each is a function, as together they would take gigabytes.
"""

from functools import partial

from workloadmanager.common.request_limits import MAX_DEPTH, MAX_ENTRIES, MAX_TEXT_LENGTH

REQUEST_BYTES = 4 * 2**20 - 2**14  # with room for the other fields
DOCUMENT_BYTES = 480_000  # a reservation has its text twice

LIST_FIELDS = ("volumes", "network_connection", "stats_aggregator", "network_resources", "peers", "versions")
TEXTS = {
    "accents": ("a", "\u0315\u0300"),
    "letters": ("\U0001f600", "a"),  # one such character makes Python use four bytes for each
    "digits": ("", "1"),
    "spaces": ("a", " "),
    "words": ("", "ssh-a a "),
    "lines": ("", "a=1\n"),
    "commas": ("", "a,"),
    "folders": ("/", "a/"),
    "labels": ("docker://", "a."),
    "colons": ("https://", "a:"),
    "markup": ("", "<\x7f"),
    "variables": ("", "${a"),
    "JSON": ('{"containers":[', "{},"),
}
"""How each text begins, and what it repeats. They aim at normalization, regular expressions, splitting and escaping."""


def make_text(kind, size):
    """A text of at most ``size`` bytes, whose end spoils a match."""
    start, unit = TEXTS[kind]
    count = (size - 24) // len(unit.replace("\n", "\\n").encode())
    return start + unit * count + ("{}]}" if kind == "JSON" else "\n!")


def list_texts(*sizes):
    """Each kind in some sizes, the dearest one for a name, and the dearest ones that fill a request."""
    chosen = [(kind, size) for kind in TEXTS for size in sizes]
    chosen += [("accents", 2 * MAX_TEXT_LENGTH), ("letters", REQUEST_BYTES), ("words", REQUEST_BYTES)]
    return {f"{size} bytes of {kind}": partial(make_text, kind, size) for kind, size in chosen}


def repeat(item, count):
    return [item] * count


def make_object(count):
    return {f"workload_{number}": "" for number in range(count)}


def list_collections():
    items = {"objects": {}, "texts": "", "numbers": 1}
    return {
        **{f"many {name}": partial(repeat, item, MAX_ENTRIES) for name, item in items.items()},
        "too many objects": partial(repeat, {}, REQUEST_BYTES // 3),
        "many addresses": lambda: [f"fd00::{number:x}/128" for number in range(MAX_ENTRIES)],
        "many workloads": lambda: [{"workload_id": number + 5} for number in range(MAX_ENTRIES)],
        "many lists": partial(repeat, dict.fromkeys(LIST_FIELDS, [{}] * 40), 500),
        "many fields": partial(make_object, MAX_ENTRIES),
        "too many fields": partial(make_object, 140_000),
        "many objects with fields": partial(repeat, dict.fromkeys("abcdefghijklm", 1), MAX_ENTRIES),
        "many long texts": lambda: repeat(make_text("accents", MAX_TEXT_LENGTH), 1000),
    }


def nest(depth, wrap):
    value = 1
    for _ in range(depth):
        value = wrap(value)
    return value


def list_nestings():
    wraps = {"lists": lambda value: [value], "objects": lambda value: {"a": value}}
    depths = (MAX_DEPTH - 16, 800)
    nestings = {f"{name}, {depth} deep": partial(nest, depth, wrap) for name, wrap in wraps.items() for depth in depths}
    return nestings | {"many nestings": lambda: repeat(nest(50, wraps["objects"]), 2800)}
