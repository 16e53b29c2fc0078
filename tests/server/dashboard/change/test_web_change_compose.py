"""A customer pastes her Compose file again. The server revises her app as `up` does, but without her key."""

import json

import pytest

from workloadmanager.signing import unseal

from ..choir import COMPOSE, Choir, sign_review
from .steps import CHANGE, choir, inputs, shown, submit, touched, wrong

__all__ = ["choir", "submit"]
PASTE = "/reservations/1/compose"
ROWS = "/var/lib/postgresql/data"
NEWER = COMPOSE.replace("2.4", "2.5")


def add_service(text):
    return COMPOSE.replace("services:\n", f"services:\n  {text}\n")


def read_variable(choir, service, name):
    container = next(found for found in choir.text()["containers"] if found["workload_id"] == choir.number(service))
    return unseal(choir.world.north.key, container["secret_environment"][name])


def forget_digests(choir):
    """Make it like an app that was ordered in the browser."""
    draft = choir.edited(choir.number("web"), flist="docker://registry.example/songbook:2.3")
    for options in draft["options"]:
        options.pop("secrets", None)
    choir.change(draft)
    choir.work()


def test_a_pasted_file_adds_a_service_and_keeps_disks_addresses_and_passwords(new_world, choir, submit):
    assert PASTE in submit(CHANGE).links
    before = choir.text()
    review = submit(PASTE, file=add_service("cache: {image: 'redis:7'}"))
    assert "cache is added Image redis:7" in review
    assert "What reads TOKEN stays as it is" in review
    sign_review(choir, review)
    choir.answer("change-paid", new_world.frank)
    after = choir.text()
    assert len(after["containers"]) == 3
    assert [name for name in ("volumes", "publish", "networks") if before[name] != after[name]] == []
    assert read_variable(choir, "web", "TOKEN") == "first"


@pytest.mark.parametrize("has_digests", [True, False])
def test_sealed_values_outlast_any_turns_of_pasting_and_up(choir, submit, has_digests):
    if not has_digests:
        forget_digests(choir)
    file = NEWER.replace("postgres:17", "postgres:17\n    environment: {TZ: UTC}")
    for _ in range(2):
        fields = touched(sign_review(choir, submit(PASTE, file=file)))
        assert set(fields) - {"flist"} == {"secret_environment.MODE", "secret_environment.TZ"}
        choir.work()
    assert set(choir.up(file, value="")) == {"secret_environment.MODE", "secret_environment.TZ"}


def test_a_file_that_is_pasted_again_changes_only_what_differs(choir, submit):
    fields = {"file": COMPOSE, "digest_key": "5a" * 32}
    review = submit(PASTE, {**fields, "variable.TOKEN": "second"})
    assert fields["digest_key"] not in review.response.text
    sign_review(choir, review)
    choir.work()
    assert "Nothing differs" in submit(PASTE, fields)
    assert "Nothing differs" in submit(PASTE, {**fields, "variable.TOKEN": "second"})
    assert "MODE changed" in submit(PASTE, {**fields, "digest_key": "6b" * 32})
    changed = sign_review(choir, submit(PASTE, {**fields, "variable.TOKEN": "third"}))
    assert list(touched(changed)) == ["secret_environment.TOKEN", "sealed"]  # the command of db reads it, too


def test_a_typed_password_is_on_no_page_outlasts_the_way_back_and_is_kept_by_up(choir, submit):
    review = submit(PASTE, {"file": COMPOSE, "variable.TOKEN": "hunter2"})
    form = submit(PASTE, {"kept": inputs(review)["kept"], "do": "change"})
    assert "songbook:2.4" in form
    assert "hunter2" not in review.response.text + form.response.text
    sign_review(choir, submit(PASTE, {"kept": inputs(form)["kept"], "file": COMPOSE, "variable.TOKEN": ""}))
    choir.work()
    assert read_variable(choir, "web", "TOKEN") == "hunter2"
    assert choir.up(value="") == ["secret_environment.MODE"]
    assert "secret_environment.TOKEN" in choir.up(value="first")


@pytest.mark.parametrize(("has_digests", "name"), [(True, "MAIL_PASSWORD"), (False, "TOKEN")])
def test_a_password_that_a_new_service_reads_is_asked_for(choir, submit, has_digests, name):
    if not has_digests:
        forget_digests(choir)
    file = add_service(f"mail: {{image: mail, environment: [LOGIN=${name}]}}")
    assert wrong(submit(PASTE, file=file)) == [f"variable.{name}"]
    assert "mail is added" in submit(PASTE, file=file, empty=name)


@pytest.mark.parametrize("has_digests", [True, False])
def test_a_typed_value_is_not_dropped_as_its_line_lacks_another_one(choir, submit, has_digests):
    if not has_digests:
        forget_digests(choir)
    file = COMPOSE.replace('TOKEN: "${TOKEN}"', 'TOKEN: "${USER}:${TOKEN}"')
    page = submit(PASTE, {"file": file, "variable.USER": "nadia"})
    assert wrong(page) == ["file"]
    assert "reads TOKEN" in page


@pytest.mark.usefixtures("choir")
def test_a_disk_that_the_file_lacks_stays_and_the_review_says_so(submit):
    file = COMPOSE.replace('    volumes: ["uploads:/uploads"]\n', "").partition("volumes:")[0]
    review = submit(PASTE, file=file)
    assert "It takes data out of sight The data of web in /uploads" in review
    assert "Volume uploads is not used any more. It stays with its data" in review
    assert [flag for flag in ("--delete-data", "--backup") if flag in shown(review)] == []


def test_data_is_never_deleted_and_is_hidden_only_with_a_tick(new_world, choir, submit):
    new_world.report(f"1-{choir.number('db')}", new_world.north, data_json=json.dumps({"image_volumes": [ROWS]}))
    assert "that data would be deleted" in submit(
        PASTE, {"file": COMPOSE.replace("  db:", "  store:"), "variable.TOKEN": "a"}
    )
    file = COMPOSE.replace("postgres:17", "postgres:18")
    form = submit(PASTE, file=file)
    assert wrong(form) == ["file"]
    assert "Sign, and go on without that data" in submit(PASTE, file=file, hide=inputs(form)["hide"])


@pytest.mark.usefixtures("choir")
@pytest.mark.parametrize("file", ["services: {shop: {image: shop}}", f"name: shop\n{NEWER}"], ids=["services", "name"])
def test_the_file_of_another_app_needs_a_tick(submit, file):
    assert "This is the file of this app, although" in submit(PASTE, file=file)
    assert "Change choir?" in submit(PASTE, file=file, same="yes")


@pytest.mark.usefixtures("choir")
@pytest.mark.parametrize(
    ("service", "why"),
    [
        ("new: {build: .}", "nothing is built here"),
        ("new: {image: a, env_file: /etc/hostname}", "cannot be pasted"),
        ("new: {image: a, <b>x</b>: 1}", "is not a key here"),
    ],
)
def test_what_cannot_be_pasted_is_refused_at_the_file(submit, service, why):
    page = submit(PASTE, file=add_service(service))
    assert wrong(page) == ["file"]
    assert why in page
    assert "<b>" not in page.response.text


def test_a_service_with_a_build_keeps_the_image_that_runs(choir, submit):
    file = NEWER.replace("  web:\n", "  web:\n    build: .\n")
    assert touched(sign_review(choir, submit(PASTE, file=file))) == ["secret_environment.MODE"]


def test_the_same_file_changes_nothing_and_only_the_customer_can_paste_one(new_world, submit):
    file = COMPOSE.replace(", MODE: plain", "")
    Choir(new_world, file)
    assert "Nothing differs" in submit(PASTE, file=file)
    submit(PASTE, file=file, who="mallory", status=403)
