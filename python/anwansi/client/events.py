"""Reads the events of a stream from a cursor, with proofs that none is left out."""

import re
from dataclasses import dataclass
from typing import Any

from .errors import EventsMissedError, TableError, demand
from .indexes import checked_limit, checked_name
from .versions import OpenedVersion, ReadPoint


@dataclass(frozen=True)
class Event(ReadPoint):
    """`version` and `time_ms` are those of the read."""

    value: Any
    emitted_ms: int
    cursor: str


@dataclass(frozen=True)
class EventPage(ReadPoint):
    """`cursor` is the `after` of the next read, also if there are no events."""

    events: list[Event]
    cursor: str
    has_more: bool


def read_events(
    opened: OpenedVersion, stream: str, after: str | None, limit: int | None
) -> EventPage:
    is_cursor = after is None or re.fullmatch("[0-9]{1,15}-[0-9]{1,15}", str(after).strip())
    demand(bool(is_cursor), "`after` must be the cursor of an event")
    key, created_ms = f"_events:{checked_name(stream)}", opened.head.value.createdMs

    def missed(why: str, following: int) -> EventsMissedError:
        error = EventsMissedError("TABLE_EVENTS_MISSED", f"events of {stream} are gone: {why}")
        error.cursor = f"{created_ms}-{following - 1}"
        return error

    [bounds] = opened.values(key)
    first, last = (bounds["first"], bounds["last"]) if bounds else (1, 0)
    cursor_ms, handled = map(int, after.split("-")) if after else (created_ms, first - 1)
    if cursor_ms < created_ms:
        raise missed("the cursor is of an earlier table", first)
    if cursor_ms > created_ms or handled > last:
        reason = f"version {opened.version} is behind the cursor of {stream}"
        raise TableError("TABLE_READ_STALE", reason)
    if handled + 1 < first:
        raise missed(f"{first - handled - 1} of them have expired", first)

    count = min(checked_limit(limit), last - handled)
    rows = opened.range(f"{key}/", f"{key}/{handled + 1:016}", False, count)[0] if count else {}
    point, events = (opened.version, opened.time_ms), []
    # The events before a gap are returned, and the next read reports the gap.
    while row := rows.get(f"{key}/{handled + 1:016}"):
        handled += 1
        events.append(Event(*point, row["value"], row["timeMs"], f"{created_ms}-{handled}"))
    if count and not events:
        raise missed("an owner has deleted one", handled + 2)
    return EventPage(*point, events, f"{created_ms}-{handled}", handled < last)
