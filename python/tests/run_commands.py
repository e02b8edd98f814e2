"""Runs many command lines in one process, for python-verifier.whole.test.ts.

Reads a JSON list of argument lists, and prints the exit code, the output and the report of each.
"""

import io
import json
import sys
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import asdict

import anwansi
from anwansi.__main__ import main


def run(words: list[str]) -> dict[str, object]:
    output = io.StringIO()
    with redirect_stdout(output), redirect_stderr(output):
        try:
            code: object = main(words)
        except SystemExit as stop:
            code = stop.code
    report = asdict(anwansi.verify(words[1], words[3])) if code in (0, 8) else None
    return {"exitCode": code, "text": output.getvalue(), "report": report}


if __name__ == "__main__":
    json.dump([run(words) for words in json.load(sys.stdin)], sys.stdout, default=bytes.hex)
