"""The fixture of `cases.py`: a client behind a proxy that counts requests and rewrites frames."""

from __future__ import annotations

import asyncio
import json
import os
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import Any

from cluster import HOST, Cluster, eventually, free_port
from device import Json, Refused
from launcher import Relay
from load import messages, request_many
from stored import Client, adapter_process
from websockets import ConnectionClosed, Subprotocol
from websockets.asyncio.client import connect
from websockets.asyncio.server import ServerConnection, serve


class Rig(Client):
    """A client with its proxy and a peer user. The test case opens it."""

    def __init__(self, cluster: Cluster, adapter: str, store: Path, port: int) -> None:
        host = adapter_process(adapter)
        super().__init__(host, cluster.backend, [f"{HOST}:{port}"], store)
        self.cluster, self.adapter, self.peer = cluster, adapter, f"{self.user}-peer"
        self.pid = 0
        self.wire = Relay()
        self.requests: Counter[str] = Counter()
        #: The frames that the client gets in place of a node's.
        self.rewrite: Callable[[Json], list[Json]] = lambda frame: [frame]

    async def proxy(self, client: ServerConnection) -> None:
        """Serves one connection."""
        async with connect(f"ws://{self.cluster.addresses[0]}/v1/ws", proxy=None) as node:

            async def forward_to_client() -> None:
                with suppress(ConnectionClosed):
                    async for text in node:
                        for frame in self.rewrite(json.loads(text)):
                            await client.send(json.dumps(frame))
                await client.close()

            task = asyncio.create_task(forward_to_client())
            with suppress(ConnectionClosed):
                async for text in client:
                    self.requests.update(json.loads(text).keys())
                    await node.send(text)
            task.cancel()

    async def begin(self, **options: Any) -> str:
        """Opens the client, sends "first" to the peer, and returns that conversation's ID."""
        await self.open(**options)
        sent = await self.call("send", to=self.peer, body="first")
        await self.call("sync")
        return str(sent["conversation"])

    async def receive(self, body: str, **fields: Any) -> Json:
        """The peer sends a message."""
        return await self.act(self.peer, "send", to=self.user, body=body, **fields)

    def use_tcp_proxy(self) -> Relay:
        """Replaces the proxy with a network that also carries HTTP."""
        self.wire = Relay(self.cluster.addresses[:1])
        self.nodes = self.wire.addresses
        return self.wire

    async def groups(self, count: int) -> list[str]:
        """The peer creates groups with the user."""
        fields = [
            {"kind": "group", "name": f"Group {n}", "members": [self.user]} for n in range(count)
        ]
        return [
            response["conversation"]
            for response in await self._request_many("create_conversation", fields)
        ]

    async def fill(self, conversations: list[str], per_conversation: int, size: int = 100) -> None:
        """The peer sends many messages."""
        await self._request_many("send", messages(conversations, per_conversation, size))

    async def _request_many(self, operation: str, requests: list[Json]) -> list[Json]:
        token = self.cluster.token_of(self.peer)()
        return await request_many(self.cluster.addresses[0], token, operation, requests)

    async def restart(self) -> None:
        """Kills the process, and starts another without a client."""
        await self.host.crash()
        self.pid = await self.host.launch()

    def counter(self, file: str, name: str) -> int:
        """Reads one of the process's counters from /proc."""
        return int(Path(f"/proc/{self.pid}/{file}").read_text().split(f"{name}:")[1].split()[0])

    def cpu_ms(self) -> float:
        """The CPU time of the process so far."""
        ticks = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        return 1_000 * sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")

    async def until(self, condition: Callable[[], object]) -> None:
        """Waits for something outside the client."""

        async def check() -> None:
            assert condition()

        await eventually(check)

    async def delete(self, user: str) -> None:
        """Deletes a user, and waits until that is done."""
        self.backend.request("DELETE", f"/v1/users/{user}")
        await self.until(lambda: self.backend.request("GET", f"/v1/users/{user}/deletion")["done"])

    def other(self, name: str) -> Client:
        """Another client in the same process, without the proxy."""
        return Client(self.host, self.backend, self.cluster.addresses, self.store.with_name(name))


@asynccontextmanager
async def running_rig(cluster: Cluster, adapter: str, store: Path) -> AsyncIterator[Rig]:
    """Runs the adapter and the proxy."""
    store.parent.mkdir()
    port = free_port()
    rig = Rig(cluster, adapter, store, port)
    async with serve(rig.proxy, HOST, port, subprotocols=[Subprotocol("roost.v1.json")]):
        rig.pid = await rig.host.launch()
        try:
            yield rig
        finally:
            await rig.host.close()
            rig.wire.close()


@contextmanager
def expect_error(text: str) -> Iterator[None]:
    """Asserts that the SDK raises an error that starts with `text`."""
    try:
        yield
    except Refused as error:
        if f": {text}" not in str(error):
            raise
    else:
        raise AssertionError(f"not refused with {text}")


def errors(view: Json) -> list[str | None]:
    """The error of each outbox entry."""
    return [entry.get("error") for entry in view["outbox"]]
