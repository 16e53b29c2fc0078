"""Makes the calls of the model on a real workload manager: on its handle, or by a client."""

import re
from typing import Any

from histories import seen
from histories.model.intents import Delete, Deleted, Retry, Return, Sign
from histories.model.orders import Refused

from workloadmanager.actors import Caller, Request, Role
from workloadmanager.errors import WorkloadManagerError

Outcome = tuple[str, Any]
"""``answered`` with the answer, or ``refused`` with the kind of the error."""


def arguments_of(intent):
    """Return the name of the call for an intent, and its arguments."""
    if isinstance(intent, Delete):
        return "sign_delete", {"reservation_id": intent.reservation_id}
    if isinstance(intent, Sign):
        signer = {} if intent.tid is None else {"tid": intent.tid}
        signer |= {"until": intent.until} if intent.purpose in ("extend", "extend-paid") else {}
        return f"sign_{intent.purpose.replace('-', '_')}", {
            "reservation_id": intent.reservation_id,
            "signature": intent.seal.text,
            **signer,
        }
    if isinstance(intent, Return):
        return "payment_returned", {"reservation_id": intent.reservation_id, "tid": intent.farmer}
    gwid = f"{intent.reservation_id}-{intent.workload}"
    if isinstance(intent, Retry):
        return "workload_retry", {"gwid": gwid, "delete_data": intent.gives_up_data}
    named = {"node_id": intent.node} if intent.node else {}
    if isinstance(intent, Deleted):
        return "workload_deleted", {"workload_id": gwid, **named}
    told = intent.told
    result = {"workload_id": gwid, **told._asdict()}
    result["signature"] = told.signature.hex()
    return "set_workload_result", {"global_workload_id": gwid, "result": result, **named}


def send(manager, intent):
    """Make a call, and return its answer in the form of `book.judge`. The operator's calls go to the actor."""
    name, arguments = arguments_of(intent)
    if isinstance(intent, Delete):
        return seen.receipt(manager.actors[name].ask(Request(arguments, Caller(Role.operator)), timeout=30))
    reply = getattr(manager, name)(**arguments)
    return seen.receipt(reply) if isinstance(intent, Sign) else seen.state(reply)


def outcome(call):
    """Make a call, on the server or in the model, and return its outcome."""
    try:
        return "answered", call()
    except WorkloadManagerError as error:
        return "refused", str(error.kind)
    except Refused as refused:
        return "refused", refused.kind


_SIGNATURE = re.compile(r"\b([0-9a-fA-F]{8})[0-9a-fA-F]{120}\b")
_JSON = re.compile(r"'\{\".*?\}'")


def short(what):
    """Return the text of a value, with shortened signatures, and without json texts."""
    return _JSON.sub("'{…}'", _SIGNATURE.sub(r"\1…", str(what)))
