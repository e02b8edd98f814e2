"""Goal: `verify` proves only what is verified, and the command ends cleanly on any input.

Method: use released files. python-verifier.whole.test.ts compares the two verifiers.
"""

import os
import subprocess
import sys
import tempfile
import tomllib
import unittest
from json import loads
from pathlib import Path
from unittest.mock import patch

from anwansi import AnwansiError, ProvedEntry, Trust, Verdict, verify
from anwansi.checker.values import decode, encode

ROOT = Path(__file__).parents[2]
RELEASED = ROOT / "test/fixtures/release-0.1"
PROOF, RECEIPT, TRUST = (RELEASED / name for name in ("job.proof", "primes.receipt", "trust.json"))


def python(*words, stdout=subprocess.PIPE):
    return subprocess.run(
        [sys.executable, *words],
        cwd=ROOT / "python",
        stdout=stdout,
        stderr=subprocess.PIPE,
        text=True,
        timeout=60,
    )


class Function(unittest.TestCase):
    def test_takes_bytes_or_a_path(self):
        report = verify(PROOF, TRUST)
        self.assertTrue(report)
        self.assertIsInstance(report.proved, ProvedEntry)
        self.assertEqual(report.block.network, Trust.load(TRUST).network)
        self.assertEqual(verify(PROOF.read_bytes(), Trust.parse(TRUST.read_text("utf-8"))), report)

    def test_withholds_the_content_of_a_file_that_is_not_verified(self):
        report = verify(PROOF, None)
        self.assertFalse(report)
        self.assertEqual((report.proved, report.block), (None, None))
        self.assertEqual([finding.check for finding in report.findings], ["network"])

    def test_never_verifies_a_job(self):
        report = verify(RECEIPT, TRUST)
        self.assertEqual(report.verdict, Verdict.CANNOT_TELL)
        self.assertRegex(report.findings[-1].reason, "only the signatures and lanes .* are valid")
        self.assertNotIn("are valid", verify(RECEIPT, None).findings[-1].reason)

    def test_refutes_a_job_with_a_false_signature_or_program(self):
        receipt = decode(RECEIPT.read_bytes())
        other_program = encode([*receipt[:12], b"other"])
        receipt[11][0][0][0][1][1] = bytes(64)
        for check, data in {"lane": encode(receipt), "program": other_program}.items():
            report = verify(data, TRUST)
            self.assertEqual((report.verdict, report.findings[0].check), (Verdict.REFUTED, check))

    def test_gives_a_report_for_malformed_bytes(self):
        self.assertEqual(verify(b"", TRUST).verdict, Verdict.CANNOT_TELL)
        start = b"\x84" + encode("anwansi-table-proof") + b"\x01"
        for rest in (b"", b"\x81" * 10**6, b"\x9b" + b"\xff" * 8, b"\x9a\0\x10\0\0" + bytes(2**20)):
            self.assertEqual(verify(start + rest, TRUST).verdict, Verdict.REFUTED)

    def test_asks_for_a_later_release_if_a_proof_has_later_rules(self):
        magic, _, *rest = decode(PROOF.read_bytes())
        report = verify(encode([magic, 99, *rest]), TRUST)
        self.assertEqual(report.verdict, Verdict.CANNOT_TELL)
        self.assertIn("needs a later release", report.findings[-1].reason)

    def test_cannot_tell_if_the_checker_fails(self):
        with patch("anwansi.checker.audit.in_map", side_effect=IndexError("\x1b[2J")):
            report = verify(PROOF, TRUST)
        self.assertEqual(report.verdict, Verdict.CANNOT_TELL)
        self.assertNotIn("\x1b", report.findings[0].reason)

    def test_warns_of_an_old_trust_file_unless_the_keys_are_public_anyway(self):
        proof = ROOT / "test/fixtures/rules-2/members.proof"
        trust = proof.with_name("trust.json")
        self.assertIn("development network", verify(proof, trust).warnings[0])
        with (
            patch("anwansi.verifier.are_dev_seats", return_value=False),
            patch("anwansi.verifier._changes", return_value=[]),
        ):
            self.assertIn("joined or left", verify(proof, trust).warnings[0])
            # The validators of this network never change.
            self.assertEqual(verify(PROOF, TRUST).warnings, ())

    def test_errors_have_codes(self):
        for code, file, trust in (
            ("RECEIPT_NOT_FOUND", RELEASED, TRUST),
            ("RECEIPT_NOT_A_RECEIPT", TRUST, TRUST),
            ("TRUST_NOT_FOUND", PROOF, RELEASED / "missing"),
            ("TRUST_MALFORMED", PROOF, PROOF),
            ("FILE_REFUSED", PROOF, RELEASED),
        ):
            with self.assertRaises(AnwansiError) as raised:
                verify(file, trust)
            self.assertEqual(raised.exception.code, code)


class Command(unittest.TestCase):
    def test_does_not_wait_for_a_pipe_or_read_a_huge_file(self):
        with tempfile.TemporaryDirectory() as folder:
            pipe, huge = Path(folder, "pipe"), Path(folder, "huge")
            os.mkfifo(pipe)
            huge.write_bytes(PROOF.read_bytes())
            os.truncate(huge, 2**36)
            for code, file, trust in ((3, pipe, TRUST), (2, huge, TRUST), (2, PROOF, huge)):
                ran = python("-m", "anwansi", "verify", file, "--trust", trust)
                self.assertEqual(ran.returncode, code)
                self.assertRegex(ran.stderr, r"\Aerror: .*\n\Z")

    def test_ends_quietly_if_its_output_is_closed(self):
        reader, writer = os.pipe()
        os.close(reader)
        ran = python("-m", "anwansi", "verify", PROOF, "--trust", TRUST, stdout=writer)
        os.close(writer)
        self.assertEqual((ran.returncode, ran.stderr), (141, ""))


class Package(unittest.TestCase):
    def test_check_py_needs_no_dependencies(self):
        self.assertNotEqual(python("-S", "-c", "import cryptography").returncode, 0)
        ran = python("-S", ROOT / "spec/check.py", RECEIPT, "--trust", TRUST)
        self.assertEqual((ran.returncode, ran.stdout.splitlines()[-1]), (0, "VERIFIED"))

    def test_has_the_version_and_the_license_of_the_project(self):
        project = tomllib.loads((ROOT / "python/pyproject.toml").read_text("utf-8"))["project"]
        self.assertEqual(
            project["version"], loads((ROOT / "package.json").read_text("utf-8"))["version"]
        )
        self.assertEqual((ROOT / "python/LICENSE").read_bytes(), (ROOT / "LICENSE").read_bytes())
