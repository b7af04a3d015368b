"""Certificates, an HTTP/1.1 and HTTP/2 server for mocks, and a client for load."""

from __future__ import annotations

import asyncio
import datetime
import functools
import ipaddress
import json
import ssl
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import parse_qsl

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import DataReceived, RequestReceived, StreamEnded
from h2.exceptions import ProtocolError
from h2.settings import SettingCodes, Settings
from launcher import HOST, free_port

T = TypeVar("T")
Json = dict[str, Any]


@functools.cache
def _loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return loop


def run(work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine in the thread of the mocks."""
    return asyncio.run_coroutine_threadsafe(work, _loop()).result()


def pem(key: ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey) -> str:
    """A private key as PKCS #8."""
    form = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8
    return key.private_bytes(*form, serialization.NoEncryption()).decode()


class Authority:
    """A CA, and the certificate that it has issued for this machine."""

    def __init__(self, folder: Path) -> None:
        ca_key, server = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
        now, day = datetime.datetime.now(datetime.timezone.utc), datetime.timedelta(days=1)

        def issue(
            name: str, key: ec.EllipticCurvePrivateKey, extension: x509.ExtensionType
        ) -> bytes:
            names = [x509.Name.from_rfc4514_string(f"CN={it}") for it in ("Test CA", name)]
            builder = x509.CertificateBuilder(
                names[0], names[1], key.public_key(), x509.random_serial_number()
            )
            builder = builder.not_valid_before(now - day).not_valid_after(now + day)
            signed = builder.add_extension(extension, critical=False).sign(ca_key, hashes.SHA256())
            return signed.public_bytes(serialization.Encoding.PEM)

        hosts = [x509.DNSName("localhost"), x509.IPAddress(ipaddress.ip_address(HOST))]
        self.file, self._server = folder / "ca.pem", folder / "server.pem"
        self.file.write_bytes(issue("Test CA", ca_key, x509.BasicConstraints(True, None)))
        certificate = issue("mock", server, x509.SubjectAlternativeName(hosts))
        self._server.write_bytes(certificate + pem(server).encode())

    def context(self, *protocols: str) -> ssl.SSLContext:
        """A TLS server context with these ALPN protocols."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self._server)
        context.set_alpn_protocols(protocols)
        return context


@dataclass
class Request:
    """A request to a mock. Header names are in lower case."""

    method: str
    target: str
    headers: dict[str, str]
    body: bytes = b""
    #: Identifies the connection that carried the request.
    connection: object = None

    @property
    def path(self) -> str:
        """The request target without its query string."""
        return self.target.partition("?")[0]

    @property
    def query(self) -> dict[str, str]:
        """The query parameters."""
        return dict(parse_qsl(self.target.partition("?")[2]))


@dataclass
class Response:
    """An HTTP response from a mock or a node."""

    status: int
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)
    #: The time over which the body is sent, with HTTP/1.1 only.
    seconds: int = 0

    @classmethod
    def of(cls, status: int, value: Json) -> Response:
        """A response with a JSON body."""
        return cls(status, json.dumps(value).encode(), {"content-type": "application/json"})

    def json(self) -> Json:
        """The body, parsed."""
        return dict(json.loads(self.body))


async def _read(reader: asyncio.StreamReader) -> tuple[list[str], dict[str, str], bytes]:
    """An HTTP/1.1 message: the words of its first line, its headers and its body."""
    first, *lines = (await reader.readuntil(b"\r\n\r\n"))[:-4].decode().split("\r\n")
    pairs = (line.partition(":") for line in lines)
    headers = {name.lower(): value.strip() for name, _, value in pairs}
    assert "transfer-encoding" not in headers
    return first.split(), headers, await reader.readexactly(int(headers.get("content-length", 0)))


def _encode(first: str, headers: dict[str, str], body: bytes) -> bytes:
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    return f"{first}\r\n{lines}content-length: {len(body)}\r\n\r\n".encode() + body


class Server:
    """A mock server. Exceptions in `handle` fail the test when the server is closed."""

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        self.port = free_port()
        self.url = f"{'https' if tls else 'http'}://{HOST}:{self.port}"
        #: The number of accepted connections, with or without a TLS handshake.
        self.connections = 0
        #: Answers in place of `handle`.
        self.intercept: Callable[[Request], Awaitable[Response]] | None = None
        self._faults: list[Exception] = []
        self._tasks: set[asyncio.Task[None]] = set()

        def accept() -> asyncio.Protocol:
            self.connections += 1
            return asyncio.StreamReaderProtocol(
                asyncio.StreamReader(), lambda *streams: self._spawn(self._serve(*streams))
            )

        self._server = run(_loop().create_server(accept, HOST, self.port, ssl=tls, backlog=1024))

    async def handle(self, request: Request) -> Response:
        """Answers a request."""
        raise AssertionError(f"unexpected: {request.method} {request.path}")

    def close(self) -> None:
        """Ends all connections."""

        async def close() -> None:
            self._server.close()
            for task in self._tasks:
                task.cancel()

        run(close())
        if self._faults:
            raise self._faults[0]

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _respond(self, request: Request) -> Response:
        try:
            return await (self.intercept or self.handle)(request)
        except Exception as fault:  # noqa: BLE001 - `close` raises it
            self._faults.append(fault)
            return Response(500)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        tls = writer.get_extra_info("ssl_object")
        try:
            with suppress(OSError, EOFError):
                if tls and tls.selected_alpn_protocol() == "h2":
                    await self._http2(reader, writer)
                else:
                    await self.http1(reader, writer)
        except Exception as fault:  # noqa: BLE001 - `close` raises it
            self._faults.append(fault)
        finally:
            writer.transport.abort()

    async def http1(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serves a connection that did not choose HTTP/2."""
        while True:
            (method, target, _), headers, body = await _read(reader)
            response = await self._respond(Request(method, target, headers, body, writer))
            data = _encode(f"HTTP/1.1 {response.status} -", response.headers, response.body)
            if method == "HEAD":
                data = data.removesuffix(response.body)
            at_once = len(data) - min(response.seconds, len(response.body))
            writer.write(data[:at_once])
            for byte in data[at_once:]:
                await asyncio.sleep(1)
                writer.write(bytes([byte]))
            await writer.drain()

    async def _http2(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connection = H2Connection(H2Configuration(client_side=False, header_encoding="utf-8"))
        connection.local_settings = Settings(False, {SettingCodes.MAX_CONCURRENT_STREAMS: 1000})
        connection.initiate_connection()
        requests: dict[int, Request] = {}

        async def respond(stream: int, request: Request) -> None:
            response = await self._respond(request)
            # The client may have given up.
            with suppress(ProtocolError):
                status = (":status", str(response.status))
                connection.send_headers(stream, [status, *response.headers.items()])
                connection.send_data(stream, response.body, end_stream=True)
                writer.write(connection.data_to_send())

        while data := await reader.read(1 << 16):
            for event in connection.receive_data(data):
                if isinstance(event, RequestReceived):
                    headers = {str(name): str(value) for name, value in event.headers}
                    method, target = headers[":method"], headers[":path"]
                    requests[event.stream_id] = Request(method, target, headers, b"", writer)
                elif isinstance(event, DataReceived):
                    requests[event.stream_id].body += event.data
                    size = event.flow_controlled_length
                    connection.acknowledge_received_data(size, event.stream_id)
                elif isinstance(event, StreamEnded):
                    self._spawn(respond(event.stream_id, requests.pop(event.stream_id)))
            writer.write(connection.data_to_send())


class Gate:
    """Blocks a mock's responses while closed."""

    def __init__(self) -> None:
        self.is_closed = False
        #: The number of requests that arrived while the gate was closed.
        self.held = 0

    async def wait_open(self) -> None:
        """Waits until the gate is open."""
        self.held += self.is_closed
        while self.is_closed:  # noqa: ASYNC110 - another thread opens it
            await asyncio.sleep(0.05)


class Proxy(Server):
    """An HTTP proxy that tunnels only to these mocks."""

    def __init__(self, *mocks: Server) -> None:
        super().__init__()
        self._ports = {f"{HOST}:{mock.port}": mock.port for mock in mocks}
        self.tunnels: list[int] = []

    async def http1(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Takes one `CONNECT`."""

        async def copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
            try:
                while data := await source.read(1 << 16):
                    sink.write(data)
            finally:
                sink.close()

        (_, target, _), _, _ = await _read(reader)
        self.tunnels.append(self._ports[target])
        upstream_reader, upstream_writer = await asyncio.open_connection(HOST, self._ports[target])
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        await asyncio.gather(copy(reader, upstream_writer), copy(upstream_reader, writer))


class Connections:
    """An HTTP connection pool that can make thousands of requests a second."""

    def __init__(self) -> None:
        self._idle: dict[int, list[tuple[asyncio.StreamReader, asyncio.StreamWriter]]] = {}

    async def post(
        self, port: int, target: str, body: bytes, headers: dict[str, str], seconds: float = 5
    ) -> Response:
        """The response; its status is 0 if none came in time."""
        idle = self._idle.setdefault(port, [])
        writer = None
        try:
            reader, writer = idle.pop() if idle else await asyncio.open_connection(HOST, port)
            writer.write(_encode(f"POST {target} HTTP/1.1", {"host": HOST, **headers}, body))
            first, headers, body = await asyncio.wait_for(_read(reader), seconds)
        except (OSError, EOFError, asyncio.TimeoutError):
            if writer:
                writer.close()
            self._close(port)
            return Response(0)
        self._idle.setdefault(port, []).append((reader, writer))
        return Response(int(first[1]), body, headers)

    def _close(self, port: int) -> None:
        for _, writer in self._idle.pop(port, []):
            writer.close()

    def close(self) -> None:
        """Closes the idle connections."""
        for port in list(self._idle):
            self._close(port)


async def wait_until(moment: float) -> None:
    """Sleeps until this time of the monotonic clock."""
    await asyncio.sleep(max(0, moment - time.monotonic()))
