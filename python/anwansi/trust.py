"""Trust files: the network and the policy that a reader relies on."""

import json
import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NoReturn

from .checker.audit import read_trust
from .checker.values import Refused
from .errors import AnwansiError

# Enough for the keys of the largest set of validators.
TEXT_LENGTH_MAX = 4 * 2**20
# Leaves room for UTF-16 with a byte order mark.
FILE_BYTES_MAX = 2 * TEXT_LENGTH_MAX + 4


@dataclass(frozen=True)
class Trust:
    """A trust file that has been read. Use `Trust.load` or `Trust.parse` to make one."""

    network: bytes | None
    """The network's id, or None for trust in every development network."""
    checkpoint: Any = field(repr=False)
    """The form that the checker takes."""

    @staticmethod
    def load(path: str | os.PathLike[str]) -> "Trust":
        """Reads a trust file. The string `dev` stands for any development network."""
        if path == "dev":
            return Trust(None, "dev")
        try:
            with Path(path).open("rb") as file:
                # A device may never end.
                data = file.read(FILE_BYTES_MAX)
        except (FileNotFoundError, NotADirectoryError):
            raise AnwansiError("TRUST_NOT_FOUND", f"there is no trust file {path}") from None
        except OSError as error:
            raise AnwansiError("FILE_REFUSED", f"cannot read {path}: {error.strerror}") from error
        return Trust.parse(data)

    @staticmethod
    def parse(text: str | bytes) -> "Trust":
        """Reads the content of a trust file, in UTF-8 or UTF-16."""
        if isinstance(text, bytes):
            encoding = json.detect_encoding(text)
            text = text.decode(encoding if "16" in encoding else "utf-8", "replace")
        if len(text) > TEXT_LENGTH_MAX:
            _refuse(f"it has more than {TEXT_LENGTH_MAX} characters")
        try:
            checkpoint = read_trust(_normalized(text))
        except (ValueError, RecursionError):
            _refuse("it is not JSON")
        except Refused as why:
            _refuse(str(why))
        return Trust(checkpoint["network"], checkpoint)


def _normalized(text: str) -> str:
    """Removes the differences between the way Python and `anwansi verify` read a trust file."""
    document = json.loads(text.removeprefix("\ufeff"), parse_float=_number, parse_constant=_refuse)
    match document:
        case {"height": bool()}:
            _refuse("the height is not a number")
        case {"policy": {"loss": str(loss)} as policy}:
            policy["loss"] = loss.strip()
            if not policy["loss"].isascii():
                _refuse("the loss of the policy is not a decimal number")
    return json.dumps(document)


def _number(text: str) -> int | float:
    number = float(text)
    return int(number) if number.is_integer() else number


def _refuse(reason: str) -> NoReturn:
    raise AnwansiError("TRUST_MALFORMED", f"the trust file is invalid: {reason}") from None
