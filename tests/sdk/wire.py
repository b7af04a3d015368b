"""A TCP proxy that simulates the network between one device and the nodes.

While it is offline, no connection is refused or closed. Data is held back, as on a dead Wi-Fi
link, and is delivered when the network returns.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable
from contextlib import suppress

from cluster import free_port

HOST = "127.0.0.1"
CHUNK = 65_536

Accept = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


class TcpProxy:
    """Listens on one port for each node, and forwards its traffic."""

    def __init__(self) -> None:
        self.addresses: list[str] = []
        # Which node was connected to last.
        self.newest = 0
        # The sockets opened since the network last changed.
        self.attempts = 0
        # The bytes that reached the device, and the count at which they are held back.
        self.received = 0
        self.receive_limit = math.inf
        self.bytes_per_s = math.inf
        self._servers: list[asyncio.Server] = []
        self._network_up = asyncio.Event()
        self._network_up.set()
        self._streams: set[asyncio.StreamWriter] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    @classmethod
    async def to(cls, nodes: list[str]) -> TcpProxy:
        """Starts a proxy for these nodes."""
        self = cls()
        for node in nodes:
            port = free_port()
            self._servers.append(
                await asyncio.start_server(self._acceptor(len(self.addresses), node), HOST, port)
            )
            self.addresses.append(f"{HOST}:{port}")
        return self

    @property
    def is_online(self) -> bool:
        """Whether anything gets through."""
        return self._network_up.is_set()

    def switch_network(self) -> None:
        """Changes to another network: the earlier sockets stay silent for good."""
        self.offline()
        self._network_up = asyncio.Event()
        self.online()

    def offline(self) -> None:
        """Holds back all traffic."""
        self._network_up.clear()
        self.attempts = 0

    def online(self) -> None:
        """Resumes forwarding, including the data that was held back."""
        self._network_up.set()

    def cut(self) -> None:
        """Aborts the current connections. New ones still work."""
        for stream in self._streams:
            stream.transport.abort()

    async def close(self) -> None:
        """Stops listening, and closes all connections."""
        for server in self._servers:
            server.close()
        self.cut()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _acceptor(self, number: int, node: str) -> Accept:
        async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            task = asyncio.current_task()
            assert task is not None
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
            self.attempts += 1
            network_up = self._network_up
            # `close` cancels this task, which asyncio would otherwise log as an error.
            with suppress(OSError, asyncio.CancelledError):
                await network_up.wait()
                node_reader, node_writer = await asyncio.open_connection(*node.split(":"))
                self._streams |= {writer, node_writer}
                self.newest = number
                await asyncio.gather(
                    self._forward(reader, node_writer, network_up, down=False),
                    self._forward(node_reader, writer, network_up, down=True),
                )
                self._streams -= {writer, node_writer}
            writer.transport.abort()

        return accept

    async def _forward(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        network_up: asyncio.Event,
        *,
        down: bool,
    ) -> None:
        try:
            while data := await reader.read(int(min(CHUNK, self.bytes_per_s / 20))):
                await asyncio.sleep(len(data) / self.bytes_per_s)
                while down and self.received + len(data) > self.receive_limit:  # noqa: ASYNC110
                    await asyncio.sleep(0.05)
                await network_up.wait()
                self.received += len(data) * down
                writer.write(data)
                await writer.drain()
            if network_up is not self._network_up:
                await network_up.wait()
        except OSError:
            pass  # one side broke, so close the other too
        finally:
            writer.close()
