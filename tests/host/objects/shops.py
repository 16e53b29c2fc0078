"""A package whose only call hands out its context, so that a test can do what its actors could."""

import io

from support.waiting import TIMEOUT

ITEM = "tfgrid.shop.item.1"
FIELDS = ("&name = (S)", "shelf** = (I)", "note = (S)")
CONTEXT = """\
import pykka

class {name}Context(pykka.ThreadingActor):
    def __init__(self, context):
        super().__init__()
        self._context = context

    def on_receive(self, message):
        return self._context
"""


def write_model(fields):
    return "\n".join((f"@url = {ITEM}", *fields))


def list_files(fields=FIELDS, name="Shop"):
    """The files of such a package, for ``write_package``."""
    return {"actors/context.py": CONTEXT.format(name=name), "models/item.toml": write_model(fields)}


def save(items, **fields):
    return items.save(items.new(**fields)).result(TIMEOUT)


def export(store):
    stream = io.BytesIO()
    store.export(stream)
    return stream.getvalue()
