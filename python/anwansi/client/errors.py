"""The errors of the client. Their codes are those of the JavaScript library."""

from typing import Self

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


class RefusalError(TableError):
    """A definition has refused a call. `refusal` is one of its codes, or a built-in one."""

    refusal = ""
    reason = ""

    @classmethod
    def of(cls, operation: str, refusal: str, reason: str) -> Self:
        text = f"{refusal}: {reason}" if reason else refusal
        error = cls("TABLE_CALL_REFUSED", f"{operation} was refused with {text}")
        error.refusal, error.reason = refusal, reason
        return error


class EventsMissedError(TableError):
    """Events after a cursor are gone. To accept the gap, continue from `cursor`."""

    cursor = ""


def demand(is_met: bool, reason: str) -> None:
    if not is_met:
        raise TableError("USAGE", reason)


def wrong_answer(what: str) -> TableError:
    return TableError("TABLE_ANSWER_WRONG", f"the node sent {what}")
