"""Writes to the tables of a network, and reads them with proofs.

    bank = Client(url, trust="trust.json", key_file="account.key").table("bank")
    bank.apply([{"key": "acct-0001", "message": {"to": "acct-0002", "cents": 5}}], id="invoice-1")
    bank.get("acct-0002").value

The node is never believed. Everything that is returned has been checked against the trust file.

- `table.py` is the public interface, and `errors.py` has what it raises.
- `batch.py` encodes messages, and `keys.py` reads key files and tokens.
- `ids.py` walks through the attempts of an id. `order.py` sends each attempt and follows it.
- `transaction.py` builds what is signed, for the entry point that `programs.py` finds.
- `reader.py` fetches proofs through `node.py`, and gives them to `anwansi.checker`.
- `node_list.py` repeats a request and its checks on other nodes.
- `outcomes.py` and `ranges.py` check what is too large to come with its proof.
- `calls.py`, `indexes.py` and `events.py` serve definitions, on a version from `versions.py`.
- `private.py` hides and opens private fields. Import its functions from there.
"""

from ..errors import AnwansiError
from .batch import Message, parse_request
from .calls import Called
from .errors import ApiError, ClientError, EventsMissedError, RefusalError, TableError
from .events import Event, EventPage
from .indexes import CollectionRow, IndexPage
from .keys import Signer
from .node_list import ListedNode
from .outcomes import Applied, Outcome
from .table import Client, Row, RowRange, Table

__all__ = [
    "AnwansiError",
    "ApiError",
    "Applied",
    "Called",
    "Client",
    "ClientError",
    "CollectionRow",
    "Event",
    "EventPage",
    "EventsMissedError",
    "IndexPage",
    "ListedNode",
    "Message",
    "Outcome",
    "RefusalError",
    "Row",
    "RowRange",
    "Signer",
    "Table",
    "TableError",
    "parse_request",
]
