"""Private fields, after spec/protocol/private-fields.md. Nothing here talks to a node.

    place = Place(deals.address, "deal/1", "price")
    opening = open_field(group_key, place, deals.get("deal/1").value["price"])
    Path("price.opening").write_text(json.dumps(opening))

An opening is a dict of plain JSON, and is as secret as its value.
"""

import base64
import hashlib
import hmac
import json
import re
import secrets
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, NotRequired, TypedDict, TypeGuard, cast

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from .batch import KEY_BYTES_MAX, _value, is_text
from .errors import TableError

SALT_BYTES = 16
PADDING_BYTES = 64
# The base64 of a salt, one unit of padding and a tag.
BOX_LENGTH_MIN = 128
# It can be constant, because each AES key is derived from the hash of its only plaintext.
IV = bytes(12)


@dataclass(frozen=True)
class Place:
    """A table's address in lowercase hexadecimal, a row's key, and a top-level field of the row."""

    table: str
    key: str
    field: str


class PrivateField(TypedDict):
    """What a row has in place of a value. A value that is only committed has no `box`."""

    hash: str
    box: NotRequired[str]


class Opening(TypedDict):
    table: str
    key: str
    field: str
    salt: str
    value: Any


def hide_field(group_key: str, place: Place, value: Any, *, variant: str = "") -> PrivateField:
    """Hides a value for the holders of a group key. The same arguments give the same field."""
    if not isinstance(variant, str):
        raise _invalid("a variant is a string")
    text = _new_secret(place, value)
    salt = _mac(group_key, b"salt", _place_text(place), _json(variant), text)[:SALT_BYTES]
    digest = _hash(place, salt.hex(), text)
    box = _cipher(group_key, digest).encrypt(IV, _plaintext(salt, text), None)
    return {"box": _base64(box), "hash": digest}


def open_field(group_keys: str | Iterable[str], place: Place, stored: object) -> Opening:
    """Decrypts the field that you found at `place`, and checks its value against its hash."""
    _place_text(place)
    what = f"the field {place.field!r} of the row {place.key!r}"
    if not is_private_field(stored):
        raise _invalid(f"{what} is not a private field")
    keys = [group_keys] if isinstance(group_keys, str) else group_keys
    box = _box_bytes(stored.get("box", ""))
    for cipher in [_cipher(key, stored["hash"]) for key in keys]:
        try:
            plaintext = cipher.decrypt(IV, box, None)
        except InvalidTag:
            continue
        opening = _opening_in(place, plaintext)
        if opening is not None and check_opening(place, stored, opening):
            return opening
        raise TableError(
            "PRIVATE_FIELD_MISMATCH",
            f"{what} was made for another place, or its encrypted value does not match its hash",
        )
    fault = "fits none of the group keys" if "box" in stored else "is committed, and has no value"
    raise TableError("PRIVATE_FIELD_UNREADABLE", f"{what} {fault}")


def create_opening(place: Place, value: Any) -> Opening:
    """Starts to commit a value. Save the opening, and then send its `committed_field`.

    Each call draws a new salt, so a retry must use the saved opening.
    """
    _place_text(place)
    return _opening(place, secrets.token_hex(SALT_BYTES), json.loads(_new_secret(place, value)))


def committed_field(opening: object) -> PrivateField:
    """The field that commits to an opening."""
    if not isinstance(opening, dict) or opening.keys() != Opening.__required_keys__:
        raise _invalid("an opening has exactly the fields table, key, field, salt and value")
    if not _is_hex(opening["salt"], SALT_BYTES):
        raise _invalid("the opening has an invalid salt")
    return {"hash": _hash(_place_of(opening), opening["salt"], _json(opening["value"]))}


def check_opening(place: Place, stored: object, opening: object) -> bool:
    """Whether an opening discloses the field that you found at `place`.

    Never take the place from the opening alone. A malformed opening raises an error.
    """
    _place_text(place)
    digest = committed_field(opening)["hash"]
    names_place = _place_of(cast(dict[str, Any], opening)) == place
    return names_place and is_private_field(stored) and stored["hash"] == digest


def is_private_field(data: object) -> TypeGuard[PrivateField]:
    return (
        isinstance(data, dict)
        and data.keys() <= {"hash", "box"}
        and _is_hex(data.get("hash"), 32)
        and isinstance(data.get("box", ""), str)
    )


def _invalid(reason: str) -> TableError:
    return TableError("PRIVATE_FIELD_INVALID", reason)


def _is_hex(text: object, size: int) -> bool:
    return isinstance(text, str) and re.fullmatch(f"[0-9a-f]{{{2 * size}}}", text) is not None


def _json(value: object) -> bytes:
    try:
        return _value(value, None)
    except TableError as error:
        raise _invalid(error.message) from None


def _new_secret(place: Place, value: object) -> bytes:
    """Refuses a result of `hide_field`. A hash without a box can also be ordinary data."""
    if is_private_field(value) and len(value.get("box", "")) >= BOX_LENGTH_MIN:
        what = f"the field {place.field!r} of the row {place.key!r}"
        raise _invalid(f"{what} is already hidden; give its decrypted value instead")
    return _json(value)


def _place_of(opening: dict[str, Any]) -> Place:
    return Place(opening["table"], opening["key"], opening["field"])


def _place_text(place: Place) -> bytes:
    if not _is_hex(place.table, 32):
        raise _invalid("a table's address is 64 lowercase hexadecimal digits")
    if not (is_text(place.key, KEY_BYTES_MAX) and is_text(place.field, KEY_BYTES_MAX)):
        raise _invalid(f"a key and a field's name are strings of 1 to {KEY_BYTES_MAX} bytes")
    return _json(["anwansi private 1", place.table, place.key, place.field])


def _opening(place: Place, salt: str, value: Any) -> Opening:
    return Opening(table=place.table, key=place.key, field=place.field, salt=salt, value=value)


def _hash(place: Place, salt: str, text: bytes) -> str:
    return hashlib.sha256(b"\n".join([_place_text(place), salt.encode(), text])).hexdigest()


def _mac(group_key: str, *lines: bytes) -> bytes:
    form = r"[\s\ufeff]*anwansi-group-1:([0-9a-f]{64})\s*"
    digits = re.fullmatch(form, group_key) if isinstance(group_key, str) else None
    if digits is None:
        raise TableError(
            "GROUP_KEY_INVALID", "a group key is anwansi-group-1: followed by 64 hexadecimal digits"
        )
    return hmac.digest(bytes.fromhex(digits[1]), b"\n".join(lines), "sha256")


def _cipher(group_key: str, digest: str) -> AESGCM:
    return AESGCM(_mac(group_key, b"box", digest.encode()))


def _plaintext(salt: bytes, text: bytes) -> bytes:
    return salt + text + b" " * (-len(text) % PADDING_BYTES)


def _opening_in(place: Place, plaintext: bytes) -> Opening | None:
    """None unless the plaintext is exactly what `hide_field` would encrypt."""
    salt = plaintext[:SALT_BYTES]
    try:
        value = json.loads(plaintext[SALT_BYTES:].decode())
        is_exact = _plaintext(salt, _json(value)) == plaintext
    except (ValueError, RecursionError, TableError):
        return None
    return _opening(place, salt.hex(), value) if is_exact else None


def _base64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def _box_bytes(text: str) -> bytes:
    """Empty, which no key decrypts, unless the text is canonical base64url."""
    try:
        data = base64.urlsafe_b64decode(text + "==")
    except ValueError:
        return b""
    return data if _base64(data) == text else b""
