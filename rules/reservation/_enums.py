"""Enumerations. Their numbers are stored and sent, so their order never changes."""

from enum import IntEnum, StrEnum


class NextAction(IntEnum):
    """The state of a reservation: the step that comes next."""

    create = 0
    sign = 1
    pay = 2
    deploy = 3
    delete = 4
    invalid = 5
    deleted = 6


OPEN = tuple([int(state) for state in NextAction if state < NextAction.invalid])
"""The states of reservations that are not over."""

LIVE = tuple([int(state) for state in NextAction if state < NextAction.delete])
"""The states of reservations that are neither over nor being deleted."""


class ResultState(IntEnum):
    """The state of a workload in a node's report."""

    error = 0
    ok = 1
    deleted = 2


class WorkloadKind(IntEnum):
    """The kind of a workload (zdb, container, volume, network or kubernetes), numbered as nodes receive it."""

    zdb = 0
    container = 1
    volume = 2
    network = 3
    kubernetes = 4


class Purpose(StrEnum):
    """What a user's signature on a reservation is for, such as delete or extend (``docs/reference/signatures.md``)."""

    customer = "customer"
    provision = "provision"
    delete = "delete"
    farmer = "farmer"
    extend = "extend"
    extend_paid = "extend-paid"
    decline = "decline"
    change = "change"
    change_paid = "change-paid"
    suspend = "suspend"
    resume = "resume"
    renew = "renew"


PURPOSE_OF = {f"sign_{purpose.name}": purpose for purpose in Purpose}
"""The purpose of a signature, by the name of its call. Tasks use the same names."""

_CATEGORIES = ("zdb", "container", "network", "volume", "kubernetes")
CATEGORY_OF = {WorkloadKind[name]: number for number, name in enumerate(_CATEGORIES)}
"""The category of a result by the kind of its workload; results number the kinds in another order."""


SIGNING = {NextAction.create: Purpose.customer, NextAction.sign: Purpose.provision, NextAction.pay: Purpose.farmer}
"""The states that wait for signatures, with the purpose of the signatures."""
