"""The web address and the port that the order form fills in, until the customer types her own.

A hidden field has the last suggestion for each. A field that still has that value follows the image and the name.
"""

from collections.abc import Sequence
from secrets import token_hex

from starlette.datastructures import QueryParams

from ....client.web_names import label_from
from ....engine.allocation._names import check_names
from ....models.replies import FoundNode
from ....rules import Site
from ..page._site import PageRequest

_OWN = "-"  # in a hidden field: the customer has typed a value; ``order.js`` writes it, too
_MAX_GATEWAYS = 32  # at which a name is looked up; the review checks it at the one that is chosen
_NOBODY = 0  # the customer for whom names are checked, so that her own apps keep theirs, too


class Suggestions:
    """Fills in the web address and the port of the dashboard's order form, until the customer types other values.

    Attributes:
        last: the values of the hidden fields, by the names of the visible ones.
        has_changed: whether a field got another value.
    """

    def __init__(self, page: PageRequest, given: QueryParams, gateways: Sequence[FoundNode]) -> None:
        self._page = page
        usable = [node for node in gateways if node.online and not (node.paused or node.refuses)]
        self._gateways = usable[:_MAX_GATEWAYS]
        self._is_review = given.get("do") == "review"
        is_new = page.form is None and "again" not in given
        self.last = {name: given.get(f"suggested_{name}", "" if is_new else _OWN) for name in ("web", "port")}
        self.has_changed = False

    def fill_port(self, fields: dict[str, str], port: int) -> None:
        """Suggest a port, or none for 0."""
        if self._follows(fields, "port"):
            self._fill(fields, "port", str(port or ""))

    def fill_address(self, fields: dict[str, str], name: str) -> None:
        """Suggest a free web address like a name, or none. A review never publishes what the form showed as private."""
        if self._follows(fields, "web") and (fields["web"] or not self._is_review):
            stem = label_from(name)[:56].rstrip("-")
            self._fill(fields, "web", self._find_free(stem, fields["web"]) if stem and self._gateways else "")

    def _follows(self, fields: dict[str, str], name: str) -> bool:
        if fields[name] != self.last[name]:
            self.last[name] = _OWN
        return self.last[name] != _OWN

    def _fill(self, fields: dict[str, str], name: str, value: str) -> None:
        self.has_changed |= fields[name] != value
        fields[name] = value
        self.last[name] = value

    def _find_free(self, stem: str, present: str) -> str:
        context = self._page.site.context
        known = context.parties((), {node.node_id for node in self._gateways})
        labels = [stem, present] if present.rpartition("-")[0] == stem else [stem]
        with context.store.read() as reader:
            for label in labels:
                sites = tuple(Site(f"{label}.{node.gateway}", 0, 0, node.node_id) for node in self._gateways)
                if not check_names(reader, _NOBODY, sites, known, self._page.deadline_time):
                    return label
        return f"{stem}-{token_hex(2)}"
