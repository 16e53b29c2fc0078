"""No weakness of the systems before is forgotten: each has a test that attacks it here, or a reason why not."""

import re
from pathlib import Path

SHOWN_BY = """
j1   somebody deletes for others           test_a_bound_signature_is_for_one_text_reservation_signer_and_purpose
j2   one signer reaches a quorum of two    test_signers_are_counted_not_signatures
j3   a quorum of nought is no approval     test_a_single_error_is_reported_with_its_path
j4   garbage as the customer's signature   test_what_was_made_of_a_good_signature_is_none
j5   what is no hex breaks later reads     test_what_was_made_of_a_good_signature_is_none
j6   what was signed is changed            test_an_envelope_has_what_a_node_needs
j7   a bad signature registers             test_what_was_made_of_a_good_signature_registers_nothing
j8   a copied registration is a second one test_a_signed_registration_goes_on_at_once_and_is_made_once
j9   an unknown node has no farmer         test_a_single_error_is_reported_with_its_path
j10  garbage as a farmer's signature       test_what_was_made_of_a_good_signature_is_none
j11  results of others, or too early       test_only_a_node_of_the_workload_reports_on_it
j12  what never ran is to be deleted       test_what_is_not_deployed_in_time_is_invalid
j13  signatures come with a registration   test_what_is_the_servers_is_ignored_where_it_is_sent
j14  a farmer signs for each farm          test_every_farmer_signs_once
j15  a signature counts for two purposes   test_a_signature_that_does_not_say_what_it_is_for_counts_once
j16  an unset quorum is one of nought      test_a_single_error_is_reported_with_its_path
j17  who declares a farmer signs as one    test_a_farmer_is_whose_farm_it_was_at_registration
j18  reading changes something             test_reading_changes_nothing
j19  one node empties the queue of others  test_a_network_is_deleted_when_each_of_its_nodes_has_said_so
j20  nothing expires in pay                test_what_is_not_deployed_in_time_is_invalid
j21  nodes overwrite each other's results  test_a_result_replaces_the_earlier_one_of_its_node
j22  errors have tracebacks                test_a_fault_of_a_package_is_an_answer_without_its_words
t1   a client chooses the state            test_what_is_the_servers_is_ignored_where_it_is_sent
t2   somebody reports for a node           test_a_result_that_was_changed_on_the_way_is_refused
t3   a repeat leaves a signature unused    test_a_signature_counts_once_also_if_its_signer_was_counted_before
t4   lists show another state              test_a_state_is_a_name_or_a_number
t5   a login is overheard                  test_a_challenge_is_worth_one_answer_on_its_connection_within_a_minute
t6   who signs first is stuck in pay       test_one_event_moves_several_steps
t7   a page that is cut skips workloads    test_a_page_that_is_cut_tells_where_to_go_on
t8   some kinds are not found by node      test_an_envelope_has_what_a_node_needs
t9   one node deletes a whole network      test_a_network_is_deleted_when_each_of_its_nodes_has_said_so
t10  one failure takes the others down     test_each_workload_has_a_status_on_its_node
t11  the quorum is not enforced            test_every_state_with_every_event
t12  signed fields slide into each other   test_no_form_can_be_read_as_another
t13  room is taken too late                test_workloads_that_fit_alone_but_not_together_are_refused
t15  workloads overwrite each other        test_each_workload_has_a_status_on_its_node
t16  two workloads of a kind conflict      test_each_workload_has_a_status_on_its_node
t17  a poll waits for the phonebook        test_no_poll_waits_for_another_system
t18  farms and nodes are taken             test_a_role_may_do_the_same_wherever_it_asks
t19  an old change of a user counts again  test_an_old_change_is_worth_nothing
t20  secrets are shown to others           test_everybody_sees_what_is_theirs
t21  nothing has a largest size            test_a_page_is_no_longer_than_the_limit
t22  free room is computed wrong           test_each_kind_of_workload_reserves_its_capacity
t23  an unknown id is a fault              test_a_single_error_is_named
t25  it runs before its farmers agreed     test_every_farmer_signs_once
t26  events are not kept                   test_a_reservation_of_every_kind_lives_from_register_to_deleted
"""
"""J rows are of the original actors, T rows of the explorer that came after them."""

CANNOT_APPLY = {
    "j23": "The shipped test did not fit the code. What is shipped here is run: every example of the pages is a test.",
    "t14": "One public address was given out twice. No workload here has one.",
    "t24": "The client of that time had faults of its own. What it and the nodes really send is replayed for gedis.",
}
"""Why a row has no test."""

ROWS = {line.split()[0]: line.split()[-1] for line in SHOWN_BY.strip().splitlines()}


def test_every_row_has_a_test_or_a_reason():
    every = {*(f"j{number}" for number in range(1, 24)), *(f"t{number}" for number in range(1, 27))}
    assert {*ROWS, *CANNOT_APPLY} == every
    assert len(ROWS) + len(CANNOT_APPLY) == len(every)
    files = (file.read_text(encoding="utf-8") for file in Path(__file__).parent.parent.rglob("test_*.py"))
    assert set(ROWS.values()) <= {name for text in files for name in re.findall(r"^def (test_\w+)", text, re.MULTILINE)}
