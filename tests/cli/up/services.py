"""A running shop, and the states of its services."""

from contextlib import AbstractContextManager
from types import SimpleNamespace

import pytest

from ..apps import shop_in


@pytest.fixture
def shop(keys, cli, monkeypatch):
    for name in ("bob", "carol", "farmer"):
        (keys / f"{name}.key").unlink()
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.up()
        yield made


def list_states(shop, words=""):
    return {service["name"]: service["state"] for service in shop.run(f"ps {words} --json").document["services"]}


def find_gwid(shop, name):
    return shop.run(f"ps {name} --json").document["services"][0]["workload_id"]


class Connection(SimpleNamespace, AbstractContextManager):
    """Stands in for an SSH connection."""

    def __exit__(self, *_):
        pass
