"""Write to, read from and verify an Anwansi network."""

# spec/check.py imports this package, and must run without `cryptography`.
from .checker.signed import SignedOutcome
from .errors import AnwansiError
from .proved import (
    Proved,
    ProvedEntry,
    ProvedFailure,
    ProvedOutcome,
    ProvedRange,
    ProvedRow,
    ProvedRows,
    ProvedTransition,
    TableIdentity,
)
from .trust import Trust
from .verifier import Finding, Report, SignedBlock, Verdict, verify

__all__ = [
    "AnwansiError",
    "Finding",
    "Proved",
    "ProvedEntry",
    "ProvedFailure",
    "ProvedOutcome",
    "ProvedRange",
    "ProvedRow",
    "ProvedRows",
    "ProvedTransition",
    "Report",
    "SignedBlock",
    "SignedOutcome",
    "TableIdentity",
    "Trust",
    "Verdict",
    "verify",
]
