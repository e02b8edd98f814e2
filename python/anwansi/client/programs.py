"""Finds out which entry points a table's program exports, and what its definition declares."""

import json
from base64 import b32encode
from collections.abc import Iterator
from dataclasses import dataclass
from io import BytesIO
from typing import Any

from ..checker.proofs import blob_cid
from .errors import ApiError, ClientError
from .node import Node, Source

PROGRAM_BYTES_MAX = 4 * 2**20
CUSTOM_SECTION = 0
EXPORT_SECTION = 7
DEFINITION_MARK = b"anwansi.definition"
RUNTIME_SECTION = b"anwansi.runtime"
OUTLINE_SECTION = b"anwansi.outline"


def fetch_program(source: Source, cid: bytes) -> bytes:
    return source.ask(lambda node: _program_from(node, cid, "/v1/blobs/{}?fetch=true"))


# What a definition declares, as docs/reference/definition-format.md describes it.
Outline = dict[str, Any]


@dataclass(frozen=True)
class Installed:
    """Only runtimes from 3 on name themselves, and only builds from 0.9 on have an outline."""

    is_definition: bool = False
    runtime: int = 2
    outline: Outline | None = None


def fetch_installed(source: Source, table: bytes, cid: bytes) -> Installed:
    path = f"/v1/tables/{table.hex()}/definition/{{}}"
    try:
        try:
            program = source.ask(lambda node: _program_from(node, cid, path))
        except ApiError:
            # The table may have a new program by now, so try the route for all blobs.
            program = fetch_program(source, cid)
    except ApiError as error:
        # The scope `read` excludes that route. The cursors of runtime 2 are valid for every table.
        if error.code == "API_SCOPE_REFUSED":
            return Installed()
        raise
    text = _custom_text(program, RUNTIME_SECTION)
    runtime = int(text) if text.isdigit() and len(text) < 10 else 2
    return Installed(is_definition(program), runtime, outline_of(program))


def outline_of(program: bytes) -> Outline | None:
    try:
        outline = json.loads(_custom_text(program, OUTLINE_SECTION))
    except ValueError:
        return None
    is_valid = isinstance(outline, dict) and isinstance(outline.get("indexes"), dict)
    return outline if is_valid else None


def _program_from(node: Node, cid: bytes, path: str) -> bytes:
    name = "b" + b32encode(cid).decode().lower().rstrip("=")
    program = node.fetch(path.format(name), PROGRAM_BYTES_MAX)
    if blob_cid(program) != cid:
        raise ClientError("CLIENT_BLOB_MISMATCH", f"the node sent another program than {name}")
    return program


def entries_of(program: bytes) -> tuple[str, ...]:
    """The first is the default. The ledger takes a program without `transact` to have a step."""
    exports = _exports(program)
    if b"anw_transact" not in exports:
        return ("step",)
    return ("transact", "step") if b"anw_render" in exports else ("transact",)


def is_definition(program: bytes) -> bool:
    return _custom_text(program, DEFINITION_MARK) == b"1"


def _custom_text(program: bytes, name: bytes) -> bytes:
    sections = _sections(program, CUSTOM_SECTION)
    return next((one.read() for one in sections if one.read(_leb128(one)) == name), b"")


def _sections(program: bytes, wanted: int) -> Iterator[BytesIO]:
    module = BytesIO(program[8:])
    while kind := module.read(1):
        section = BytesIO(module.read(_leb128(module)))
        if kind[0] == wanted:
            yield section


def _exports(program: bytes) -> set[bytes]:
    for section in _sections(program, EXPORT_SECTION):
        names = set()
        _leb128(section)  # The number of exports.
        while section.tell() < len(section.getbuffer()):
            names.add(section.read(_leb128(section)))
            section.read(1)  # The kind of export.
            _leb128(section)  # Its index.
        return names
    return set()


def _leb128(source: BytesIO) -> int:
    value = 0
    for shift in range(0, 35, 7):
        byte = int.from_bytes(source.read(1))
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            break
    return value
