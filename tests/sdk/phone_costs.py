#!/usr/bin/env python3
"""Measures what a large account costs a phone, and fails above the targets.

    ROOST_BINARY=target/release/roost tests/sdk/phone_costs.py kotlin dart

Messages have 100 bytes. Reads, memory and CPU time are those of the adapter's process, from /proc.
Two strangers chat meanwhile.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import statistics
import sys
import time
from pathlib import Path

# First, since it makes `cluster` importable.
from stored import bodies, on_cluster

# isort: split
from cluster import HOST, Cluster, free_port
from load import other_traffic
from rig import Rig, running_rig

from roost_im import Backend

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


async def short_connections(rig: Rig) -> Figures:
    """The most of three notifications, and of three returns to the app, with 500 chats."""
    wire = rig.use_tcp_proxy()
    await rig.fill(await rig.groups(450), 1)
    for peer in (f"{rig.peer}-{n}" for n in range(49)):
        await rig.act(peer, "set_profile", name=peer, picture=f"https://example.com/{peer:x<60}")
        await rig.act(peer, "send", to=rig.user, body="hello")
    await rig.begin()
    notifications, returns = [], []
    for _ in range(3):
        await rig.call("background")
        await rig.expect_status("suspended")
        await rig.receive("hello")
        wire.received = 0
        assert await rig.handle_push() == ["hello"]
        notifications.append(wire.received)
        wire.received = 0
        await rig.call("foreground")
        await rig.call("sync")
        returns.append(wire.received)
    return {
        "kB for a notification": (max(notifications) / 1_000, 5),
        "kB for a return to the app": (max(returns) / 1_000, 5),
    }


async def push_delay(rig: Rig) -> Figures:
    """The median of five messages to a phone that has been in the background for 15 s."""
    calls: asyncio.Queue[float] = asyncio.Queue()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        body = await reader.readexactly(int(head.split(b"content-length:")[1].split()[0]))
        if b'"preview"' in body:
            calls.put_nowait(time.monotonic())
        writer.write(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
        writer.close()

    port, delays = free_port(), []
    with Backend(rig.cluster.addresses, token=rig.cluster.admin_token) as admin:
        async with await asyncio.start_server(serve, HOST, port):
            admin.set_webhook("push", f"http://{HOST}:{port}/", kinds=["push", "preview"])
            await rig.begin()
            await rig.call("set_push", token=rig.user, service="test")
            await rig.call("background")
            await asyncio.sleep(15)
            for _ in range(5):
                sent_at = time.monotonic()
                await rig.receive("hello")
                delays.append(await asyncio.wait_for(calls.get(), 30) - sent_at)
                await asyncio.sleep(1)
            admin.remove_webhook("push")
    return {"ms from a send to the push service's call": (1_000 * statistics.median(delays), 500)}


async def long_list(rig: Rig) -> Figures:
    """The median of three rounds of 150 messages, each with a `sync`, after one to warm up."""
    rig.use_tcp_proxy()
    await rig.begin()
    await rig.call("list", name="list", length=50)
    medians = []
    for count in (50, 1_950):
        await rig.fill(await rig.groups(count), 1)
        await rig.call("sync")
        costs = []
        for _ in range(4):
            before = rig.cpu_ms()
            for _ in range(150):
                await rig.receive("new")
                await rig.call("sync")
            costs.append(round((rig.cpu_ms() - before) / 150, 2))
        medians.append(statistics.median(costs[1:]))
    return {
        f"times the CPU with 2,000 conversations ({medians} ms)": (medians[1] / medians[0], 1.5)
    }


async def extension(rig: Rig) -> Figures:
    """What `receive` adds to Swift's peak memory, with 4,000 groups and a waiting video."""
    if rig.adapter != "swift":
        return {}
    rig.use_tcp_proxy()
    await rig.fill(await rig.groups(4_000), 1)
    await rig.begin()
    await rig.reopen(offline=True)
    video = rig.store.with_name("video.mp4")
    video.write_bytes(bytes(20_000_000))
    await rig.call("accept", to=rig.peer, paths=[str(video)])
    warm = rig.other(f"{rig.user}-warm.store")
    await warm.open()
    await warm.call("sync")
    await rig.restart()
    await rig.receive("hello")
    await warm.handle_push()
    before = rig.counter("status", "VmHWM")
    assert await rig.handle_push() == ["hello"]
    return {"MiB for the extension": ((rig.counter("status", "VmHWM") - before) / 1_024, 8)}


async def main(cluster: Cluster, folder: Path) -> None:
    """Each measurement gets its own process and user."""
    functions = [newest_first, new_device, start, scrolled_back]
    functions += [short_connections, push_delay, long_list, extension]
    measurements = [function for function in functions if args.only in function.__name__]
    missed = 0
    for number, (adapter, measure) in enumerate(itertools.product(args.adapters, measurements)):
        async with (
            running_rig(cluster, adapter, folder / str(number) / f"u{number}.store") as rig,
            other_traffic(cluster.addresses[0], cluster.token_of("stranger")()),
        ):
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
