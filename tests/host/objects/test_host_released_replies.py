"""Packages as their authors write them answer as they did in the releases before replies were filtered."""

import json
import os
import subprocess
import sys

import pytest
from support.machines.releases import command_of_release

RELEASES = {"0.19.0": "96b84eb", "0.20.0": "4c489b4"}
MODELS = """\
@url = tfgrid.shop.item.1
name = (S)
price = (F)
maker = (O) !tfgrid.shop.maker.1

@url = tfgrid.shop.maker.1
name = (S)
city = (S)

@url = tfgrid.shop.tag.1
label = (S)
"""
ITEM = "item = (O) !tfgrid.shop.item.1"
ITEMS = "items = (LO) !tfgrid.shop.item.1"
ITSELF = "!tfgrid.shop.item.1"
OF_ITEMS = [
    (ITEM, "tea"),
    (ITEM, "later(tea)"),
    (ITEM, "to_dict(tea)"),
    (ITEM, "{'item': tea}"),
    (ITEM, "self._output.new(item=tea)"),
    (f"{ITEM}\nname = (S)", "tea"),
    (ITSELF, "tea"),
    (ITSELF, "later(tea)"),
    (ITSELF, "to_dict(tea)"),
    (ITSELF, "[tea, tea]"),
    (ITEMS, "[tea, tea]"),
    (ITEMS, "later([tea])"),
    (ITEMS, "[to_dict(tea)]"),
    (ITEMS, "{'items': [tea], 'price': 5.0}"),
    (ITEMS, "self._output.new(items=[tea])"),
    (ITEMS, "[]"),
    ("maker = (O) !tfgrid.shop.maker.1", "tea.maker"),
    ("about = (dict)", "{'about': to_dict(tea)}"),
    ("total = (F)", "{'total': tea.price, 'name': 'sum', 'cheapest': {'price': tea.price}}"),
    ("total = (F)", "later(self._output.new(total=tea.price))"),
    ("", "{'name': tea.name, 'label': 'new', 'count': 2}"),
    ("", "[{'label': 'new', 'uses': 3}]"),
    ("", "self._context.ask('shop_sum')"),
    ("", "tea.name"),
]
SOURCES = {
    "computed": "context.registry.get(URL).new(**FIELDS)",
    "document": "read_document(context)",
    "saved": "context.model(URL).save(FIELDS).result()",  # since 0.20.0
}
HEAD = """\
from concurrent.futures import Future
from workloadmanager.actors import CallActor
from workloadmanager.schema import to_dict

URL = "tfgrid.shop.item.1"
FIELDS = {"name": "tea", "price": 2.5, "maker": {"name": "Hill", "city": "Ghent"}}

def later(value):
    future = Future()
    future.set_result(value)
    return future

def read_document(context):
    schema = context.registry.get(URL)
    context.store.write(lambda transaction: transaction.put_document("shop_items", 1, schema.encode(FIELDS)))
    with context.store.read() as reader:
        return schema.decode(reader.document("shop_items", 1))
"""
CALL = '''
class Call_{name}(CallActor):
    """
```in
```

```out
{out}
```
    """

    def {name}(self):
        context = self._context
        tea = {source}
        return {reply}
'''
PROGRAM = """
import json, logging, sys
import msgspec, workloadmanager

logging.basicConfig()
with workloadmanager.start(":memory:", packages=[sys.argv[1]], gedis="tcp://127.0.0.1:0") as wm:
    assert wm.packages["shop"].status.value == "running", wm.packages["shop"].reason
    replies = [getattr(wm, f"shop_{number}")() for number in range(int(sys.argv[2]))]
    print(json.dumps([[type(reply).__name__, msgspec.to_builtins(reply)] for reply in replies]))
"""


@pytest.fixture(scope="module")
def releases(tmp_path_factory):
    """The folder in which Python finds each release."""
    folders = {version: tmp_path_factory.mktemp("release") for version in RELEASES}
    for version, folder in folders.items():
        command_of_release(RELEASES[version], folder)
    return folders


def ask(package, release=""):
    """Return the type and the content of each reply, and the log."""
    command = [sys.executable, "-P", "-c", PROGRAM, package, str(len(OF_ITEMS))]
    ran = subprocess.run(command, env={**os.environ, "PYTHONPATH": str(release)}, capture_output=True, check=False)
    assert ran.returncode == 0, ran.stderr.decode()
    return dict(zip(OF_ITEMS, json.loads(ran.stdout), strict=True)), ran.stderr.decode()


@pytest.mark.process
@pytest.mark.parametrize("source", SOURCES)
def test_each_way_to_declare_and_return_a_reply_answers_as_in_earlier_releases(write_package, releases, source):
    calls = [CALL.format(name="shop_sum", out="name = (S)", source="0", reply="self._output.new(name='sum')")]
    for number, (out, reply) in enumerate(OF_ITEMS):
        calls.append(CALL.format(name=f"shop_{number}", out=out, source=SOURCES[source], reply=reply))
    package = write_package("shop", {"models/shop.toml": MODELS, "actors/calls.py": HEAD + "".join(calls)})
    replies, log = ask(package)
    assert replies[ITEM, "tea"][1]["maker"]["city"] == "Ghent"
    assert log == ""
    assert replies == ask(package, releases["0.20.0"])[0]
    if source != "saved":
        assert replies == ask(package, releases["0.19.0"])[0]
