"""How `build` is read, and which mounts of a file for development are left out."""

import pytest
from support.composing import problems_of, project_of
from support.steps.compose_builds import CODE, REGISTRY, compose, read_web

from workloadmanager.drafts import Choices, DeployedProject


def test_arguments_are_interpolated_and_one_that_is_unset_keeps_the_default_of_the_dockerfile():
    text = compose("{build: {context: .\\api, dockerfile: prod.df, target: final, args: [A=$X, B, C, D=]}}")
    project = project_of(text, {".env": "B=2"}, environ={"X": "1"}, choices=REGISTRY)
    build = project.as_dict()["services"]["web"]["build"]
    assert build == {
        "context": "./api",
        "dockerfile": "prod.df",
        "target": "final",
        "args": {"A": "1", "B": "2", "D": ""},
    }
    assert project.shell_variables == []  # none is sealed to the node


def test_an_override_file_adds_to_a_build_in_either_form():
    override = {"compose.override.yaml": "services: {web: {build: {target: dev, args: {B: '2'}}}}"}
    assert read_web("{build: ./api}", override, merges_override=True).build.context == "./api"
    assert read_web("{build: {args: [A=1]}}", override, merges_override=True).build.args == {"A": "1", "B": "2"}


def test_a_build_needs_no_registry():
    assert project_of(compose("{build: .}")).list_built() == ["web"]


def test_a_pushed_image_takes_the_place_of_any_build():
    text = compose("{build: {ssh: [default], args: ['A=${UNSET:?}', B=$OTHER]}}")
    project = project_of(text, choices=Choices(images={"web": "shop:2"}))
    assert (project.list_built(), project.notes) == ([], [])


@pytest.mark.parametrize("typed", ["Registry.Example/Alice", " https://registry.example/alice/ "])
def test_a_registry_is_read_as_people_type_it(typed):
    assert project_of(compose("{build: .}"), choices=Choices(registry=typed)).registry == "registry.example/alice"


@pytest.mark.parametrize("typed", ["alice", "docker.io", "localhost", "registry.example/shop:1", "--all"])
def test_what_is_no_registry_is_refused(typed):
    assert problems_of(compose("{image: shop}"), choices=Choices(registry=typed))[0].path == "--registry"


def test_the_code_and_its_dependencies_come_from_the_image_but_data_keeps_its_volume():
    mounts = "['./:/app', /app/node_modules, 'gems:/app/vendor', /app/cache, './uploads:/app/uploads']"
    web = read_web(f"{{build: ., volumes: {mounts}}}", CODE, "volumes: {gems: }")
    assert (web.files, list(web.volumes)) == ({}, ["/app/cache", "/app/uploads"])


def test_code_above_the_project_becomes_no_volume():
    assert read_web("{build: .., volumes: ['..:/app']}").volumes == {}


@pytest.mark.parametrize(
    ("dockerfile", "has_code"),
    [
        ('\ufefffrom python as Dev\r\nadd ["./", \\\r\n "/app/"]\r\n', True),
        ("FROM python AS base\nWORKDIR $HOME\nCOPY . ./\nFROM base AS dev", True),
        ("FROM python\nCOPY . /src\nFROM python AS dev\nCOPY --from=0 /src /app", True),
        ("FROM python AS dev\nWORKDIR /app\nCOPY requirements.txt .\n# COPY . .", False),
        ("FROM python AS dev\nFROM dev AS final\nCOPY . /app", False),
        ("FROM python AS dev\nCOPY . /srv", False),
    ],
)
def test_mounted_code_is_copied_to_the_node_unless_the_built_stage_has_it_there(dockerfile, has_code):
    web = read_web("{build: {target: dev}, volumes: ['.:/app']}", {"Dockerfile": dockerfile, "app.py": "pass"})
    assert ("/app/app.py" not in web.files) == has_code


def test_a_volume_or_a_copy_that_a_reservation_has_is_not_taken_away():
    deployed = DeployedProject(volumes=["web.app.node_modules.volume"], files={"web": ["/app/Dockerfile"]})
    files = {"Dockerfile": CODE["Dockerfile"]}
    web = read_web("{build: ., volumes: ['.:/app', /app/node_modules]}", files, find_deployed=lambda _: deployed)
    assert (list(web.files), list(web.volumes)) == (["/app/Dockerfile"], ["/app/node_modules"])


def test_a_mistyped_mount_to_skip_gets_a_note():
    (note,) = project_of(compose("{image: shop}", "x-workloadmanager: {skip_mounts: ./scr}")).notes
    assert note.path == "x-workloadmanager.skip_mounts"


def test_without_its_dockerfile_a_mount_of_the_code_stays_left_out():
    deployed = DeployedProject(code_folders={"web": ["/app"]})
    web = read_web("{build: ., volumes: ['.:/app']}", find_deployed=lambda _: deployed)
    assert (web.volumes, web.code_folders) == ({}, ["/app"])
