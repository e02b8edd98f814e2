"""Goal: a row is returned in the shape that the program declares, or not at all.

Method: read from a stand-in for a proved version, during a deployment that moves and renames.
"""

import unittest
from types import SimpleNamespace
from typing import Any

from anwansi.client.errors import RefusalError
from anwansi.client.indexes import read_row

BLOCKED = {"type": "boolean", "optional": True, "default": False}
OUTLINE = {
    "indexes": {"cards": []},
    "migrations": [{"text": "move the rows of old into cards", "from": "old"}],
    "shapes": {"rows": {"cards": {"type": "object", "fields": {"blocked": BLOCKED}}}},
}


def card_in(rows: dict[str, Any]) -> Any:
    opened: Any = SimpleNamespace(
        version=1,
        time_ms=0,
        outline=lambda: OUTLINE,
        values=lambda *keys: [rows.get(key) for key in keys],
    )
    return read_row(opened, "cards", "a").value


class Declared(unittest.TestCase):
    def test_a_row_gets_its_defaults(self) -> None:
        self.assertEqual(card_in({"cards:a": {}}), {"blocked": False})
        self.assertIsNone(card_in({}))

    def test_a_row_that_is_not_migrated_yet_is_refused(self) -> None:
        with self.assertRaisesRegex(RefusalError, "invalid-row"):
            card_in({"cards:a": {"frozen": True}})
        with self.assertRaisesRegex(RefusalError, "index-incomplete"):
            card_in({"old:a": {}, "_indexes:old": {}})
