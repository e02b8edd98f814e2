"""Encodes messages as the lines of an order, byte for byte as the JavaScript library does."""

import math
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, TypedDict

from ..checker.rows import canonical
from ..checker.values import Refused, need
from .errors import TableError

KEY_BYTES_MAX = 200
VALUE_BYTES_MAX = 16_384
DEPTH_MAX = 32

KEY_FIELDS = {
    "kind": "ed25519|p256|passkey",
    "publicKey": "[0-9a-f]{64}|04[0-9a-f]{128}",
    "nonce": "[A-Za-z0-9_-]{1,64}",
    "body": r"[^\n]+",
    "signature": "[0-9a-f]{128}",
}
PASSKEY_FIELDS = KEY_FIELDS | {"authenticatorData": "[0-9a-f]{74,}", "clientData": r"(?s)\{.*"}


class Message(TypedDict):
    """A JSON value for the row with this key."""

    key: str
    message: Any


@dataclass(frozen=True)
class Batch:
    lines: bytes
    keys: list[str]

    def fits(self, *, messages: int, size: int) -> bool:
        return len(self.keys) <= messages and len(self.lines) <= size


def encode_batch(messages: Iterable[Message]) -> Batch:
    lines, keys = [], []
    for number, entry in enumerate(messages, 1):
        # A field such as `id` would look like a safeguard, and have no effect.
        if not isinstance(entry, dict) or entry.keys() != {"key", "message"}:
            raise TableError("USAGE", f"line {number}: expected a dict of `key` and `message`")
        key = checked_key(entry["key"], number)
        lines.append(b"[%s,%s]\n" % (canonical(key).encode(), _value(entry["message"], number)))
        keys.append(key)
    return Batch(b"".join(lines), keys)


def is_text(value: object, bytes_max: int) -> bool:
    try:
        return isinstance(value, str) and 1 <= len(value.encode()) <= bytes_max
    except UnicodeEncodeError:
        return False


def checked_key(key: str, line: int | None = None) -> str:
    """Z1"""
    if not is_text(key, KEY_BYTES_MAX):
        raise _invalid(f"a key is a string of 1 to {KEY_BYTES_MAX} bytes", line)
    return key


def parse_request(request: object) -> Message:
    """Copies the fields of a signed request from parsed JSON, and no others.

    A back end must call it, or a stranger could send an unsigned message with the back end's
    rights. The table's program checks the signature.
    """
    given = _field(_field(request, "message"), "signed")
    forms = PASSKEY_FIELDS if _field(given, "kind") == "passkey" else KEY_FIELDS
    signed = {name: _field(given, name) for name in (*forms, "deadlineMs")}
    for name, value in signed.items():
        if name == "deadlineMs":
            is_valid = type(value) in (int, float) and 0 <= value < 2**53 and value == int(value)
        else:
            is_valid = isinstance(value, str) and re.fullmatch(forms[name], value) is not None
        if not is_valid:
            raise TableError("REQUEST_INVALID", f"message.signed.{name} is missing or malformed")
    _value({"signed": signed}, None)
    key = checked_key(_field(request, "key"))
    # A definition answers this key without looking at the message, so it would accept a forgery.
    if key == "$describe":
        raise TableError("REQUEST_INVALID", "a signed request cannot have the key $describe")
    return {"key": key, "message": {"signed": signed}}


def _field(value: object, name: str) -> Any:
    return value.get(name) if isinstance(value, dict) else None


def _value(value: object, line: int | None) -> bytes:
    """Z2"""
    try:
        text: bytes = canonical(_plain(value, 0)).encode()
    except UnicodeEncodeError:
        raise _invalid("a string has a lone surrogate", line) from None
    except Refused as why:
        raise _invalid(str(why), line) from None
    if len(text) > VALUE_BYTES_MAX:
        raise _invalid(f"a value has at most {VALUE_BYTES_MAX} bytes", line)
    return text


def _plain(value: object, depth: int) -> object:
    """Returns only the exact types that `canonical` knows, and refuses what JSON would change."""
    if value is None or isinstance(value, str | bool):
        return value
    if isinstance(value, float) and not math.isfinite(value):
        name = "NaN" if math.isnan(value) else "infinity"
        raise Refused(f"JSON has no {name}; use None for a missing number, or a string")
    if isinstance(value, int | float):
        need(abs(value) < 2**53, "a number is between -(2^53 - 1) and 2^53 - 1")
        return int(value) if isinstance(value, int) else float(value)
    need(depth < DEPTH_MAX, f"a value is at most {DEPTH_MAX} deep")
    if isinstance(value, list | tuple):
        return [_plain(item, depth + 1) for item in value]
    if not isinstance(value, dict):
        raise Refused(f"a value must be JSON, but found {type(value).__name__}")
    need(all(isinstance(name, str) for name in value), "the keys of a dict must be strings")
    return {name: _plain(item, depth + 1) for name, item in value.items()}


def _invalid(reason: str, line: int | None) -> TableError:
    error = TableError("TABLE_BATCH", reason if line is None else f"line {line}: {reason}")
    error.line = line
    return error
