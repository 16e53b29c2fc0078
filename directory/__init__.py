"""The phonebook and the directory: users, farms and nodes in the store (``docs/directory.md``)."""

from ..actors import calls_in
from ..models.documents import FarmEntry, NodeEntry, Proof, UserEntry
from . import (
    _earnings_calls,
    _farm_calls,
    _farmer_calls,
    _find_calls,
    _node_calls,
    _notification_calls,
    _token_calls,
    _user_calls,
)
from ._calls import Relay as Relay
from ._calls import is_located as is_located
from ._checks import LONGEST_NAME as LONGEST_NAME  # "as" marks what is for the server alone
from ._checks import LONGEST_NODE_ID as LONGEST_NODE_ID
from ._checks import LONGEST_TEXT as LONGEST_TEXT
from ._checks import MOST_IN_A_LIST as MOST_IN_A_LIST
from ._checks import errors_by_argument, same_name
from ._currencies import MODEL_CURRENCIES as MODEL_CURRENCIES
from ._currencies import digits_of as digits_of
from ._directory import Directory
from ._earnings import Earnings as Earnings
from ._find_calls import ENTRY_SILENCE as ENTRY_SILENCE
from ._find_calls import NodeRoom, rooms_of_nodes, rooms_together
from ._find_calls import best_nodes as best_nodes
from ._phonebook import Phonebook
from ._token_calls import token_in as token_in
from ._wishes import ADDRESS as ADDRESS
from ._wishes import KINDS as KINDS
from ._wishes import WISHES as WISHES
from ._wishes import Wishes as Wishes
from ._wishes import address_for as address_for
from ._wishes import normal_form as normal_form
from ._wishes import sends_mail as sends_mail
from ._wishes import url_for as url_for
from ._wishes import wishes_in as wishes_in

__all__ = ["CALLS", "DIRECTORY_CALLS", "PHONEBOOK_CALLS", "Directory", "FarmEntry", "NodeEntry", "NodeRoom"]
__all__ += ["Phonebook", "Proof", "UserEntry", "errors_by_argument", "renamed", "rooms_of_nodes", "rooms_together"]
__all__ += ["same_name"]

DIRECTORY_CALLS = calls_in(_node_calls, _farmer_calls, _farm_calls, _earnings_calls, _find_calls, _token_calls)
"""The actor of each call of the directory, by its name."""

PHONEBOOK_CALLS = calls_in(_user_calls, _notification_calls)
"""The actor of each call of the phonebook, by its name."""

CALLS = calls_in(
    _node_calls,
    _farmer_calls,
    _farm_calls,
    _earnings_calls,
    _find_calls,
    _token_calls,
    _user_calls,
    _notification_calls,
)
"""The actors of all these calls."""

renamed = errors_by_argument  # its released name, which goes on working
