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
- `outcomes.py` and `ranges.py` check what is too large to come with its proof.
- `private.py` hides and opens private fields. Import its functions from there.
"""

from ..errors import AnwansiError
from .batch import Message, parse_request
from .errors import ApiError, ClientError, TableError
from .outcomes import Applied, Outcome
from .table import Client, Row, RowRange, Table

__all__ = [
    "AnwansiError",
    "ApiError",
    "Applied",
    "Client",
    "ClientError",
    "Message",
    "Outcome",
    "Row",
    "RowRange",
    "Table",
    "TableError",
    "parse_request",
]
