"""Turns the outcome of a definition's transaction into its reply or its error."""

from dataclasses import dataclass, field
from typing import Any

from .bigints import from_reply
from .errors import RefusalError, TableError
from .outcomes import Applied


@dataclass(frozen=True)
class Called:
    """`repeated` says whether `reply` is that of an earlier call with the same id."""

    reply: Any
    version: int
    repeated: bool
    receipt: bytes = field(repr=False)


def reply_of(name: str, applied: Applied) -> Called:
    if applied.outcomes is None:
        raise _fate_unknown(name, "the node did not provide its outcome")
    [outcome] = applied.outcomes
    if outcome.refusal is None:
        if not isinstance(outcome.reply, dict) or "reply" not in outcome.reply:
            raise _fate_unknown(name, "its reply is not that of a definition")
        repeated = outcome.reply.get("repeated") is True
        stored = outcome.reply["reply"]
        reply = from_reply(stored) if outcome.reply.get("hasBigints") is True else stored
        return Called(reply, applied.version, repeated, applied.receipt)
    if outcome.cause != "refused":
        raise TableError("TABLE_CALL_FAILED", f"{name} has failed: {outcome.refusal}")
    refusal, _, reason = outcome.refusal.partition(": ")
    # A caller would take an ordinary refusal to mean that nothing has happened.
    if refusal == "may-have-run":
        raise _fate_unknown(name, reason)
    raise RefusalError.of(name, refusal, reason)


def _fate_unknown(name: str, reason: str) -> TableError:
    error = TableError("TABLE_FATE_UNKNOWN", f"{name} may have run: {reason}")
    error.may_be_applied = True
    return error
