"""Ordinary Compose files are taken, and what would go wrong on a node is said before anybody pays."""

import pytest
from support.composing import project_of, service_with

from workloadmanager.drafts import DeployedProject


def notes_of(text, files=None, **more):
    return "\n".join(note.message for note in project_of(text, files, **more).notes)


@pytest.mark.parametrize(
    ("fields", "memory"),
    [
        ("environment: {ES_JAVA_OPTS: -Xms1g -Xmx2g}", 3072),
        ("command: java -Xmx1024M -jar app.jar", 1536),
        ("environment: {NODE_OPTIONS: --max-old-space-size=4096}", 6144),
        ("environment: {JAVA_OPTS: -Xmx512m}", 1024),
    ],
)
def test_a_new_service_gets_the_memory_for_its_heap(fields, memory):
    assert project_of(service_with(fields)).services["web"].memory == memory


def test_memory_that_was_stated_or_paid_for_stays_with_a_note_if_the_heap_does_not_fit():
    text = service_with("environment: {JAVA_OPTS: -Xmx2g}")
    assert "but has 512 MiB of memory" in notes_of(text + "    mem_limit: 512m")
    assert "but has 1024 MiB of memory" in notes_of(text, find_deployed=lambda _: DeployedProject(memory={"web": 1024}))
    assert notes_of(text, find_deployed=lambda _: DeployedProject(memory={"web": 4096})) == ""


def test_ports_for_mail_and_games_get_a_note_and_those_of_websites_and_databases_do_not():
    notes = notes_of(service_with("ports: ['25:25', '19132:19132/udp', 80, '443:443/udp', 5432]"))
    assert "25/tcp, 19132/udp cannot become public" in notes


def test_a_postgresql_whose_volume_is_not_where_it_keeps_its_rows_gets_a_note():
    text = "services: {db: {image: 'postgres:17', volumes: [/var/lib/postgresql/data]}}"
    assert notes_of(text) == ""
    for tag in ("18-alpine", "latest"):
        assert "mount the volume at /var/lib/postgresql," in notes_of(text.replace("17", tag))
    assert "PGDATA is on none of the volumes" in notes_of(text.replace("volumes", "environment: [PGDATA=/a], volumes"))


def test_a_volume_can_have_the_name_of_a_container_and_is_still_found_by_its_own():
    project = project_of(service_with("container_name: books\nvolumes: [books:/data]") + "volumes: {books: }")
    assert project.services["web"].settings["aliases"] == ["books"]
    assert [(volume.name, volume.other_name) for volume in project.volumes.values()] == [("books.volume", "books")]


def test_the_empty_lines_of_an_env_file_are_left_out_only_if_there_are_too_many_variables():
    def environment_with(count):
        lines = "URL=x\nTOKEN=$UNSET\n" + "".join(f"PROVIDER_{number}=\n" for number in range(count))
        return project_of(service_with("env_file: a.env"), {"a.env": lines}).services["web"].environment

    assert len(environment_with(200)) == 202
    assert environment_with(334) == {"URL": "x", "TOKEN": ""}


PROXY = """
  proxy:
    image: traefik
    labels:
      traefik.http.middlewares.family.basicAuth.users: alice:$$hash
      traefik.http.middlewares.office.ipallowlist.sourcerange: 192.0.2.0/24
      traefik.http.middlewares.portal.forwardauth.address: http://portal
      traefik.http.middlewares.all.chain.middlewares: zip,family
      traefik.http.middlewares.zip.compress: true
      traefik.http.middlewares.cors.headers.accessControlAllowOriginList: "*"
"""
USES = "traefik.http.routers.web.middlewares"


@pytest.mark.parametrize(
    ("fields", "said"),
    [
        (f"labels: ['{USES}=zip, family@docker']", ["asks"]),
        (f"labels: [{USES}=office]", ["asks"]),
        (f"deploy: {{labels: [{USES}=portal]}}", ["asks"]),
        (f"labels: [{USES}=authelia@file]", ["asks"]),
        ("labels: ['traefik.http.routers.web.rule=ClientIP(`192.0.2.1`)']", ["asks"]),
        ("labels: [traefik.frontend.auth.basic.users=alice]", ["asks"]),
        ("labels: {caddy.basic_auth.alice: '${HASH:?}'}", ["asks"]),
        ("labels: {caddy_1.forward_auth: portal}", ["asks"]),
        ("labels: {caddy.@outside.not: remote_ip private_ranges}", ["asks"]),
        ("labels: [swag_auth=authelia]", ["asks"]),
        ("environment: [NETWORK_ACCESS=internal]", ["asks"]),
        (f"labels: [{USES}=all]", ["may ask"]),
        (f"labels: [{USES}=secured@file]", ["may ask"]),
        ("labels: {caddy.import: common}", ["may ask"]),
        ("label_file: web.labels", ["may ask"]),
        (f"labels: ['{USES}=zip,cors', traefik.http.routers.oidc.tls=true]", []),
        ("labels: {caddy: auth.example, org.opencontainers.image.authors: alice}", []),
        ("labels: [{not: valid}]", []),
    ],
)
def test_a_service_that_relies_on_a_proxy_for_its_protection_gets_a_note(fields, said):
    notes = [note.message for note in project_of(service_with(fields) + PROXY).notes if ".web." in note.path]
    assert [note.partition(" for ")[0] for note in notes if "everybody gets in" in note] == said


@pytest.mark.parametrize(("port", "next_step"), [(8080, "up --publish web"), (5432, ""), (6379, "")])
def test_only_a_port_that_may_have_a_website_is_advised_to_be_published(port, next_step):
    (note,) = project_of(service_with(f"ports: [{port}]")).notes
    assert note.next_step == next_step
