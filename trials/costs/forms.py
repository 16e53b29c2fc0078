"""Extreme requests for each form of the dashboard. They follow from its routes, and the fields of their pages."""

import json
from functools import partial
from html.parser import HTMLParser
from urllib.parse import urlencode

from costs.calls import with_value
from costs.capped import ROLES, Sent
from costs.extremes import REQUEST_BYTES, TEXTS, list_texts, make_text

from workloadmanager.common.request_limits import MAX_ENTRIES, MAX_TEXT_LENGTH
from workloadmanager.drafts.compose import _keys
from workloadmanager.drafts.compose._tree import MAX_FILE_SIZE
from workloadmanager.server.dashboard import dashboard_routes
from workloadmanager.server.dashboard.order._image import ImageForm

FORM = "application/x-www-form-urlencoded"
USUAL = {"do": "review", "image": "web:1", "file": "services: {web: {image: 'web:1'}}"}
FILE_BYTES = MAX_FILE_SIZE - 1000


class Fields(HTMLParser):
    """The fields of a page, with their values."""

    def __init__(self, page):
        super().__init__()
        self.values = {}
        self.feed(page.decode())

    def handle_starttag(self, tag, attrs):
        attributes = dict(attrs)
        if tag in ("input", "textarea", "select") and attributes.get("name"):
            self.values[attributes["name"]] = attributes.get("value") or USUAL.get(attributes["name"], "")


def list_forms(server):
    """Yield the path and the fields of each form, and who sees most of them."""
    paths = [route.path for route in dashboard_routes(None) if "POST" in getattr(route, "methods", ())]
    paths += ["/order?compose=yes", *(f"/order?{next(iter(fields))}=1" for fields in ImageForm.PARTS.values())]
    for pattern in paths:
        path = pattern.replace("{id}", server.world.named.node_id if pattern.startswith("/nodes") else "1")
        seen = {who: Fields(server.send(Sent("", "GET", path, b"", who=who)).body).values for who in ROLES}
        who = max(("customer", "farmer", "operator"), key=lambda who: len(seen[who]))
        if pattern.endswith(("/delete", "/suspend")):  # the other forms need the app
            path = pattern.replace("{id}", "2")
        yield path, {"do": "review"} | seen[who], who


def fill_in(path, usual, who, name, label, make_value, count=1):
    others = urlencode({field: value for field, value in usual.items() if field != name})
    body = others + f"&{urlencode({name: make_value()})}" * count
    return Sent(f"{path}, {count} of {name}: {label}", "POST", path, body[:REQUEST_BYTES].encode(), FORM, who)


def list_form_groups(server):
    texts = list_texts(MAX_TEXT_LENGTH, 70_000, FILE_BYTES)
    repeated = [
        ("a digit", lambda: "1", MAX_ENTRIES - 100),
        ("a digit", lambda: "1", REQUEST_BYTES // 4),
        *((kind, partial(make_text, kind, MAX_TEXT_LENGTH), 240) for kind in TEXTS),
    ]
    for path, usual, who in [*list_forms(server), ("/order", USUAL | {"secrets": ""}, "")]:
        for values in (texts.items(), repeated):
            yield [partial(fill_in, path, usual, who, name, *value) for name in usual for value in values]


def write_compose_file(path, make_value):
    return json.dumps(with_value({"services": {"web": {"image": "web:1"}}}, path, make_value()), ensure_ascii=False)


def write_services(fields):
    return "".join(f"  s{number}: {{{fields}}}\n" for number in range(250))


def list_compose_groups(_server):
    """Extreme values for each key of a pasted Compose file, and extreme YAML."""
    paths = [(key,) for key in _keys.TOP.taken]
    paths += [("x-workloadmanager", key) for key in _keys.X_WORKLOADMANAGER.taken]
    paths += [("services", "web", key) for key in (*_keys.SERVICE.taken, "labels")]
    values = list_texts(60_000, FILE_BYTES)
    values["many texts"] = lambda: [f"/{number}" for number in range(3900)]
    values["many fields"] = lambda: {f"a{number}": {} for number in range(3900)}
    files = {
        f"{path}: {label}": partial(write_compose_file, path, make) for path in paths for label, make in values.items()
    }
    syntax = {
        "values": lambda: "x-a: [" + "a," * (FILE_BYTES // 2) + "]",
        "brackets": lambda: "[" * FILE_BYTES,
        "nestings": lambda: "x-a: [" + ("[" * 30 + "]" * 30 + ",") * 4000 + "]",
        "aliases": lambda: "x-a: &a [" + "a," * 360 + "]\nx-b: [" + "*a," * 360 + "]",
        "commands": lambda: f"x-a: &a {'a' * 100_000}\nservices:\n" + write_services("image: a, command: *a"),
        "services": lambda: "services:\n" + write_services("image: a"),
    }
    usual = {"compose": "yes", "do": "review"}
    for page in ("/order", "/reservations/1/compose"):
        for group in (files, syntax):
            yield [partial(fill_in, page, usual, "customer", "file", *file) for file in group.items()]
