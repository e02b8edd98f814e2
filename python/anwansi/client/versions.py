"""Opens the latest proved version of a definition's table, and never an earlier one than before."""

import threading
import time
from dataclasses import dataclass
from typing import Any

from .errors import TableError, demand
from .ids import now_ms
from .ranges import read_range, read_rows
from .reader import Entry, Reader

SEPARATOR = "/"
POLL_SECONDS = 0.25
# How long a read waits for a node that is behind.
CATCH_UP_SECONDS = 10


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

    def values(self, *keys: str) -> list[Any]:
        return read_rows(self.reader, self.head, keys)

    def range(
        self, prefix: str, start: str, is_after: bool, limit: int
    ) -> tuple[dict[str, Any], bool]:
        return read_range(self.reader, prefix, start, is_after, limit, self.head)[:2]


class Versions:
    def __init__(self, reader: Reader) -> None:
        self._reader = reader
        self._seen = ReadPoint(0, 0)
        self._lock = threading.Lock()

    def advance(self, version: int, time_ms: int = 0) -> None:
        with self._lock:
            seen = self._seen
            self._seen = ReadPoint(max(seen.version, version), max(seen.time_ms, time_ms))

    def latest(self, max_age_ms: float | None, min_version: int) -> OpenedVersion:
        for bound in (max_age_ms or 0, min_version):
            is_valid = isinstance(bound, int | float) and bound >= 0
            demand(is_valid, "max_age_ms and min_version must be numbers from 0")
        # Concurrent writes keep advancing it, and a read need not include those.
        seen = self._seen
        needed = max(seen.version, min_version)
        ends = time.monotonic() + CATCH_UP_SECONDS
        while True:
            head = self._reader.head()
            if getattr(head.value, "separator", None) != SEPARATOR:
                raise no_definition(head)
            version, age_ms = head.value.version, now_ms() - head.time_ms
            if version < needed:
                flaw = f"version {version}, but {needed} is needed"
            elif head.time_ms < seen.time_ms:
                flaw = "an earlier block than before"
            elif max_age_ms is not None and age_ms > max_age_ms:
                flaw = f"a block that is {age_ms} ms old"
            else:
                self.advance(version, head.time_ms)
                return OpenedVersion(version, head.time_ms, self._reader, head)
            if time.monotonic() >= ends:
                raise TableError("TABLE_READ_STALE", f"the node serves {flaw}")
            self._reader.node.move_on()
            time.sleep(POLL_SECONDS)


def no_definition(head: Entry) -> TableError:
    needs = f"the program of a definition, and the separator {SEPARATOR}"
    return TableError("TABLE_NO_DEFINITION", f"the table {head.value.name!r} needs {needs}")
