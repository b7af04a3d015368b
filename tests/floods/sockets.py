"""Writes to many connections as fast as a node takes it."""

from __future__ import annotations

import re
import selectors
import socket
import ssl
import time
from collections.abc import Callable, Iterator
from contextlib import suppress

from launcher import HOST

#: A successful response of either protocol.
SUCCESS = re.compile(rb'"ok":|HTTP/1.1 2')
#: The bytes of each connection, by its number.
Streams = Callable[[int], Iterator[bytes]]


def negotiate_http2(plain: socket.socket) -> socket.socket:
    """Makes a TLS connection that chooses HTTP/2. One that the node refuses fails when used."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    secure = context.wrap_socket(plain, do_handshake_on_connect=False)
    secure.settimeout(1)
    with suppress(OSError):
        secure.do_handshake()
    secure.setblocking(False)
    return secure


class Connection:
    """One that sends a stream. Every second one never reads."""

    def __init__(self, port: int, number: int, streams: Streams, is_http2: bool) -> None:
        self.number, self.stream, self.rest = number, streams(number), memoryview(b"")
        self.socket = socket.socket()
        self.socket.setblocking(is_http2)
        self.socket.connect_ex((HOST, port))
        if is_http2:
            self.socket = negotiate_http2(self.socket)
        self.events = selectors.EVENT_WRITE | (selectors.EVENT_READ if number % 2 == 0 else 0)

    def write(self) -> bool:
        """Sends the next bytes, and returns whether there may be more."""
        while not self.rest:
            if (chunk := next(self.stream, None)) is None:
                return False
            self.rest = memoryview(chunk)
        self.rest = self.rest[self.socket.send(self.rest) :]
        return True


def flood(
    port: int, count: int, streams: Streams, is_over: Callable[[], bool], is_http2: bool
) -> int:
    """Keeps `count` connections sending, also if they are closed. Returns the successes seen."""
    successes, connections = 0, {}
    with selectors.DefaultSelector() as selector:

        def connect(number: int) -> None:
            connection = connections[number] = Connection(port, number, streams, is_http2)
            selector.register(connection.socket, connection.events, connection)

        for number in range(count):
            connect(number)
        while not is_over():
            for key, events in selector.select(0.05):
                connection: Connection = key.data
                try:
                    with suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
                        if events & selectors.EVENT_READ:
                            if not (received := connection.socket.recv(1 << 18)):
                                raise ConnectionResetError
                            successes += len(SUCCESS.findall(received))
                        if events & selectors.EVENT_WRITE and not connection.write():
                            selector.unregister(connection.socket)
                except OSError:
                    selector.unregister(connection.socket)
                    connection.socket.close()
                    connect(connection.number)
    for connection in connections.values():
        connection.socket.close()
    return successes


def after(seconds: float) -> Callable[[], bool]:
    """A test of whether this time has passed."""
    end = time.monotonic() + seconds
    return lambda: time.monotonic() > end
