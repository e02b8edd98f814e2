"""Opens the latest proved version of a definition's table, and never an earlier one than before."""

from dataclasses import dataclass
from typing import Any

from ..checker.table import proved_entry
from .errors import ClientError, TableError, demand
from .node import BEHIND_CODE, Node
from .programs import Outline
from .ranges import read_range, read_rows
from .reader import Entry, Reader

SEPARATOR = "/"


@dataclass(frozen=True)
class ReadPoint:
    """A proved version, and a chain time at which it was the latest."""

    version: int
    time_ms: int


@dataclass(frozen=True)
class OpenedVersion(ReadPoint):
    """Everything that it returns is checked against one root."""

    reader: Reader
    head: Entry

    def has_short_cursors(self) -> bool:
        """Runtime 2 does not say in a cursor which list or stream has issued it."""
        return self.reader.installed(self.head).runtime == 2

    def outline(self) -> Outline | None:
        return self.reader.installed(self.head).outline

    def values(self, *keys: str) -> list[Any]:
        return read_rows(self.reader, self.head, keys)

    def range(
        self, prefix: str, start: str, is_after: bool, limit: int
    ) -> tuple[dict[str, Any], bool]:
        return read_range(self.reader, prefix, start, is_after, limit, self.head)[:2]


def open_latest(reader: Reader, max_age_ms: float | None, min_version: int) -> OpenedVersion:
    for bound in (max_age_ms or 0, min_version):
        is_valid = isinstance(bound, int | float) and bound >= 0
        demand(is_valid, "max_age_ms and min_version must be numbers from 0")

    def lag_of(node: Node, entry: Entry) -> str | None:
        # `head` reports a table that does not exist.
        version = proved_entry(entry.state, "table")[1].version if entry.value else min_version
        if version < min_version:
            return f"version {version}, but {min_version} is needed"
        return reader.current(max_age_ms)(node, entry)

    try:
        head = reader.head(lag_of)
    except ClientError as error:
        if error.code == BEHIND_CODE:
            raise TableError("TABLE_READ_STALE", error.message) from error
        raise
    if getattr(head.value, "separator", None) != SEPARATOR:
        raise no_definition(head)
    return OpenedVersion(head.value.version, head.time_ms, reader, head)


def no_definition(head: Entry) -> TableError:
    needs = f"the program of a definition, and the separator {SEPARATOR}"
    return TableError("TABLE_NO_DEFINITION", f"the table {head.value.name!r} needs {needs}")
