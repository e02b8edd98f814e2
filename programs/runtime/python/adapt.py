"""Adapts the standard library to a sandbox without threads, sockets and processes."""
import errno
import os
import sys


def unsupported(what, error=lambda message: OSError(errno.ENOTSUP, message)):
    def refuse(*args, **kwargs):
        raise error(f"{what} are not supported in Anwansi's sandbox")

    return refuse


no_network = unsupported("sockets and network access")


def adapt_builtins():
    import _thread

    for name in ("start_new", "start_new_thread", "start_joinable_thread"):
        setattr(_thread, name, unsupported("threads", RuntimeError))
    for name in ("system", "fork", "execv", "execve"):
        if hasattr(os, name):
            setattr(os, name, unsupported("processes"))
    os._exit = sys.exit


def adapt_socket(socket):
    socket.socket.__init__ = no_network
    lookups = "getaddrinfo getnameinfo gethostbyname gethostbyname_ex gethostbyaddr getprotobyname"
    for name in ("socketpair", *lookups.split()):
        setattr(socket, name, no_network)


def adapt_subprocess(subprocess):
    subprocess.Popen.__init__ = unsupported("processes")


def adapt_multiprocessing(context):
    context.BaseContext.Pool = context.process.BaseProcess.start = unsupported("processes")


def adapt_process_pool(process):
    process.ProcessPoolExecutor.__init__ = unsupported("processes")


def adapt_event_loop(selector_events):
    """The loop's own socket pair only serves to wake it from other threads."""
    import time

    def select(timeout):
        if timeout is None:
            raise RuntimeError("deadlock: every task is waiting, and no timer is set")
        time.sleep(timeout)
        return []

    def make_self_pipe(loop):
        loop._csock = None
        loop._selector.select = select

    selector_events.BaseSelectorEventLoop._make_self_pipe = make_self_pipe
    selector_events.BaseSelectorEventLoop._close_self_pipe = lambda loop: None


def adapt_hashlib(hashlib):
    """CPython takes PBKDF2 (RFC 8018) from OpenSSL, which the engine lacks."""

    def pbkdf2_hmac(hash_name, password, salt, iterations, dklen=None):
        import hmac

        size = hashlib.new(hash_name).digest_size
        length = size if dklen is None else dklen
        password, salt = bytes(memoryview(password)), bytes(memoryview(salt))
        if iterations < 1 or length < 1:
            raise ValueError("iterations and dklen must be greater than 0")
        key = b""
        while len(key) < length:
            digest, block = salt + (len(key) // size + 1).to_bytes(4), 0
            for _ in range(iterations):
                digest = hmac.digest(password, digest, hash_name)
                block ^= int.from_bytes(digest)
            key += block.to_bytes(size)
        return key[:length]

    hashlib.pbkdf2_hmac = pbkdf2_hmac


def adapt_zoneinfo(common):
    from importlib.util import find_spec

    load = common.load_tzdata

    def load_tzdata(key):
        if find_spec("tzdata") is None:
            raise common.ZoneInfoNotFoundError(f"the time zone {key} needs the package tzdata: add it with --with")
        return load(key)

    common.load_tzdata = load_tzdata


def cache_wrapper(function, maxsize, typed, info):
    """Replaces the C wrapper of lru_cache: calls between Python functions use none of the sandbox's depth."""
    from collections import OrderedDict
    from functools import _make_key

    if not callable(function):
        raise TypeError("the first argument must be callable")
    cache = {} if maxsize is None else OrderedDict()
    missing = object()
    hits = misses = 0

    def wrapper(*args, **kwargs):
        nonlocal hits, misses
        if maxsize == 0:
            misses += 1
            return function(*args, **kwargs)
        key = args
        if kwargs or typed:
            key = _make_key(args, kwargs, typed)
        elif len(args) == 1 and (type(args[0]) is int or type(args[0]) is str):
            key = args[0]
        result = cache.get(key, missing)
        if result is not missing:
            hits += 1
            if maxsize:
                cache.move_to_end(key)
            return result
        misses += 1
        result = cache[key] = function(*args, **kwargs)
        if maxsize and len(cache) > maxsize:
            cache.popitem(last=False)
        return result

    def cache_clear():
        nonlocal hits, misses
        hits = misses = 0
        cache.clear()

    wrapper.cache_info = lambda: info(hits, misses, maxsize, len(cache))
    wrapper.cache_clear = cache_clear
    return wrapper


# Each runs at the end of its module's import.
ADAPTERS = {
    "asyncio/selector_events.py": adapt_event_loop,
    "concurrent/futures/process.py": adapt_process_pool,
    "hashlib.py": adapt_hashlib,
    "multiprocessing/context.py": adapt_multiprocessing,
    "socket.py": adapt_socket,
    "subprocess.py": adapt_subprocess,
    "zoneinfo/_common.py": adapt_zoneinfo,
}


def adapt(file, module):
    ADAPTERS[file](sys.modules[module])
