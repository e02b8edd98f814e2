"""Checks signatures with `cryptography`, with the verdicts of spec/protocol/crypto.md."""

from .checker.proofs import L, public_key


def signed_by(key: bytes, message: bytes, signature: bytes) -> bool:
    """Whether a signature is valid (K4 to K8)."""
    # spec/check.py imports this package, and must run without `cryptography`.
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

    # OpenSSL accepts keys of small or mixed order, so it decides only the equation of K7.
    is_valid_key = public_key(key) is not None
    if not is_valid_key or len(signature) != 64 or int.from_bytes(signature[32:], "little") >= L:
        return False
    try:
        Ed25519PublicKey.from_public_bytes(key).verify(signature, message)
    except InvalidSignature:
        return False
    return True
