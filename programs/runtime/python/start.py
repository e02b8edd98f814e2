"""Runs before each script in version 2 of the engine, after libc.py. The shim contains their bytecode."""
import errno
import os
import sys
import time

import _anwansi_runner as runner

is_users, report = runner.is_users, runner.report

WHEEL_INDEX = "/.python/__pycache__/wheels/index"


class SqliteAdapter:
    """SQLite seeds its random numbers from the clock. This finder replaces them when it is first imported."""

    def find_spec(name, path=None, target=None):
        if name != "sqlite3":
            return
        import _sqlite3

        def connect(*args, connect=_sqlite3.connect, **kwargs):
            database = connect(*args, **kwargs)
            database.create_function("random", 0, lambda: int.from_bytes(os.urandom(8), signed=True))
            database.create_function("randomblob", 1, lambda size: os.urandom(max(1, int(size or 0))))
            return database

        _sqlite3.connect = connect


def report_with_cause(error):
    """A traceback omits the frames of the library, so a missing system call would have no name."""
    if isinstance(error, OSError) and error.errno == errno.ENOSYS:
        error.strerror = (
            "this needs threads, processes, pipes, timer signals, duplicated file descriptors or "
            "another system call that is not supported in Anwansi's sandbox"
        )
    report(error)


def unpack_wheels():
    """Large wheels stay compressed in the program, and so does their bytecode (node/python/script-layout.ts)."""
    import json
    import zipimport
    import zlib
    from importlib.machinery import SourceFileLoader

    with open(WHEEL_INDEX, "rb") as index:
        entries = json.load(index)
    listings = {wheel: zipimport._read_directory(wheel) for wheel in sorted({entry[0] for entry in entries})}
    for folder in sorted({path.rpartition("/")[0] for _, _, path in entries}):
        os.makedirs(folder, exist_ok=True)
    for wheel, name, path in entries:
        with open(path, "wb", 0) as file:
            file.write(zipimport._get_data(wheel, listings[wheel][name]))

    def get_data(loader, path, read=SourceFileLoader.get_data):
        data = read(loader, path)
        return zlib.decompress(data) if str(path).endswith(".pyc") and data[:1] == b"x" else data

    SourceFileLoader.get_data = get_data


# The C library counts processor time from 1970, in 32 bits.
started = time.monotonic_ns()
time.process_time_ns = lambda: time.monotonic_ns() - started
time.process_time = lambda: time.process_time_ns() / 1e9
sys.meta_path.insert(0, SqliteAdapter)
runner.report = report_with_cause
runner.is_users = lambda frame: frame.f_globals is not globals() and is_users(frame)
if os.access(WHEEL_INDEX, os.F_OK):
    unpack_wheels()

# The callers are the shim's one-line script, `execute` and `run_script`. The shim's variable is the last one.
variables = os.fsdecode(sys._getframe(3).f_locals["environment"]).split("\0")[:-2]
runner.execute(dict(one.split("=", 1) for one in variables)["ANWANSI_SCRIPT"], sys.argv[0])
