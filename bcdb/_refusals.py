"""Which services for notifications have refused their latest message. `doctor` reads that without a server."""

from .tables._reader import Reader
from .tables._records import HOST_PREFIX
from .tables._transaction import Transaction

_COLLECTION = f"{HOST_PREFIX}notification_refusal"


def record_attempt(transaction: Transaction, service: str, refused_at: int | None) -> None:
    """Record when a service has refused a message, in Unix time; or with None, that it has taken one."""
    if refused_at is not None:
        transaction.put_document(_COLLECTION, service, b"%d" % refused_at)
    elif transaction.get_documents(_COLLECTION, [service]):
        transaction.delete_document(_COLLECTION, service)


def read_refusals(reader: Reader) -> tuple[tuple[str, int], ...]:
    """Return each service that has refused its latest message, with the time of that."""
    return tuple((str(service), int(time)) for service, time in reader.documents(_COLLECTION))
