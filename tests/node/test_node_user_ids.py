"""The ids of the machine that customers get."""

from itertools import pairwise

import pytest

from workloadmanager.node.system._layout import LISTENER_UID, read_user_ids, record_user_ids


def test_a_new_node_keeps_its_low_ids_and_an_earlier_release_refuses_its_folder(tmp_path):
    record_user_ids(tmp_path)
    (tmp_path / "workloads").mkdir()
    record_user_ids(tmp_path)
    assert read_user_ids(tmp_path).find_base(16_381) + 65_535 < 2**31
    assert (tmp_path / "layout").read_text() == "8\n"


def test_a_node_that_has_run_keeps_the_ids_of_0_21(tmp_path):
    (tmp_path / "workloads").mkdir()
    record_user_ids(tmp_path)
    (tmp_path / "workloads").rmdir()
    ids = read_user_ids(tmp_path)
    for customer in (1, 16_382, 32_766, 32_768):
        base = 2**31 + 65_536 * (customer % 32_767)
        assert (ids.find_base(customer), ids.find_zdb_user(customer)) == (base, base // 2)
    assert int((tmp_path / "layout").read_text()) == 8


@pytest.mark.parametrize("folder", ["new", "workloads"])
def test_no_two_of_32767_customers_have_an_id_in_common(tmp_path, folder):
    (tmp_path / folder).mkdir()
    ids = read_user_ids(tmp_path)
    ranges = [(LISTENER_UID, 1)]
    for customer in range(1, 32_768):
        ranges += [(ids.find_base(customer), 65_536), (ids.find_zdb_user(customer), 1)]
    ranges.sort()
    assert all(first + length <= following for (first, length), (following, _) in pairwise(ranges))
    assert (ranges[0][0], sum(ranges[-1])) == (ids.span.start, ids.span.stop)
