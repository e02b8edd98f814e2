"""Compiles the standard library to bytecode while the engine is built."""
import importlib.util
import io
import marshal
import sys
import zipfile

from _anwansi_adapt import ADAPTERS

# These need JavaScript.
LEFT_OUT = ("pyodide/", "_pyodide/")
# The flag 1 says that the bytecode is never compared with a source file.
HEADER = importlib.util.MAGIC_NUMBER + b"\1" + bytes(11)


def steps():
    """Yields empty bytes after each file, and finally the new zip archive."""
    out = io.BytesIO()
    with zipfile.ZipFile(sys.path[0]) as sources, zipfile.ZipFile(out, "w") as library:
        for name in sorted(sources.namelist()):
            if name.endswith("/") or name.startswith(LEFT_OUT):
                continue
            data = sources.read(name)
            if name in ADAPTERS:
                data += f"\n__import__('_anwansi_adapt').adapt({name!r}, __name__)\n".encode()
            if name.endswith(".py"):
                code = compile(data, f"{sys.path[0]}/{name}", "exec", dont_inherit=True)
                name, data = name + "c", HEADER + marshal.dumps(code)
            library.writestr(zipfile.ZipInfo(name), data, zipfile.ZIP_DEFLATED)
            yield b""
    yield out.getvalue()


compile_next = steps().__next__
