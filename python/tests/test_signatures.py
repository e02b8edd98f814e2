"""Goal: signatures checked with `cryptography` get exactly the specification's verdict.

Method: use the vectors, and build the signatures on which Ed25519 libraries are known to disagree.
"""

import json
import unittest
from itertools import count, product
from pathlib import Path

from anwansi.checker import proofs
from anwansi.checker.proofs import BASE, IDENTITY, L, P, add, point_bytes, times
from anwansi.signatures import signed_by

VECTORS = Path(__file__).parents[2] / "spec/vectors/crypto.json"
SECRET, NONCE = 12_345, 67_890
KEY = point_bytes(times(SECRET, BASE))
MESSAGES = [bytes([byte]) for byte in range(24)]


def small_order_points():
    """The eight points whose order divides 8, starting with the identity."""
    points = filter(None, (proofs.point_of(y.to_bytes(32, "little")) for y in count(2)))
    torsion = (times(L, point) for point in points)
    generator = next(one for one in torsion if point_bytes(times(4, one)) != point_bytes(IDENTITY))
    return [times(multiple, generator) for multiple in range(8)]


def signature(key, message, r, secret=SECRET, nonce=NONCE):
    challenge = proofs.scalar(proofs.sha512(r, key, message)) % L
    return r + ((nonce + challenge * secret) % L).to_bytes(32, "little")


class Signatures(unittest.TestCase):
    r = point_bytes(times(NONCE, BASE))

    def check(self, expected, *given):
        self.assertEqual((signed_by(*given), proofs.signed_by(*given)), (expected, expected))

    def test_vectors(self):
        cases = json.loads(VECTORS.read_text("utf-8"))["signature"]["cases"]
        self.assertEqual({case["gives"] for case in cases}, {True, False})
        for case in cases:
            given = (case["given"][name] for name in ("publicKey", "message", "signature"))
            self.check(case["gives"], *map(bytes.fromhex, given))

    def test_rejects_keys_of_small_or_mixed_order(self):
        # The equation holds for about one message in eight, or more.
        for (at, torsion), secret in product(enumerate(small_order_points()), (0, SECRET)):
            key = point_bytes(add(times(secret, BASE), torsion))
            for message in MESSAGES:
                is_valid = at == 0 and secret != 0
                self.check(is_valid, key, message, signature(key, message, self.r, secret))

    def test_does_not_multiply_by_the_cofactor(self):
        for at, torsion in enumerate(small_order_points()):
            r = point_bytes(add(times(NONCE, BASE), torsion))
            self.check(at == 0, KEY, b"", signature(KEY, b"", r))

    def test_accepts_the_identity_as_r_only_in_its_canonical_form(self):
        for y in (1, P + 1, 1 + 2**255):
            r = y.to_bytes(32, "little")
            self.check(y == 1, KEY, b"", signature(KEY, b"", r, nonce=0))

    def test_rejects_a_large_scalar_and_other_lengths(self):
        valid = signature(KEY, b"", self.r)
        large = self.r + (proofs.scalar(valid[32:]) + L).to_bytes(32, "little")
        for other in (large, valid[:-1], valid + b"\0", b""):
            self.check(False, KEY, b"", other)
        for key in (KEY[:-1], KEY + b"\0", b"", (P + 1).to_bytes(32, "little")):
            self.check(False, key, b"", valid)
