"""The types of replies and of their parts, for annotations.

The objects themselves are made at start from the ``out`` blocks of the calls, and from ``_replies.toml``. Type checkers
read the fields of these types in ``replies.pyi``, which ``make stubs`` writes from the same sources.
"""

_CALL = "actors.tfgrid.workloadmanager"

SCHEMAS = {
    # Reservations
    "ReservationWithStatus": f"{_CALL}.reservation_get.status",
    "ReservationWithHistory": f"{_CALL}.reservation_get.history",
    "ReservationWithHistoryAndStatus": f"{_CALL}.reservation_get.history.status",
    "ReservationList": f"{_CALL}.reservation_list.out",
    "ReservationListWithStatuses": f"{_CALL}.reservation_list.status",
    "ReservationKeys": f"{_CALL}.reservation_keys.out",
    "ReservationState": f"{_CALL}.set_workload_result.out",
    "SigningProgress": f"{_CALL}.sign_provision.out",
    "HistoryEntry": "tfgrid.workloads.reservation.history.entry.1",
    "RevisionList": f"{_CALL}.reservation_revisions.out",
    "Revision": "tfgrid.workloads.revision.1",
    "RevisionStep": "tfgrid.workloads.revision.step.1",
    # The status of a reservation
    "Status": "tfgrid.workloads.status.1",
    "StatusWorkload": "tfgrid.workloads.status.workload.1",
    "StatusSite": "tfgrid.workloads.status.site.1",
    "StatusBackup": "tfgrid.workloads.status.backup.1",
    "StatusRepository": "tfgrid.workloads.status.repository.1",
    "StatusSnapshot": "tfgrid.workloads.status.snapshot.1",
    "StatusRenewal": "tfgrid.workloads.status.renewal.1",
    "StatusConsent": "tfgrid.workloads.status.consent.1",
    "StatusTask": "tfgrid.workloads.status.task.1",
    "StatusPrice": "tfgrid.workloads.status.price.1",
    "StatusPayment": "tfgrid.workloads.status.payment.1",
    "StatusRefund": "tfgrid.workloads.status.refund.1",
    "StatusSuspension": "tfgrid.workloads.status.suspension.1",
    "TakenNetworks": f"{_CALL}.networks_taken.out",
    # Who has to act
    "Attention": f"{_CALL}.reservations_attention.out",
    "AttentionCounts": "tfgrid.workloads.attention.counts.1",
    "AttentionActor": "tfgrid.workloads.attention.actor.1",
    "AttentionReservation": "tfgrid.workloads.attention.reservation.1",
    "ClockConfirmation": f"{_CALL}.clock_confirm.out",
    # The recovery from a backup
    "Recovery": f"{_CALL}.recovery_get.out",
    "RecoveryConfirmation": f"{_CALL}.recovery_confirm.out",
    "ForgottenReservation": "tfgrid.workloads.forgotten.1",
    "InventoryEntry": "tfgrid.workloads.inventory.entry.1",
    "InventoryText": "tfgrid.workloads.inventory.text.1",
    "InventoryVersion": "tfgrid.workloads.inventory.version.1",
    "InventoryReply": f"{_CALL}.recovery_report.out",
    # Polls
    "WorkloadList": f"{_CALL}.workloads_list.out",
    "WorkloadListWithEnds": f"{_CALL}.workloads_list.ends",
    # The mailbox
    "Question": "tfgrid.workloads.question.1",
    "QuestionList": f"{_CALL}.tools_poll.out",
    "NodeAnswer": f"{_CALL}.tools_ask.out",
    "StoredAnswer": f"{_CALL}.tools_answer.out",
    # Nodes
    "NodeList": f"{_CALL}.nodes_list.out",
    "NodeName": f"{_CALL}.nodes_resolve.out",
    "NodeUpdate": f"{_CALL}.nodes_offer.out",
    "NodeResources": "tfgrid.directory.node.room.1",
    "Pool": "tfgrid.directory.node.pool.1",
    "PoolApp": "tfgrid.directory.node.pool.app.1",
    "FoundNodeList": f"{_CALL}.nodes_find.out",
    "FoundNode": "tfgrid.directory.node.found.1",
    "JoinedNode": f"{_CALL}.nodes_join.out",
    "StoredProof": f"{_CALL}.nodes_add_proof.out",
    "PublicInterfaceVersion": f"{_CALL}.nodes_set_public_iface.out",
    # Farms
    "FarmList": f"{_CALL}.farms_list.out",
    "FarmTerms": f"{_CALL}.farms_terms.out",
    "FarmAcceptance": f"{_CALL}.farms_accept.out",
    "FarmEarnings": f"{_CALL}.farms_earnings.out",
    "EarningsMonth": "tfgrid.directory.farm.earnings.month.1",
    "EarningsPayment": "tfgrid.directory.farm.earnings.payment.1",
    "RegisteredFarm": f"{_CALL}.farms_register.out",
    "JoinToken": f"{_CALL}.farms_token.out",
    "JoinTokenUse": f"{_CALL}.farms_joined.out",
    # Balances
    "BalanceList": f"{_CALL}.balances_list.out",
    "Balance": "tfgrid.workloads.balance.1",
    "BalanceEntry": "tfgrid.workloads.balance.entry.1",
    "CountedDeposit": f"{_CALL}.sign_deposit.out",
    # Users
    "UserList": f"{_CALL}.users_list.out",
    "InvitedUser": f"{_CALL}.users_invite.out",
    "UserCounter": f"{_CALL}.users_counter.out",
    "NotificationSettings": f"{_CALL}.users_get_notifications.out",
    "ConfirmedAddress": f"{_CALL}.users_confirm_notifications.out",
}
"""By type, the url of its schema. Replies with the same fields share a type."""

for _name, _url in SCHEMAS.items():
    globals()[_name] = type(_name, (), {"__doc__": f"An object of ``{_url}``.", "__module__": __name__})
