"""Reads the events of a stream from a cursor, with proofs that none is left out."""

import re
from bisect import bisect_right
from dataclasses import dataclass
from typing import Any

from .bigints import from_stored
from .declared import undeclared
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


# The table's creation, and the number of an event. From runtime 3 on, its stream and time follow.
CURSOR = "([0-9]{1,15})-([0-9]{1,15})(?:-([A-Za-z][A-Za-z0-9]*)(?:-([0-9]{1,16}))?)?"


def read_events(
    opened: OpenedVersion, stream: str, after: str | None, limit: int | None
) -> EventPage:
    given = None if after is None else re.fullmatch(CURSOR, str(after).strip())
    demand(after is None or given is not None, "`after` must be the cursor of an event")
    key, created_ms = f"_events:{checked_name(stream)}", opened.head.value.createdMs
    issuer = given and given[3] or stream
    demand(issuer == stream, f"`after` is a cursor of the stream {issuer}, not of {stream}")
    is_short = opened.has_short_cursors()

    def cursor_of(number: int, emitted_ms: int | None = None) -> str:
        parts = (created_ms, number) if is_short else (created_ms, number, stream, emitted_ms)
        return "-".join(str(part) for part in parts if part is not None)

    def missed(why: str, following: int) -> EventsMissedError:
        error = EventsMissedError("TABLE_EVENTS_MISSED", f"events of {stream} are gone: {why}")
        error.cursor = cursor_of(following - 1)
        return error

    def time_of(number: int) -> int | None:
        [row] = opened.values(f"{key}/{number:016}")
        return row["timeMs"] if row else None

    [bounds] = opened.values(key)
    first, last = (bounds["first"], bounds["last"]) if bounds else (1, 0)
    cursor_ms, handled = (int(given[1]), int(given[2])) if given else (created_ms, first - 1)
    handled_ms = int(given[4]) if given and given[4] else None
    if cursor_ms < created_ms:
        raise missed("the cursor is of an earlier table", first)
    stored_ms = time_of(min(handled, last)) if given else None
    if cursor_ms == created_ms and handled_ms is not None and stored_ms is not None:
        # An owner's edit can undo events, whose numbers are then used again.
        is_undone = stored_ms != handled_ms if handled <= last else stored_ms > handled_ms
        if is_undone:
            # Times never decrease along a stream.
            kept = bisect_right(range(first, last + 1), handled_ms, key=lambda n: time_of(n) or 0)
            raise missed("an owner's edit has undone events that were already read", first + kept)
    if cursor_ms > created_ms or handled > last:
        reason = f"version {opened.version} is behind the cursor of {stream}"
        raise TableError("TABLE_READ_STALE", reason)
    if handled + 1 < first:
        raise missed(f"{first - handled - 1} of them have expired", first)

    # A reader first gets the events that a renamed stream still has.
    shapes = (opened.outline() or {}).get("shapes")
    if handled == last and shapes and stream not in shapes["events"]:
        raise undeclared("stream", stream)

    count = min(checked_limit(limit), last - handled)
    rows = opened.range(f"{key}/", f"{key}/{handled + 1:016}", False, count)[0] if count else {}
    point, events = (opened.version, opened.time_ms), []
    cursor = cursor_of(handled, handled_ms or stored_ms)
    # The events before a gap are returned, and the next read reports the gap.
    while row := rows.get(f"{key}/{handled + 1:016}"):
        handled += 1
        cursor = cursor_of(handled, row["timeMs"])
        value = from_stored(row["value"], shapes["events"].get(stream) if shapes else None)
        events.append(Event(*point, value, row["timeMs"], cursor))
    if count and not events:
        raise missed("an owner has deleted one", handled + 2)
    return EventPage(*point, events, cursor, handled < last)
