"""``user invite`` on the server, and ``login LINK`` on another computer."""

import pytest

import workloadmanager
from workloadmanager.client import invitations
from workloadmanager.errors import Unavailable
from workloadmanager.server import Gedis
from workloadmanager.signing import Key


@pytest.fixture
def configured(cli, grid, set_up_here):
    """A store with a private farm, whose configuration is where ``setup`` writes it."""
    assert cli("farm", "edit", "green", "--accept", "farmer", "--store", str(grid / "store")).status == 0
    return set_up_here


@pytest.fixture
def server(grid, monkeypatch):
    """A closed server without newcomers, at the port that a link leads to."""
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    gedis = Gedis(listen="tcp://127.0.0.1:0", closed=True)
    with workloadmanager.start(path=grid / "store", gedis=gedis, packages=None, newcomers=False) as manager:
        monkeypatch.setattr("workloadmanager.common.address.DEFAULT_PORT", int(manager.addresses[0].rpartition(":")[2]))
        yield manager


@pytest.fixture
def link(server):
    return invitations.invite(server, "nadia", "http://127.0.0.1").link


def role_of(cli):
    return cli("whoami", "--json").document["server"]


def trusted_customers():
    with workloadmanager.start(path="store", packages=None) as manager:
        return manager.farms_terms(farm_id=1).customers


@pytest.mark.process
@pytest.mark.usefixtures("configured")
def test_an_invited_friend_logs_in_with_his_link_and_may_use_the_private_farm(cli, serve, monkeypatch):
    monkeypatch.setattr(
        "workloadmanager.common.address.DEFAULT_PORT", serve("--closed", "--set", "newcomers=false").port
    )
    invited = cli("user", "invite", "omar")
    assert invited.status == 0, invited.err
    (link,) = (word for word in invited.out.split() if "#invitation=" in word)
    assert trusted_customers() == [4, 5]
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "a long one")
    accepted = cli("login", link)
    assert role_of(cli) == "user:5"
    assert "open http://127.0.0.1/login" in accepted.out
    export = accepted.out.rpartition("workloadmanager ")[2].split()
    assert Key.from_hex(cli(*export).out.strip()).public_key == cli("user", "show", "omar", "--json").document["pubkey"]
    assert "omar has a key already" in cli("user", "invite", "omar").out
    assert role_of(cli) == "user:5"


@pytest.mark.usefixtures("configured")
def test_among_several_farmers_the_operator_has_to_name_the_farm(cli):
    cli("farm", "add", "blue", "--farmer", "bob", "--store", "store")
    assert "--farm FARM" in cli("user", "invite", "omar").out
    assert trusted_customers() == [4]
    assert cli("user", "invite", "omar", "--farm", "green", "--json").document["farms"] == [1]


@pytest.mark.usefixtures("configured")
def test_an_existing_user_of_that_name_is_admitted_only_on_request(cli):
    assert "bob has a key already" in cli("user", "invite", "bob").out
    assert trusted_customers() == [4]
    cli("user", "invite", "bob", "--farm", "green")
    assert trusted_customers() == [2, 4]


@pytest.mark.parametrize("options", [("--farm", "gren"), ("--url", "grid.example")])
@pytest.mark.usefixtures("configured")
def test_a_mistyped_option_invites_nobody(cli, options):
    assert options[1] in cli("user", "invite", "omar", *options).err
    assert len(cli("user", "list", "--store", "store", "--json").document["users"]) == 4


def test_inviting_from_another_computer_says_where_it_works(cli, configured):
    configured.unlink()
    assert "with sudo on the server" in cli("user", "invite", "omar").err


def test_she_brings_her_earlier_key_and_a_wrong_passphrase_leaves_the_link_unused(cli, server, link, monkeypatch):
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "right")
    earlier = cli("key", "new", "earlier", "--json").document["public_key"]
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "wrong")
    assert cli("login", link, "--key", "earlier").status == 1
    assert server.phonebook.get(5).pubkey != earlier
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "right")
    assert cli("login", link, "--key", "earlier").status == 0
    assert server.phonebook.get(5).pubkey == earlier


@pytest.mark.parametrize("has_arrived", [False, True])
def test_the_same_command_finishes_after_a_lost_connection(cli, link, monkeypatch, has_arrived):
    accept = invitations.accept

    def lose_connection(*arguments):
        if has_arrived:
            accept(*arguments)
        raise Unavailable("the connection is lost")

    with monkeypatch.context() as patch:
        patch.setattr(invitations, "accept", lose_connection)
        assert "Run the same command again" in cli("login", link, "--no-passphrase").err
    assert cli("login", link, "--no-passphrase").status == 0
    assert role_of(cli) == "user:5"


def test_a_link_that_was_used_elsewhere_names_the_commands_that_log_in(cli, server, link, folder):
    public_key = cli("key", "new", "nadia", "--no-passphrase", "--keys", "browser", "--json").document["public_key"]
    invitations.accept(server, invitations.read_link(link)[1], public_key)
    (folder / "browser/nadia.key").rename("FILE")
    for line in cli("login", link).err.splitlines():
        if line.strip().startswith("workloadmanager "):
            assert cli(*line.split()[1:]).status == 0
    assert role_of(cli) == "user:5"


def test_a_damaged_link_is_not_quoted_and_makes_no_key(cli, link, keys):
    for damaged in (link[:-5], link[:-70], link.removeprefix("http://"), f"{link[:-8]}00000000"):
        refused = cli("login", damaged, "--no-passphrase").err
        assert "Copy" in refused
        assert link[-40:-10] not in refused
    assert not (keys / "nadia.key").exists()


def test_the_key_in_a_link_cannot_log_in(cli, link):
    cli("key", "import", "thrown", "-", "--no-passphrase", stdin=link[-64:])
    assert "does not verify" in cli("login", "http://127.0.0.1", "--user", "nadia", "--key", "thrown").err
