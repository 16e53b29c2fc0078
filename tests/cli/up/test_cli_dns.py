"""``dns`` restarts nothing that has run without it."""

import pytest

from .services import shop

__all__ = ["shop"]

POSTPONED = "web gets its DNS settings only with its next change, or --force-recreate"


def has_dns(shop):
    return "/etc/resolv.conf" in shop.options("web").files


@pytest.mark.parametrize("change", ["--force-recreate", "--memory web=2GiB"])
def test_a_service_that_runs_without_it_gets_it_with_its_next_change_and_up_says_so(shop, change):
    shop.edit("image: nginx:1.27", "image: nginx:1.27\n    dns: 192.0.2.53")
    assert POSTPONED in shop.up().out
    assert shop.did == []
    assert POSTPONED in shop.up("--memory db=2GiB").out
    shop.run("stop web --yes --key alice")
    shop.up("web")
    assert not has_dns(shop)

    assert POSTPONED not in shop.up(change).out
    assert has_dns(shop)
    assert "Nothing differs" in shop.up().out


def test_once_it_has_them_each_change_of_them_counts(shop):
    shop.edit("image: nginx:1.27", "image: nginx:1.28\n    dns: 192.0.2.53")
    shop.up()
    assert has_dns(shop)
    shop.edit("192.0.2.53", "192.0.2.54")
    assert "Nothing differs" not in shop.up().out
    shop.edit("\n    dns: 192.0.2.54", "")
    shop.up()
    assert not has_dns(shop)


def test_a_computer_that_lacks_a_file_of_the_service_can_still_change_its_image(shop):
    shop.write("key", "tls.key")
    shop.edit("nginx:1.27", "nginx:1.27\n    volumes: [./tls.key:/etc/tls.key]")
    shop.up()
    (shop.folder / "tls.key").unlink()
    shop.edit("nginx:1.27", "nginx:1.28\n    dns: 192.0.2.53")
    assert POSTPONED in shop.up().out
    assert shop.options("web").files["/etc/tls.key"].content == b"key"
