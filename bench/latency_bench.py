"""Measures sends over delayed links and disks, as multiples of the physical floor.

The floor is one round trip and one sync at the leader, and one more round trip at a follower.
Relays delay the nodes' links, and strace their syncs. `docs/benchmarks.md` has the method.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import json
import random
import shutil
import tempfile
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from time import monotonic

from harness.benchmark import percentile_ms, table_header, table_row
from harness.nodes import Cluster, Node
from launcher import HOST, Relay
from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import ConnectionClosed

#: Sends a second at each node.
RATE = 50
IN_FLIGHT = 4_000
IDS = itertools.count(1)
#: Sends one message, and returns an error code or "".
Send = Callable[[], Awaitable[str]]


class Device:
    """A user's connection, with any number of requests in flight."""

    def __init__(self, socket: ClientConnection) -> None:
        self.socket, self.recipient = socket, f"friend{next(IDS)}"
        self.pending: dict[int, asyncio.Future[str]] = {}
        self.reader_task = asyncio.create_task(self._read())

    async def _read(self) -> None:
        with suppress(ConnectionClosed):
            async for frame in self.socket:
                envelope = json.loads(frame)
                if future := self.pending.pop(envelope.get("id"), None):
                    future.set_result(envelope.get("error", {}).get("code", ""))
        for future in self.pending.values():
            future.set_result("closed")

    async def request(self, operation: str, **fields: object) -> str:
        """Returns the response's error code, or ""."""
        number = next(IDS)
        response = self.pending[number] = asyncio.Future()
        await self.socket.send(json.dumps({"id": number, operation: fields}))
        return await response

    async def send(self, size: int = 200) -> str:
        """Sends a direct message."""
        return await self.request(
            "send", to=self.recipient, client_id=str(next(IDS)), body="x" * size
        )


async def connect_device(node: Node, keys: Path) -> Device:
    """Connects a new user, who has one conversation."""
    token = node.token(f"user{next(IDS)}", "--keys", str(keys))
    user = Device(await connect(f"ws://{node.address}/v1/ws", proxy=None, ping_interval=None))
    error = await user.request("connect", token=token, device={"id": "d", "kind": "app"}, window=0)
    assert not (error := error or await user.send()), error
    return user


async def backend_sender(node: Node, token: str) -> Send:
    """Returns a function that sends 16 kB over HTTP on behalf of a new user."""
    reader, writer = await asyncio.open_connection(HOST, node.port)
    head = f"POST /v1/users/shop{next(IDS)}/requests HTTP/1.1\r\nHost: {HOST}\r\n"
    head += f"Authorization: Bearer {token}\r\nContent-Type: application/json\r\n"

    async def send() -> str:
        message = {"to": "buyer", "client_id": str(next(IDS)), "body": "x" * 16_000}
        body = json.dumps({"send": message})
        writer.write(f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode())
        words = (await reader.readuntil(b"\r\n\r\n")).decode().lower().split()
        await reader.readexactly(int(words[words.index("content-length:") + 1]))
        return "" if words[1] == "200" else words[1]

    return send


class Stats:
    """The latencies of successful sends, and the error codes of failed ones."""

    def __init__(self) -> None:
        self.times: list[float] = []
        self.errors: Counter[str] = Counter()
        self.started = self.ended = monotonic()

    async def time(self, send: Send, due: float) -> None:
        """Times a send from its scheduled start."""
        if error := await send():
            self.errors[error] += 1
            await asyncio.sleep(0.1)
        else:
            self.ended = monotonic()
            self.times.append(self.ended - due)

    def print_row(self, name: str, floor_s: float) -> None:
        """Prints a row of the table."""
        assert self.times, f"{name}: {self.errors}"
        cells = [
            f"{ms:.1f}" + (f" ({ms / 1_000 / floor_s:.2f})" if floor_s else "")
            for ms in (percentile_ms(self.times, 50), percentile_ms(self.times, 99))
        ]
        rate = f"{len(self.times) / (self.ended - self.started):.0f}"
        table_row(name, *cells, rate, str(dict(self.errors) or ""))


async def open_loop(send: Send, seconds: float) -> Stats:
    """Sends at random times, whether or not earlier sends were answered."""
    stats, due, sends = Stats(), monotonic(), []
    while (due := due + random.expovariate(RATE)) < stats.started + seconds:
        # Yielding for overdue sends would allow only one per iteration of a busy event loop.
        if due > monotonic():
            await asyncio.sleep(due - monotonic())
        sends.append(asyncio.create_task(stats.time(send, due)))
    await asyncio.gather(*sends)
    return stats


async def closed_loop(sends: Sequence[Send], seconds: float) -> Stats:
    """Keeps one of each send in flight."""
    stats = Stats()

    async def send_loop(send: Send) -> None:
        while monotonic() < stats.started + seconds:
            await stats.time(send, monotonic())

    await asyncio.gather(*map(send_loop, sends))
    return stats


async def measure(cluster: Cluster, rtt_s: float, sync_s: float, seconds: float) -> None:
    """Prints the table."""
    admin = cluster.token
    leader = cluster.leader(admin)
    nodes = cluster.nodes[leader:] + cluster.nodes[:leader]
    users = [await connect_device(node, cluster.keys) for node in nodes]
    leader_floor, follower_floor = rtt_s + sync_s, 2 * rtt_s + sync_s
    table_header("Sends", "Median, ms (floors)", "p99", "Per second", "Errors")
    (await closed_loop([users[0].send], seconds)).print_row("Alone, at the leader", leader_floor)
    light_traffic = await asyncio.gather(*(open_loop(user.send, seconds) for user in users))
    light_traffic[0].print_row("Light traffic, at the leader", leader_floor)
    light_traffic[1].print_row("Light traffic, at a follower", follower_floor)

    async def measure_under_load(name: str, flood: Sequence[Send]) -> None:
        loads = open_loop(users[1].send, seconds), closed_loop(flood, seconds)
        quiet, heavy = await asyncio.gather(*loads)
        quiet.print_row(f"Beside {name}", follower_floor)
        heavy.print_row("That load", follower_floor)

    load_devices = [await connect_device(nodes[1], cluster.keys) for _ in range(8)]
    await measure_under_load(
        f"{IN_FLIGHT} in flight", [user.send for user in load_devices] * (IN_FLIGHT // 8)
    )
    await measure_under_load("a flood of 200 bytes", [load_devices[0].send] * 1_000)
    await measure_under_load("a flood of 16 kB", [partial(load_devices[0].send, 16_000)] * 1_000)
    await measure_under_load(
        "a backend's flood", [await backend_sender(nodes[1], admin) for _ in range(200)]
    )
    assert cluster.leader(admin) == leader, "the leader changed, so the floors are wrong"


def main() -> None:
    """Starts the relays and three nodes."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--round-trip-ms", type=int, default=100)
    parser.add_argument("--sync-ms", type=int, default=20)
    parser.add_argument("--seconds", type=float, default=5, help="of each load")
    options = parser.parse_args()
    rtt_ms, sync_ms = options.round_trip_ms, options.sync_ms
    if sync_ms and not shutil.which("strace"):
        parser.error("--sync-ms needs strace")
    slow_syncs = ["strace", "-Dfqq", "--seccomp-bpf", "--output=/dev/null"]
    slow_syncs += ["--trace=fsync,fdatasync", f"--inject=fsync,fdatasync:delay_exit={sync_ms}ms"]
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        latency = f"--peer-latency={max(70, rtt_ms + sync_ms)}ms"
        cluster = Cluster(options.binary, Path(folder), 3, latency)
        link = {"delay_s": [rtt_ms / 2_000] * 2, "window": 100_000}
        cluster.configure(lambda peer: Relay([peer], **link).addresses[0] if rtt_ms else peer)
        with cluster.running():
            for node in cluster.nodes:
                node.emulator = slow_syncs if sync_ms else ()
            cluster.start_upgraded()
            asyncio.run(measure(cluster, rtt_ms / 1000, sync_ms / 1000, options.seconds))


if __name__ == "__main__":
    main()
