#!/usr/bin/env python3
"""Every SDK leaves a node that has no leader, tries the others with backoff, and loses no send.

    ROOST_BINARY=target/release/roost tests/sdk/no_leader.py python javascript

Two of three nodes freeze. Until they thaw, all three addresses of each client lead to the third,
so the client meets three nodes that respond and have no leader.
"""

from __future__ import annotations

import asyncio
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

# First, since it makes `cluster` importable.
from run import HERE, command_of

# isort: split
from cluster import Cluster, eventually
from device import Device, Json
from launcher import Relay

from roost_im import Backend

# Well below the minute for which the backends wait on the feed.
FAILOVER_TIMEOUT_S = 25.0
TIMEOUT_S = 60.0
# The outage goes on this long after all have left. Without backoff they would connect hundreds
# of times.
OUTAGE_S = 4.0
MAX_CONNECTIONS = 60
BODIES = ["in flight", "waiting", "during the outage"]


async def python_feed(nodes: list[str], token: str, after: str) -> str:
    """The ID of the next event."""
    with Backend(nodes, token=token) as backend:
        return (await asyncio.to_thread(backend.events, after, wait_s=60)).events[0].id


async def javascript_feed(nodes: list[str], token: str, after: str) -> str:
    """The ID of the next event, from the JavaScript SDK."""
    script = HERE.parent.parent / "sdk" / "js" / "test" / "feed-reader.js"
    process = await asyncio.create_subprocess_exec("node", script, token, after, *nodes, stdout=-1)
    try:
        return (await process.communicate())[0].decode()
    finally:
        if process.returncode is None:
            process.kill()


class Outage:
    """For each adapter a sender and an idle reader, and two backends on the feed."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.relays: dict[str, Relay] = {}
        self.devices: list[Device] = []

    def relay(self, name: str) -> Relay:
        """Three addresses of the first node."""
        return self.relays.setdefault(name, Relay([self.cluster.addresses[0]] * 3))

    async def device(self, adapter: str, user: str) -> Device:
        """A connected device. Its token is fetched now, while there is a leader."""
        token = self.cluster.token_of(user)()
        relay = self.relay(f"{adapter}: {user}")
        device = Device(command_of(adapter), user, "phone", lambda: token, relay)
        self.devices.append(device)
        await asyncio.wait_for(device.start(), TIMEOUT_S)
        return device

    async def until_all(self, what: str, predicate: Callable[[list[int]], bool]) -> None:
        """Waits until every client's connection attempts satisfy `predicate`."""

        def check() -> None:
            late = [name for name, relay in self.relays.items() if not predicate(relay.attempts)]
            assert not late, f"{late} did not {what}"

        await eventually(check, FAILOVER_TIMEOUT_S)

    async def run(self, adapters: list[str]) -> None:
        """Raises if a client stays on the node, retries too fast or loses a message."""
        cluster = self.cluster
        pairs = [
            (await self.device(adapter, f"sender-{n}"), await self.device(adapter, f"idle-{n}"))
            for n, adapter in enumerate(adapters)
        ]
        token, after = cluster.token("shop", "--backend"), cluster.backend.events().next
        feeds = [
            asyncio.create_task(feed(self.relay(feed.__name__).addresses, token, after))
            for feed in (python_feed, javascript_feed)
        ]
        await self.until_all("connect", bool)

        def send(body: str) -> list[asyncio.Task[Json]]:
            calls = (sender.call("send", to=idle.user, body=body) for sender, idle in pairs)
            return list(map(asyncio.create_task, calls))

        with cluster.frozen(1), cluster.frozen(2):
            for relay in self.relays.values():
                relay.attempts = []
            sends = send(BODIES[0]) + send(BODIES[1])
            await self.until_all(
                "try the other nodes", lambda connected_nodes: len(set(connected_nodes)) >= 2
            )
            sends += send(BODIES[2])
            await asyncio.sleep(OUTAGE_S)
            for name, relay in self.relays.items():
                print(f"{name}: {len(relay.attempts)} connections without a leader")
                assert len(relay.attempts) <= MAX_CONNECTIONS, f"{name} does not back off"
                relay.targets = cluster.addresses

        sent = await asyncio.wait_for(asyncio.gather(*sends), TIMEOUT_S)
        assert [message["seq"] for message in sent] == [seq for seq in (1, 2, 3) for _ in pairs], (
            sent
        )
        for _, idle in pairs:
            await idle.until_seen(
                "each once", lambda seen: [message["body"] for message in seen] == BODIES, TIMEOUT_S
            )
        event_ids = await asyncio.wait_for(asyncio.gather(*feeds), TIMEOUT_S)
        assert event_ids == [cluster.backend.events(after, wait_s=10).events[0].id] * 2, event_ids


async def main(adapters: list[str]) -> None:
    """Runs the outage on a new cluster."""
    with tempfile.TemporaryDirectory() as folder:
        outage = Outage(Cluster(Path(folder), long_timeouts=False))
        try:
            await outage.run(adapters)
        finally:
            await asyncio.gather(*(device.crash() for device in outage.devices))
            outage.cluster.close()
    print("passed")


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:]))
