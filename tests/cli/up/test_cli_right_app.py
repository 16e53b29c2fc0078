"""`up` and `down` act on the app that was meant, and a mount stays what it has become."""

import shutil

import pytest

from workloadmanager.engine import ReservationCodec

from ..apps import ordering_copies, shop_in

DB = "db: {image: 'postgres:15', volumes: ['rows:/var/lib/postgresql/data']}"
APP = "app: {image: 'example/shop:1', environment: {SHOP_URL: x}}"


def compose(*services):
    return "services:\n" + "".join(f"  {service}\n" for service in services) + "volumes: {rows: , posts: }\n"


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.write(compose(APP, DB))
        yield made


def test_another_project_in_a_folder_of_the_same_name_is_neither_changed_nor_deleted(shop):
    shop.up()
    others = [
        compose("wiki: {image: wiki}"),
        compose("blog: {image: ghost}", "db: {image: mysql, volumes: ['rows:/var/lib/mysql']}"),
        compose("blog: {image: ghost}", DB),
        compose("app: {image: ghost}", DB),
        compose("app: {build: .}", "db: {image: mysql, volumes: ['rows:/var/lib/mysql']}"),
        compose(APP, DB.replace("rows", "posts")),
    ]
    for text in others:
        shop.write(text)
        for command in ("up", "down"):
            refusal = shop.run(f"{command} --yes --key alice", 1).err
            assert "seems to be another project" in refusal, text
    assert (shop.status().revision, shop.status().summary) == (1, "4 of 4 ok")
    assert shop.up("--name shop --dry-run --json").document["reservation_id"] == 1
    assert shop.up("--name blog --json").document["reservation_id"] == 2


def test_ordinary_edits_of_a_project_need_no_name(shop):
    shop.up()
    edits = [
        compose(APP.replace("example/shop:1", "ghcr.io/alice/shop:2"), DB),
        compose(APP.replace("example/shop", "example/store"), DB),
        compose(APP.replace("app:", "web:"), DB.replace("postgres:15", "postgis/postgis:15")),
        compose(APP, DB, "search: {image: example/search}"),
        compose("app: {build: .}", DB),
        compose(DB),
    ]
    for text in edits:
        shop.write(text)
        assert shop.up("--dry-run --json").document["reservation_id"] == 1, text


def test_the_project_name_of_the_shell_means_another_app_and_the_flag_wins_over_it(shop, monkeypatch):
    shop.write("name: production\n" + compose(APP, DB))
    shop.up()
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", "staging")
    assert "no reservation staging" in shop.run("down -v --yes --key alice", 1).err
    out = shop.up().out
    assert "COMPOSE_PROJECT_NAME: names this project staging" in out
    assert "New reservation staging" in out
    assert "Nothing differs from reservation 1" in shop.up("--name production").out
    assert shop.run("down -v --yes --key alice --json").document["reservation_id"] == 2


def test_a_folder_that_became_a_volume_gets_nothing_while_its_node_does_not_tell_what_it_has(shop):
    shop.write(compose("app: {image: notes, volumes: ['./data:/data']}"))
    assert "./data becomes the volume data.folder" in shop.up().out
    (shop.folder / "data").mkdir()
    for name, text in (("README.md", "The rows are here."), ("local.db", "x" * 200_000)):
        shop.write(text, f"data/{name}")
        out = shop.up().out
        assert "./data stays on this computer" in out
        assert "Nothing differs" in out
    shop.run("down -v --delete-data all --yes --key alice")


def test_a_copied_folder_that_a_computer_lacks_keeps_its_files_as_it_becomes_a_volume(shop):
    shop.write(compose("app: {image: 'notes:1', volumes: ['./conf:/etc/notes']}"))
    (shop.folder / "conf").mkdir()
    shop.write("port = 80", "conf/notes.ini")
    with ordering_copies():
        shop.up()
    shutil.rmtree(shop.folder / "conf")
    shop.offer("options", "change", "stop", "mounts", "hostname", "grace", "filled", "sync")
    assert "lacks ./conf" in shop.up("--image app=notes:2").out
    assert shop.options("app").filled == {"/etc/notes": ("/etc/notes/notes.ini",)}
    assert shop.options("app").files["/etc/notes/notes.ini"].content == b"port = 80"


def deploy_from(shop, monkeypatch, computer, text, options="", status=0):
    """Run `up` in the folder `notes` in the home of a computer, and return what it prints."""
    home = shop.folder.parent / computer
    (home / "notes").mkdir(parents=True, exist_ok=True)
    (home / "notes/compose.yaml").write_text(text)
    monkeypatch.setenv("HOME", f"/home/{computer}")
    monkeypatch.chdir(home / "notes")
    finished = shop.up(options, status)
    return finished.out + finished.err


@pytest.mark.parametrize("computers", [("server", "laptop"), ("laptop", "server")])
@pytest.mark.parametrize("source", ["{project}/data", "${{HOME}}/pictures"])
def test_an_unchanged_file_keeps_its_volumes_from_another_computer(shop, monkeypatch, source, computers):
    source = source.format(project=shop.folder.parent / "server/notes")
    text = compose(f"app: {{image: notes, volumes: ['{source}:/data']}}")
    deploy_from(shop, monkeypatch, computers[0], text)
    printed = deploy_from(shop, monkeypatch, computers[1], text)
    assert "/data keeps its volume" in printed
    assert "Nothing differs" in printed


def test_a_copied_folder_with_an_absolute_path_keeps_its_files_from_another_computer(shop, monkeypatch):
    conf = shop.folder.parent / "server/notes/conf"
    conf.mkdir(parents=True)
    (conf / "notes.ini").write_text("port = 80")
    text = compose(f"app: {{image: notes, volumes: ['{conf}:/etc/notes:ro']}}")
    deploy_from(shop, monkeypatch, "server", text)
    assert "Nothing differs" in deploy_from(shop, monkeypatch, "laptop", text)


def test_a_kept_volume_does_not_make_another_project_look_like_this_one(shop):
    shop.write(compose("app: {image: wordpress, volumes: ['/srv/choir/html:/html']}"))
    shop.up()
    shop.edit("choir", "bakery")
    assert "seems to be another project" in shop.up(status=1).err
    assert "Nothing differs" in shop.up("--name shop").out


def test_a_named_volume_takes_the_place_of_a_kept_one_as_the_note_advises(shop):
    shop.write("name: shop\n" + compose("app: {image: notes, volumes: ['/srv/old:/data']}"))
    shop.up()
    shop.edit("/srv/old", "/srv/new")
    assert "for an empty one, mount a named volume there" in shop.up().out
    shop.edit("/srv/new", "rows")
    assert "the volume rows takes its place" in shop.up().out


@pytest.mark.parametrize(
    ("before", "after"),
    [("./old:/db/old", "./db:/db"), ("./db:/db", "./data:/db"), ("./db:/db", "rows:/db"), ("rows:/db", "./db:/db")],
)
def test_an_app_stays_itself_when_its_only_mount_changes_from_or_to_a_path_in_its_project(shop, before, after):
    shop.write(compose(f"app: {{image: 'isso:1', volumes: ['{before}']}}"))
    shop.up()
    shop.edit(before, after)
    assert shop.run("down -v --dry-run --json --key alice").document["reservation_id"] == 1
    for other in ("image: ghost", "image: 'isso:1', environment: {SITE: bakery}"):
        shop.write(compose(f"app: {{{other}, volumes: ['{after}']}}"))
        assert "seems to be another project" in shop.run("down -v --dry-run --key alice", 1).err


def test_a_common_program_with_another_folder_is_another_project(shop):
    shop.write(compose("db: {image: postgres, volumes: ['./choir:/rows']}"))
    shop.up()
    shop.edit("choir", "bakery")
    assert "seems to be another project" in shop.up(status=1).err


def test_a_refused_file_with_the_same_images_is_told_which_name_means_its_app(shop):
    shop.up()
    advice = "If you have only edited the file, give --name shop: with another name, up orders a second app."
    shop.write(compose(APP, DB.replace("rows", "posts")))
    assert advice in shop.up(status=1).err
    shop.write(compose("wiki: {image: wiki}"))
    assert advice not in shop.up(status=1).err


@pytest.mark.parametrize("line", ["ps", "ps shop", "ps --name shop", "up --yes", "up --dry-run", "stop --dry-run"])
def test_a_command_about_one_app_reads_no_other_app(shop, monkeypatch, line):
    shop.up()
    shop.up("--name blog")
    listed = set()
    for_reply = ReservationCodec.for_reply

    def note_reply(codec, case, **options):
        listed.add(case.terms.name)
        return for_reply(codec, case, **options)

    monkeypatch.setattr(ReservationCodec, "for_reply", note_reply)
    shop.run(f"{line} --key alice")
    assert listed == {"shop"}
