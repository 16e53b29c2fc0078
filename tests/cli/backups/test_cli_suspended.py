"""A farmer suspends an app by command, and its customer takes it away."""

from support.waiting import until


def test_a_suspended_app_gets_backups_and_moves_with_all_rows(grid):
    grid.sign("up --node north --publish web=choir")
    until(lambda: grid.acknowledged, "a row")
    assert "Reservation 2 of alice was suspended" in grid.ask(
        "reservation suspend https://choir.gw.example/a --reason spam"
    )
    grid.run("node pause north")
    until(lambda: not grid.north.list_running(2), "the stop")
    listed = grid.ask("ps")
    assert all(words in listed for words in ("is suspended", "(spam)", "up --backup STORE", "move 2 --node NODE"))
    assert "extend" not in listed
    assert "suspended" in grid.ask("restart", 1)
    assert "suspended" in grid.run("reservation watch 2 --until running", 1)
    assert "is suspended" in grid.sign("up --backup vault")
    assert not grid.north.list_running(2)
    grid.sign("move --node south")
    assert grid.has_all_rows(3)


def test_the_operator_suspends_and_resumes_without_a_key(choir):
    assert "by the operator" in choir.run("reservation suspend 2 --reason spam")
    until(lambda: not choir.north.list_running(2), "the stop")
    assert "runs until" in choir.run("reservation resume 2")
    until(lambda: choir.north.list_running(2) == ["db", "web"], "the start")
