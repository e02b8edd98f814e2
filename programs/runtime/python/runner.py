"""Runs a script, or a function of a program. It is loaded before the engine's memory is saved."""
import _anwansi_adapt

_anwansi_adapt.adapt_builtins()

import _io
import atexit
import functools
import gc
import linecache
import os
import random
import sys
import traceback
import types

# Other modules are imported again for each item. Each one here makes every call slightly more expensive.
PRELOADED = """_strptime argparse base64 collections csv dataclasses datetime decimal encodings.utf_8_sig
    hashlib heapq itertools json math pathlib re statistics string typing"""
LIBRARY = sys.path[0]
BUFFERS = (_io.BufferedWriter, _io.BufferedRandom)
# The submitter sees only about this much of standard error.
TRACEBACK_BYTES_MAX = 780
LINE_LENGTH_MAX = 200
# The sandbox reports a failure on one line. The client restores the line breaks from this mark.
LINE_MARK = "¶\n"


def prepare():
    for name in PRELOADED.split():
        __import__(name)
    functools._lru_cache_wrapper = _anwansi_adapt.cache_wrapper
    # Twice the usual limit, since that wrapper adds a frame to each level of a cached recursion.
    sys.setrecursionlimit(2000)
    # No other folder is searched, so that an input file is never imported by accident.
    sys.path[:] = [LIBRARY]
    os.environ.clear()
    gc.collect()
    gc.freeze()
    # close_files would not find frozen files.
    gc.freeze = lambda: None
    # Each item starts afresh, so little garbage can pile up.
    gc.set_threshold(10_000)
    return b""


def run_script(arguments, environment):
    """Takes two lists of zero-terminated strings, and returns the exit status."""
    sys.argv = os.fsdecode(arguments).split("\0")[1:-1]
    variables = dict(one.split("=", 1) for one in os.fsdecode(environment).split("\0")[:-1])
    source = variables.pop("ANWANSI_SCRIPT")
    os.environ.update(variables)
    sys.path.append("/.python")
    sys.stdin = sys.__stdin__ = open_stream(0, "<stdin>")
    sys.stdout = sys.__stdout__ = open_stream(1, "<stdout>")
    sys.stderr = sys.__stderr__ = open_stream(2, "<stderr>")
    reseed()
    status = 0
    try:
        execute(source, sys.argv[0])
    except SystemExit as leaving:
        status = 0 if leaving.code is None else leaving.code
        if not isinstance(status, int):
            print(status, file=sys.stderr)
            status = 1
    except BaseException as error:
        report(error)
        status = 1
    atexit._run_exitfuncs()
    try:
        close_files()
    except Exception as error:
        error.add_note("A file that the script left open could not be written. Close it in the script.")
        report(error)
        status = 1
    return status & 255


def open_stream(fd, name):
    errors = "backslashreplace" if fd == 2 else "surrogateescape"
    stream = open(fd, "w" if fd else "r", 1 if fd == 2 else -1, "utf-8", errors, "\n", closefd=False)
    stream.buffer.raw.name = name
    return stream


def reseed():
    """The saved generator would give every item the same numbers."""
    random.seed(int.from_bytes(os.urandom(16)))


def execute(source, file):
    lines = _io.StringIO(source, newline=None).readlines()
    linecache.cache[file] = (len(source), None, lines, file)
    module = sys.modules["__main__"] = types.ModuleType("__main__")
    module.__file__ = file
    module.__builtins__ = sys.modules["builtins"]
    # The source is text, so a coding line cannot make it mean something other than what a reader sees.
    exec(compile(source, file, "exec", dont_inherit=True), vars(module))


def close_files():
    """Flushes what the script left open. Shutting the interpreter down would cost far more fuel."""
    if is_open(sys.stdout) and not getattr(sys.stdout, "closed", False) and hasattr(sys.stdout, "flush"):
        sys.stdout.flush()
    kinds = (_io._IOBase, getattr(sys.modules.get("zipfile"), "ZipFile", ()))
    objects = gc.get_objects()
    closable = {kind for kind in set(map(type, objects)) if issubclass(kind, kinds)}
    files = sorted((one for one in objects if type(one) in closable), key=layer)
    for file in filter(is_open, files):
        if isinstance(file, (_io._TextIOBase, *BUFFERS)):
            file.flush()
    for file in filter(is_open, files):
        # Another file may still write to the buffer of a text file, or to a file in memory.
        if not isinstance(file, (_io._TextIOBase, _io.BytesIO)):
            file.close()


def is_open(file):
    try:
        return not file.closed if isinstance(file, _io._IOBase) else True
    except (ValueError, AttributeError):
        return False  # It is detached, or its constructor failed.


def layer(file):
    """Orders text files, compressors, zip members, zip archives, buffers and raw files."""
    if isinstance(file, _io._TextIOBase):
        return 0
    if isinstance(file, BUFFERS):
        return 4
    if isinstance(file, _io._RawIOBase):
        return 5
    if not isinstance(file, _io._IOBase):
        return 3
    return 2 if type(file).__module__ == "zipfile" else 1


def run_program(name, a, b):
    """Returns None after an exception, which fails the call."""
    sys.path.insert(0, "/lib/program.zip")
    reseed()
    try:
        return getattr(__import__("_anwansi_program"), name)(a, b)
    except BaseException as error:
        report(error)


anw_map = functools.partial(run_program, "anw_map")
anw_combine = functools.partial(run_program, "anw_combine")
anw_render = functools.partial(run_program, "anw_render")


def report(error):
    """Prints the user's part of a traceback, without its outermost frames if it is too long."""
    frames = []
    for frame, line in traceback.walk_tb(error.__traceback__):
        entry = (frame.f_code.co_filename, line, frame.f_code.co_name)
        if entry not in frames[-1:] and is_users(frame):
            linecache.lazycache(entry[0], frame.f_globals)
            frames.append(entry)
    lines = [describe_frame(*entry) for entry in frames[-12:]]
    summary = traceback.TracebackException(type(error), error, error.__traceback__, limit=0)
    message = "".join(summary.format_exception_only()).splitlines()[:6]
    ending = "".join(shorten(line) + "\n" for line in message)
    while True:
        heading = "Traceback (most recent call last):\n" if lines else ""
        omitted = "  ...\n" if len(lines) < len(frames) else ""
        shown = (heading + omitted + "".join(lines) + ending).splitlines()
        text = "".join(LINE_MARK + line for line in shown).encode(errors="backslashreplace")
        if len(text) <= TRACEBACK_BYTES_MAX or len(lines) <= 1:
            return os.write(2, text)
        del lines[0]


def is_users(frame):
    file = frame.f_code.co_filename
    return not file.startswith((LIBRARY, "<frozen ")) and not os.path.basename(file).startswith("_anwansi")


def describe_frame(file, line, function):
    text = shorten(linecache.getline(file, line or 0).strip())
    return f'  File "{file}", line {line}, in {function}\n' + (f"    {text}\n" if text else "")


def shorten(line):
    return line if len(line) <= LINE_LENGTH_MAX else line[:LINE_LENGTH_MAX] + "..."
