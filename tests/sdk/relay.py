"""A TCP and UDP (QUIC) relay that limits the bandwidth in each direction."""

from __future__ import annotations

import asyncio
import math
import socket
import time
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any

from wire import HOST, TcpProxy

# The packets and buffers of a real link, not those of loopback.
PACKET_BYTES = 1_400
BUFFER_BYTES = 8_192
# A datagram that would wait longer is dropped.
QUEUE_S = 2.0


class Direction:
    """The rate limiter for one direction, shared by all of a device's connections."""

    def __init__(self) -> None:
        self.bytes_per_s = math.inf
        self._free_at = 0.0

    def backlog_s(self) -> float:
        """How long a packet would wait for its turn."""
        return max(0.0, self._free_at - time.monotonic())

    def reserve(self, size: int) -> float:
        """Queues a packet; returns the seconds until it has arrived."""
        delay = self.backlog_s() + size / self.bytes_per_s
        self._free_at = time.monotonic() + delay
        return delay


class Relay(TcpProxy):
    """Listens on TCP and UDP for each node."""

    def __init__(self, nodes: list[str]) -> None:
        super().__init__()
        # Where new connections lead, and at which of the addresses each one came in.
        self.nodes = nodes
        self.connected_nodes: list[int] = []
        # Set these to act like TLS, which yields only whole records, or like a proxy.
        self.chunk_bytes = PACKET_BYTES
        self.buffer_bytes = BUFFER_BYTES
        self._up, self._down = Direction(), Direction()
        self._loop = asyncio.get_running_loop()
        self._sockets: list[socket.socket] = []
        for number in range(len(nodes)):
            tcp, udp = self._bind()
            self.addresses.append(f"{HOST}:{tcp.getsockname()[1]}")
            self._start(self._accept(number, tcp))
            self._loop.add_reader(udp, self._from_device, number, udp, {})

    def limit(self, kbit_per_s: float) -> None:
        """Sets the rate of both directions."""
        self._up.bytes_per_s = self._down.bytes_per_s = kbit_per_s * 125

    async def close(self) -> None:
        """Closes the relay's sockets."""
        await super().close()
        for sock in self._sockets:
            if sock.fileno() >= 0:
                self._loop.remove_reader(sock)
                sock.close()

    def _start(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def _socket(self, kind: socket.SocketKind) -> socket.socket:
        sock = socket.socket(type=kind)
        sock.setblocking(False)
        if kind == socket.SOCK_STREAM:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, PACKET_BYTES)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, self.buffer_bytes)
        self._sockets.append(sock)
        return sock

    def _bind(self) -> tuple[socket.socket, socket.socket]:
        while True:
            tcp, udp = self._socket(socket.SOCK_STREAM), self._socket(socket.SOCK_DGRAM)
            tcp.bind((HOST, 0))
            with suppress(OSError):
                udp.bind(tcp.getsockname())
                tcp.listen()
                return tcp, udp

    def _record_connection(self, number: int) -> tuple[str, int]:
        self.connected_nodes.append(number)
        host, port = self.nodes[number].split(":")
        return host, int(port)

    async def _accept(self, number: int, listener: socket.socket) -> None:
        while True:
            device, _ = await self._loop.sock_accept(listener)
            self._start(self._connection(device, self._record_connection(number)))

    async def _connection(self, device: socket.socket, address: tuple[str, int]) -> None:
        with device, self._socket(socket.SOCK_STREAM) as node, suppress(OSError):
            await self._loop.sock_connect(node, address)
            await asyncio.gather(
                self._throttle(device, node, self._up), self._throttle(node, device, self._down)
            )

    async def _throttle(
        self, source: socket.socket, sink: socket.socket, direction: Direction
    ) -> None:
        with suppress(OSError):
            while data := await self._loop.sock_recv(source, self.chunk_bytes):
                await self._network_up.wait()
                for at in range(0, len(data), PACKET_BYTES):
                    await asyncio.sleep(direction.reserve(min(PACKET_BYTES, len(data) - at)))
                await self._loop.sock_sendall(sink, data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_WR)

    def _from_device(
        self, number: int, udp: socket.socket, upstreams: dict[Any, socket.socket]
    ) -> None:
        data, device = udp.recvfrom(65_536)
        if device not in upstreams:
            node = upstreams[device] = self._socket(socket.SOCK_DGRAM)
            node.connect(self._record_connection(number))
            self._loop.add_reader(node, self._from_node, node, udp, device)
        self._queue(self._up, data, upstreams[device], upstreams[device].getpeername())

    def _from_node(self, node: socket.socket, udp: socket.socket, device: Any) -> None:
        with suppress(OSError):
            self._queue(self._down, node.recv(65_536), udp, device)

    def _queue(self, direction: Direction, data: bytes, sink: socket.socket, to: Any) -> None:
        def send() -> None:
            with suppress(OSError):
                sink.sendto(data, to)

        if self._network_up.is_set() and direction.backlog_s() < QUEUE_S:
            self._loop.call_later(direction.reserve(len(data)), send)
