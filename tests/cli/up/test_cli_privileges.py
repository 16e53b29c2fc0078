"""``no-new-privileges`` reaches the nodes that know it, and restarts nothing that has run without it."""

import io

import msgpack

from .services import shop

__all__ = ["shop"]

FEATURES = ("options", "change", "stop", "mounts", "hostname", "grace", "no_new_privileges")


def harden(shop):
    shop.edit("image: nginx:1.27", "image: nginx:1.28\n    security_opt: ['no-new-privileges:true']")
    return shop.up().out


def test_a_service_gets_it_and_earlier_versions_then_refuse_the_archives_of_the_store(shop):
    shop.offer(*FEATURES)
    assert "Warning" not in harden(shop)
    assert (shop.options("web").no_new_privileges, shop.options("db").no_new_privileges) == (True, False)
    assert "Nothing differs" in shop.up().out
    archive = io.BytesIO()
    shop.manager.store.export(archive)
    assert next(msgpack.Unpacker(io.BytesIO(archive.getvalue())))[2] == 17
