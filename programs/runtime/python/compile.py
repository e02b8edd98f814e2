"""Compiles sources to bytecode in the sandbox, for node/python/compile.ts. It runs none of them."""

import json
import marshal
import warnings
from importlib.util import MAGIC_NUMBER

# PEP 552: an unchecked hash-based file, which is loaded without reading its source.
HEADER = MAGIC_NUMBER + (1).to_bytes(4, "little") + bytes(8)


def bytecode(path, source):
    """Returns a .pyc file, or a zero byte and the error."""
    try:
        return HEADER + marshal.dumps(compile(source, path, "exec", dont_inherit=True))
    except (SyntaxError, ValueError, RecursionError, MemoryError) as error:
        return f"\0{type(error).__name__}: {error}".encode(errors="replace")


def anw_render(parameters, sources):
    """Takes a JSON list of [path, source]. Returns each file's bytecode after its length."""
    warnings.simplefilter("ignore")
    files = (bytecode(path, source) for path, source in json.loads(sources))
    return b"".join(len(file).to_bytes(4, "little") + file for file in files)
