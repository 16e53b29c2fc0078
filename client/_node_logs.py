"""Reads logs from a node's HTTP server, which answers inside each customer network (``docs/logs.md``)."""

from collections.abc import Iterator
from contextlib import closing
from http import HTTPStatus

from ..errors import NotFound, Overloaded, Unavailable, in_words

ANSWER_TIMEOUT = 10.0  # seconds
_READ_BYTES = 65536


def read_logs(address: str, gwid: str, *, lines: int = 0, follow: bool = False, port: int = 80) -> Iterator[bytes]:
    """Yield the logs of a workload: all, or the last ``lines``. With ``follow``, keep yielding new ones.

    ``address`` is that of its node in the customer's network.

    Raises:
        NotFound: the node has no logs of it.
        Overloaded: too many programs read logs there.
        Unavailable: the node does not answer.
    """
    from http.client import HTTPConnection, HTTPException  # slow to load

    query = "&".join(filter(None, (f"lines={lines}" if lines else "", "follow" if follow else "")))
    connection = HTTPConnection(address, port, timeout=ANSWER_TIMEOUT)  # not urllib, which would use a proxy
    with closing(connection):
        try:
            connection.connect()
            stream = connection.sock
            connection.request("GET", f"/{gwid}/log?{query}")
            with connection.getresponse() as response:
                if response.status == HTTPStatus.SERVICE_UNAVAILABLE:
                    raise Overloaded(f"too many programs read logs in the network of {gwid}; stop one, and try again")
                if response.status != HTTPStatus.OK:
                    message = f"the node has no logs of {gwid}, as its program has not started"
                    raise NotFound(message, next_step=f"workload get {gwid}")
                stream.settimeout(None if follow else ANSWER_TIMEOUT)
                while piece := response.read1(_READ_BYTES):
                    yield piece
        except (OSError, HTTPException) as error:
            host = f"[{address}]" if ":" in address else address
            raise Unavailable(f"the node of {gwid} does not answer at http://{host}: {in_words(error)}") from error
