"""HTTP requests to one node. Each has a timeout and a size limit, and none follows a redirect."""

import json
import re
import socket
import ssl
import threading
import time
from contextlib import suppress
from copy import copy
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any, Self
from urllib.parse import urlsplit

from ..errors import AnwansiError
from .errors import ApiError, ClientError, TableError

JSON_BYTES_MAX = 2**20
RETRY_PAUSE_SECONDS = 0.5
TRANSIENT_STATUSES = (408, 429, 502, 503, 504)
TRANSIENT_CODES = ("CLIENT_UNREACHABLE", "CLIENT_BROKEN_OFF", "CLIENT_TIMEOUT", "CLIENT_PROXY_BUSY")


class Node:
    def __init__(self, url: str, token: str | None, timeout: float) -> None:
        invalid = ClientError("CLIENT_URL", "expected an http or https URL without a password")
        try:
            parts = urlsplit(url)
            port = parts.port or (443 if parts.scheme == "https" else 80)
        except ValueError:
            raise invalid from None
        is_plain = re.fullmatch("[!-~]+", url) and not re.search("[@?#]", url)
        if parts.scheme not in ("http", "https") or not parts.hostname or not is_plain:
            raise invalid
        self.url, self.timeout = url, timeout
        self._address, self._base = (parts.hostname, port), parts.path.rstrip("/")
        self._tls = ssl.create_default_context() if parts.scheme == "https" else None
        self._headers = {} if token is None else {"Authorization": f"Bearer {token}"}
        self._deadline: float | None = None

    def retrying(self, seconds: float) -> Self:
        """The same node for one write: requests are repeated while it is down, until a deadline."""
        node = copy(self)
        node._deadline = time.monotonic() + seconds
        return node

    def fetch(self, path: str, bytes_max: int, body: bytes | None = None) -> bytes:
        if self._deadline is None:
            return self._exchange(path, bytes_max, body, self.timeout)
        last: AnwansiError | None = None
        while (left := self._deadline - time.monotonic()) > 0:
            try:
                return self._exchange(path, bytes_max, body, min(left, self.timeout))
            except (ApiError, ClientError) as error:
                if not _is_transient(error):
                    raise
                last = error
            time.sleep(min(left, RETRY_PAUSE_SECONDS))
        raise TableError("TABLE_WRITE_TIMEOUT", "the write has no outcome yet") from last

    def view(self, path: str, body: bytes | None = None) -> dict[str, Any]:
        view = _json_object(self.fetch(path, JSON_BYTES_MAX, body))
        if view is None:
            raise ClientError("CLIENT_ANSWER_MALFORMED", f"{path} is not a JSON object")
        return view

    def _exchange(self, path: str, bytes_max: int, body: bytes | None, timeout: float) -> bytes:
        ends = time.monotonic() + timeout
        connection = (
            HTTPConnection(*self._address, timeout=timeout)
            if self._tls is None
            else HTTPSConnection(*self._address, timeout=timeout, context=self._tls)
        )
        headers = self._headers | (
            {"Content-Type": "application/vnd.ipld.dag-cbor"} if body else {}
        )
        watchdog = None
        try:
            connection.connect()
            # A socket's timeout covers one read, so a node could send a byte at a time forever.
            watchdog = threading.Timer(ends - time.monotonic(), _interrupt, [connection.sock])
            watchdog.start()
            connection.request("POST" if body else "GET", self._base + path, body, headers)
            with connection.getresponse() as response:
                is_success = 200 <= response.status < 300
                content = _body(response, path, bytes_max if is_success else JSON_BYTES_MAX)
                if response.length or time.monotonic() >= ends:
                    raise ConnectionError("the response is incomplete")
        except (OSError, HTTPException, ValueError) as error:
            code = "CLIENT_UNREACHABLE" if watchdog is None else "CLIENT_BROKEN_OFF"
            code = "CLIENT_TIMEOUT" if time.monotonic() >= ends else code
            raise ClientError(code, f"no response from {self.url}: {error}") from error
        finally:
            if watchdog is not None:
                watchdog.cancel()
            connection.close()
        if not is_success:
            raise _error_of(response.status, content)
        return content


def number_in(view: object, *path: str) -> int:
    """Reads a whole number, which the API writes as a string if it can have 64 bits."""
    for name in path:
        view = view.get(name) if isinstance(view, dict) else None
    if not re.fullmatch("[0-9]{1,20}", str(view)) or int(str(view)) >= 2**64:
        raise ClientError("CLIENT_ANSWER_MALFORMED", f"{'.'.join(path)} is not a whole number")
    return int(str(view))


def code_in(view: object) -> str | None:
    code = view.get("code") if isinstance(view, dict) else None
    return code if isinstance(code, str) and re.fullmatch("[A-Z0-9_]{1,64}", code) else None


def _body(response: HTTPResponse, path: str, bytes_max: int) -> bytes:
    content = bytearray()
    # `read` would ignore its limit after a chunk with a negative size.
    while piece := response.read1(2**16):
        content += piece
        if len(content) > bytes_max:
            raise ClientError("CLIENT_ANSWER_TOO_LARGE", f"{path} exceeds {bytes_max} bytes")
    return bytes(content)


def _interrupt(connection: socket.socket) -> None:
    with suppress(OSError):
        # The method of a TLS socket would also drop state that the reading thread is using.
        socket.socket.shutdown(connection, socket.SHUT_RDWR)


def _json_object(content: bytes) -> dict[str, Any] | None:
    try:
        value = json.loads(content)
    except (ValueError, RecursionError):
        return None
    return value if isinstance(value, dict) else None


def _error_of(status: int, content: bytes) -> AnwansiError:
    problem = _json_object(content) or {}
    code = code_in(problem)
    if code is None or status < 400:
        code = "CLIENT_PROXY_BUSY" if status in TRANSIENT_STATUSES else "CLIENT_PROXY_REFUSED"
        return ClientError(code, f"the status {status} does not come from a node; check the URL")
    error = ApiError(code, str(problem.get("detail"))[:600])
    error.status, error.is_retryable = status, problem.get("retryable") is True
    return error


def _is_transient(error: AnwansiError) -> bool:
    if isinstance(error, ApiError):
        is_overload = error.code in ("API_OVERLOADED", "POOL_FULL")
        return is_overload or (error.is_retryable and error.status in TRANSIENT_STATUSES)
    return error.code in TRANSIENT_CODES
