"""HTTP requests to one node. Each has a timeout and a size limit, and none follows a redirect."""

import json
import re
import socket
import ssl
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import ExitStack, suppress
from copy import copy
from email.utils import mktime_tz, parsedate_tz
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any, Self, TypeVar
from urllib.parse import urlsplit

from ..checker.audit import VERSIONS
from ..errors import AnwansiError
from .errors import ApiError, ClientError, TableError

# A node whose network has later rules responds that this client needs an upgrade.
USER_AGENT = f"anwansi-python (rules {max(VERSIONS)})"
JSON_BYTES_MAX = 2**20
RETRY_PAUSE_SECONDS = 0.5
# The wait for one address while the host has others. TCP repeats a lost packet twice in this time.
CONNECT_SECONDS_MAX = 4
# Cloudflare uses the statuses from 520 where other proxies use 502 and 504.
TRANSIENT_STATUSES = (408, 429, 502, 503, 504, 520, 521, 522, 523, 524)
TRANSIENT_CODES = ("CLIENT_UNREACHABLE", "CLIENT_BROKEN_OFF", "CLIENT_TIMEOUT", "CLIENT_PROXY_BUSY")
BEHIND_CODE = "CLIENT_NODE_BEHIND"
STALE_MS = 20_000
# How long a read waits for nodes that are behind.
CATCH_UP_SECONDS = 10

T = TypeVar("T")


class Source(ABC):
    """One node, or a list of nodes."""

    def __init__(self, timeout: float) -> None:
        self.timeout = timeout
        self._deadline: float | None = None
        # The copies of this object share the lock, and the list with the latest verified block.
        self._lock = threading.Lock()
        self._block = [(0, 0)]

    @abstractmethod
    def ask(self, attempt: Callable[["Node"], T], flaw_of: Callable[[T], float] | None = None) -> T:
        """Runs a request with its checks. A list goes on to its next node if they raise an error.

        It also goes on if the answer's flaw is not 0, and then settles for the smallest flaw.
        """

    def latest_block(self, verified: tuple[int, int] = (0, 0)) -> tuple[int, int]:
        """The epoch and height that a current proof must reach, after advancing to `verified`."""
        with self._lock:
            self._block[0] = max(self._block[0], verified)
            return self._block[0]

    def move_on(self, waiting_since: float | None = None) -> bool:
        """Prefers another node, at once or after a long wait. True if the wait has seen a move."""
        return False

    def retrying(self, seconds: float) -> Self:
        """The same node for one write: requests are repeated while it is down, until a deadline."""
        node = copy(self)
        node._deadline = time.monotonic() + seconds
        return node

    def view(
        self,
        path: str,
        body: bytes | None = None,
        flaw_of: Callable[[dict[str, Any]], float] | None = None,
    ) -> dict[str, Any]:
        def attempt(node: Node) -> dict[str, Any]:
            view = _json_object(node.fetch(path, JSON_BYTES_MAX, body))
            if view is None:
                raise ClientError("CLIENT_ANSWER_MALFORMED", f"{path} is not a JSON object")
            return view

        return self.ask(attempt, flaw_of)

    def _repeat(self, request: Callable[[float], T]) -> T:
        if self._deadline is None:
            return request(self.timeout)
        last: AnwansiError | None = None
        while (left := self._deadline - time.monotonic()) > 0:
            try:
                return request(min(left, self.timeout))
            except (ApiError, ClientError) as error:
                if not is_transient(error):
                    raise
                left = max(0, self._deadline - time.monotonic())
                # A request that the deadline has cut short says less than the one before it.
                last = error if left > 0 or last is None else last
                time.sleep(min(left, max(error.retry_after_seconds, RETRY_PAUSE_SECONDS)))
        cause = "" if last is None else f" (last error: {last.code}: {last.message})"
        raise TableError("TABLE_WRITE_TIMEOUT", f"the write has no outcome yet{cause}") from last


class Node(Source):
    def __init__(
        self,
        url: str,
        token: str | None,
        timeout: float,
        tls: ssl.SSLContext | None = None,
        allow_http_token: bool = False,
    ) -> None:
        invalid = ClientError("CLIENT_URL", "expected an http or https URL without a password")
        try:
            parts = urlsplit(url)
            port = parts.port or (443 if parts.scheme == "https" else 80)
        except ValueError:
            raise invalid from None
        is_plain = re.fullmatch("[!-~]+", url) and not re.search("[@?#]", url)
        if parts.scheme not in ("http", "https") or not parts.hostname or not is_plain:
            raise invalid
        if tls is not None and parts.scheme != "https":
            raise ClientError("CLIENT_URL", "an `ssl_context` needs an https URL")
        super().__init__(timeout)
        self.url = url
        self._address, self._base = (parts.hostname, port), parts.path.rstrip("/")
        self._tls = (tls or ssl.create_default_context()) if parts.scheme == "https" else None
        self._headers = {"User-Agent": USER_AGENT}
        if token is not None:
            is_local = re.fullmatch(r"localhost|127(\.\d{1,3}){3}|::1", parts.hostname)
            if self._tls is None and not is_local and allow_http_token is not True:
                text = f"the token would travel to {url} unencrypted; use HTTPS"
                remedy = "or on a private network pass `allow_http_token=True`"
                raise ClientError("CLIENT_HTTP_TOKEN", f"{text}, {remedy}")
            self._headers["Authorization"] = f"Bearer {token}"
        # The address of the last connection, in a list that the copies of this object share.
        self._reached: list[object] = [None]

    def ask(self, attempt: Callable[["Node"], T], flaw_of: Callable[[T], float] | None = None) -> T:
        # A write waits until its own deadline.
        ends = self._deadline or time.monotonic() + CATCH_UP_SECONDS
        while True:
            try:
                return attempt(self)
            except ClientError as error:
                if error.code != BEHIND_CODE or time.monotonic() >= ends:
                    raise
            time.sleep(RETRY_PAUSE_SECONDS)

    def fetch(
        self, path: str, bytes_max: int, body: bytes | None = None, accept: str = ""
    ) -> bytes:
        return self._repeat(lambda timeout: self._exchange(path, bytes_max, body, accept, timeout))

    def _connect(self, ends: float) -> socket.socket:
        """Unlike `socket.create_connection`, it leaves time for each address of the host."""
        found = socket.getaddrinfo(*self._address, type=socket.SOCK_STREAM)
        found.sort(key=lambda entry: entry[4] not in self._reached)
        failure = OSError("the host has no address")
        for at, (family, kind, protocol, _, address) in enumerate(found):
            count = len(found) - at
            share = _seconds_until(ends) / count
            try:
                with ExitStack() as cleanup:
                    opened = cleanup.enter_context(socket.socket(family, kind, protocol))
                    opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    opened.settimeout(share if count == 1 else min(share, CONNECT_SECONDS_MAX))
                    opened.connect(address)
                    opened.settimeout(_seconds_until(ends))
                    cleanup.pop_all()
            except OSError as error:
                failure = error
                continue
            self._reached[0] = address
            if self._tls is None:
                return opened
            return self._tls.wrap_socket(opened, server_hostname=self._address[0])
        raise failure

    def _exchange(
        self, path: str, bytes_max: int, body: bytes | None, accept: str, timeout: float
    ) -> bytes:
        ends = time.monotonic() + timeout
        connection = (
            HTTPConnection(*self._address)
            if self._tls is None
            else HTTPSConnection(*self._address, context=self._tls)
        )
        headers = self._headers | (
            {"Content-Type": "application/vnd.ipld.dag-cbor"} if body else {}
        )
        if accept:
            headers["Accept"] = accept
        watchdog = None
        try:
            connection.sock = self._connect(ends)
            # A socket's timeout covers one read, so a node could send a byte at a time forever.
            watchdog = threading.Timer(ends - time.monotonic(), _interrupt, [connection.sock])
            watchdog.start()
            connection.request("POST" if body else "GET", self._base + path, body, headers)
            with connection.getresponse() as response:
                is_success = 200 <= response.status < 300
                content = _body(response, path, bytes_max if is_success else JSON_BYTES_MAX)
                if response.length or time.monotonic() >= ends:
                    raise ConnectionError("the response is incomplete")
        except ssl.SSLCertVerificationError as error:
            reason = f"the certificate of {self.url} is not accepted: {error}"
            advice = "for a private authority, set SSL_CERT_FILE or pass an `ssl_context`"
            raise ClientError("CLIENT_UNREACHABLE", f"{reason}; {advice}") from error
        except (OSError, HTTPException, ValueError) as error:
            code = "CLIENT_UNREACHABLE" if watchdog is None else "CLIENT_BROKEN_OFF"
            code = "CLIENT_TIMEOUT" if time.monotonic() >= ends else code
            raise ClientError(code, f"no response from {self.url}: {error}") from error
        finally:
            if watchdog is not None:
                watchdog.cancel()
            connection.close()
        if not is_success:
            refusal = _error_of(response.status, content)
            refusal.retry_after_seconds = _retry_seconds(response.getheader("Retry-After", ""))
            raise refusal
        return content


def staleness(time_ms: int) -> float:
    """The flaw of a chain time, which is 0 if it is near this computer's clock."""
    return max(0, abs(1_000 * time.time() - time_ms) - STALE_MS)


def current_status(source: Source) -> dict[str, Any]:
    def flaw_of(status: dict[str, Any]) -> float:
        return staleness(number_in(status, "final", "timeMs")) + (status.get("sync") != "synced")

    return source.view("/v1/status", flaw_of=flaw_of)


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


def _seconds_until(ends: float) -> float:
    if (left := ends - time.monotonic()) <= 0:
        raise TimeoutError("timed out")
    return left


def _retry_seconds(header: str) -> float:
    """`Retry-After` is a number of seconds or a date."""
    with suppress(ValueError, OverflowError):
        date = parsedate_tz(header)
        return max(0, int(header) if date is None else mktime_tz(date) - time.time())
    return 0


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


def is_transient(error: AnwansiError) -> bool:
    if isinstance(error, ApiError):
        is_overload = error.code in ("API_OVERLOADED", "POOL_FULL")
        return is_overload or (error.is_retryable and error.status in TRANSIENT_STATUSES)
    is_untrusted = isinstance(error.__cause__, ssl.SSLCertVerificationError)
    return error.code in (*TRANSIENT_CODES, BEHIND_CODE) and not is_untrusted
