"""Which mounts get the real folders of the customer's own server, and how they keep them."""

import pytest
from support.composing import problems_of, project_of

from workloadmanager.drafts import Choices, DeployedProject, folder_at

from ..apps import shop_in
from ..conftest import NODE, TIDS

FEATURES = ("options", "change", "stop", "mounts", "hostname", "grace")
MEDIA = """\
services:
  web: {image: "nginx:1.27", volumes: ["/srv/media:/data:ro", "/srv/other:/other"]}
  tv: {image: "nginx:1.27", volumes: ["/srv/media/tv/:/tv", "/srv/media/tv.db:/tv.db"]}
"""
TV = {"/tv": "/srv/media/tv", "/tv.db": "/srv/media/tv.db"}


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.offer(*FEATURES, "folders")
        made.write(MEDIA)
        yield made


def test_each_mount_in_a_share_gets_the_folder_of_the_server_and_keeps_it_without_the_flag(shop):
    printed = shop.up("--share /srv/media/")
    assert "/srv/media is mounted from your server, and is in no backup" in printed.out + printed.err
    web = shop.options("web")
    assert (web.folders, web.read_only) == ({"/data": "/srv/media"}, ("/data",))
    assert [mount["mountpoint"] for mount in shop.runs["web"]["volumes"]] == ["/other"]
    assert shop.options("tv").folders == TV
    assert "Nothing differs" in shop.up().out


def test_a_new_mount_below_the_list_is_shared_after_any_other_revision(shop):
    shop.write("services: {web: {image: 'nginx:1.27', volumes: ['/srv/media/tv:/tv']}}")
    shop.up("--share /srv/media")
    shop.edit("nginx:1.27", "nginx:1.28")
    shop.up()
    for command in ("stop", "start", "rollback"):
        shop.run(f"{command} --yes --key alice")
    shop.edit(":/tv'", ":/tv', '/srv/media/films:/films'")
    shop.up()
    assert shop.options("web").folders == {"/tv": "/srv/media/tv", "/films": "/srv/media/films"}


def test_a_new_list_is_signed_although_no_mount_changes(shop):
    shop.write("services: {web: {image: 'nginx:1.27', volumes: ['/srv/media/tv:/tv']}}")
    shop.up("--share /srv/media/tv")
    assert "From now on, it shares /srv/media of its server." in shop.up("--share /srv/media").out
    assert (shop.text()["share"], shop.did) == (["/srv/media"], [])
    assert "Nothing differs" in shop.up("--share /srv/media/").out
    shop.up("--share none")
    assert "share" not in shop.text()


@pytest.mark.parametrize("path", ["/srv/media/typo", "/srv/other"])
def test_after_a_failed_change_of_a_path_the_earlier_file_still_finds_its_app(shop, path):
    earlier = "services: {web: {image: 'nginx:1.27', volumes: ['/srv/media/tv:/tv']}}"
    shop.write(earlier)
    shop.up("--share /srv/media")
    shop.write(earlier.replace("/srv/media/tv", path).replace("nginx", "broken"))
    shop.up("--share /srv/other" if path == "/srv/other" else "", 1)
    shop.write(earlier)
    assert "web" in shop.cli("ps", "--key", "alice").out
    shop.up("--share /srv/media" if path == "/srv/other" else "")
    assert shop.text()["options"][0]["folders"] == {"/tv": "/srv/media/tv"}


def offer_shares(shop, *shares, **more):
    features = [*FEATURES, "folders", "mirrors", "restarts"]
    offer = {"kinds": ["container", "volume", "network"], "images": ["docker"], "features": features}
    shop.manager.nodes_offer(node_id=NODE.node_id, owner_id=TIDS["alice"], shares=list(shares), **offer, **more)


def test_a_dry_run_finds_a_folder_that_the_node_does_not_share(shop):
    login = f"--role user:{TIDS['alice']} --login alice"
    offer_shares(shop, "/srv/media")
    for _ in ("a new app", "a change"):
        refusal = shop.up(f"--share /srv/media --share /srv/other --dry-run {login}", 1).err
        assert "its server does not share /srv/other, only /srv/media" in refusal
        shop.up("--share /srv/media")
    offer_shares(shop)
    shop.run("stop --yes --key alice")
    plan = shop.run(f"start --dry-run --key alice {login}").out
    assert "web cannot start, as its server does not share /srv/media;" in plan


@pytest.mark.parametrize("source", ["/etc/ssl/certs", "/var/lib/app/app.conf", "/home/alice/.ssh", "~/.config/app"])
def test_what_no_node_shares_gets_no_advice_to_share_it(shop, monkeypatch, source):
    monkeypatch.setenv("HOME", "/home/alice")
    text = "services: {web: {image: 'nginx:1.27', volumes: ['%s:/data']}}"
    said = {}
    for path in (source, f"/srv/{source.rpartition('/')[2]}"):
        shop.write(text % path)
        checked = shop.cli("up", "--check")
        said[path] = checked.out + checked.err
    assert ["--share" in words for words in said.values()] == [False, True]
    shop.write(text % source)
    assert "no server shares" in shop.up("--share /etc --share /var --share /home --dry-run", 1).err


def test_the_key_names_the_shares_unless_the_flags_do(shop):
    shop.write(f"name: shop\n{MEDIA}x-workloadmanager: {{share: [/srv/media]}}\n")
    shop.up()
    assert shop.options("tv").folders == TV
    plan = shop.up("--share /srv/other --share /srv/media/tv --share /srv/media/tv.db").out
    assert "from the server, it mounts /srv/other at /other" in plan
    assert "The data of web in /data stays in /srv/media on the server, but goes out of sight." in plan
    assert "a folder of the server takes its place" in plan
    assert shop.options("web").folders == {"/other": "/srv/other"}


def test_a_rollback_that_takes_a_share_away_needs_the_flag(shop):
    shop.write("services: {web: {image: 'nginx:1.27'}}")
    shop.up()
    shop.write("services: {web: {image: 'nginx:1.27', volumes: ['/srv/media:/data']}}")
    shop.up("--share /srv/media")
    assert "--hide-data web" in shop.run("rollback --yes --key alice", 1).err
    shop.run("rollback --yes --key alice --hide-data web")
    assert shop.options("web").folders == {}


def test_none_gives_volumes_again(shop):
    shop.write("services: {web: {image: 'nginx:1.27', volumes: ['/srv/media:/data']}}")
    shop.up("--share /srv/media")
    shop.up("--share None")
    assert (shop.options("web").folders, len(shop.runs["web"]["volumes"])) == ({}, 1)


def test_a_node_without_shares_refuses_a_new_app_and_a_change(shop):
    shop.offer(*FEATURES)
    assert "setup --share" in shop.up("--share /srv/media", 1).err
    shop.write("services: {web: {image: 'nginx:1.27', volumes: ['/srv/media:/data']}}")
    shop.up()
    assert "shares no folders" in shop.up("--share /srv/media", 1).err
    assert shop.status().revision == 1


def test_only_the_farmer_of_a_node_gets_its_folders(shop):
    shop.sell()
    assert "only the owner of a node can mount its folders" in shop.up("--share /srv/media", 1).err


def test_a_node_with_shares_needs_an_owner(shop, tmp_path):
    refusal = shop.run(f"node run --farm green --data-dir {tmp_path} --share /srv/media --json", 1)
    assert refusal.error["path"] == "--owner-id"


def read_folder(tmp_path, source, share=(), present="/home/alice/app/media"):
    """Return what a mount gets at a computer that has the project elsewhere."""
    text = f"services: {{web: {{image: nginx, volumes: ['{source}:/data']}}}}"
    deployed = DeployedProject(folders={"web": {"/data": present}})
    variables = {"HOME": "/Users/alice", "MEDIA": "/Volumes/media"}
    more = {"environ": variables, "choices": Choices(share=share), "find_deployed": lambda _: deployed}
    return project_of(text, folder_at(tmp_path), **more).services["web"].folders.get("/data")


@pytest.mark.parametrize("share", [(), ["/home/alice/app"]])
@pytest.mark.parametrize("source", ["./media", "../app/media", "~/app/media", "${MEDIA}", "/home/alice/app/media"])
def test_a_mount_keeps_its_folder_from_another_computer(tmp_path, source, share):
    assert read_folder(tmp_path, source, share) == "/home/alice/app/media"


def test_a_folder_of_the_project_is_shared_by_its_place(tmp_path):
    assert read_folder(tmp_path, "./media", [str(tmp_path)]) == str(tmp_path.resolve() / "media")


@pytest.mark.parametrize("source", ["./films", "/srv/films"])
def test_an_edit_to_a_folder_that_is_not_shared_is_refused(source):
    text = f"services: {{web: {{image: nginx, volumes: ['{source}:/data']}}}}"
    deployed = DeployedProject(folders={"web": {"/data": "/srv/media"}})
    (refusal,) = problems_of(text, find_deployed=lambda _: deployed)
    assert "would replace /srv/media" in refusal.message


@pytest.mark.parametrize("share", [["media"], ["~/media"], ["/srv/media", "none"]])
def test_a_share_is_an_absolute_path(share):
    (refusal, *_) = problems_of("services: {web: {image: nginx}}", choices=Choices(share=share))
    assert refusal.path == "--share"


def test_a_share_that_only_begins_like_a_mount_gets_a_note():
    text = "services: {web: {image: nginx, volumes: ['/srv/media2:/data']}}"
    project = project_of(text, choices=Choices(share=["/srv/media"]))
    assert project.services["web"].folders == {}
    assert any("/srv/media is ignored" in note.message for note in project.notes)


def test_a_single_file_that_comes_over_a_file_of_a_volume_or_goes_is_named_as_out_of_sight(shop):
    shop.offer(*FEATURES, "single_files")
    text = "services: {web: {image: 'nginx:1.27', volumes: ['./data:/data', %s]}}"
    shop.write(text % "")
    shop.up()
    shop.write(text % "'./app.db:/data/app.db'")
    assert "/data/app.db stays on the volume data.folder, but goes out of sight" in shop.up().out
    assert shop.options("web").single_files == ("/data/app.db",)
    shop.write(text % "")
    assert "/data/app.db stays on the volume app.db.folder, but goes out of sight" in shop.up().out


def test_a_node_without_single_files_refuses_a_new_app_with_one(shop):
    shop.write("services: {web: {image: 'nginx:1.27', volumes: ['./app.db:/app.db']}}")
    assert "data in a mounted file" in shop.up("", 1).err


@pytest.mark.parametrize(
    ("unwritable", "way"),
    [
        ({"/srv/media": "no_bindfs"}, "apt-get install bindfs"),
        ({"/srv/media/tv/nas": "root_refused"}, "no_root_squash"),
        ({"/srv/media/films": "root_refused"}, ""),
        ({"/srv": "no_fuse", "/srv/media": ""}, ""),
    ],
)
def test_a_dry_run_refuses_only_the_mounts_that_write_where_the_node_cannot(shop, unwritable, way):
    offer_shares(shop, "/srv", unwritable=unwritable)
    printed = shop.up(f"--share /srv/media --dry-run --role user:{TIDS['alice']} --login alice", 1 if way else 0)
    assert way in printed.err


@pytest.mark.parametrize("mode", ["RO", "readonly", "z, ro"])
def test_a_share_with_a_misspelled_mode_is_refused(shop, mode):
    shop.write(MEDIA.replace(":ro", f":{mode}"))
    assert "write ro or rw" in shop.up("--share /srv/media --dry-run", 1).err
    shop.up("--share /srv/media/tv.db --dry-run")


def test_further_groups_need_a_node_that_knows_them(shop):
    shop.write('services: {web: {image: "nginx:1.27", group_add: [1500, video]}}')
    assert "group_add" in shop.up("--dry-run", 1).err
    shop.offer(*FEATURES, "group_add")
    shop.up()
    assert "Nothing differs" in shop.up().out
