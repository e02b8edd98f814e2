"""Goal: private fields have the same bytes and verdicts in Python as in the specification.

Method: the vectors in spec/vectors, and values that JSON cannot represent.
"""

import json
import unittest
from collections.abc import Callable
from decimal import Decimal
from pathlib import Path
from typing import Any

from anwansi.client import TableError
from anwansi.client.private import (
    Place,
    check_opening,
    committed_field,
    create_opening,
    hide_field,
    open_field,
)

VECTORS = json.loads((Path(__file__).parents[2] / "spec/vectors/private-fields.json").read_bytes())
PLACE = Place("07" * 32, "deal/1", "price")
KEY = "anwansi-group-1:" + "01" * 32
RESULTS = {
    "PRIVATE_FIELD_INVALID": "malformed",
    "PRIVATE_FIELD_MISMATCH": "rejected",
    "PRIVATE_FIELD_UNREADABLE": "unreadable",
}


def result_of(function: Callable[..., Any], *arguments: Any) -> Any:
    try:
        return function(*arguments)
    except TableError as error:
        return RESULTS.get(error.code, error.code)


class PrivateFields(unittest.TestCase):
    def test_a_field_is_not_hidden_twice(self) -> None:
        stored = hide_field(KEY, PLACE, 1)
        self.assertEqual(result_of(hide_field, KEY, PLACE, stored), "malformed")
        self.assertEqual(result_of(create_opening, PLACE, stored), "malformed")
        for value in ({"hash": stored["hash"]}, stored | {"box": "A7"}):
            self.assertEqual(open_field(KEY, PLACE, hide_field(KEY, PLACE, value))["value"], value)

    def test_hides_and_reads_the_vectors(self) -> None:
        self.assertGreater(len(VECTORS["hidden"]), 5)
        for case in VECTORS["hidden"]:
            with self.subTest(case["name"]):
                key, place, value = (
                    case["groupKey"],
                    Place(**case["place"]),
                    json.loads(case["json"]),
                )
                stored = hide_field(key, place, value, variant=case["variant"])
                self.assertEqual(stored, case["stored"])
                opening = {**case["place"], "salt": case["salt"], "value": value}
                self.assertEqual(open_field(f"{key}\r\n", place, stored), opening)

    def test_checks_the_openings_of_the_vectors(self) -> None:
        for case in VECTORS["openings"]:
            with self.subTest(case["name"]):
                given = Place(**case["place"]), case["stored"], json.loads(case["opening"])
                self.assertEqual(result_of(check_opening, *given), case["gives"])

    def test_reads_or_refuses_the_boxes_of_the_vectors(self) -> None:
        for case in VECTORS["boxes"]:
            with self.subTest(case["name"]):
                given = case["groupKeys"], Place(**case["place"]), case["stored"]
                self.assertEqual(result_of(open_field, *given), case["gives"])

    def test_a_commitment_has_a_new_salt_and_follows_from_its_saved_opening(self) -> None:
        first, second = create_opening(PLACE, (1, 2.0)), create_opening(PLACE, (1, 2.0))
        stored = committed_field(first)
        self.assertEqual(committed_field(json.loads(json.dumps(first))), stored)
        self.assertTrue(check_opening(PLACE, stored, first))
        self.assertFalse(check_opening(PLACE, stored, second))

    def test_refuses_what_json_would_change(self) -> None:
        for value in (Decimal("1.5"), 2**53, float("nan"), {1: 2}, "\ud800"):
            self.assertEqual(result_of(hide_field, KEY, PLACE, value), "malformed")
            self.assertEqual(result_of(create_opening, PLACE, value), "malformed")

    def test_refuses_the_key_of_an_account(self) -> None:
        self.assertEqual(result_of(hide_field, "01" * 32, PLACE, 1), "GROUP_KEY_INVALID")
