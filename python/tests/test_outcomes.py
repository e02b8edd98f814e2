"""Goal: an outcome is read at any depth of its line, and is never given to another message.

Method: compare the two JSON decoders on seeded edits of a text, and try every line in a refusal.
"""

import random
import unittest
from collections.abc import Callable

from anwansi.checker.rows import decoded_by_level, parsed
from anwansi.checker.values import Refused
from anwansi.client.outcomes import step_outcomes


def attempt(decode: Callable[[str], object], text: str) -> object:
    try:
        return decode(text)
    except (Refused, ValueError):
        return Refused


class Lines(unittest.TestCase):
    def test_both_decoders_accept_the_same_texts(self) -> None:
        draw = random.Random(1)
        words = [*'[]{}",:\\ -1e\n', "", "NaN", "-Infinity", "[]", "null"]
        verdicts = set()
        for _ in range(5_000):
            text = r'["k]", {"a":[[1],{}],"b\"{":["\\",-2e1,[]],"a":{"NaN":[true]}}]'
            for _ in range(draw.randrange(3)):
                at = draw.randrange(len(text) + 1)
                text = text[:at] + draw.choice(words) + text[at + draw.randrange(2) :]
            expected = attempt(parsed, text)
            self.assertEqual(attempt(decoded_by_level, text), expected, text)
            verdicts.add(expected is Refused)
        self.assertEqual(verdicts, {True, False})

    def test_a_replaced_value_can_have_any_depth_but_must_be_json(self) -> None:
        for depth in (1, 20_000):
            for core, expected in (("1", {"a": 5}), ("1,", Refused), ("NaN", Refused)):
                text = '{"a":' + "[" * depth + core + "]" * depth + ',"a":5}'
                self.assertEqual(attempt(parsed, text), expected)


class Refusals(unittest.TestCase):
    def refused_lines(self, refusals: str) -> list[int] | None:
        outcomes = step_outcomes(["a", "b", "b"], refusals.encode())
        if outcomes is None:
            return None
        return [line for line, one in enumerate(outcomes, 1) if one.refusal is not None]

    def test_a_refusal_stays_with_its_key(self) -> None:
        for line in range(5):
            self.assertEqual(self.refused_lines(f'["a",{line},""]\n'), [1])
            expected = [line] if line in (2, 3) else None
            self.assertEqual(self.refused_lines(f'["b",{line},""]\n'), expected)

    def test_two_refusals_need_two_lines(self) -> None:
        self.assertEqual(self.refused_lines('["b",2,""]\n["b",3,""]\n'), [2, 3])
        self.assertIsNone(self.refused_lines('["b",2,""]\n["b",2,""]\n'))
