"""What `up` would build. These computers have neither docker nor podman; tests/node has the builds themselves."""

import os
import shutil

import pytest
from support.steps.built_apps import REGISTRY, plan, run_as_built

from ..apps import shop_in
from ..conftest import NODE


@pytest.fixture
def shop(keys, cli, monkeypatch):
    monkeypatch.setenv("PATH", "")
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.write("services: {web: {build: .}}")
        made.write("FROM busybox\nCOPY . /srv\n", "Dockerfile")
        made.write("*.log\ncompose.yaml\n", ".dockerignore")
        made.write("hello", "index.html")
        yield made


def test_a_check_and_a_dry_run_need_no_builder_and_an_order_says_what_to_install(shop):
    assert "built from ." in shop.run(f"up --check {REGISTRY}").out
    assert plan(shop)["web"].startswith("registry.example/alice/shop-web:build-")
    assert "install docker or podman" in shop.up(REGISTRY, 1).err
    assert shop.manager.reservation_list().reservations == []


def test_at_a_terminal_ps_leaves_out_the_digest_of_built_code(shop, monkeypatch):
    run_as_built(shop)
    tagged, digest = shop.run("ps --key alice --json").document["services"][0]["image"].split("@")
    assert f"{tagged}@{digest}" in shop.run("ps --key alice").out.split()
    monkeypatch.setenv("FORCE_COLOR", "1")
    assert tagged in shop.run("ps --key alice").out.split()


def test_another_clone_of_the_same_code_changes_nothing_and_needs_no_flag(shop, monkeypatch):
    run_as_built(shop)
    clone = shutil.copytree(shop.folder, shop.folder.parent / "second/shop")
    (clone / ".git").mkdir()
    (clone / "debug.log").touch()
    (clone / "index.html").chmod(0o664)
    os.utime(clone / "index.html", (0, 0))
    monkeypatch.chdir(clone)
    assert "Nothing differs" in shop.up().out
    assert "may contain the secrets in .git" in shop.up("--build", 1).err, "it was ordered by its name, and not built"
    (clone / ".git").rmdir()
    assert [list(plan(shop, flag)) for flag in ("", "--build", "--pull")] == [[], ["web"], ["web"]]


def test_a_built_app_that_gets_a_second_service_is_the_same_project(shop):
    shop.write("services: {web: {build: ., volumes: ['/data']}}")
    run_as_built(shop)
    shop.edit("]}}", "], environment: {SEARCH: search}}, search: {image: example/search}}")
    assert shop.up("--dry-run --json").document["reservation_id"] == 1


def test_exported_keys_stay_out_of_an_image_under_any_name_and_a_checksum_goes_in(shop):
    before = plan(shop)
    shop.run("key export alice alice.key --plain")
    shop.run("key export farmer notes.txt --plain")
    shop.run("key export alice spare")
    (shop.folder / "north").write_text(f"{NODE.seed_hex()}\r\n", encoding="utf-16")  # as PowerShell redirects
    assert plan(shop) == before
    assert "stay out of the image: alice.key, north, notes.txt, spare;" in shop.up(f"{REGISTRY} --dry-run").out
    shop.write("5f" * 32, "cache.key")
    assert plan(shop) != before


def test_a_key_in_a_copied_folder_reaches_the_node_only_if_it_is_mounted_by_name(shop):
    shop.write("services: {web: {image: nginx, volumes: ['./site:/srv:ro']}}")
    (shop.folder / "site").mkdir()
    shop.run("key export alice site/mine --plain")
    assert "/srv/mine is not copied" in shop.up().out
    shop.write("hello", "site/index.html")
    shop.up()
    assert set(shop.options("web").files) == {"/srv/index.html"}
    shop.edit("]", ", './site/mine:/srv/mine']")
    assert "its farmer has to upgrade it" in shop.up(status=1).err  # only a later node gives it an owner
    shop.offer("options", "change", "mounts", "grace", "sync")
    shop.up()
    assert set(shop.options("web").files) == {"/srv/index.html", "/srv/mine"}


def test_all_that_goes_into_an_image_makes_a_new_one(shop):
    page = shop.folder / "index.html"
    offer = {"kinds": ["container", "network"], "images": ["docker"], "features": ["options", "filled", "restarts"]}
    changes = [
        lambda: page.write_text("hullo"),
        lambda: page.chmod(0o755),
        lambda: page.rename(page.with_name("home.html")),
        lambda: page.symlink_to("/nowhere"),
        lambda: os.mkfifo(shop.folder / os.fsdecode(b"caf\xe9")),
        lambda: shop.write("*", ".dockerignore"),
        lambda: shop.write("FROM alpine", "Dockerfile"),
        lambda: shop.edit("build: .", "build: {target: final}"),
        lambda: shop.edit("final", "final, args: [A=1]"),
        lambda: shop.manager.nodes_offer(node_id=NODE.node_id, architecture="arm64", **offer),
    ]
    names = [plan(shop)["web"]]
    for change in changes:
        change()
        names.append(plan(shop)["web"])
    assert len(set(names)) == len(names)


def test_a_rollback_keeps_the_registry_and_knows_its_code(shop):
    run_as_built(shop)
    shop.up("--image web=nginx")
    assert "web keeps its image" in shop.up().out
    assert "needs a registry" in shop.up("--build", 1).err
    shop.run("rollback 1 --yes --key alice")
    shop.write("hullo", "index.html")
    assert plan(shop, "")["web"].startswith("registry.example/alice/shop-web:")


def test_a_worker_with_the_image_of_a_build_gets_that_image(shop):
    shop.write("services: {worker: {image: 'app:latest'}, web: {build: ., image: app}}")
    built = plan(shop)
    assert built["worker"] == built["web"]


def test_the_plan_names_the_secrets_that_could_get_into_the_image(shop):
    shop.edit("build: .", "build: {args: [PASSWORD]}")
    shop.write("TOKEN=1", ".env")
    out = shop.up(f"{REGISTRY} --dry-run").out
    assert "variables of your shell: PASSWORD" in out
    assert "stay out of the image: .env" in out
    shop.write("\ufeff.env\r\n", ".dockerignore")
    assert "stay out of the image" not in shop.up(f"{REGISTRY} --dry-run").out


@pytest.mark.parametrize(
    ("build", "cause"),
    [
        ("./api", "there is no folder ./api"),
        ("{dockerfile: prod.df}", "there is no file prod.df"),
        ("..", "outside the project's folder"),
        ("./out", "outside the project's folder"),
        ("{dockerfile: ../keys/alice.key}", "outside the project's folder"),
        ("'https://git.example/shop.git'", "clone that repository"),
        ("{ssh: [default]}", "--image"),
        ("{contxt: .}", "did you mean context?"),
        ("{args: ['A=${UNSET:?}']}", "needs the variable UNSET"),
    ],
)
def test_a_build_that_cannot_work_is_refused_by_the_check_and_by_the_order(shop, build, cause):
    (shop.folder / "out").symlink_to(shop.folder.parent)
    shop.edit("build: .", f"build: {build}")
    assert cause in shop.run(f"up --check {REGISTRY}", 1).err
    assert cause in shop.up(REGISTRY, 1).err


def test_a_context_above_the_file_is_taken_within_a_repository_that_is_not_the_home(shop, monkeypatch):
    shop.edit("build: .", "build: {context: .., dockerfile: shop/Dockerfile}")
    (shop.folder.parent / ".git").mkdir()
    assert list(plan(shop)) == ["web"]
    monkeypatch.setenv("HOME", str(shop.folder.parent))
    assert "outside" in shop.up(REGISTRY, 1).err


def test_a_registry_that_the_node_cannot_use_is_refused_before_the_build(shop):
    assert "node north does not pull from localhost:5000" in shop.up("--registry localhost:5000", 1).err


def test_a_pull_policy_can_ask_for_her_code_in_place_of_the_published_image(shop):
    shop.edit("build: .", "build: ., image: registry.example/team/shop")
    assert "and not the code here" in shop.up().out
    shop.edit("build: .", "build: ., pull_policy: build")
    assert plan(shop, "")["web"].startswith("registry.example/team/shop:build-")


def test_files_beside_the_code_need_her_word_if_the_node_cannot_say_that_there_are_none(shop):
    shop.edit("build: .", "build: ., volumes: ['.:/srv']")
    shop.up("--image web=shop:1")
    shop.run("stop --yes --key alice")
    shop.run("start --yes --key alice")
    refused = shop.up("--image web=shop:2", 1)
    assert "The data of web in /srv is lost" in refused.out
    assert "give --delete-data web:/srv" in refused.err
    shop.up("--image web=shop:2 --delete-data web:/other", 1)
    shop.up("--image web=shop:2 --delete-data web:/srv/")
    assert "give --delete-data web:/srv" in shop.run("rollback 1 --yes", 1).err
    shop.run("rollback 1 --yes --delete-data web:/srv")
    shop.edit("services:", "x-workloadmanager: {skip_mounts: [.]}\nservices:")
    shop.up("--image web=shop:3 --delete-data web:/srv")
    assert "is lost" not in shop.up("--image web=shop:4").out


def test_a_container_that_stays_keeps_its_options_although_its_file_now_mounts_the_code(shop):
    shop.up("--image web=shop:1")
    before = shop.text()["options"]
    shop.write("services: {web: {build: ., volumes: ['.:/srv']}, cache: {image: redis}}")
    shop.up("--image web=shop:1")
    assert before[0] in shop.text()["options"]
    assert "web:/srv" in shop.up("--image web=shop:2", 1).err


@pytest.mark.parametrize(
    ("instruction", "is_read"),
    [
        ("COPY conf/ /etc/", True),
        ('ADD ["./conf/*.env", "/etc/"]', True),
        ("COPY $FOLDER /etc/", True),
        ("RUN --mount=type=cache,target=/a \\\n# all of it\n  --mount=target=/src make", True),
        ("RUN --mount=type=bind,source=index.html,target=/a make", False),
        ("COPY *.env index.html /srv/", False),
        ("COPY --from=nginx . /", False),
    ],
)
def test_the_check_names_a_secret_only_if_the_dockerfile_would_have_read_it(shop, instruction, is_read):
    (shop.folder / "conf").mkdir()
    shop.write("TOKEN=1", "conf/web.env")
    shop.edit("build: .", "build: ., env_file: conf/web.env")
    shop.write(f"FROM busybox\n{instruction}\n", "Dockerfile")
    assert ("stay out of the image: conf/web.env" in shop.run(f"up --check {REGISTRY}").out) == is_read


def test_large_mounts_of_code_are_guarded_and_stay_left_out_on_a_computer_without_the_code(shop):
    files = ("src/app.js", "lib/more.js", "yarn.lock")
    for name in files:
        (shop.folder / name).parent.mkdir(exist_ok=True)
        shop.write("x" * 200_000, name)
    shop.edit("build: .", "build: ., volumes: ['./src:/srv/src', './lib:/srv/lib:ro', './yarn.lock:/srv/yarn.lock']")
    shop.up("--image web=shop:1")
    for name in (*files, "Dockerfile"):
        (shop.folder / name).unlink()
    assert "give --delete-data web:/srv/src\n" in shop.up("--image web=shop:2", 1).err
    shop.up("--image web=shop:2 --delete-data web:/srv/src")
    assert not shop.text().get("volumes")


def test_an_env_file_stays_out_of_the_image_and_so_does_the_dotenv_that_it_replaces(shop):
    shop.write("TOKEN=1", ".env")
    shop.write("TOKEN=2", "live.txt")
    assert "stay out of the image: .env, live.txt" in shop.run(f"up --check --env-file live.txt {REGISTRY}").out


def test_up_with_a_service_builds_no_other(shop):
    run_as_built(shop)
    shop.edit("services: {", "services: {cache: {image: redis}, ")
    shop.write("half done", "index.html")
    shop.up("--build cache")
    assert shop.did == ["runs cache"]
    assert plan(shop, "web").keys() == {"web"}
