"""Mounts of a built service that are too large to copy: the image replaces them, or they are uploaded."""

import json

import pytest
from support.composing import problems_of
from support.steps.compose_builds import CODE, REGISTRY, compose, read_web

from workloadmanager.drafts import DeployedProject

LARGE = "x" * 200_000
WEB = "{build: ., volumes: ['./src/:/app/src']}"


def refuse_web(web, files, more="", **options):
    (refusal,) = problems_of(compose(web, more), files, choices=REGISTRY, **options)
    return refusal.message


@pytest.mark.parametrize(
    "instructions",
    [
        "COPY . /app",
        "WORKDIR /app\nCOPY package*.json ./\nCOPY ./src/ src/",
        "COPY package-lock.json /app/package-lock.json\nADD src /app/src",
        "WORKDIR ${HOME}\nCOPY . .",
        "COPY . /build\nFROM node\nCOPY --from=0 /build/src /app/src\nCOPY --from=0 /build/*.json /app/",
    ],
)
def test_a_subfolder_and_a_lock_file_come_from_the_image_and_the_folder_is_guarded(instructions):
    files = {"api/Containerfile": f"FROM node\n{instructions}", "api/src/a/b.ts": LARGE, "api/package-lock.json": LARGE}
    mounts = "['./api/src:/app/src', './api/package-lock.json:/app/package-lock.json']"
    web = read_web(f"{{build: ./api, volumes: {mounts}}}", files)
    assert (web.files, web.volumes, web.code_folders) == ({}, {}, ["/app/src"])


@pytest.mark.parametrize("count", [200, 2000])
def test_a_folder_of_too_many_files_comes_from_the_image_and_data_in_it_keeps_its_volume(count):
    files = {"Dockerfile": CODE["Dockerfile"]} | {f"src/{number}.py": "pass" for number in range(count)}
    web = read_web("{build: ., volumes: ['./src:/app/src', './uploads:/app/src/uploads']}", files)
    assert (web.files, list(web.volumes)) == ({}, ["/app/src/uploads"])


def test_a_small_mount_is_copied_although_the_image_has_it_and_is_guarded_as_a_large_one():
    web = read_web(WEB, CODE | {"src/large.js": "small"})
    assert (list(web.files), web.volumes, web.code_folders) == (["/app/src/large.js"], {}, ["/app/src"])


def test_a_pasted_file_neither_drops_such_a_copy_nor_makes_it_a_volume():
    deployed = DeployedProject(files={"web": ["/app/src/large.js"]}, code_folders={"web": ["/app/src"]})
    web = read_web(WEB, {}, find_deployed=lambda _: deployed, may_keep=True)
    assert (list(web.copies), web.volumes, web.code_folders) == (["/app/src"], {}, ["/app/src"])


@pytest.mark.parametrize("file", ["db.sqlite3", "orders.json", "photos/1.jpg", "storage/views/1.php"])
def test_what_may_be_data_is_left_out_only_at_her_word(file):
    name = file.partition("/")[0]
    web = f"{{build: ., volumes: ['./{name}:/app/{name}']}}"
    assert list(read_web(web, CODE | {file: LARGE}).uploads) == [f"/app/{name}"]
    skipped = read_web(web, CODE | {file: LARGE}, f"x-workloadmanager: {{skip_mounts: [./{name}]}}")
    assert skipped.as_dict()["volumes"] == {}


def test_copies_that_the_app_may_have_written_to_are_not_dropped_when_their_folder_grows():
    deployed = DeployedProject(files={"web": ["/app/src/db.sqlite3"]})
    assert "skip_mounts" in refuse_web(WEB, CODE, find_deployed=lambda _: deployed)


def test_code_below_a_volume_cannot_come_from_the_image():
    assert "skip_mounts" not in refuse_web("{build: ., volumes: [/app, './src:/app/src']}", CODE)


@pytest.mark.parametrize(
    ("mount", "instructions"),
    [
        (".:/app", "COPY package.json /app/"),
        (".:/my app", ""),
        ("./src:/app/src", "COPY src /app"),
        ("./src:/app/src", "COPY src $HOME"),
        ("./src:/app/src", "COPY * /app/"),
        ("./src:/app/src", "COPY . /app\nFROM nginx"),
    ],
)
def test_if_the_image_lacks_the_code_it_is_uploaded(mount, instructions):
    web = f"{{build: ., volumes: ['{mount}']}}"
    files = CODE | {"Dockerfile": f"FROM node\n{instructions}\n"}
    assert list(read_web(web, files).uploads) == [mount.partition(":")[2]]
    files["Dockerfile"] += f"COPY {json.dumps(mount.split(':'))}"
    assert read_web(web, files).code_folders == [mount.partition(":")[2]]


def test_code_outside_the_context_is_uploaded_and_leaves_the_dependencies_of_the_image_in_sight():
    files = {"docker/Dockerfile": "FROM php AS dev\n", "index.php": LARGE, "vendor/local.php": ""}
    web = read_web("{build: {context: ./docker, target: dev}, volumes: ['.:/srv', /srv/vendor]}", files)
    assert list(web.uploads["/srv"].files) == ["docker/Dockerfile", "index.php"]
    assert list(web.volumes) == ["/srv", "/srv/vendor"]


@pytest.mark.parametrize("pattern", ["src", "src/*", "**/*.js"])
def test_code_that_the_build_ignores_is_not_in_the_image(pattern):
    assert list(read_web(WEB, CODE | {".dockerignore": pattern}).uploads) == ["/app/src"]
