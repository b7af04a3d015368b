#!/usr/bin/env python3
"""Measures the CPU time of catching up with a store, and fails above twice the Python SDK's.

    ROOST_BINARY=target/release/roost tests/sdk/catch_up.py kotlin dart

Each time is that of a whole process, including its start. The JVM has its default flags.
An adapter listens to the items, or it would skip them, and prints each.
"""

from __future__ import annotations

import argparse
import asyncio
import resource
import shlex
import statistics
import sys
from pathlib import Path

# First, since it makes `cluster` importable.
from run import command_of

# isort: split
from cluster import Cluster
from load import messages, request_many
from stored import Client, on_cluster, running_adapter

GROUPS = 20
PYTHON = """
import asyncio, sys
from roost_im import AsyncClient, MessageItem

async def main(store, token, count, *nodes):
    left = int(count)
    async with AsyncClient(nodes, token=token, store=store) as client:
        async for item in client:
            left -= isinstance(item, MessageItem)
            if not left:
                break

asyncio.run(main(*sys.argv[1:]))
"""


async def catch_up(cluster: Cluster, adapter: str, store: Path, items: int) -> float:
    """The CPU seconds of one process that gets all items."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    if adapter == "python":
        arguments = [str(store), cluster.token_of("reader")(), str(items), *cluster.addresses]
        process = await asyncio.create_subprocess_exec(sys.executable, "-c", PYTHON, *arguments)
        assert await process.wait() == 0
    else:
        async with running_adapter(
            shlex.join(word for word in command_of(adapter) if not word.startswith("-XX"))
        ) as host:
            client = Client(host, cluster.backend, cluster.addresses, store)
            await client.open(listen=True)
            await client.call("sync", timeout_ms=120_000)
            await host.until_seen("all", lambda seen: len(seen) == items, 60)
            assert (
                sum(row["unread"] for row in (await client.call("view"))["conversations"]) == items
            )
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


async def main(cluster: Cluster, folder: Path) -> None:
    """All devices belong to one user, and take turns."""
    created = (
        cluster.backend.act("writer", "create_conversation", kind="group", members=["reader"])
        for _ in range(GROUPS)
    )
    groups = [ok["conversation"] for ok in created]
    times: dict[str, list[float]] = {name: [] for name in ["python", *args.adapters]}
    turns = [(name, folder / f"reader.{n}") for n, name in enumerate([*times] * args.rounds)]
    for name, store in turns:
        # Connect once beforehand, since these SDKs start a new device at the queue's tail.
        if name != "python":
            await catch_up(cluster, name, store, 0)
    sends = messages(groups, args.items // GROUPS + 1)[: args.items]
    await request_many(cluster.addresses[0], cluster.token_of("writer")(), "send", sends)
    for name, store in turns:
        times[name].append(await catch_up(cluster, name, store, args.items))
    ratios = {
        name: statistics.median(times[name]) / statistics.median(times["python"]) for name in times
    }
    for name, ratio in ratios.items():
        print(f"{name}: {[round(s, 2) for s in times[name]]} s, {ratio:.2f} of Python's median")
    assert max(ratios.values()) <= 2
    if {"swift", "kotlin"} <= ratios.keys():
        assert ratios["swift"] <= ratios["kotlin"]


if __name__ == "__main__":
    options = argparse.ArgumentParser(description="Measures the CPU time of catching up.")
    options.add_argument("adapters", nargs="+", help="names, or commands in quotes")
    options.add_argument("--items", type=int, default=100_000)
    options.add_argument("--rounds", type=int, default=3)
    args = options.parse_args()
    on_cluster(main)
