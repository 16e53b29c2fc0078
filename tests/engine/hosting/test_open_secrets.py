"""Secrets that are not sealed are refused by the call itself, and so at every door."""

import json

import pytest

from workloadmanager.errors import InputError
from workloadmanager.signing import Key, seal

SECRET_FIELDS = {
    "zdbs[0].password": lambda data, text: data["zdbs"][0].update(password=text),
    "kubernetes[0].cluster_secret": lambda data, text: data["kubernetes"][0].update(cluster_secret=text),
    "containers[0].secret_environment.PIN": lambda data, text: data["containers"][0].update(
        secret_environment={"PIN": text}
    ),
    "containers[0].stats_aggregator[0].secret": lambda data, text: data["containers"][0].update(
        stats_aggregator=[{"addr": "192.0.2.1", "port": 80, "secret": text}]
    ),
    "networks[0].network_resources[0].wireguard_private_key_encrypted": lambda data, text: data["networks"][0][
        "network_resources"
    ][0].update(wireguard_private_key_encrypted=text),
}


def refusals(world, field, text, *, as_json=False):
    """Try an order with a text in a secret field, and return the paths of its errors."""
    data = world.every_kind()
    SECRET_FIELDS[field](data, text)
    order = {"json": json.dumps(data)} if as_json else {"data_reservation": data}
    try:
        world.manager.reservation_register(reservation={"customer_tid": world.alice.tid, **order}, dry_run=True)
    except InputError as error:
        assert not text or text not in json.dumps(error.as_dict())  # noqa: PT017 - the caller expects both outcomes
        return [each.path.removeprefix("data_reservation.") for each in error.problems]
    return []


@pytest.mark.parametrize("field", SECRET_FIELDS)
def test_a_secret_that_others_could_read_is_refused_and_not_quoted(world, field):
    for text in ("my usual password", "4711", "${PIN}", "9f86d081884c7d659a2feaa0c55ad015"):
        assert refusals(world, field, text) == refusals(world, field, text, as_json=True) == [field]


@pytest.mark.parametrize("field", SECRET_FIELDS)
def test_sealed_and_empty_secrets_are_taken_and_the_fillers_of_programs(world, field):
    for text in (seal(Key.generate().node_id, "a"), ""):
        assert refusals(world, field, text) == []
    for filler in ("0000", "ab" * 20):
        assert refusals(world, field, filler) == ([field] if field.endswith("password") else [])
