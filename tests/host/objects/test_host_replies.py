"""No reply of a package has a stored field that the block ``out`` of its call does not declare."""

import msgspec
import pytest

import workloadmanager
from workloadmanager.errors import Internal

MODELS = """\
@url = tfgrid.club.account.1
email = (email)
password_ = (S)
role = "guest,member" (E)
card = (O) !tfgrid.club.card.1

@url = tfgrid.club.card.1
bank = (S)
number = (S)

@url = tfgrid.club.profile.1
email = (email)

@url = tfgrid.club.bank.1
bank = (S)
"""
ACTOR = '''\
from dataclasses import make_dataclass
from msgspec.structs import replace
from workloadmanager.actors import Access, CallActor
from workloadmanager.schema import to_dict

class ClubShow(CallActor):
    """Show an account.

    ```in
    ```

    ```out
    {out}
    ```
    """
    _access = Access.session

    def club_show(self):
        accounts = self._context.model("tfgrid.club.account.1")
        ann = accounts.new(email="ann@example.org", password_="secret", role="member", card={{"bank": "Hill"}})
        ann.card.number = "4711"
        accounts.save(ann).result()
        return {reply}
'''
PROFILE = {"email": "ann@example.org"}
PROFILES = "members = (LO) !tfgrid.club.profile.1"


@pytest.fixture
def open_club(start, write_package):
    def open_one(out, reply, **options):
        files = {"models/club.toml": MODELS, "actors/show.py": ACTOR.format(out=out, reply=reply)}
        return start(packages=[write_package("club", files)], **options)

    return open_one


@pytest.mark.parametrize(
    ("out", "reply", "expected"),
    [
        ("", "accounts.delete(1)", {}),
        ("email = (S)", "accounts.save(ann)", PROFILE),
        ("email = (S)", "accounts.find()", [PROFILE]),
        ("email = (I)", "ann", PROFILE),
        ("!tfgrid.club.profile.1", "ann", {**PROFILE, "id": 1}),
        ("!tfgrid.club.profile.1", "to_dict(ann)", {**PROFILE, "id": 1}),
        ('role = "member,guest" (E)', "ann", {"role": 0}),
        ("card = (O) !tfgrid.club.bank.1", "ann", {"card": {"bank": "Hill"}}),
        (PROFILES, "{'members': [ann], 'first': ann}", {"members": [{**PROFILE, "id": 1}], "first": {}}),
        (PROFILES, "replace(self._output.new(), members=[ann])", {"members": [{**PROFILE, "id": 1}]}),
        (PROFILES, "make_dataclass('Page', ['members'])([ann])", {"members": [{**PROFILE, "id": 1}]}),
        ("member = (O) !tfgrid.club.profile.1", "ann", {**PROFILE, "id": 1}),
        (PROFILES, "accounts.find()", [{**PROFILE, "id": 1}]),
        (PROFILES, "[to_dict(ann)]", [{**PROFILE, "id": 1}]),
        ("email = (S)", "{**to_dict(ann), 'sent': 2}", {**PROFILE, "id": 1, "sent": 2}),
        ("", "{'email': ann.email, 'password_': ann.password_}", PROFILE),
        ("", "{'done': True}", {"done": True}),
        ("", "None", None),
    ],
)
def test_a_reply_is_cut_down_to_what_its_call_declares(open_club, out, reply, expected):
    assert msgspec.to_builtins(open_club(out, reply).club_show()) == expected


def test_the_log_names_each_field_once_that_a_reply_has_lost(open_club, caplog):
    manager = open_club("email = (S)", "ann")
    for _ in range(2):
        manager.club_show()
    (record,) = caplog.records
    assert record.message.startswith("the reply of club_show lacks stored fields")
    assert "does not declare: card, password_, role." in record.message


def test_a_client_and_a_proxy_get_no_more_than_the_handle(open_club):
    manager = open_club("email = (S)", "accounts.delete(ann.id)", gedis="tcp://127.0.0.1:0")
    with workloadmanager.connect(manager.addresses[0]) as client:
        assert client.call("tfgrid.club.club_show") == PROFILE
    assert msgspec.to_builtins(manager.actors["club_show"].proxy().club_show().get()) == PROFILE


def test_a_reply_that_contains_itself_is_an_error_and_the_actor_goes_on(open_club):
    manager = open_club("", "(loop := []).append(loop) or loop")
    for _ in range(2):
        with pytest.raises(Internal):
            manager.club_show()


@pytest.mark.parametrize(
    ("out", "reply"),
    [
        ("owner = (S)", "{'owner': ann}"),
        ("card = (dict)", "ann"),
        ("names = (LS)", "{'names': [ann]}"),
        ("all = (dict)", "{'all': {'a': [ann]}}"),
    ],
)
def test_a_stored_object_in_a_plain_field_fails_the_call(open_club, out, reply):
    with pytest.raises(Internal):
        open_club(out, reply).actors["club_show"].ask({})


@pytest.mark.parametrize(
    ("out", "reply", "is_sent"),
    [
        ("owner = (dict)", "{'owner': to_dict(ann)}", False),
        ("!tfgrid.club.account.1", "ann", False),
        ("owner = (O) !tfgrid.club.account.1", "{'owner': ann}", False),
        ("password_ = (S)", "ann", True),
    ],
)
def test_a_secret_field_gets_out_only_if_the_block_declares_it_by_its_own_name(open_club, out, reply, is_sent):
    assert (b'"secret"' in msgspec.json.encode(open_club(out, reply).actors["club_show"].ask({}))) == is_sent
