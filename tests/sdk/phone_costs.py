#!/usr/bin/env python3
"""Measures what a large account costs a phone, and fails above the targets.

    ROOST_BINARY=target/release/roost tests/sdk/phone_costs.py kotlin dart

Messages have 100 bytes. Reads, memory and CPU time are those of the adapter's process, from /proc.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import statistics
import sys
from pathlib import Path

# First, since it makes `cluster` importable.
from stored import bodies, on_cluster

# isort: split
from cluster import Cluster
from rig import Rig, running_rig

#: Each figure and its target.
Figures = dict[str, tuple[float, float]]


async def newest_first(rig: Rig) -> Figures:
    """A direct message behind 20,000 others, at 1 Mbit/s."""
    wire = rig.use_tcp_proxy()
    await rig.begin()
    groups = await rig.groups(1)
    await rig.call("sync")
    await rig.call("close")
    await rig.fill(groups, 20_000)
    await rig.receive("call me")
    wire.received, wire.bytes_per_s = 0, 125_000
    await rig.open()
    await rig.expect_view(lambda view: "call me" in bodies(view), expected=True)
    return {"kB until a new direct message shows": (wire.received / 1_000, 200)}


async def new_device(rig: Rig) -> Figures:
    """300 groups with 100 unread messages each, until the client is quiet for three seconds."""
    wire, before = rig.use_tcp_proxy(), 0
    await rig.fill(await rig.groups(300), 100)
    await rig.open()
    await rig.call("sync")
    while wire.received > before + 1_000:
        before = wire.received
        await asyncio.sleep(3)
    assert (await rig.call("view", timelines=False))["conversations"][0]["unread"] == 100
    return {"kB for a new device": (wire.received / 1_000, 500)}


async def start(rig: Rig) -> Figures:
    """Opening after 5,000 and 50,000 received messages, in a process that has opened a store."""
    rig.use_tcp_proxy()
    groups, reads, memory = await rig.groups(20), [], []
    for rounds in (10, 90):
        await rig.open()
        await rig.call("sync")
        for _ in range(rounds):
            await rig.fill(groups, 25)
            await rig.call("sync")
        await rig.call("close")
        await rig.restart()
        warm = rig.other(f"{rig.user}.warm-{rounds}")
        await warm.open()
        await warm.call("sync")
        await warm.reopen(background=True)
        await warm.call("close")
        before = rig.counter("io", "rchar")
        await rig.open(background=True)
        assert len((await rig.call("view", timelines=False))["conversations"]) == len(groups)
        reads.append(rig.counter("io", "rchar") - before)
        assert reads[-1], "the process read nothing: does a launcher run the adapter as its child?"
        memory.append(rig.counter("status", "VmHWM"))
        await rig.call("close")
    return {
        f"times the start-up reads ({reads} bytes)": (reads[1] / reads[0], 2),
        f"times the peak memory ({memory} KiB)": (memory[1] / memory[0], 2),
    }


async def scrolled_back(rig: Rig) -> Figures:
    """The median of three rounds of 150 messages, each with a `sync`."""
    rig.use_tcp_proxy()
    [group] = await rig.groups(1)
    await rig.fill([group], 3_100)
    costs: dict[int, list[float]] = {0: [], 3_000: []}
    for older in [*costs] * 3:
        await rig.open()
        await rig.call("sync")
        assert len(bodies(await rig.call("view", older=older))) >= older
        before = rig.cpu_ms()
        for _ in range(150):
            await rig.act(rig.peer, "send", conversation=group, body="new")
            await rig.call("sync")
        costs[older].append(round((rig.cpu_ms() - before) / 150, 2))
        await rig.call("close")
    short, long = map(statistics.median, costs.values())
    return {f"times the CPU after scrolling back ({[short, long]} ms)": (long / short, 2)}


async def main(cluster: Cluster, folder: Path) -> None:
    """Each measurement gets its own process and user."""
    measurements = [
        function
        for function in (newest_first, new_device, start, scrolled_back)
        if args.only in function.__name__
    ]
    missed = 0
    for number, (adapter, measure) in enumerate(itertools.product(args.adapters, measurements)):
        async with running_rig(cluster, adapter, folder / str(number) / f"u{number}.store") as rig:
            for what, (figure, target) in (await measure(rig)).items():
                print(f"{adapter}: {figure:.1f} {what}; target {target}", flush=True)
                missed += figure > target
    if missed or not measurements:
        sys.exit(f"{missed} targets missed")


if __name__ == "__main__":
    options = argparse.ArgumentParser(description="Measures what a large account costs a phone.")
    options.add_argument("adapters", nargs="+", help="names, or commands in quotes")
    options.add_argument("--only", default="", help="part of a measurement's name")
    args = options.parse_args()
    on_cluster(main)
