"""Converts between an `int` and the stored form of a definition's `bigint`.

`{"$bigint": "-123"}` means a number only where a shape has a `bigint`, or in a reply that says so.
"""

import re
from collections.abc import Callable
from typing import Any

from .batch import DEPTH_MAX
from .errors import demand

Shape = dict[str, Any]
DIGITS_MAX = 999
EVERYWHERE: Shape = {"type": "bigint"}
EVERYWHERE["rest"] = EVERYWHERE


def to_stored(value: Any, shape: Shape | None) -> Any:
    """Where the shape also takes a number, an `int` is one if it fits."""

    def change(part: Any, options: list[Shape]) -> Any:
        demand(_revived(part, options) is part, "a dict with `$bigint` would be read as a number")
        if not isinstance(part, int) or isinstance(part, bool):
            return part
        demand(abs(part) < 10**DIGITS_MAX, f"a bigint can have at most {DIGITS_MAX} digits")
        takes_number = any(one["type"] == "number" for one in options)
        return part if takes_number and abs(part) < 2**53 else {"$bigint": str(int(part))}

    return _changed(value, [shape], change)


def from_stored(value: Any, shape: Shape | None) -> Any:
    return _changed(value, [shape], _revived)


def from_reply(value: Any) -> Any:
    """For a reply with `hasBigints`, in which a dict that looks like a number has one more `$`."""

    def change(part: Any, options: list[Shape]) -> Any:
        name = next(iter(part)) if isinstance(part, dict) and len(part) == 1 else ""
        is_escaped = re.fullmatch(r"\$\$+bigint", name) and _is_digits(part[name])
        return {name[1:]: part[name]} if is_escaped else _revived(part, options)

    return _changed(value, [EVERYWHERE], change)


def _is_digits(text: object) -> bool:
    return isinstance(text, str) and re.fullmatch("0|-?[1-9][0-9]{0,998}", text) is not None


def _revived(part: Any, _: list[Shape]) -> Any:
    text = part.get("$bigint") if isinstance(part, dict) and len(part) == 1 else None
    return int(part["$bigint"]) if _is_digits(text) else part


def _options(shapes: list[Any]) -> list[Shape]:
    known = [shape for shape in shapes if shape]
    return [one for shape in known for one in _options(shape.get("options", [])) or [shape]]


def _changed(
    value: Any, shapes: list[Any], change: Callable[[Any, list[Shape]], Any], depth: int = 0
) -> Any:
    options = _options(shapes)
    is_place = any(one["type"] == "bigint" for one in options)
    own = change(value, options) if is_place else value
    if own is not value or not options or depth == DEPTH_MAX:
        return own

    def inner(at: Any, part: Any) -> Any:
        named = [one.get("fields") or dict(enumerate(one.get("items", ()))) for one in options]
        others = [one.get("item") or one.get("rest") for one in options]
        found = [fields.get(at, other) for fields, other in zip(named, others, strict=True)]
        return _changed(part, found, change, depth + 1)

    if isinstance(value, dict):
        return {name: inner(name, part) for name, part in value.items()}
    is_list = isinstance(value, list | tuple)
    return [inner(at, item) for at, item in enumerate(value)] if is_list else value
