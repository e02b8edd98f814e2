"""Checks names against the outline of a table's program, and finds keys as users write them."""

import json
import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from copy import deepcopy
from typing import Any

from .batch import KEY_BYTES_MAX, is_text
from .bigints import DIGITS_MAX, from_stored
from .errors import RefusalError, TableError, demand
from .programs import Outline

NAME = "[A-Za-z][A-Za-z0-9]*"
RowId = str | Sequence[str | int]
ESCAPED = "(?:[^%/]|%25|%2F)*"


def escaped(text: str) -> str:
    return text.replace("%", "%25").replace("/", "%2F")


def sort_text(value: str | int) -> str:
    if isinstance(value, str):
        return re.sub("[\0-!]", lambda low: f"!{ord(low[0]):02x}", value)
    is_valid = type(value) is int and abs(value) < 10**DIGITS_MAX
    demand(is_valid, "a sort value must be a string or an integer")
    length = len(str(abs(value)))
    if value >= 2**53:
        return f":{length:03}{value}"
    if value <= -(2**53):
        return f"--{DIGITS_MAX - length:03}{10**length + value:0{length}}"
    return f"-{2**53 + value:016}" if value < 0 else f"{value:016}"


def undeclared(kind: str, name: str) -> RefusalError:
    reason = f"the table's program has no {kind} {name}"
    return RefusalError.of(f"a read of {name}", "unknown-operation", reason)


def check_collection(outline: Outline | None, name: str, index: str | None = None) -> None:
    """A counter counts as a collection without indexes."""
    if outline is None:
        return
    if name not in outline["indexes"] and name not in outline.get("counters", ()):
        raise undeclared("collection", name)
    if index is not None and index not in outline["indexes"].get(name, ()):
        raise undeclared("index", f"{name}.{index}")


def former_names(outline: Outline | None, name: str) -> list[str]:
    """The collections whose rows a migration moves into this one."""
    moves = [one for one in (outline or {}).get("migrations", ()) if "from" in one]
    return [move["from"] for move in moves if move["text"].endswith(f" into {name}")]


def declared_value(outline: Outline | None, name: str, value: Any) -> Any:
    """Adds the defaults of a row's fields. Python cannot migrate, so it refuses an old row."""
    shape = (outline or {}).get("shapes", {}).get("rows", {}).get(name, {})
    if outline is None or shape.get("type") != "object" or not isinstance(value, dict):
        return from_stored(value, shape)
    fields = shape["fields"]
    lacked = {field: fields[field] for field in fields if field not in value}
    has_other = "rest" not in shape and "migrations" in outline and value.keys() - fields.keys()
    if has_other or not all(one.get("optional") for one in lacked.values()):
        reason = f"a row of {name} has an earlier form, until the deployment finishes"
        raise RefusalError.of(f"a read of {name}", "invalid-row", reason)
    defaults = {key: deepcopy(one["default"]) for key, one in lacked.items() if "default" in one}
    return from_stored(value | defaults, shape)


def id_parts(outline: Outline | None, name: str) -> list[str] | None:
    parts: list[str] | None = (outline or {}).get("idParts", {}).get(name)
    return parts


def row_key(outline: Outline | None, name: str, id: Any) -> str:
    """Without an outline, the id itself says whether it has parts."""
    types = id_parts(outline, name)
    if types is None and (outline is not None or not isinstance(id, list | tuple)):
        demand(isinstance(id, str), "the id of a row must be a string")
        return f"{name}:{escaped(id)}"
    parts = id if isinstance(id, list | tuple) else ()
    given = [{str: "string", int: "number"}.get(type(part), "") for part in parts]
    is_valid = len(given) > 1 and all(given) and types in (None, given)
    is_valid = is_valid and all(isinstance(part, str) or abs(part) < 2**53 for part in parts)
    demand(is_valid, f"the id of a row of {name} must be a list of {types or 'parts'}")
    return f"{name}:{escaped(str(parts[0]))}/{' '.join(map(sort_text, parts[1:]))}"


def meant_key(outline: Outline | None, key: str, has_row: Callable[[str], bool]) -> str:
    """The stored key for `COLLECTION:ID` of a definition, if that key itself has no row."""
    name, text = key.split(":", 1)
    check_collection(outline, name)
    if outline is None or id_parts(outline, name):
        with suppress(ValueError):
            if isinstance(parts := json.loads(text), list):
                return row_key(outline, name, parts)
    if types := id_parts(outline, name):
        rest = " ".join("-?[0-9]{16}" if one == "number" else "[^ ]*" for one in types[1:])
        if re.fullmatch(f"{ESCAPED}/{rest}", text):
            return key
        raise TableError("TABLE_KEY_UNCLEAR", f"{key!r} needs its id as a JSON list of {types}")
    other = f"{name}:{escaped(text)}"
    exists = other != key and is_text(other, KEY_BYTES_MAX) and has_row(other)
    if not re.fullmatch(ESCAPED, text):
        # Without an outline, the key could be the stored one of an id with parts.
        return other if exists or outline is not None else key
    if exists:
        reason = f"{key!r} has no row as a stored key, but as an id it means the row {other!r}"
        raise TableError("TABLE_KEY_UNCLEAR", reason)
    return key


def meant_prefix(outline: Outline | None, prefix: str) -> str:
    """The stored form of `NAME:TEXT/`, where TEXT is a group or a first part."""
    names, text = prefix.split(":", 1)
    name, _, index = names.partition(".")
    check_collection(outline, name, index or None)
    if outline is not None and not index and not id_parts(outline, name):
        reason = f"{prefix!r} is not a range: the ids of {name} have no parts, so list an index"
        raise TableError("TABLE_KEY_UNCLEAR", reason)
    is_stored = not text.endswith("/") or re.fullmatch(ESCAPED, text[:-1])
    return prefix if is_stored else f"{names}:{escaped(text[:-1])}/"
