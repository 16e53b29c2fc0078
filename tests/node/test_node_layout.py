"""The version of a node's folder."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial

from workloadmanager.node.system._layout import claim_layout


def test_containers_that_start_together_can_each_raise_the_layout(tmp_path):
    folders = [tmp_path / str(number) for number in range(10)]
    for folder in folders:
        claim_layout(folder)
    with ThreadPoolExecutor(4) as threads:
        for folder in folders:
            list(threads.map(partial(claim_layout, has_new_mounts=True), [folder] * 4))
    assert {(folder / "layout").read_text() for folder in folders} == {"5\n"}
