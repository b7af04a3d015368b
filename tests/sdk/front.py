"""A reverse proxy in front of a node, which tells WebSockets from other HTTP requests."""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress

from cluster import HOST

WEBSOCKET = b"GET /v1/ws"


class Front:
    """One address that leads to the node, and perhaps others whose nodes are off."""

    def __init__(self, node: str) -> None:
        self.node = node
        self.addresses: list[str] = []
        #: All that clients sent to the node over HTTP, and how they began at the other addresses.
        self.http = bytearray()
        self.at_dead_nodes: list[bytes] = []
        #: If positive, each request gets 503 with this `Retry-After`, and its time is recorded.
        self.retry_after_s = 0
        self.refused_at: list[float] = []
        #: While this is clear, HTTP requests wait.
        self.passes_http = asyncio.Event()
        self.passes_http.set()
        self._has_websockets = True
        self._websockets: list[asyncio.StreamWriter] = []
        self._writers: list[asyncio.StreamWriter] = []
        self._servers: list[asyncio.Server] = []

    async def start(self, dead_nodes: int) -> None:
        """Listens on all addresses."""
        for serve in [self._serve, *[self._hang_up] * dead_nodes]:
            self._servers.append(await asyncio.start_server(serve, HOST, 0))
            self.addresses.append(f"{HOST}:{self._servers[-1].sockets[0].getsockname()[1]}")

    def allow_websockets(self, *, allowed: bool) -> None:
        """Closes the open WebSockets, and allows or refuses further ones."""
        self._has_websockets = allowed
        while self._websockets:
            self._websockets.pop().close()

    def close(self) -> None:
        """Stops listening, and closes all connections."""
        self.passes_http.set()
        for server in self._servers:
            server.close()
        for writer in self._writers:
            writer.close()

    async def _hang_up(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            self.at_dead_nodes.append(await reader.readline())
        writer.close()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writers.append(writer)
        with suppress(OSError, asyncio.IncompleteReadError):
            head = await reader.readuntil(b"\r\n\r\n")
            if self.retry_after_s:
                self.refused_at.append(time.monotonic())
                writer.write(
                    b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n"
                    b"Connection: close\r\nRetry-After: %d\r\n\r\n" % self.retry_after_s
                )
            elif self._has_websockets or not head.startswith(WEBSOCKET):
                await self._forward(head, reader, writer)
        writer.close()

    async def _forward(
        self, head: bytes, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        is_http = not head.startswith(WEBSOCKET)
        if not is_http:
            self._websockets.append(writer)
        host, port = self.node.split(":")
        node_reader, node_writer = await asyncio.open_connection(host, port)
        self._writers.append(node_writer)

        async def to_node(data: bytes) -> None:
            with suppress(OSError):
                while data:
                    if is_http:
                        self.http += data
                        await self.passes_http.wait()
                    node_writer.write(data)
                    data = await reader.read(1 << 16)
            node_writer.close()

        async def to_client() -> None:
            with suppress(OSError):
                while data := await node_reader.read(1 << 16):
                    writer.write(data)
            writer.close()

        await asyncio.gather(to_node(head), to_client())
