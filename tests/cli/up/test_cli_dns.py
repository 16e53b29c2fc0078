"""``dns`` takes effect with the next ``up``."""

from .services import shop

__all__ = ["shop"]


def has_dns(shop):
    return "/etc/resolv.conf" in shop.options("web").files


def test_each_change_of_them_counts(shop):
    shop.edit("image: nginx:1.27", "image: nginx:1.27\n    dns: 192.0.2.53")
    shop.up()
    assert has_dns(shop)
    shop.edit("192.0.2.53", "192.0.2.54")
    assert "Nothing differs" not in shop.up().out
    shop.edit("\n    dns: 192.0.2.54", "")
    shop.up()
    assert not has_dns(shop)
