"""Verifies proofs offline, with the verdicts of `anwansi verify`.

`checker/` decides whether a file follows the specification. This module recognizes the file, adds
the rules that `anwansi verify` applies to a whole report, and withholds the content of any file
that is not verified. It runs no program, so it never reports a job's receipt as verified.
"""

import os
import stat
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, Literal

from .checker import values
from .checker.audit import audited, front
from .checker.proofs import are_dev_seats
from .checker.statement import audited_statement
from .checker.table import RowsProof, TableProof, audited_table
from .errors import AnwansiError, printable
from .proved import Proved, ProvedOutcome, ProvedRange, ProvedTransition, proved_by
from .signatures import signed_by
from .trust import Trust

FILE_BYTES_MAX = 512 * 2**20
# A validator that leaves can withdraw its bond after this many epochs.
HELD_EPOCHS = 2

_AUDITS: dict[str, Callable[..., Any]] = {
    "anwansi-state-proof": audited,
    "anwansi-table-proof": audited_table,
    "anwansi-statement": audited_statement,
}
_JOB_MAGICS = ("anwansi-receipt", "anwansi-python-receipt")
_UNSUPPORTED = {
    "anwansi-bundle": "a bundle of receipts",
    "anwansi-python-bundle": "a bundle of receipts",
    "anwansi-staged": "the receipt of a staged query",
    "anwansi-table-history": "the history of a table",
    "anwansi-answer-proof": "the proof of a machine's answer",
    "anwansi-attestation": "an attestation",
}
_MAGICS = (*_AUDITS, *_JOB_MAGICS, *_UNSUPPORTED)

# The receipt of a Python job is wrapped together with the recipe of its program.
_ENVELOPE = values.Type(
    values.struct(
        magic=values.text(22),
        version=values.uint(2, 1),
        proof=values.data(FILE_BYTES_MAX, 0),
        recipe=values.data(FILE_BYTES_MAX, 0),
    ),
    FILE_BYTES_MAX,
)


class Verdict(StrEnum):
    VERIFIED = "verified"
    FAILURE_PROVED = "failure-proved"
    """The file has passed every check, and proves that something failed or was refused."""
    REFUTED = "refuted"
    CANNOT_TELL = "cannot-tell"


@dataclass(frozen=True)
class Finding:
    """The result of one check. `reason` is safe to print, and its wording may change."""

    check: str
    status: Literal["ok", "failed", "unknown"]
    reason: str


@dataclass(frozen=True)
class SignedBlock:
    """The final block at which a file proves its content."""

    network: bytes
    height: int
    time_ms: int


@dataclass(frozen=True)
class Report:
    """The verdict on a file. Only one that passes every check has `proved` and `block`."""

    verdict: Verdict
    findings: tuple[Finding, ...]
    """All checks of a verified file, or the reasons why a file is not verified."""
    proved: Proved | None = None
    block: SignedBlock | None = None
    warnings: tuple[str, ...] = ()

    @property
    def has_failed(self) -> bool:
        """Whether the file proves that something failed or was refused."""
        return self.verdict is Verdict.FAILURE_PROVED

    def __bool__(self) -> bool:
        """False for a proved failure too, so that `if verify(...)` is safe."""
        return self.verdict is Verdict.VERIFIED


def verify(
    file: bytes | str | os.PathLike[str], trust: Trust | str | os.PathLike[str] | None
) -> Report:
    """Verifies a proof, given as bytes or a path, against a trust file or `dev`.

    Any bytes give a report. Raises AnwansiError if the trust file is invalid, or if a path cannot
    be read or does not name a receipt or a proof.

        report = anwansi.verify("balance.statement", "trust.json")
        if isinstance(report.proved, anwansi.ProvedRows):
            print(report.proved.table.name, report.proved.rows[0].value)
    """
    data = _read_proof(file) if isinstance(file, str | os.PathLike) else bytes(file)
    if trust is not None and not isinstance(trust, Trust):
        trust = Trust.load(trust)
    try:
        return _report(data, trust and trust.checkpoint)
    except Exception as error:
        # Anyone can sign nonsense in a network of their own, which the checker may not expect.
        return _unverified([("checker", "unknown", f"the checks could not finish: {error!r}")])


def _read_proof(path: str | os.PathLike[str]) -> bytes:
    try:
        found = os.stat(path)
        if not stat.S_ISREG(found.st_mode):
            raise AnwansiError("RECEIPT_NOT_FOUND", f"{path} is not a file")
        if found.st_size > FILE_BYTES_MAX:
            raise AnwansiError("RECEIPT_NOT_A_RECEIPT", f"{path} is too large to be a proof")
        with open(path, "rb") as file:
            data = file.read(found.st_size)
    except (FileNotFoundError, NotADirectoryError):
        raise AnwansiError("RECEIPT_NOT_FOUND", f"there is no file {path}") from None
    except OSError as error:
        raise AnwansiError("FILE_REFUSED", f"cannot read {path}: {error.strerror}") from error
    if _front(data)[0] is None:
        raise AnwansiError("RECEIPT_NOT_A_RECEIPT", f"{path} is neither a receipt nor a proof")
    return data


def _front(data: bytes) -> Any:
    return front(data[:64], _MAGICS)


def _report(data: bytes, checkpoint: Any) -> Report:
    magic, _ = _front(data)
    if magic is None:
        return _unverified([("file", "unknown", "the file is neither a receipt nor a proof")])
    if magic in _UNSUPPORTED:
        reason = f"nothing was checked: use `anwansi verify` for {_UNSUPPORTED[magic]}"
        return _unverified([("file", "unknown", reason)])
    if magic in _JOB_MAGICS:
        return _unverified(_job_findings(data, checkpoint))
    proof, findings, verdict = _AUDITS[magic](data, checkpoint, signed_by)
    states = _signed_parts(proof)
    if len(states) == 2 and not _is_one_succession(*states):
        reason = "the two state proofs disagree on how the validators changed"
        return _unverified([("parts", "failed", reason)])
    if verdict != "VERIFIED":
        return _unverified(findings)
    proved = proved_by(proof)
    warnings = [warning for state in states for warning in _signer_warnings(state)]
    if isinstance(proved, ProvedRange) and not proved.is_complete:
        warnings.append("This proof does not cover all rows with its prefix.")
    request = proved.request if isinstance(proved, ProvedOutcome) else None
    if request is not None and request.repeated and request.status == "done":
        warnings.append(
            "The signed request was applied by an earlier message. Do not count it twice."
        )
    final = states[0].carried.final
    block = SignedBlock(final.network, final.height, final.timeMs)
    unique_warnings = tuple(dict.fromkeys(warnings))
    result = Verdict.VERIFIED if failure_text(proved) is None else Verdict.FAILURE_PROVED
    return Report(result, _typed(findings), proved, block, unique_warnings)


def failure_text(proved: Proved | None) -> str | None:
    """What failed or was refused, as a clause; None if all of it happened."""
    if isinstance(proved, ProvedOutcome):
        if proved.cause is not None:
            return f"the transaction {'was refused' if proved.cause == 'refused' else 'failed'}"
        if proved.request is not None and proved.request.status != "done":
            has_failed = proved.request.status == "failed"
            return f"the signed request {'failed' if has_failed else 'was refused'}"
    if isinstance(proved, ProvedTransition):
        if proved.failure is not None:
            return f"the {'order' if proved.is_order else 'transition'} failed"
        if proved.refused > 0:
            return f"{proved.refused} of {proved.messages} messages had no effect"
    return None


def _job_findings(data: bytes, checkpoint: Any) -> list[Any]:
    magic, version = _front(data)
    if magic == "anwansi-python-receipt":
        if version not in (1, 2):
            return [("file", "unknown", f"the file has the unknown version {version}")]
        try:
            data = _ENVELOPE.read(data).proof
            values.need(_front(data)[0] == "anwansi-receipt", "it does not contain a receipt")
        except values.Refused as why:
            return [("file", "failed", str(why))]
    receipt, findings, verdict = audited(data, checkpoint, signed_by)
    # A receipt may leave out its program, which is then saved beside it.
    lacks_program = findings[-1][:2] == ("program", "failed") and not receipt.carried.program
    if lacks_program:
        findings.pop()
    elif verdict == "REFUTED":
        return list(findings)
    are_lanes_valid = ("lane", "ok") in (finding[:2] for finding in findings)
    checked = "are valid" if are_lanes_valid else "could not all be checked"
    reason = (
        f"only the signatures and lanes of a job's receipt are checked here, and they {checked}; "
        "use `anwansi verify` to verify the result"
    )
    return [*findings, ("result", "unknown", reason)]


def _unverified(findings: list[Any]) -> Report:
    # The checks that passed would show content that is not proved.
    reasons = tuple(finding for finding in _typed(findings) if finding.status != "ok")
    is_refuted = any(finding.status == "failed" for finding in reasons)
    return Report(Verdict.REFUTED if is_refuted else Verdict.CANNOT_TELL, reasons)


def _typed(findings: list[Any]) -> tuple[Finding, ...]:
    return tuple(Finding(check, status, printable(reason)) for check, status, reason in findings)


def _signed_parts(proof: Any) -> list[Any]:
    if isinstance(proof, RowsProof):
        return list(proof.states)
    return [proof.state if isinstance(proof, TableProof) else proof]


def _changes(state: Any) -> list[tuple[int, bytes]]:
    """For each change of validators, the last epoch before it and the hash of the next set."""
    handovers = getattr(state.carried, "handovers", [])
    return [(one.header.epoch, values.types["epoch"].read(one.epoch).next) for one in handovers]


def _is_one_succession(*states: Any) -> bool:
    early, late = sorted(states, key=lambda state: state.carried.final.epoch)
    until_early = [change for change in _changes(late) if change[0] < early.carried.final.epoch]
    return early.id != late.id or _changes(early) == until_early


def _signer_warnings(state: Any) -> Iterator[str]:
    genesis = state.genesis
    is_development = are_dev_seats([seat.wire for seat in genesis.seats])
    if is_development:
        yield "Anyone could have made this file: the keys of a development network are public."
    checkpoint = {} if state.trust == "dev" else state.trust
    epoch, since_ms, known = checkpoint.get("renewed") or (0, genesis.timeMs, [])
    epoch, since_ms = checkpoint.get("confirmed") or (epoch, since_ms)
    confirmed = [change for change in known if change[0] < epoch]
    epoch_ms = getattr(genesis, "epochMs", 0)
    is_old = epoch_ms > 0 and time.time() * 1000 > since_ms + HELD_EPOCHS * epoch_ms
    has_changed = not _changes(state) == known == confirmed
    if has_changed or (is_old and not is_development):
        yield (
            "The file may rely on validators that have joined or left since your trust file. "
            "`anwansi verify` gives the details, and renews a trust file."
        )
