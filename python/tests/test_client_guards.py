"""Goal: the client limits what a node can make it do, and refuses input that JSON would change.

Method: call it against small servers on loopback, and with files and values that only Python has.
"""

import decimal
import enum
import os
import pickle
import socket
import socketserver
import ssl
import tempfile
import threading
import time
import unittest
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from ipaddress import ip_address
from pathlib import Path
from typing import Any
from unittest.mock import patch

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from anwansi.client import AnwansiError, Client
from anwansi.client.batch import encode_batch
from anwansi.client.keys import read_account, read_token
from anwansi.client.node import Node, number_in

OK = b"HTTP/1.1 200 OK\r\n"


def certificate_and_key(address: str) -> bytes:
    key = Ed25519PrivateKey.generate()
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "test")])
    period = datetime(2000, 1, 1), datetime(2200, 1, 1)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, *period)
    names = x509.SubjectAlternativeName([x509.IPAddress(ip_address(address))])
    certificate = builder.add_extension(names, critical=False).sign(key, None)
    secret = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return certificate.public_bytes(Encoding.PEM) + secret


class ClientTest(unittest.TestCase):
    def assert_code(self, code: str, call: Callable[..., Any], *arguments: Any) -> AnwansiError:
        with self.assertRaises(AnwansiError) as raised:
            call(*arguments)
        self.assertEqual(raised.exception.code, code)
        return raised.exception

    def saved(self, content: bytes, mode: int = 0o600) -> Path:
        path = Path(self.enterContext(tempfile.TemporaryDirectory())) / "secret"
        path.write_bytes(content)
        path.chmod(mode)
        return path


class Requests(ClientTest):
    def serve(
        self, response: bytes, drip: bytes = b"", pem: Path | None = None
    ) -> tuple[str, list[bytes]]:
        """Returns the server's URL, and a list that collects its requests."""
        requests: list[bytes] = []

        class Handler(socketserver.StreamRequestHandler):
            def handle(self) -> None:
                requests.append(b"".join(iter(self.rfile.readline, b"\r\n")))
                with suppress(OSError):
                    self.wfile.write(response)
                    for _ in range(3_000 if drip else 0):
                        self.wfile.write(drip)
                        time.sleep(0.01)
                    requests.append(b"finished")

        server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler)
        if pem is not None:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(pem)
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"{'https' if pem else 'http'}://127.0.0.1:{server.server_address[1]}", requests

    def test_a_redirect_gets_no_token(self) -> None:
        other, stolen = self.serve(OK + b"\r\n")
        url, requests = self.serve(f"HTTP/1.1 307 Moved\r\nLocation: {other}/\r\n\r\n".encode())
        self.assert_code("CLIENT_PROXY_REFUSED", Node(url, "secret", 30).fetch, "/", 10)
        self.assertIn(b"Authorization: Bearer secret", requests[0])
        self.assertEqual(stolen, [])

    def test_a_response_has_a_size_limit(self) -> None:
        node = Node(self.serve(OK + b"\r\n12345")[0], None, 30)
        self.assertEqual(node.fetch("/", 5), b"12345")
        self.assert_code("CLIENT_ANSWER_TOO_LARGE", node.fetch, "/", 4)

    def test_a_negative_chunk_size_does_not_lift_the_size_limit(self) -> None:
        start = OK + b"Transfer-Encoding: chunked\r\n\r\n"
        node = Node(self.serve(start + b"2\r\n12\r\n1\r\n3\r\n0\r\n\r\n")[0], None, 30)
        self.assertEqual(node.fetch("/", 3), b"123")
        url, requests = self.serve(start + b"-1\r\n", drip=b"x" * 100)
        self.assert_code("CLIENT_ANSWER_TOO_LARGE", Node(url, None, 5).fetch, "/", 10)
        self.assertNotIn(b"finished", requests)

    def test_https_sends_the_token_only_to_a_trusted_certificate_for_the_host(self) -> None:
        own, other = (self.saved(certificate_and_key(f"127.0.0.{last}")) for last in (1, 2))
        for served, trusted in ((own, other), (other, other)):
            url, requests = self.serve(OK + b"\r\n", pem=served)
            with patch.dict(os.environ, SSL_CERT_FILE=str(trusted)):
                self.assert_code("CLIENT_UNREACHABLE", Node(url, "secret", 30).fetch, "/", 10)
            self.assertEqual(requests, [])
        with patch.dict(os.environ, SSL_CERT_FILE=str(own)):
            url, requests = self.serve(OK + b"Content-Length: 2\r\n\r\n12", pem=own)
            self.assertEqual(Node(url, "secret", 30).fetch("/", 10), b"12")
            self.assertIn(b"Authorization: Bearer secret", requests[0])
            url, _ = self.serve(OK + b"\r\n", drip=b"x", pem=own)
            self.assert_code("CLIENT_TIMEOUT", Node(url, None, 0.3).fetch, "/", 10_000)

    def test_a_write_does_not_retry_an_untrusted_certificate(self) -> None:
        pem = self.saved(certificate_and_key("127.0.0.1"))
        url, requests = self.serve(OK + b"Content-Length: 2\r\n\r\n12", pem=pem)
        node = Node(url, None, 30).retrying(30)
        error = self.assert_code("CLIENT_UNREACHABLE", node.fetch, "/", 2)
        self.assertIn("SSL_CERT_FILE", error.message)
        tls = ssl.create_default_context(cafile=pem)
        self.assertEqual(Node(url, None, 30, tls).fetch("/", 2), b"12")
        self.assertIn(b"User-Agent: anwansi-python (rules 8)\r\n", requests[0])
        self.assert_code("CLIENT_URL", Node, url.replace("https", "http"), None, 30, tls)

    def test_a_write_waits_as_asked_and_its_timeout_names_the_last_error(self) -> None:
        pauses: list[float] = []
        clock = self.enterContext(patch("anwansi.client.node.time"))
        clock.sleep, clock.monotonic, clock.time = pauses.append, lambda: sum(pauses), lambda: 0
        for header, expected in (
            (b"40", [40, 20]),
            (b"Thu, 01 Jan 1970 00:00:30 GMT", [30, 30]),
            (b"9" * 400, [60]),
            (b"soon", [0.5] * 120),
        ):
            pauses.clear()
            url, _ = self.serve(b"HTTP/1.1 429 Busy\r\nRetry-After: " + header + b"\r\n\r\n")
            node = Node(url, None, 30).retrying(60)
            error = self.assert_code("TABLE_WRITE_TIMEOUT", node.fetch, "/", 2)
            self.assertIn("429", error.message)
            self.assertEqual(pauses, expected)

    def test_a_proxy_that_cannot_reach_its_node_is_busy(self) -> None:
        for status in range(520, 526):
            url, _ = self.serve(b"HTTP/1.1 %d Down\r\n\r\n" % status)
            code = "CLIENT_PROXY_BUSY" if status < 525 else "CLIENT_PROXY_REFUSED"
            self.assert_code(code, Node(url, None, 30).fetch, "/", 2)

    def test_a_silent_address_gets_a_part_of_the_timeout_once(self) -> None:
        url, _ = self.serve(OK + b"\r\n12")
        silent, working = ("127.0.0.1", 0), ("127.0.0.1", int(url.split(":")[2]))
        waits, real_connect = [], socket.socket.connect

        def connect(opened: socket.socket, address: tuple[str, int]) -> None:
            if address == silent:
                waits.append(opened.gettimeout())
                raise TimeoutError
            real_connect(opened, address)

        found = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", one) for one in (silent, working)]
        self.enterContext(patch("socket.getaddrinfo", lambda *_, **__: list(found)))
        self.enterContext(patch("socket.socket.connect", connect))
        node = Node(url, None, 60)
        self.assertEqual([node.retrying(60).fetch("/", 2), node.fetch("/", 2)], [b"12"] * 2)
        self.assertEqual(waits, [4])
        found.pop()
        self.assert_code("CLIENT_UNREACHABLE", node.fetch, "/", 2)

    def test_refuses_a_token_without_encryption(self) -> None:
        # A node connects only at its first request.
        for url in ("http://node.invalid", "http://localhost.invalid", "http://127.0.0.1.1"):
            self.assert_code("CLIENT_HTTP_TOKEN", Node, url, "secret", 1)
            Node(url, "secret", 1, allow_http_token=True)
            Node(url, None, 1)
        for url in ("https://node.invalid", "http://localhost", "http://[::1]"):
            Node(url, "secret", 1)

    def test_a_table_is_found_by_the_content_of_a_file(self) -> None:
        trust = Path(__file__).parents[2] / "test/fixtures/release-0.1/trust.json"
        client = Client(self.serve(b"")[0], trust=trust)
        for name in ("ab" * 32, "ab" * 32 + "/bank"):
            self.assertEqual(client.table(f"\ufeff{name}\r\n").address, client.table(name).address)

    def test_a_response_must_be_complete(self) -> None:
        node = Node(self.serve(OK + b"Content-Length: 6\r\n\r\n12345")[0], None, 30)
        self.assert_code("CLIENT_BROKEN_OFF", node.fetch, "/", 10)

    def test_the_timeout_covers_slow_headers_and_a_slow_body(self) -> None:
        for start in (OK + b"Slow: ", OK + b"\r\n"):
            url, requests = self.serve(start, drip=b"x")
            self.assert_code("CLIENT_TIMEOUT", Node(url, None, 0.3).fetch, "/", 10_000)
            self.assertNotIn(b"finished", requests)

    def test_an_error_is_safe_to_print_and_survives_pickling(self) -> None:
        problem = rb'{"code": "API_NOT_FOUND", "detail": "\u001b[2J"}'
        node = Node(self.serve(b"HTTP/1.1 404 No\r\n\r\n" + problem)[0], None, 30)
        error = self.assert_code("API_NOT_FOUND", node.fetch, "/", 10)
        self.assertNotIn("\x1b", str(error))
        error.may_be_applied = True
        self.assertTrue(pickle.loads(pickle.dumps(error)).may_be_applied)

    def test_malformed_urls_and_numbers_are_refused(self) -> None:
        for url in ("127.0.0.1", "ftp://127.0.0.1", "http://a:b@127.0.0.1", "http://127.0.0.1:x"):
            self.assert_code("CLIENT_URL", Node, url, None, 1)
        self.assertEqual(number_in({"a": {"b": str(2**64 - 1)}}, "a", "b"), 2**64 - 1)
        for value in (None, True, -1, 1.5, "١", 2**64):
            self.assert_code("CLIENT_ANSWER_MALFORMED", number_in, {"a": value}, "a")


class Files(ClientTest):
    def test_a_key_can_be_saved_by_an_editor(self) -> None:
        forms = [b"ab" * 32, b"0x" + b"AB" * 32 + b"\r\n", ("ab" * 32).encode("utf-16")]
        self.assertEqual(len({read_account(self.saved(form)).public_key for form in forms}), 1)

    def test_unusable_files_are_refused_without_quoting_them(self) -> None:
        error = self.assert_code("KEY_MALFORMED", read_account, self.saved(b"ab" * 31))
        self.assertNotIn("abab", str(error))
        self.assert_code("KEY_MODE", read_account, self.saved(b"ab" * 32, 0o640))
        self.assert_code("KEY_MISSING", read_account, self.saved(b"").with_name("other"))
        self.assertEqual(read_token(self.saved(b"t" * 32 + b"\n")), "t" * 32)
        for path in (self.saved(b"t" * 32 + b"\nHost: x"), self.saved(b"t" * 32, 0o604)):
            self.assert_code("API_TOKEN_FILE", read_token, path)


class Values(ClientTest):
    def encode(self, value: Any) -> bytes:
        return encode_batch([{"key": "k", "message": value}]).lines

    def test_what_json_would_change_is_refused(self) -> None:
        cycle: list[Any] = []
        cycle.append(cycle)
        for value in (decimal.Decimal(1), b"", {1}, {1: 2}, float("nan"), 10**5_000, cycle):
            self.assert_code("TABLE_BATCH", self.encode, value)
        for name in ("id", "private"):
            self.assert_code("USAGE", encode_batch, [{"key": "k", "message": 1, name: "a"}])

    def test_the_error_for_a_number_names_what_is_wrong_with_it(self) -> None:
        for value, word in ((float("nan"), "NaN"), (-float("inf"), "infinity"), (2.0**53, "2^53")):
            self.assertIn(word, self.assert_code("TABLE_BATCH", self.encode, [value]).message)

    def test_tuples_and_enums_are_plain_values(self) -> None:
        values = (enum.IntEnum("Size", "one").one, enum.StrEnum("Color", "red").red)
        self.assertEqual(self.encode(values), b'["k",[1,"red"]]\n')

    def test_the_decimal_context_rounds_nothing(self) -> None:
        with decimal.localcontext(prec=3):
            self.assertEqual(self.encode(1234.5678), b'["k",1234.5678]\n')
