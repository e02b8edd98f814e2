"""The command `python -m anwansi verify FILE --trust FILE`."""

import argparse
import json
import os
import sys
from collections.abc import Iterator, Sequence
from typing import NoReturn

from .errors import AnwansiError, printable
from .proved import ProvedRange, ProvedRows
from .verifier import Report, Verdict, failure_text, verify

# The exit codes of `anwansi verify`.
UNEXPECTED, USAGE, NOT_FOUND, INTERRUPTED, UNREAD = 1, 2, 3, 130, 141
VERDICT_CODES = {
    Verdict.VERIFIED: 0,
    Verdict.REFUTED: 4,
    Verdict.CANNOT_TELL: 5,
    Verdict.FAILURE_PROVED: 8,
}
NOT_FOUND_ERRORS = ("RECEIPT_NOT_FOUND", "TRUST_NOT_FOUND")


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        # The message may quote a file name that somebody else chose.
        super().error(printable(message))


def _parser() -> argparse.ArgumentParser:
    parser = _Parser(
        prog="python -m anwansi",
        epilog="For jobs, bulk batches and administration, use the command `anwansi`.",
        allow_abbrev=False,
    )
    command = parser.add_subparsers(dest="command", required=True).add_parser(
        "verify",
        help="verify a receipt or a proof offline",
        description="Verify the receipt of an order or a transition, a proof or a statement. "
        "For a job's receipt, check only the signatures and lanes.",
        epilog="Exit codes: 0 verified, 2 usage, 3 not found, 4 refuted, 5 cannot tell, "
        "8 a failure or refusal is proved.",
        allow_abbrev=False,
    )
    command.add_argument("file", metavar="FILE", help="the receipt, proof or statement")
    command.add_argument(
        "--trust",
        metavar="FILE|dev",
        help="trust file that identifies the network, or `dev` for any development network",
    )
    return parser


def _lines(report: Report) -> Iterator[str]:
    failure = failure_text(report.proved)
    yield report.verdict.upper().replace("-", " ") if failure is None else f"PROVED: {failure}"
    for finding in report.findings:
        if finding.check != "row" or report.proved is None:
            yield f"  {finding.check:10} {finding.reason}"
    proved = report.proved
    if isinstance(proved, ProvedRange):
        extent = "all" if proved.is_complete else "only some"
        yield f"  {'range':10} {extent} rows with the prefix {json.dumps(proved.prefix)}"
    if isinstance(proved, ProvedRows | ProvedRange):
        for row in proved.rows:
            yield f"  {'row':10} {json.dumps(row.key)}: {row.text or 'no such row'}"
    for warning in report.warnings:
        yield f"warning: {warning}"


def main(words: Sequence[str] | None = None) -> int:
    """Runs the command, and returns its exit code."""
    arguments = _parser().parse_args(words)
    try:
        report = verify(arguments.file, arguments.trust)
        print(*map(printable, _lines(report)), sep="\n", flush=True)
    except AnwansiError as error:
        print(f"error: {error}", file=sys.stderr)
        return NOT_FOUND if error.code in NOT_FOUND_ERRORS else USAGE
    except KeyboardInterrupt:
        return INTERRUPTED
    except MemoryError:
        print("error: there is not enough memory for this file", file=sys.stderr)
        return UNEXPECTED
    except OSError as error:
        # Otherwise Python tries to write the output again when it exits.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        if isinstance(error, BrokenPipeError):
            return UNREAD
        print(f"error: cannot write the report: {error.strerror}", file=sys.stderr)
        return UNEXPECTED
    return VERDICT_CODES[report.verdict]


if __name__ == "__main__":
    sys.exit(main())
