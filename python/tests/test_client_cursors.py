"""Goal: a cursor is valid only for its own stream or list, and undone events are noticed.

Method: read from a stand-in for a proved version, whose rows are a dict.
"""

import unittest
from types import SimpleNamespace
from typing import Any

from anwansi.client import AnwansiError
from anwansi.client.errors import EventsMissedError
from anwansi.client.events import read_events
from anwansi.client.indexes import read_page


def version_of(rows: dict[str, Any], *, is_short: bool = False) -> Any:
    def read_range(prefix: str, start: str, is_after: bool, limit: int) -> Any:
        keys = sorted(key for key in rows if key.startswith(prefix) and key >= start)
        keys = [key for key in keys if not (is_after and key == start)]
        return {key: rows[key] for key in keys[:limit]}, len(keys) > limit

    return SimpleNamespace(
        version=1,
        time_ms=0,
        head=SimpleNamespace(value=SimpleNamespace(createdMs=5)),
        reader=SimpleNamespace(table=bytes(32)),
        outline=lambda: None,
        has_short_cursors=lambda: is_short,
        values=lambda *keys: [rows.get(key) for key in keys],
        range=read_range,
    )


def stream_of(*times: int, is_short: bool = False) -> Any:
    rows = {f"_events:s/{n:016}": {"value": n, "timeMs": ms} for n, ms in enumerate(times, 1)}
    return version_of(rows | {"_events:s": {"first": 1, "last": len(times)}}, is_short=is_short)


class Cursors(unittest.TestCase):
    def test_undone_events_are_noticed(self) -> None:
        after = read_events(stream_of(10, 20, 30), "s", None, None).cursor
        self.assertEqual(len(read_events(stream_of(10, 20, 30, 40), "s", after, None).events), 1)
        for times in ((10, 40), (10, 40, 50), (10, 40, 50, 60)):
            with self.assertRaises(EventsMissedError) as caught:
                read_events(stream_of(*times), "s", after, None)
            page = read_events(stream_of(*times), "s", caught.exception.cursor, None)
            self.assertEqual([event.emitted_ms for event in page.events], list(times[1:]))

    def test_runtime_2_keeps_its_cursors_which_stay_valid(self) -> None:
        self.assertEqual(read_events(stream_of(10, is_short=True), "s", None, None).cursor, "5-1")
        self.assertEqual(read_events(stream_of(10), "s", "5-1", None).cursor, "5-1-s-10")

    def test_the_cursor_of_another_stream_or_list_is_refused(self) -> None:
        self.assertRaisesRegex(AnwansiError, "USAGE", read_events, stream_of(), "s", "5-0-t", None)
        rows: dict[str, Any] = {f"c.i:g/x {id}": id for id in "ab"} | {"c:a": 1, "c:b": 2}
        opened = version_of(rows | {"_indexes:c": {"i": {"built": 256, "by": "group sort"}}})

        def page(group: str, after: str | None) -> Any:
            return read_page(opened, "c", "i", group, (None, None), after, 1)

        cursor = page("g", None).next
        for after in (cursor, "x a"):
            self.assertEqual(page("g", after).rows, {"b": 2})
        for group, after in (("other", cursor), ("g", "a")):
            self.assertRaisesRegex(AnwansiError, "invalid-input", page, group, after)

    def test_a_string_of_16_digits_is_told_from_a_number(self) -> None:
        def page(value: str | int) -> Any:
            rows = {"c.i:g/4000000000000002 a": "a", "c:a": {"card": value}}
            opened = version_of(rows | {"_indexes:c": {"i": {"built": 256, "by": "group sort"}}})
            return read_page(opened, "c", "i", "g", ("4000", None), None, None)

        self.assertEqual(list(page("4000000000000002").rows), ["a"])
        self.assertRaisesRegex(AnwansiError, "invalid-input", page, 4000000000000002)
