"""Sends full orders of transfers: `python-writer.py URL TABLE ROWS THREADS SECONDS`."""

import itertools
import json
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

from anwansi.client import Client, Message

url, name = sys.argv[1:3]
row_count, thread_count, seconds = int(sys.argv[3]), int(sys.argv[4]), float(sys.argv[5])
table = Client(url, trust="dev").table(name)
serials = itertools.count()
longest_line = f'["a{row_count - 1}",{{"cents":1,"to":"a{row_count - 1}"}}]\n'
order_length = 48_640 // len(longest_line)


def transfer(serial: int) -> Message:
    payer, payee = serial * 2 * 7_919 % row_count, (serial * 7_918 + 1) % row_count
    return {"key": f"a{payer}", "message": {"to": f"a{payee}", "cents": 1}}


def write_until(end: float) -> int:
    count = 0
    while time.perf_counter() < end:
        messages = [transfer(next(serials)) for _ in range(order_length)]
        outcomes = table.apply(messages, id=uuid.uuid4().hex).outcomes
        assert outcomes is not None
        count += sum(outcome.refusal is None for outcome in outcomes)
    return count


began, cpu_began = time.perf_counter(), time.process_time()
with ThreadPoolExecutor(thread_count) as pool:
    count = sum(pool.map(write_until, [began + seconds] * thread_count))
elapsed, cpu = time.perf_counter() - began, time.process_time() - cpu_began
print(json.dumps({"count": count, "ms": 1_000 * elapsed, "cpuMs": 1_000 * cpu}))
