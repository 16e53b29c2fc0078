"""The commands about revisions: co-signers and farmers sign what they saw, and customers look and go back."""

import pytest

from ..apps import shop_in

ORDER = """\
signing_request_provision: {signers: [bob]}
containers:
  - {name: web, flist: "nginx:1", secret_environment: {PASSWORD: "${PASSWORD}"}, command: serve}
"""
OLD, NEW = (f"sha256:{digit * 64}" for digit in "12")


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        yield made


@pytest.fixture
def co_signed(shop):
    """Revision 2 waits for bob."""
    shop.write(ORDER, "order.yaml")
    shop.up("order.yaml", 3)
    shop.run("reservation sign provision 1 --key bob")
    shop.up("order.yaml")
    shop.edit("nginx:1", "nginx:2", "order.yaml")
    assert "reservation sign change 1 --key bob --revision 2" in shop.up("order.yaml", 3).out
    return shop


@pytest.fixture
def grown(shop):
    """Revision 2 waits for the payment of 3 EUR."""
    shop.sell()
    shop.up(status=3)
    shop.run("reservation sign farmer 1 --key farmer")
    out = shop.up("--volume-size data=8GiB", 3).out
    assert 'Pay 3.00 EUR to BE68, and write "order 1 revision 2" beside it.' in out
    return shop


def outcomes(shop):
    return [each["outcome"] for each in shop.run("reservation history 1 --json").document["revisions"]]


def test_a_co_signer_sees_the_plan_and_the_container(co_signed):
    assert "bob" in co_signed.run("attention").out
    out = co_signed.run("reservation sign change 1 --key bob").out
    assert ("nginx:1 → docker.io/library/nginx:2" in out, "serve" in out) == (True, True)
    assert "Nothing differs" in co_signed.up("order.yaml").out
    assert co_signed.run("reservation sign change 1 --key bob --json", 1).error["kind"] == "conflict"


def test_a_co_signer_is_told_of_a_log_that_the_revision_may_delete(co_signed):
    co_signed.edit("nginx:2", "nginx:3", "order.yaml")
    co_signed.up("order.yaml --delete-data web:/app/App.db-wal", 3)
    out = co_signed.run("reservation sign change 1 --key bob --revision 3").out
    assert "deletes the log web:/app/App.db-wal" in out


def test_up_again_keeps_the_revision_that_waits_and_the_old_file_takes_it_back(co_signed, monkeypatch):
    monkeypatch.setenv("PASSWORD", "another one")
    co_signed.up("order.yaml", 3)
    assert "Nothing differs from revision 3" in co_signed.up("order.yaml", 3).out
    monkeypatch.delenv("PASSWORD")
    assert "Nothing differs from revision 3" in co_signed.up("order.yaml", 3).out
    monkeypatch.setenv("PASSWORD", "open sesame")
    co_signed.write(ORDER, "order.yaml")
    assert "takes back revision 3" in co_signed.up("order.yaml").out
    assert (outcomes(co_signed), co_signed.did) == (["ok", "replaced", "replaced", "ok"], [])


def test_a_revision_that_replaced_another_is_only_signed_by_its_number(co_signed):
    co_signed.edit("serve", "rm -r /data", "order.yaml")
    co_signed.up("order.yaml", 3)
    assert "--revision 3" in co_signed.run("reservation sign change 1 --key bob", 1).err
    assert co_signed.run("reservation sign change 1 --key bob --revision 2 --json", 1).error["path"] == "--revision"
    assert co_signed.status().waiting == 3
    co_signed.run("reservation sign change 1 --key bob --revision 3")
    assert co_signed.status().revision == 3


def test_a_farmer_confirms_the_amount_that_she_names(grown):
    assert "Nothing differs from revision 2" in grown.up(status=3).out
    assert "The added capacity costs 3.00 EUR" in grown.run("reservation get 1").out
    assert grown.run("reservation sign change-paid 1 --key farmer --amount 2 --json", 1).error["path"] == "--amount"
    out = grown.run("reservation sign change-paid 1 --key farmer --amount 3").out
    assert ("payment of 3.00 EUR" in out, '"order 1 revision 2"' in out) == (True, True)
    assert grown.text()["prices"][0]["amount"] == "3.00"
    assert "8.00 EUR paid" in grown.run("reservation list").out


def test_a_farmer_declines_a_revision_and_money_that_comes_later_is_a_refund(grown):
    grown.run("reservation decline 1 --key farmer --reason 'no disks left'")
    assert "declined (no disks left)" in grown.run("reservation history 1").out
    out = grown.run("reservation sign change-paid 1 --key farmer --revision 2").out
    assert "has to return 3.00 EUR" in out
    assert grown.status().revision == 1


def test_a_changed_reservation_is_shown_as_it_is_now_and_can_be_extended(shop):
    shop.up()
    shop.edit("services:", "services:\n  cache: {image: redis, command: redis-server}")
    shop.up()
    out = shop.run("reservation get 1").out
    assert ("container 5 (cache)" in out, "redis-server" in out, "as revision 2" in out) == (True, True, True)
    assert len(shop.run("reservation get 1 --json").document["data_reservation"]["containers"]) == 3
    assert "3 containers" in shop.run("reservation list").out
    assert "wg-quick up" in shop.run("logs 1/cache", 1).err
    shop.run("reservation extend 1 --for 10d --key alice")
    shop.run("reservation extend 1 --key alice")
    assert "Nothing differs" in shop.up().out


def test_a_rollback_runs_the_images_that_ran_then_and_keeps_the_volumes(shop):
    image = "docker://docker.io/library/nginx"
    shop.digests[f"{image}:1.27"] = OLD
    shop.up()
    assert shop.run("rollback 1 --yes --json", 1).error["kind"] == "conflict"
    shop.digests[f"{image}:1.27"] = NEW
    shop.up("--pull --volume-size data=9GiB")
    shop.up("--image db=broken", 1)
    shop.run("rollback 1 --yes")
    assert (shop.runs["web"]["flist"], shop.runs["db"]["flist"][-11:]) == (f"{image}:1.27", "postgres:15")
    assert shop.run("rollback 1 --to 1 --json", 1).error["path"] == "--yes"
    assert "Data is not rolled back" in shop.run("rollback 1 --to 1 --yes").out
    assert (shop.runs["web"]["flist"], shop.runs["data"]["size"]) == (f"{image}@{OLD}", 9)
    assert outcomes(shop) == ["ok", "ok", "reverted", "ok", "ok"]


def test_a_rollback_brings_a_removed_container_back_with_its_secrets(shop, monkeypatch):
    shop.up()
    text = (shop.folder / "compose.yaml").read_text()
    shop.write(text.partition("  db:")[0])
    shop.up()
    monkeypatch.delenv("PASSWORD")
    shop.run("rollback 1 --yes")
    assert (shop.runs["db"]["workload_id"], shop.variables("db")) == (5, {"PASSWORD": "open sesame"})
    shop.write(text)
    assert "Nothing differs" in shop.up().out
    shop.write(text.partition("  db:")[0])
    shop.up("--delete-data data")
    assert "which is deleted" in shop.run("rollback 1 --to 1 --yes", 1).err


def test_a_deletion_of_data_that_waits_is_neither_replaced_nor_taken_back_by_the_same_file(shop):
    mounting = ORDER.replace("serve", "serve, volumes: ['data:/data']")
    shop.write(mounting + "volumes: [{name: data, size: 1 GiB}]\n", "order.yaml")
    shop.up("order.yaml", 3)
    shop.run("reservation sign provision 1 --key bob")
    shop.up("order.yaml")
    shop.write(ORDER, "order.yaml")
    for _ in range(2):
        assert "give the same command again" in shop.up("order.yaml --delete-data data", 3).out
    shop.run("reservation sign change 1 --key bob")
    shop.up("order.yaml")
    shop.up("order.yaml --delete-data data", 3)
    assert "Nothing differs from revision 3" in shop.up("order.yaml", 3).out
    assert "remove volume data" in shop.run("reservation sign change 1 --key bob").out


def test_an_app_whose_workloads_have_no_names_is_rolled_back(shop):
    container = "{flist: 'nginx:1', volumes: [{volume_id: '-2', mountpoint: /data}], workload_id: 1}"
    shop.write(f"containers: [{container}]\nvolumes: [{{workload_id: 2, size: 1 GiB}}]\n", "order.yaml")
    shop.up("order.yaml")
    shop.edit("nginx:1", "nginx:2", "order.yaml")
    shop.up("order.yaml")
    shop.run("rollback 1 --yes")
    assert shop.runs["1-1"]["flist"].endswith("nginx:1")
    assert "options" not in shop.text()
