"""What several pages need to know about farms."""

from ..errors import NotFound
from ._site import Visit


def contact_of(visit: Visit, farm_id: int) -> str:
    """Return how customers reach the farmer of a farm, as plain text; empty if she has not said it, or it is gone."""
    try:
        return str(visit.call("farms_terms", farm_id=farm_id).contact)
    except NotFound:
        return ""
