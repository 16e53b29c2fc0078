"""The paths of the successor system refuse the twins of names, as all others do."""

import pytest
from support.world import key_of


@pytest.mark.parametrize("twin", ["\u0430lice.3bot", "aIice.3bot"], ids=ascii)
def test_nobody_joins_under_a_twin_of_a_name_or_takes_one_later(ask, world, twin):
    joined = ask("POST", "/explorer/users", json={"name": twin, "pubkey": key_of(twin).public_key})
    entry = {"name": twin, "pubkey": world.bob.key.public_key}
    signature = world.bob.key.sign_bytes(f"{world.bob.tid}{''.join(entry.values())}".encode()).hex()
    changed = ask("PUT", f"/explorer/users/{world.bob.tid}", json={**entry, "sender_signature_hex": signature})
    assert (joined.status_code, changed.status_code) == (409, 409)


@pytest.mark.parametrize("twin", ["n\u043erth farm", "north farrn"], ids=ascii)
def test_no_farm_is_added_under_a_twin_of_another_farmers(ask, world, twin):
    assert ask("POST", "/explorer/farms", json={"name": twin, "threebot_id": world.bob.tid}).status_code == 409
