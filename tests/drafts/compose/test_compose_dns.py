"""``dns``, ``dns_search`` and ``dns_opt`` make the file /etc/resolv.conf of a service."""

import pytest
from support.composing import one, project_of, service_with

PATH = "/etc/resolv.conf"


@pytest.mark.parametrize(
    ("fields", "lines"),
    [
        ("dns: 192.0.2.53", ["nameserver 192.0.2.53"]),
        ("dns: [127.0.0.1, 192.0.2.53]", ["nameserver 127.0.0.1", "nameserver 192.0.2.53"]),
        ("dns: [192.168.1.1, 127.0.0.11, 192.0.2.53]", ["nameserver 169.254.0.1", "nameserver 192.0.2.53"]),
        ("dns_search: [home.example, b.example]", ["nameserver 169.254.0.1", "search home.example b.example"]),
        ("dns_opt: [use-vc, 'ndots:2']", ["nameserver 169.254.0.1", "options use-vc ndots:2"]),
    ],
)
def test_each_key_has_its_line(fields, lines):
    assert one(fields).files[PATH].content.decode().splitlines() == lines


@pytest.mark.parametrize("address", ["192.168.1.1", "2001:db8::53", "pihole"])
def test_a_name_server_that_apps_cannot_reach_is_left_out_with_a_note(address):
    project = project_of(service_with(f"dns: '{address}'"))
    assert project.services["web"].files == {}
    assert [note.message.partition(": ")[0] for note in project.notes] == [f"{address} is left out"]


def test_a_dot_stands_for_no_search_domain():
    assert one("dns_search: .").files == {}


def test_a_mounted_file_wins():
    service = one(f"dns: 192.0.2.53\nvolumes: ['./own.conf:{PATH}:ro']", {"own.conf": "nameserver 192.0.2.7"})
    assert service.files[PATH].content == b"nameserver 192.0.2.7"
