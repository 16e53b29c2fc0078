"""A customer's own code goes live: her podman builds and pushes it, and a real node runs it."""

import json
import sys
from pathlib import Path

import pytest
from support.machines.applications import FILES
from support.machines.hosts import FAR
from support.machines.images import busybox
from support.machines.joining import RentedServer
from support.machines.node_grids import application, public_around
from support.machines.nodes import PodmanHost
from support.machines.registries import LOGIN, Registry
from support.machines.terminals import Clone
from support.waiting import until

import workloadmanager
from workloadmanager.signing import Key

pytestmark = [pytest.mark.node, pytest.mark.long]

COMPOSE = """\
services:
  web:
    build: {context: ., dockerfile: docker/Dockerfile, target: production, args: {RELEASE: two words}}
    environment: {PGHOST: db, PGUSER: postgres, PGPASSWORD: "${PASSWORD:?}"}
    ports: ["8000:8000"]
    volumes: [".:/code"]
    depends_on: {db: {condition: service_healthy}}
  db:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: "${PASSWORD:?}"}
    healthcheck: {test: pg_isready -h 127.0.0.1, start_period: 10m, start_interval: 500ms}
    volumes: [rows:/var/lib/postgresql/data]
volumes: {rows: }
"""
DOCKERFILE = """\
FROM docker.io/library/python:3 AS production
ARG RELEASE
ENV VERSION=$RELEASE
COPY . /code
RUN test ! -e /code/.env && python3 -m ast /code/app.py > /dev/null
ENTRYPOINT python3 /code/app.py migrate && exec python3 /code/app.py serve

FROM production AS development
ENV VERSION=debug
"""
SITE = "FROM docker.io/library/busybox:1\nCOPY index.html /srv/\n"


@pytest.fixture(scope="module")
def farm(shared_grid):
    """Alice's farm with a gateway."""
    grid = shared_grid(0)
    manager = grid.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=grid.world.alice.tid)
    grid.public = public_around(grid)
    grid.public.add_gateway("--trial-time", "1").start_agent()
    grid.wait_for_offers()
    grid.give_laptop_to_alice()
    grid.registry.push("library/busybox:1", busybox({"/srv/index.html": "published"}))
    return grid


def test_her_code_goes_live_and_a_job_without_a_terminal_updates_it_with_the_old_rows(farm):
    def visit():
        return until(lambda: farm.public.visitor.fetch("https://choir.gw.example/visit", "--fail"), "an answer")

    farm.registry.push("library/python:3", application("guestbook"))
    farm.registry.push("library/postgres:15", application("postgres"))
    code = (FILES / "guestbook").read_text()
    files = {"compose.yaml": COMPOSE, "docker/Dockerfile": DOCKERFILE, "app.py": code, ".dockerignore": ".env"}
    options = f"--registry {FAR}.5:5000/alice --publish web --volume-size rows=1GiB"
    laptop = Clone(farm, farm.laptop, "choir", files | {".env": "PASSWORD=correct-horse"})
    assert "runs at https://choir.gw.example" in laptop.up(options)
    assert visit().startswith("guestbook two words migrations=1 postgres=1")

    job = Clone(farm, PodmanHost(farm.internet, 201), "choir", files)
    assert "Nothing differs" in job.up(options)
    job.write({"app.py": "def broken(:"})
    failure = job.up(options, 1)
    assert "web | SyntaxError" in failure
    assert "the build of web has failed" in failure
    assert visit().startswith("guestbook two words migrations=1 postgres=2")

    job.write({"app.py": code.replace('f"guestbook', 'f"songbook')})
    assert "as revision 2" in job.up(options)
    assert visit().startswith("songbook two words migrations=2 postgres=3")
    job.type("down -v --delete-data all --yes")


def test_an_image_that_can_be_pulled_runs_until_she_asks_for_a_build(farm):
    farm.registry.push("team/site:1", busybox({"/srv/index.html": "published"}))
    compose = f"services: {{web: {{build: ., image: '{FAR}.5:5000/team/site:1'}}}}"
    site = Clone(farm, farm.laptop, "site", {"compose.yaml": compose, "Dockerfile": SITE, "index.html": "hers"})
    assert "to build it, give --build" in site.up()
    assert site.read_page() == "published"
    site.up("--build")
    assert site.read_page() == "hers"
    site.write({"README.md": "The Dockerfile does not copy this."})
    assert "Nothing differs" in site.up()

    site.write({"Dockerfile": f"{SITE}HEALTHCHECK --interval=1s --retries=1 CMD false\n", "index.html": "ill"})
    assert "went back to its earlier version" in site.up(status=1)
    assert site.read_page() == "hers"
    site.type("down -v --delete-data all --yes")


def test_an_image_that_is_not_there_is_pushed_after_a_login_and_only_with_her_consent(farm):
    private = Registry(PodmanHost(farm.internet, 6, FAR), is_private=True)
    compose = f"services: {{web: {{build: ., image: '{private.name}/team/wiki'}}}}"
    wiki = Clone(farm, farm.laptop, "wiki", {"compose.yaml": compose, "Dockerfile": SITE, "index.html": "hers"})
    assert "web | " not in wiki.type("up", 1)
    refusal = wiki.up(status=1)
    assert "web | " in refusal
    assert f"podman login {private.name}" in refusal
    wiki.computer.run("podman", "login", "-u", LOGIN["username"], "-p", LOGIN["password"], private.name)
    wiki.up(f"--registry-login {private.name}")
    wiki.write({"index.html": "newer"})
    assert "the reservation keeps what it has" in wiki.up()
    assert wiki.read_page() == "newer"
    wiki.type("down -v --delete-data all --yes")


def test_the_fingerprint_has_the_files_that_podman_copies_and_no_others(farm):
    def plan():
        return json.loads(tree.up("--registry registry.example --dry-run --json"))["built"]

    rules = "# a.txt\n*.md\n!README*.md\n/dist/\n!dist/keep\n**/*.pyc\ntmp?\ndocs/**\n*/cache\n [a-c].o \n./x/../y\n"
    names = "a.txt b.md README.md src/b.md dist/a dist/keep/a src/dist/a a.pyc src/x/a.pyc tmp1/a tmp12 docs/a/b"
    names += " cache src/cache/a src/x/cache b.o d.o y B.MD"
    files = {"compose.yaml": "services: {web: {build: .}}", "Dockerfile": "FROM scratch\nCOPY . /\n"}
    tree = Clone(farm, farm.laptop, "tree", files | dict.fromkeys(names.split(), "") | {".dockerignore": rules})
    tree.computer.run("podman", "build", "--output", "copied", tree.folder)
    copied = {name for name in names.split() if (tree.computer.home / "copied" / name).exists()}
    assert {"dist/keep/a", "src/b.md"} < copied < set(names.split())
    before = plan()
    tree.write(dict.fromkeys(set(names.split()) - copied, "changed"))
    assert plan() == before
    for name in sorted(copied):
        tree.write({name: "changed"})
        assert plan() != before, name
        tree.write({name: ""})


def test_an_image_is_built_for_the_architecture_of_its_node(farm):
    manager = farm.world.manager
    node_id = Key.generate().node_id
    farm_id = manager.directory.add_farm(name="boards", farmer_tid=farm.world.bob.tid).id
    manager.nodes_add(node={"node_id": node_id, "farm_id": farm_id, "address": "192.0.2.7"})
    offer = {"kinds": ["container", "network"], "images": ["docker"], "features": ["options"]}
    manager.nodes_offer(node_id=node_id, architecture="riscv64", **offer)
    files = {"compose.yaml": "services: {web: {build: .}}", "Dockerfile": SITE, "index.html": ""}
    board = Clone(farm, farm.laptop, "board", files)
    options = f"--node {node_id} --registry {FAR}.5:5000/alice"
    assert "use a base image for linux/riscv64" in board.up(options, 1)
    board.write({"Dockerfile": "FROM scratch\nCOPY index.html /\n"})
    image = json.loads(board.up(f"{options} --json", 3))["built"]["web"].partition("@")[0]
    assert board.computer.run("podman", "inspect", "--format", "{{.Architecture}}", image) == "riscv64"


def test_uploads_beside_the_code_stop_a_deploy_until_she_has_moved_them_to_a_volume(farm):
    compose = "services: {web: {build: ., volumes: ['.:/srv']}}"
    files = {"compose.yaml": compose, "Dockerfile": "FROM busybox:1\nCOPY . /srv\n", "index.html": "first"}
    album = Clone(farm, farm.laptop, "album", files)
    album.up(f"--registry {FAR}.5:5000/alice")
    album.type("exec web -- sh -c 'cd /srv; mkdir __pycache__; date > __pycache__/a; ln -s /etc link; chown 7 index*'")
    album.write({"index.html": "second"})
    assert "is lost" not in album.up()

    album.type("exec web -- sh -c 'cd /srv; mkdir -p media/may; echo hers | tee db.sqlite3 media/may/a media/may/b'")
    album.type("stop --yes")
    album.write({"index.html": "third"})
    assert "such as db.sqlite3, media/may/a." in album.up(status=1)
    album.type("workload export album/web /srv/media ../media.tar")
    album.write({"compose.yaml": compose.replace("'.:/srv'", "'.:/srv', './media:/srv/media'")})
    assert "has files in" not in album.up("--delete-data web:/srv --volume-size media=1GiB")
    album.type("start --yes")
    album.type("workload import album/web /srv/media ../media.tar")
    album.up("--memory web=128MiB")
    assert album.type("exec web -- cat /srv/media/may/a /srv/index.html") == "hers\nthird"
    album.type("down -v --delete-data all --yes")


def test_neither_a_volume_nor_the_cache_keeps_old_code_unnoticed(farm):
    farm.registry.push("library/base:1", busybox({"/srv/index.html": "published", "/static/site.css": "p {}"}))
    compose = "services: {web: {build: ., volumes: ['static:/static']}}\nvolumes: {static: }"
    files = {"compose.yaml": compose, "Dockerfile": "FROM base:1\nCOPY . /srv\nVOLUME /srv\n", "index.html": "first"}
    blog = Clone(farm, farm.laptop, "blog", files)
    options = f"--registry {FAR}.5:5000/alice --volume-size static=1GiB"
    assert "web has its code in the VOLUME /srv" in blog.up(options, 1)
    blog.write({"Dockerfile": "FROM base:1\nRUN --mount=type=bind,target=/src cp /src/index.html /srv/\n"})
    assert "The image of web has files in /static" in blog.up(options)
    blog.write({"index.html": "second"})
    blog.up()
    assert blog.read_page() == "second"
    assert blog.computer.run("podman", "ps", "--all", "--quiet") == ""
    blog.type("down -v --delete-data all --yes")


@pytest.mark.parametrize("builder", ["rootless", "remote"])
def test_a_user_who_is_not_root_deploys_her_code(farm, builder):
    """A remote podman is what a Mac has."""
    laptop = RentedServer(farm.internet, {"rootless": 202, "remote": 203}[builder])
    laptop.run("useradd", "--create-home", "--home-dir", "/var/lib/ada", "ada")
    laptop.run("chmod", "666", farm.folder / "socket")
    if builder == "remote":
        laptop.start("podman", "system", "service", "--time=0", "unix:///run/podman.sock")
        until(laptop.path("/run/podman.sock").exists, "the socket of podman")
        laptop.run("chown", "ada", "/run/podman.sock")
        laptop.environment["CONTAINER_HOST"] = "unix:///run/podman.sock"
    laptop.run("install", "--directory", "--owner=ada", "/run/ada")
    # The Python of the tests may be in the home of root, which the user ada cannot enter.
    laptop.run("mount", "--mkdir", "--bind", sys.base_prefix, "/opt/python-of-ada")
    laptop.run("mount", "--mkdir", "--bind", Path(workloadmanager.__file__).parents[1], "/opt/ada")
    python = "env XDG_RUNTIME_DIR=/run/ada PYTHONPATH=/opt/ada /opt/python-of-ada/bin/python3"
    as_ada = f"runuser -u ada -- {python} -m workloadmanager.cli"
    laptop.add_program("workloadmanager", f'exec {as_ada} "$@"')
    site = Clone(farm, laptop, builder, {"compose.yaml": "services: {web: {build: .}}", "Dockerfile": SITE})
    for edition in ("first", "second", "third", "fourth"):
        site.write({"index.html": edition})
        site.up()
        assert site.read_page() == edition
    images = "runuser -u ada -- env XDG_RUNTIME_DIR=/run/ada podman images --format {{.Repository}}"
    assert sum(builder in name for name in laptop.run(*images.split(), cwd="/").split()) == 3
    site.type("down -v --delete-data all --yes")
