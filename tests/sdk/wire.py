"""The network between one device and the nodes, which a script can take away.

While it is gone nothing is refused and nothing closed: what is sent is held back, as by a laptop's
dead Wi-Fi, and goes its way when the network is back.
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


class Wire:
    """Listens once for each node, and passes on what comes."""

    def __init__(self) -> None:
        self.addresses: list[str] = []
        # Which node was connected to last.
        self.newest = 0
        # The sockets opened since the network last changed.
        self.attempts = 0
        # The bytes that reached the device, and the count at which they are held back.
        self.received = 0
        self.allowed = math.inf
        self.bytes_per_s = math.inf
        self._servers: list[asyncio.Server] = []
        self._there = asyncio.Event()
        self._there.set()
        self._streams: set[asyncio.StreamWriter] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    @classmethod
    async def to(cls, nodes: list[str]) -> Wire:
        """A wire with one end here for each node."""
        self = cls()
        for node in nodes:
            port = free_port()
            self._servers.append(
                await asyncio.start_server(self._join(len(self.addresses), node), HOST, port)
            )
            self.addresses.append(f"{HOST}:{port}")
        return self

    @property
    def is_online(self) -> bool:
        """Whether anything gets through."""
        return self._there.is_set()

    def move(self) -> None:
        """Changes to another network: the earlier sockets stay silent for good."""
        self.offline()
        self._there = asyncio.Event()
        self.online()

    def offline(self) -> None:
        """Nothing gets through any more."""
        self._there.clear()
        self.attempts = 0

    def online(self) -> None:
        """All gets through again, also what was held back."""
        self._there.set()

    def cut(self) -> None:
        """Breaks the connections of now; new ones get through."""
        for stream in self._streams:
            stream.transport.abort()

    async def close(self) -> None:
        """Ends it."""
        for server in self._servers:
            server.close()
        self.cut()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _join(self, number: int, node: str) -> Accept:
        async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            task = asyncio.current_task()
            assert task is not None
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
            self.attempts += 1
            there = self._there
            # It is cancelled by `close`; where that is an error, asyncio complains.
            with suppress(OSError, asyncio.CancelledError):
                await there.wait()
                node_reader, node_writer = await asyncio.open_connection(*node.split(":"))
                self._streams |= {writer, node_writer}
                self.newest = number
                await asyncio.gather(
                    self._pass(reader, node_writer, there, down=False),
                    self._pass(node_reader, writer, there, down=True),
                )
                self._streams -= {writer, node_writer}
            writer.transport.abort()

        return accept

    async def _pass(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        there: asyncio.Event,
        *,
        down: bool,
    ) -> None:
        try:
            while data := await reader.read(int(min(CHUNK, self.bytes_per_s / 20))):
                await asyncio.sleep(len(data) / self.bytes_per_s)
                while down and self.received + len(data) > self.allowed:  # noqa: ASYNC110
                    await asyncio.sleep(0.05)
                await there.wait()
                self.received += len(data) * down
                writer.write(data)
                await writer.drain()
            if there is not self._there:
                await there.wait()
        except OSError:
            pass  # broken on one side: it shall be on the other as well
        finally:
            writer.close()
