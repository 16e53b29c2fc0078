"""What ``--open`` and ``--join`` make of the ports and networks that people write."""

import pytest
from support.composing import one, problems_of, project_of, service_with

from workloadmanager.drafts import Choices, DeployedProject

SSH = {"222/tcp": 22}


@pytest.mark.parametrize(
    ("lines", "flag", "opened"),
    [
        ("222:22, '3000:3000'", "web:22", SSH),
        ("222:22, '3000:3000'", " WEB:222 ", SSH),
        ("222:22, 223:22", "web:222:22", SSH),
        ("'0.0.0.0:222:22/TCP', '[::]:222:22', '127.0.0.1:81:80', 9000", "web", SSH),
        ("'[::]:222:22'", "web", SSH),
        ("{target: 22, published: 222, host_ip: '::'}", "web", SSH),
        ("'${SSH:-222}:22'", "web", SSH),
        ("{target: 22, published: '222', host_ip: 0.0.0.0, mode: host}", "web", SSH),
        ("53:53, 53:53/udp", "web:53", {"53/tcp": 53, "53/udp": 53}),
        ("53:53, {target: 53, published: 53, protocol: udp}, 222:22", "web:53/udp,web:22", {"53/udp": 53, **SSH}),
        ("7000-7001:8000-8001/udp", "web:8000-8001", {"7000/udp": 8000, "7001/udp": 8001}),
        ("222:22", "None", {}),
    ],
)
def test_the_flag_picks_lines_which_give_the_numbers(lines, flag, opened):
    assert one(f"ports: [{lines}]", choices=Choices(open=[flag])).open_ports == opened


@pytest.mark.parametrize(
    ("lines", "flag", "words"),
    [
        ("127.0.0.1:222:22", "web", "is only for the address 127.0.0.1"),
        ("{target: 22, published: 222, host_ip: '::1'}", "web", "is only for the address ::1"),
        ("22", "web", "has no fixed port"),
        ("'0:22'", "web", "has no fixed port"),
        ("8000-9000:80", "web", "has no fixed port"),
        ("9:9/sctp", "web", "neither TCP nor UDP"),
        ("222:22, 222:23", "web", "web opens 222/tcp already"),
        ("1000-3000:1000-3000", "web", "the most is 1024"),
        ("222:22", "web:ssh", "no line for ssh in its ports: 22/tcp"),
        ("222:22", "webb", 'no service "webb"'),
        ("222:22", "web,none", "none cannot stand beside"),
        ("222:22", "", "is empty"),
        ("", "web", "has no ports in the file"),
    ],
)
def test_what_cannot_be_opened_is_refused(lines, flag, words):
    (problem,) = problems_of(service_with(f"ports: [{lines}]"), choices=Choices(open=[flag]))
    assert words in problem.message


@pytest.mark.parametrize("key", ["web:22", "[web:22, idle]", "[web: 22]", "{web: [22]}"])
def test_the_key_counts_unless_there_are_flags_and_passes_over_other_profiles(key):
    text = service_with("ports: [222:22, 81:80]") + "  idle: {image: nginx, profiles: [x]}\n"
    text += f"x-workloadmanager:\n  open: {key}"
    assert project_of(text).as_dict()["services"]["web"]["open_ports"] == SSH
    assert project_of(text, choices=Choices(open=["web:80"])).services["web"].open_ports == {"81/tcp": 80}
    assert "its profile" in problems_of(text, choices=Choices(open=["idle"]))[0].message


@pytest.mark.parametrize(
    ("lines", "opened"),
    [
        ("222:22, 223:22, 81:80, 222:22/udp", SSH),
        ("223:22, '[::]:223:22'", {"223/tcp": 22}),
        ("223:22, 224:22", {}),
        ("222:2222", {"222/tcp": 2222}),
        ("'${SSH:-22}:22'", SSH),
        ("127.0.0.1:222:22", {}),
        ("'127.0.0.1:${SSH:-222}:22'", {}),
        ("81:80", {}),
    ],
)
def test_without_a_list_an_open_line_follows_the_file_and_no_other_one_opens(lines, opened):
    assert one(f"ports: [{lines}]", find_deployed=lambda _: DeployedProject(ports={"web": SSH})).open_ports == opened


def write_networks(listed, declared):
    services = service_with(f"networks: {listed}") + "  job: {image: nginx}\n"
    return f"name: pg\n{services}networks: {declared}"


def list_members(project):
    return [f"{name}@{network}" for name, service in project.services.items() for network in service.shared_networks]


@pytest.mark.parametrize(
    ("listed", "declared", "flag", "members"),
    [
        ("[back]", "{back: {external: true}}", "Back", ["web@back"]),
        ("{back: }", "{back: {name: lan}}", "back", ["web@lan"]),
        ("[back]", "{back: {external: {name: '${NET:-lan}'}}}", "lan", ["web@lan"]),
        ("['${NET:-back}']", "{back: }", "back", ["web@back"]),
        ("[back]", "{back: }", "pg_back", ["web@pg_back"]),
        ("[back]", "{back: }", "default", ["job@pg_default"]),
        ("[back]", "{back: }", "mq_default", ["web@mq_default", "job@mq_default"]),
        ("", "{default: {name: lan, external: true}}", "lan", ["web@lan", "job@lan"]),
        ("", "", "lan", ["web@lan", "job@lan"]),
    ],
)
def test_the_services_that_list_a_network_join_it_and_stay_without_the_flag(listed, declared, flag, members):
    text = write_networks(listed, declared)
    project = project_of(text, choices=Choices(join=[flag]))
    deployed = DeployedProject(networks={name: service.shared_networks for name, service in project.services.items()})
    assert list_members(project) == list_members(project_of(text, find_deployed=lambda _: deployed)) == members
    assert list_members(project_of(text)) == []


def test_a_network_that_is_taken_out_of_the_file_gets_no_further_service():
    deployed = DeployedProject(networks={"web": ["lan"], "job": []})
    assert list_members(project_of(write_networks("", ""), find_deployed=lambda _: deployed)) == ["web@lan"]


def test_a_member_has_the_names_that_it_has_under_compose():
    fields = "hostname: Host\ncontainer_name: box\nnetworks: {lan: {aliases: [www]}, own: {aliases: [secret]}}"
    service = one(fields, choices=Choices(name="pg", join=["lan"]))
    assert service.shared_networks == {"lan": ["web", "www", "host", "box", "pg-web-1"]}


@pytest.mark.parametrize(
    ("flag", "words"), [("bakc", 'no network "bakc"'), ("idle", "no service that runs"), ("/_default", "host name")]
)
def test_an_unknown_or_unused_network_is_refused(flag, words):
    (problem,) = problems_of(write_networks("[back]", "{back: , idle: }"), choices=Choices(join=[flag]))
    assert (problem.path, words in problem.message) == ("--join", True)


def test_the_variables_of_what_is_neither_opened_nor_joined_are_not_needed():
    text = service_with("ports: [{target: 22, published: '${SSH:?}'}]") + "networks: {default: {name: '${NET:?}'}}"
    assert project_of(text).services["web"].settings == {}
