"""The errors of the client. Their codes are those of the JavaScript library."""

from ..errors import AnwansiError


class ClientError(AnwansiError):
    """A file cannot be used, or the node has not given a valid response."""


class ApiError(AnwansiError):
    """The node has responded with an error. That is only its claim."""

    status = 0
    is_retryable = False


class TableError(AnwansiError):
    """A request is invalid, an order has failed, or a proof is wrong.

    If an order has failed, `receipt` proves that, and `key` and `line` may say where.
    """

    key: str | None = None
    line: int | None = None
    receipt: bytes | None = None


def wrong_answer(what: str) -> TableError:
    return TableError("TABLE_ANSWER_WRONG", f"the node sent {what}")
