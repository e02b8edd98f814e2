"""The module _anwansi_program: converts between the bytes of the ABI and the author's functions.

node/python/program.ts appends SETTINGS. Verifiers rebuild programs with this file, so it must not
change once it is released.
"""

import json
import sys

# The JSON encoder and decoder recurse in C.
NESTING_MAX = 100
VARIABLE_ARGUMENTS = 4
SCALARS = {str, int, bool, type(None)}
ADVICE = {
    "set": "return sorted(it)",
    "frozenset": "return sorted(it)",
    "bytes": "return it.hex() or it.decode()",
    "Decimal": "return an int, such as cents, or str(it)",
    "Fraction": "return str(it)",
    "date": "return it.isoformat()",
    "datetime": "return it.isoformat()",
    "generator": "return a list or a dict instead of using yield",
    "coroutine": "leave out async and await",
}


class NotJson(Exception):
    """Its arguments are the offending part and what to do about it."""

    path = ""


def plain(value, depth):
    """Returns the value with strings as keys. Containers of scalars are not copied."""
    if value is None or isinstance(value, (str, int)):
        return value
    if isinstance(value, float):
        if value - value != 0:
            raise NotJson(repr(value), "a number must be finite")
        # -0.0 equals 0.0, so max() would return whichever came first.
        return value + 0.0
    if depth == NESTING_MAX:
        raise NotJson(f"more than {NESTING_MAX} levels of nesting", "check for a value that contains itself")
    if isinstance(value, dict):
        if not {str}.issuperset(map(type, value)):
            value = with_string_keys(value)
        if SCALARS.issuperset(map(type, value.values())):
            return value
        copy, parts = {}, value.items()
    elif isinstance(value, (list, tuple)):
        if SCALARS.issuperset(map(type, value)):
            return value
        copy, parts = list(value), enumerate(value)
    else:
        kind = type(value).__name__
        raise NotJson(f"a value of type {kind}", ADVICE.get(kind, "return dicts, lists, strings and numbers"))
    try:
        for key, part in parts:
            copy[key] = plain(part, depth + 1)
    except NotJson as error:
        error.path = f"[{key!r}]{error.path}"
        raise
    return copy


def with_string_keys(value):
    copy = {}
    for key, part in value.items():
        if key is None or isinstance(key, (int, float)):
            key = json.dumps(plain(key, 0))
        elif not isinstance(key, str):
            raise NotJson(f"a key of type {type(key).__name__}", "use strings as keys, or nest dicts")
        if key in copy:
            raise NotJson(f"two keys that both become {key!r}", "use strings as keys")
        copy[key] = part
    return copy


def encode(value, source, indent=None):
    """Canonical JSON. None is the empty value."""
    if value is None:
        return b""
    try:
        value = plain(value, 0)
    except NotJson as error:
        what, advice = error.args
        where = error.path and f" at {error.path[:60]}"
        raise TypeError(f"{source} returned {what}{where}, which is not JSON: {advice}") from None
    separators = None if indent else (",", ":")
    text = json.dumps(value, ensure_ascii=False, sort_keys=True, indent=indent, separators=separators)
    # The backslash escape of a lone surrogate is valid JSON.
    return text.encode(errors="backslashreplace")


def load():
    # The engine has imported common modules already. As in CPython, the author's take precedence.
    for name in SETTINGS["modules"]:
        if name not in sys.builtin_module_names:
            sys.modules.pop(name, None)
    import __program__ as program

    for name in ("map", "combine"):
        if not callable(getattr(program, name, None)):
            raise TypeError(f"{SETTINGS['entry']} has no function {name}")
    return program


def call(function, *arguments):
    """Passes only as many arguments as the function declares."""
    inner = function
    while hasattr(inner, "__wrapped__"):
        inner = inner.__wrapped__
    code = getattr(inner, "__code__", None)
    if code is None:
        return function(arguments[0])
    if code.co_flags & VARIABLE_ARGUMENTS:
        return function(*arguments)
    return function(*arguments[: code.co_argcount - hasattr(inner, "__self__")])


def cells_of(line):
    cells = line.split("\t")
    if "\\" not in line:
        return cells
    return ["\\".join(part.replace("\\t", "\t").replace("\\n", "\n") for part in cell.split("\\\\")) for cell in cells]


def rows_of(text):
    """The first line has the column names. A cell without a name gets the number of its column."""
    header, *lines = text.split("\n")
    names = cells_of(header)
    width = len(names)
    rows = []
    for line in filter(None, lines):
        cells = cells_of(line)
        row = dict(zip(names, cells))
        if len(cells) != width:
            row.update(dict.fromkeys(names[len(cells) :], ""))
            for number, cell in enumerate(cells[width:], width + 1):
                if cell:
                    row.setdefault(str(number), cell)
        rows.append(row)
    return rows


def file_text(data):
    """None for a binary file."""
    if data.startswith((b"\xff\xfe", b"\xfe\xff")):
        return data.decode("utf-16", "replace")
    return None if 0 in data else data.decode(errors="replace").removeprefix("\ufeff")


def anw_map(parameters, data):
    program = load()
    path = None
    if SETTINGS["input"] == "files":
        head, _, data = data.partition(b"\n")
        item, path = file_text(data), head.decode().partition(" ")[2]
    else:
        item = data.decode(errors="replace").removesuffix("\n")
    if SETTINGS["input"] == "rows":
        item = rows_of(item)
        if not item:
            return b""
    return encode(call(program.map, item, json.loads(parameters or "{}"), data, path), "map")


def anw_combine(a, b):
    if not a or not b:
        return a or b
    value = load().combine(json.loads(a), json.loads(b))
    if value is None:
        raise TypeError("combine returned None: end it with a return statement")
    return encode(value, "combine")


def anw_render(parameters, value):
    program = load()
    result = json.loads(value or "null")
    if hasattr(program, "render"):
        result = call(program.render, result, json.loads(parameters or "{}"))
        if result is None and value:
            raise TypeError("render returned None: return the result instead of printing it")
    return result.encode(errors="replace") if isinstance(result, str) else encode(result, "render", 2)


