"""Runs before each script in version 2 of the engine. The shim contains its bytecode.

Where the C library would give a wrong result silently, it gives that of glibc or raises an error.
"""
import _locale
import errno
import os
import re
import sys
import time

import _anwansi_runner as runner

c_strftime, c_setlocale, is_users, report = time.strftime, _locale.setlocale, runner.is_users, runner.report

WHEEL_INDEX = "/.python/__pycache__/wheels/index"
# Each numeric directive of glibc: the directive that has its value, its width and its padding.
NUMBERS = {code: (code, 2, "0") for code in "CdgHImMSUVWy"} | {code: (code, 1, "0") for code in "uw"}
NUMBERS |= {code: (code, 4, "0") for code in "GY"}
NUMBERS |= {"e": ("d", 2, "_"), "k": ("H", 2, "_"), "l": ("I", 2, "_"), "j": ("j", 3, "0")}
plain_formats = set()


def strftime(format, moment=None, /):
    """The C library returns an empty string for a format with any directive that it lacks."""
    if moment is None:
        moment = time.localtime()
    if format in plain_formats:
        return c_strftime(format, moment)
    text = c_strftime(format, moment)
    if all(part and part[0] in "aAbBdFHIjmMpSTyY" for part in format.split("%")[1:]):
        if len(plain_formats) < 100:
            plain_formats.add(format)
        return text
    return re.sub(r"%([-_0^#]*)([0-9]*)([EO]?)([ -~]?)", lambda match: directive(match, moment), format)


def directive(match, moment):
    flags, width, modifier, code = match.groups()
    width, padding = int(width or 0), flags.strip("^#")[-1:]
    if modifier and code not in {"E": "cCnpPrRstTuxXyYzZ%", "O": "bBCdegGhHIjklmMnpPrRsStTuUVwWyzZ%"}[modifier]:
        code = ""
    if code in NUMBERS:
        source, digits, default = NUMBERS[code]
        text, padding = str(int(c_strftime("%" + source, moment))), padding or default
        width = width if padding == "-" else max(width, digits)
    elif code == "s":
        text = str(int(time.mktime(moment)))
    elif code == "Z":
        text = getattr(moment, "tm_zone", None) or ("UTC" if moment[8] >= 0 else "")
    elif code == "z" and (padding or width):
        raise ValueError(f"strftime does not support {match[0]} in Anwansi's sandbox")
    elif code and code in "aAbBcDFhnpPrRtTxXz%":
        text = c_strftime("%" + code.replace("P", "p"), moment)
    else:
        text = match[0]
    if code == "P" or "#" in flags and code in ("p", "Z"):
        text = text.lower()
    elif "^" in flags or "#" in flags and code in ("a", "A", "b", "B", "h"):
        text = text.upper()
    return text.rjust(width, "0" if padding == "0" else " ")


def setlocale(category, locale=None, /):
    """The C library accepts any name, and then behaves as in the C locale."""
    names = (locale or "C").split(";")
    if locale == "":
        get = os.environ.get
        kinds = [name for name, value in vars(_locale).items() if name[:3] == "LC_" and category in (value, _locale.LC_ALL)]
        names = [get("LC_ALL") or get(kind) or get("LANG") or "C" for kind in kinds]
    for name in names:
        if name.upper() not in ("C", "POSIX", "C.UTF-8", "C.UTF8"):
            raise _locale.Error(f"unsupported locale setting: Anwansi's sandbox has only the C locale, not {name}")
    return c_setlocale(category, locale)


def check_zone(zone):
    # node/client/engines/python/work.ts has the same pattern.
    if zone and not re.fullmatch(r":?(Etc/)?UTC0?", zone):
        raise OSError(errno.ENOTSUP, f"TZ={zone} is not supported: local time is UTC in Anwansi's sandbox. Use zoneinfo")


def putenv(name, value, /, put=os.putenv):
    if os.fsdecode(name) == "TZ":
        check_zone(os.fsdecode(value))
    put(name, value)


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


time.strftime = strftime
# The C library counts processor time from 1970, in 32 bits.
started = time.monotonic_ns()
time.process_time_ns = lambda: time.monotonic_ns() - started
time.process_time = lambda: time.process_time_ns() / 1e9
time.tzset = lambda: check_zone(os.environ.get("TZ"))
os.putenv = putenv
_locale.setlocale = sys.modules["locale"]._setlocale = setlocale
sys.meta_path.insert(0, SqliteAdapter)
runner.report = report_with_cause
runner.is_users = lambda frame: frame.f_globals is not globals() and is_users(frame)
if os.access(WHEEL_INDEX, os.F_OK):
    unpack_wheels()

# The callers are the shim's one-line script, `execute` and `run_script`. The shim's variable is the last one.
variables = os.fsdecode(sys._getframe(3).f_locals["environment"]).split("\0")[:-2]
runner.execute(dict(one.split("=", 1) for one in variables)["ANWANSI_SCRIPT"], sys.argv[0])
