"""Runs the calls of the TypeScript tests. Each is a line of JSON, and gets a thread and a line."""

import dataclasses
import json
import sys
import threading
import traceback
from itertools import islice
from types import SimpleNamespace
from typing import Any

from anwansi.client import AnwansiError, Client, Table, parse_request
from anwansi.client.batch import encode_batch
from anwansi.client.keys import Account

printing = threading.Lock()
# Calls with the same `handle` share a table, which remembers the versions that it has seen.
tables: dict[str, Table] = {}


def run(call: dict[str, Any]) -> Any:
    if call["method"] == "encode":
        return encode_batch(json.loads(call["json"])).lines
    if call["method"] == "parse_request":
        return parse_request(call["request"])
    if "signer" in call["client"]:
        # The seeds of the key that it names, and of the key that it signs with.
        named, used = (Account(bytes.fromhex(seed)) for seed in call["client"]["signer"])
        call["client"]["signer"] = SimpleNamespace(public_key=named.public_key, sign=used.sign)
    table = tables.get(call.get("handle")) or Client(**call["client"]).table(call["table"])
    if "handle" in call:
        table = tables.setdefault(call["handle"], table)
    if call["method"] == "get":
        # The answer includes the proof, also for a table of format 1.
        call["arguments"].setdefault("allow_other_rows", True)
    if call["method"] == "follow":
        events = islice(table.follow(**call["arguments"]), call["count"])
        return [dataclasses.asdict(event) for event in events]
    return dataclasses.asdict(getattr(table, call["method"])(**call["arguments"]))


def answer(call: dict[str, Any]) -> None:
    try:
        result = {"value": run(call)}
    except AnwansiError as error:
        fields = {"code": error.code, "mayBeApplied": error.may_be_applied, "message": str(error)}
        names = vars(error).keys() & {"refusal", "reason", "cursor"}
        result = {"error": fields | {name: getattr(error, name) for name in names}}
    except Exception:
        result = {"error": {"message": traceback.format_exc()}}
    with printing:
        print(json.dumps({"number": call["number"], **result}, default=bytes.hex), flush=True)


if __name__ == "__main__":
    for line in sys.stdin.buffer:
        threading.Thread(target=answer, args=[json.loads(line)], daemon=True).start()
