"""Signers, and the key files and token files that the command line writes."""

import os
import re
from pathlib import Path
from typing import Protocol

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from ..checker.proofs import secret
from ..signatures import signed_by
from .errors import ClientError, demand

FILE_BYTES_MAX = 4_096


class Signer(Protocol):
    """An Ed25519 key that may be outside this process. Threads can call `sign` concurrently."""

    @property
    def public_key(self) -> bytes: ...

    def sign(self, message: bytes, /) -> bytes: ...


class CheckedSigner:
    """A caller's signer. Its failures become errors that can say `may_be_applied`."""

    def __init__(self, signer: Signer) -> None:
        key, sign = getattr(signer, "public_key", None), getattr(signer, "sign", None)
        is_valid = isinstance(key, bytes) and len(key) == 32 and callable(sign)
        demand(is_valid, "a signer needs a `public_key` of 32 bytes, and a method `sign`")
        self.public_key, self._signer = signer.public_key, signer

    def sign(self, message: bytes) -> bytes:
        try:
            signature = self._signer.sign(message)
        except Exception as error:
            raise ClientError("ACCOUNT_SIGNER_FAILED", f"the signer has failed: {error}") from error
        if not (isinstance(signature, bytes) and signed_by(self.public_key, message, signature)):
            reason = f"the signer did not return an Ed25519 signature of {self.public_key.hex()}"
            raise ClientError("ACCOUNT_SIGNATURE_WRONG", reason)
        return signature


class Account:
    """The signing key that follows from a seed (K2)."""

    def __init__(self, seed: bytes) -> None:
        self._key = Ed25519PrivateKey.from_private_bytes(secret(seed, "signing"))
        self.public_key = self._key.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)

    def sign(self, message: bytes) -> bytes:
        return self._key.sign(message)


def read_account(path: Path) -> Account:
    text = _private_text(path, missing_code="KEY_MISSING", mode_code="KEY_MODE")
    digits = re.fullmatch("(?:0x)?([0-9a-f]{64})", "".join(text.lower().split()))
    if digits is None:
        raise ClientError("KEY_MALFORMED", f"{path} is not a key of 64 hexadecimal digits")
    return Account(bytes.fromhex(digits[1]))


def read_token(path: Path) -> str:
    code = "API_TOKEN_FILE"
    token = _private_text(path, missing_code=code, mode_code=code).strip()
    if not re.fullmatch("[!-~]{32,512}", token):
        raise ClientError(code, f"{path} is not one word of 32 to 512 printable characters")
    return token


def _private_text(path: Path, *, missing_code: str, mode_code: str) -> str:
    try:
        with path.open("rb") as file:
            mode, content = os.fstat(file.fileno()).st_mode, file.read(FILE_BYTES_MAX)
    except OSError as error:
        raise ClientError(missing_code, f"cannot read {path}: {error.strerror}") from error
    # systemd protects its credentials with access lists, which the mode shows as a group's rights.
    is_credential = str(path.parent) == os.environ.get("CREDENTIALS_DIRECTORY")
    if os.name == "posix" and mode & 0o077 and not is_credential:
        raise ClientError(mode_code, f'other users can access {path}; run "chmod 600 {path}"')
    is_utf16 = content.startswith((b"\xff\xfe", b"\xfe\xff"))
    return content.decode("utf-16" if is_utf16 else "utf-8-sig", errors="replace")
