"""The errors of this package."""


class AnwansiError(Exception):
    """An expected failure. `code` is stable, and `anwansi explain CODE` describes it.

    After `apply`, `may_be_applied` is false only if no call with its id can apply its messages.
    `retry_after_seconds` is the pause that a node or a proxy has asked for, or 0.
    """

    may_be_applied = False
    retry_after_seconds: float = 0

    def __init__(self, code: str, message: str) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message

    def __str__(self) -> str:
        doubt = "; the write may still have been applied" if self.may_be_applied else ""
        return printable(f"{self.code}: {self.message}{doubt}")


def printable(text: str) -> str:
    """Escapes all but printable ASCII, so that text can neither control a terminal nor deceive."""
    return "".join(char if " " <= char <= "~" else ascii(char)[1:-1] for char in text)
