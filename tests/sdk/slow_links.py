#!/usr/bin/env python3
"""Every SDK makes progress on a slow link. All cases run concurrently, and mostly wait.

ROOST_BINARY=target/release/roost tests/sdk/slow_links.py python javascript
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import sys
import tempfile
import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

# First, since it makes `cluster` importable.
from run import command_of

# isort: split
from cluster import Cluster
from device import Device, Json
from launcher import Relay

# The packets and buffers of a real link, not those of loopback.
PACKET_BYTES = 1_400
BUFFER_BYTES = 8_192
MAX_BODY = 65_536
# The size of an item without its body.
ITEM_BYTES = 200


@dataclass(frozen=True)
class Case:
    """Messages that a device gets as `pushes`, reads as a `page`, or `sends`."""

    kind: str
    count: int
    size: int
    kbit: int = 30
    chunk_bytes: int = PACKET_BYTES
    buffer_bytes: int = BUFFER_BYTES

    def timeout_s(self) -> float:
        """Generous: without progress, no time would be enough."""
        return 90 + 3 * self.count * (self.size + ITEM_BYTES) / (self.kbit * 125)


CASES = {
    "backlog": Case("pushes", 200, 200),
    "longest message in": Case("pushes", 1, MAX_BODY),
    "longest message out": Case("sends", 1, MAX_BODY),
}
LONG_CASES = {
    "backlog at 200 kbit/s": Case("pushes", 300, 4_000, kbit=200),
    "long backlog": Case("pushes", 150, 4_000),
    "backlog in a proxy": Case("pushes", 150, 4_000, buffer_bytes=200_000),
    "backlog in TLS records": Case("pushes", 50, 4_000, chunk_bytes=16_384, buffer_bytes=32_768),
    "longest messages in": Case("pushes", 6, MAX_BODY),
    "longest messages out": Case("sends", 3, MAX_BODY),
    "longest page": Case("page", 15, MAX_BODY),
}


class Trial:
    """One case with one adapter."""

    def __init__(self, cluster: Cluster, adapter: str, case: Case, user: str) -> None:
        self.case, self.backend, self.peer = case, cluster.backend, f"friend-of-{user}"
        self.relay = Relay(
            cluster.addresses, record_bytes=case.chunk_bytes, buffer_bytes=case.buffer_bytes
        )
        self.device = Device(command_of(adapter), user, "phone", cluster.token_of(user), self.relay)
        self.bodies = [f"{number} ".ljust(case.size, "x") for number in range(case.count)]

    async def prepare(self) -> None:
        """Connects at full speed, and begins the conversation."""
        await self.device.start()
        sent = await self.device.call("send", to=self.peer, body="hello")
        self.conversation = sent["conversation"]

    async def pushes(self) -> None:
        """The device was offline, and sends a message while its backlog arrives."""
        self.relay.offline()
        await asyncio.to_thread(self._send_from_peer)
        self.relay.bytes_per_s = self.case.kbit * 125
        self.relay.online()
        # Unlike real TLS records, large chunks hide socket-level progress from the Rust client, so
        # its call might time out while it adapts.
        if self.case.chunk_bytes == PACKET_BYTES:
            await self.device.call("send", to=self.peer, body="back again")
        await self._wait_received()

    async def page(self) -> None:
        """The device reads all messages in one response."""
        await asyncio.to_thread(self._send_from_peer)
        await self._wait_received()
        self.relay.bytes_per_s = self.case.kbit * 125
        page = await self.device.call("history", conversation=self.conversation)
        assert page["count"] == 1 + self.case.count, page

    async def sends(self) -> None:
        """Each message is stored once."""
        self.relay.bytes_per_s = self.case.kbit * 125
        for seq, body in enumerate(self.bodies, start=2):
            sent = await self.device.call("send", to=self.peer, body=body)
            assert sent["seq"] == seq, sent

    def _send_from_peer(self) -> None:
        for body in self.bodies:
            self.backend.send(body, sender=self.peer, to=self.device.user)

    async def _wait_received(self) -> None:
        def bodies(seen: list[Json]) -> list[str]:
            return [event["body"] for event in seen if event.get("sender") == self.peer]

        count, timeout = self.case.count, self.case.timeout_s()
        await self.device.until_seen("all", lambda seen: len(bodies(seen)) >= count, timeout)
        assert bodies(self.device.seen) == self.bodies, "not once each and in order"


async def run_and_report(name: str, trial: Trial, start_slots: asyncio.Semaphore) -> bool:
    """Runs a trial, and prints the outcome."""
    started, outcome = time.monotonic(), "ok"
    try:
        async with start_slots:
            await asyncio.wait_for(trial.prepare(), 60)
        started = time.monotonic()
        trial.relay.attempts = []
        await asyncio.wait_for(getattr(trial, trial.case.kind)(), trial.case.timeout_s())
    except Exception as error:  # noqa: BLE001 - the other cases still run
        outcome = f"FAILED after {len(trial.device.seen)} items: {repr(error)[-200:]}"
    elapsed, reconnects = time.monotonic() - started, len(trial.relay.attempts)
    print(f"{name}: {outcome}, {elapsed:.0f} s, {reconnects} reconnects", flush=True)
    await trial.device.crash()
    await trial.device.close()
    return outcome == "ok"


async def run(cluster: Cluster, adapters: list[str], cases: dict[str, Case]) -> list[bool]:
    """All cases with all adapters."""
    start_slots = asyncio.Semaphore(4)
    trials = [
        run_and_report(
            f"{adapter}: {name}", Trial(cluster, adapter, cases[name], f"ann-{n}"), start_slots
        )
        for n, (name, adapter) in enumerate(itertools.product(cases, adapters))
    ]
    return await asyncio.gather(*trials)


def main() -> int:
    """Runs the trials on a new cluster."""
    options = argparse.ArgumentParser(description="Tests SDKs on slow links.")
    options.add_argument("adapters", nargs="+", help="names, or commands in quotes")
    options.add_argument("--all", action="store_true", help="also the cases that take minutes")
    options.add_argument("--only", default="", help="the cases with this in their names")
    args = options.parse_args()
    available = CASES | LONG_CASES if args.all else CASES
    cases = {name: case for name, case in available.items() if args.only in name}
    with tempfile.TemporaryDirectory() as folder, closing(Cluster(Path(folder))) as cluster:
        results = asyncio.run(run(cluster, args.adapters, cases))
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
