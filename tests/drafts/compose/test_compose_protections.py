"""Each key of a Compose file takes effect, changes only speed or looks, or is refused."""

import pytest
from support.composing import one, problems_of, project_of, service_with

from workloadmanager.drafts import Choices, DeployedProject


@pytest.mark.parametrize(
    ("keys", "settings"),
    [
        ("read_only: true", {"read_only_root": True}),
        ("read_only: false\ntty: false\nlogging: {driver: json-file}\npids_limit: -1", {}),
        ("cap_drop: [cap_net_raw, SYS_ADMIN]", {"cap_drop": ["NET_RAW"]}),
        ("cap_add: [NET_RAW, AUDIT_WRITE, MKNOD]", {}),
        ("cap_drop: [KILL, CHOWN]\ncap_add: [CHOWN]", {"cap_drop": ["KILL"]}),
        ("pids_limit: 100", {"pids_limit": 100}),
        ("deploy: {resources: {limits: {pids: 50}}}", {"pids_limit": 50}),
        ("ulimits: {core: 0, nofile: {soft: 1, hard: 2}}", {"ulimits": {"core": [0, 0], "nofile": [1, 2]}}),
        ("logging: {driver: none}", {"discards_logs": True}),
        ("tty: true\nstdin_open: true", {"tty": True, "stdin_open": True}),
        ("extra_hosts: ['a:192.0.2.1', 'a=[::1]']", {"extra_hosts": {"a": ["192.0.2.1", "::1"]}}),
        ("extra_hosts: {a: 192.0.2.1}", {"extra_hosts": {"a": ["192.0.2.1"]}}),
    ],
)
def test_a_protection_or_a_setting_becomes_its_option(keys, settings):
    assert one(keys).settings == settings


def test_dropping_all_capabilities_leaves_those_that_are_added_back():
    dropped = one("cap_drop: [ALL]\ncap_add: [SETUID]").settings["cap_drop"]
    assert (len(dropped), "NET_RAW" in dropped, "SETUID" in dropped) == (13, True, False)


@pytest.mark.parametrize(
    ("keys", "way_on"),
    [
        ("cap_drop: [NET_RAWW]", "check its spelling"),
        ("logging: {driver: syslog}", "read them with logs"),
        ("ulimits: {files: 1}", "is none of"),
        ("ulimits: {nofile: {soft: 2, hard: 1}}", "a soft limit up to the hard one"),
        ("ulimits: {nofile: {soft: 2}}", "both soft and hard"),
        ("pids_limit: many", "a whole number"),
        ("extra_hosts: [a]", "needs an IP address"),
        ("domainname: example.org", "into hostname"),
        ("storage_opt: {size: 1G}", "give a volume a size"),
        ("pull_policy: never", "give the service a build"),
        ("volumes: ['/data:nocopy', {type: volume, target: /more, volume: {nocopy: true}}]", "leave nocopy out"),
    ],
)
def test_what_cannot_take_effect_is_refused_with_its_way_on(keys, way_on):
    assert way_on in str(problems_of(service_with(keys)))


@pytest.mark.parametrize("source", ["content: made-up", "file: ./token"])
def test_a_secret_gets_its_owner_and_its_mode(source):
    text = service_with("secrets: [{source: token, uid: '999', mode: 0400}]") + f"secrets: {{token: {{{source}}}}}"
    service = project_of(text, {"token": "made-up"}).services["web"]
    assert service.settings["owners"] == {"/run/secrets/token": [999, 0, 0o400]}


def read_networks(networks, more="", **options):
    services = ", ".join(f"{name}: {{image: a, networks: [{own}]}}" for name, own in networks.items())
    declared = "networks: {front: , back: {internal: true}, side: , alias: {name: side}}"
    text = f"services: {{{services}{more}}}\n{declared}"
    project = project_of(text, **options)
    return {
        name: (each.settings.get("segments"), "internal" in each.settings) for name, each in project.services.items()
    }


def test_services_get_their_networks_only_if_these_keep_something_apart():
    assert read_networks({"a": "front", "b": "front, side"}) == {"a": (None, False), "b": (None, False)}
    assert read_networks({"a": "side", "b": "alias"}) == {"a": (None, False), "b": (None, False)}
    assert read_networks({"a": "front, back", "b": "back"}) == {"a": (None, False), "b": ({"back": 0}, True)}
    assert read_networks({"a": "", "b": "side"}) == {"a": ({"default": 0}, False), "b": ({"side": 1}, False)}


def test_a_service_of_another_profile_is_kept_apart_before_it_runs():
    debug = ", debug: {image: a, profiles: [debug], networks: [side]}"
    alone = read_networks({"db": "front"}, debug)
    assert alone["db"] == read_networks({"db": "front"}, debug, choices=Choices(profiles=["debug"]))["db"]
    assert alone == {"db": ({"front": 0}, False)}


def test_a_network_keeps_its_number_and_a_new_one_gets_none_that_running_containers_have():
    running = DeployedProject(segments={"side": 0, "gone": 1})
    found = read_networks({"a": "front", "b": "side"}, find_deployed=lambda _: running)
    assert found == {"a": ({"front": 2}, False), "b": ({"side": 0}, False)}


@pytest.mark.parametrize(
    "network",
    [
        "driver: macvlan",
        "driver_opts: {com.docker.network.bridge.enable_icc: 'false'}",
        "ipam: {config: [{subnet: 172.20.0.0/24}]}",
        "enable_ipv6: true",
        "internl: true",
    ],
)
def test_a_network_with_settings_that_cannot_hold_is_refused_if_a_service_is_in_it(network):
    declared = f"networks: {{back: {{{network}}}}}"
    assert problems_of(service_with("networks: [back]") + declared)[0].path.startswith("networks.back")
    assert project_of(service_with("") + declared)
