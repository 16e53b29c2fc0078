"""Years in the life of orders, whose people, machines and clocks cannot be relied on."""

from histories.year import Year

A_YEAR = 20_000
"""For so many steps of the other histories, one more year passes."""


def test_orders_are_looked_after_until_their_end(amount, first_seed, tmp_path):
    """What is paid for runs, what is over goes, who is asked to act can do it, and no money is forgotten."""
    for seed in range(first_seed, first_seed + 1 + amount["steps"] // A_YEAR):
        print(f"--hypothesis-seed={seed}")
        with Year(str(tmp_path / f"year-{seed}"), seed) as year:
            year.run()
