#!/usr/bin/env python3
"""A client that is killed at random points loses no acknowledged item and no accepted send.

    ROOST_BINARY=target/release/roost tests/sdk/kills.py kotlin dart --kills 200

After each kill the store is opened offline, so the server cannot fill in what it lacks.
Some sends have local files. Every other store has a small cache, which a group keeps overflowing,
and a direct conversation with `until_delivered`, which eviction must spare.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import random
from contextlib import suppress
from pathlib import Path

# First, since it makes `cluster` importable.
from stored import SEED, Client, adapter_process, bodies, on_cluster, running_adapter

# isort: split
from cluster import Cluster, eventually
from device import AdapterExited
from launcher import request

from roost_im import MessageItem

KILLS_PER_STORE = 25
CACHE_BYTES = 10_000
NOISE = "x" * 2_000


class Victim:
    """A client that sends and receives, and another process that inspects its store."""

    def __init__(self, client: Client, inspector: Client, rng: random.Random) -> None:
        self.client, self.inspector, self.rng = client, inspector, rng
        self.peer = f"{client.user}-peer"
        self.numbers = itertools.count()
        self.accepted: list[str] = []
        self.acknowledged: set[str] = set()
        self.cursor = 0
        self.group: str | None = None

    async def send(self) -> None:
        """Sends messages until the process is killed."""
        with suppress(AdapterExited):
            while True:
                body = f"out {next(self.numbers)}"
                paths = []
                if self.rng.random() < 0.2:
                    body += " with a file"
                    paths = [self.client.store.with_suffix(".photo")]
                    paths[0].write_text(body * 2_000)
                await self.client.call("accept", to=self.peer, body=body, paths=[*map(str, paths)])
                self.accepted.append(body)
                await asyncio.sleep(self.rng.uniform(0, 0.06))

    async def run_until_killed(self) -> None:
        """One process. One in five is killed while it starts, and the others once connected."""
        client, rng = self.client, self.rng
        await client.host.launch()
        work = asyncio.create_task(client.open())
        if rng.random() < 0.8:
            await work
            await client.call("call", name="ping", fields={})
            work = asyncio.create_task(self.send())
        kill_task = asyncio.create_task(self.kill_after(rng.expovariate(4)))
        while not kill_task.done():
            await client.act(self.peer, "send", to=client.user, body=f"in {next(self.numbers)}")
            if self.group:
                await client.act(self.peer, "send", conversation=self.group, body=NOISE)
            await asyncio.sleep(0.02)
        with suppress(AdapterExited):
            await work

    async def kill_after(self, seconds: float) -> None:
        """Sends SIGKILL to the client after a delay."""
        await asyncio.sleep(seconds)
        await self.client.host.crash()

    async def inspect(self) -> None:
        """Everything acknowledged or accepted is in the store."""
        backend, user = self.client.backend, self.client.user
        [device] = backend.devices(user)
        while self.cursor < device.cursor:
            limit = min(500, device.cursor - self.cursor)
            for item in backend.queue(user, after=self.cursor, limit=limit).items:
                self.cursor = item.seq
                if isinstance(item, MessageItem) and item.message.text != NOISE:
                    self.acknowledged.add(item.message.text)
        await self.inspector.open(offline=True)
        view = await self.inspector.call("view", older=100_000)
        await self.inspector.call("close")
        assert not view.get("loss"), view["loss"]
        stored, unsent = set(bodies(view)), {message["body"] for message in view["outbox"]}
        assert not (lost := self.acknowledged - stored), f"acknowledged, but lost: {lost}"
        assert not (lost := set(self.accepted) - stored - unsent), f"accepted, but lost: {lost}"

    async def run(self, kills: int, *, evicts: bool) -> None:
        """In the end the server has each accepted send once, in order."""
        inspector = self.inspector
        await inspector.open()
        sent = await inspector.call("send", to=self.peer, body="first")
        ref = {"conversation": sent["conversation"]}
        if evicts:
            inspector.options = self.client.options = {"cache_bytes": CACHE_BYTES}
            self.group = (await inspector.call("create", members=[self.peer]))["conversation"]
            await inspector.act(self.peer, "set_retention", **ref, retention="until_delivered")
        await inspector.call("sync")
        await inspector.call("close")
        for _ in range(kills):
            await self.run_until_killed()
            await self.inspect()
        await inspector.open()
        await inspector.call("sync", timeout_ms=100_000)
        await inspector.reopen(offline=True)
        cached = bodies(await inspector.call("view", older=100_000)).count(NOISE)
        assert cached * len(NOISE) <= CACHE_BYTES, f"{cached} messages were not evicted"
        await inspector.reopen()
        await eventually(inspector.compare)
        await inspector.call("close")
        assert not list(inspector.store.parent.glob(f"{inspector.store.name}.files/*")), (
            "staged files were left behind"
        )
        history = await inspector.history(**ref)
        for message in (message for message in history if message["body"].endswith("file")):
            [file] = message["files"]
            path = (
                f"/v1/files/{file['id']}?conversation={sent['conversation']}&seq={message['seq']}"
            )
            content = request(inspector.nodes[0], "GET", path, token=inspector.token)[1]
            assert content.decode() == message["body"] * 2_000, "a file has other content"
        texts = [message["body"] for message in history]
        assert len(set(texts)) == len(texts), "a send was duplicated"
        assert [text for text in texts if text in self.accepted] == self.accepted


async def main(cluster: Cluster, folder: Path) -> None:
    """Tests the adapters in turn."""
    rng = random.Random(SEED)  # noqa: S311 - not used for security
    for number, adapter in enumerate(args.adapters):
        sends = items = 0
        async with running_adapter(adapter) as inspector:
            for done in range(0, args.kills, KILLS_PER_STORE):
                client_args = (
                    cluster.backend,
                    cluster.addresses,
                    folder / f"u{number}-{done}.store",
                )
                victim = Victim(
                    Client(adapter_process(adapter), *client_args),
                    Client(inspector, *client_args),
                    rng,
                )
                await victim.run(
                    min(KILLS_PER_STORE, args.kills - done),
                    evicts=done // KILLS_PER_STORE % 2 == 0,
                )
                sends, items = sends + len(victim.accepted), items + len(victim.acknowledged)
        print(f"{adapter}: {args.kills} kills kept {sends} sends and {items} items", flush=True)


if __name__ == "__main__":
    options = argparse.ArgumentParser(description="Kills clients at random points.")
    options.add_argument("adapters", nargs="+", help="names, or commands in quotes")
    options.add_argument("--kills", type=int, default=200)
    args = options.parse_args()
    on_cluster(main)
