"""The errors of this package."""


class AnwansiError(Exception):
    """An expected failure. `code` is stable, and `anwansi explain CODE` describes it.

    After `apply`, `may_be_applied` is false only if no call with its id can apply its messages.
    """

    may_be_applied = False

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
