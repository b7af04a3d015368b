#!/usr/bin/env python3
"""A chat trace passes between each SDK and the JavaScript one, in both directions, byte for byte.

ROOST_BINARY=target/release/roost tests/sdk/exchange.py kdconv.tsv.gz kotlin dart
"""

from __future__ import annotations

import asyncio
import gzip
import sys
from pathlib import Path

# First, since it makes `cluster` importable.
from run import command_of

# isort: split
from cluster import DEADLINE_S, Cluster
from device import Device, Json
from launcher import Relay
from stored import on_cluster

EDGE_CASES = [
    "😀" * 16_384,
    "汉" * 21_845 + "x",
    "\ufeff👩\u200d👩\u200d👧 e\u0301",
    '\0\r\n\t"\\/\u2028\x7f',
    "null",
]
GROUPS = 32
BATCH = 128


async def transfer(sender: Device, receiver: Device, groups: list[str], texts: list[str]) -> None:
    """Each text arrives once, at the conversation and `seq` that its send returned."""
    receiver.seen.clear()
    sends = (
        sender.call("send", conversation=groups[n % GROUPS], body=text)
        for n, text in enumerate(texts)
    )
    sent = await asyncio.wait_for(asyncio.gather(*sends), DEADLINE_S)

    def arrived(seen: list[Json]) -> list[Json]:
        return [event for event in seen if event.get("sender") == sender.user]

    await receiver.until_seen("all", lambda seen: len(arrived(seen)) >= len(texts), DEADLINE_S)
    found = [
        (event["conversation"], event["seq"], event["body"].encode())
        for event in arrived(receiver.seen)
    ]
    expected = [
        (ok["conversation"], ok["seq"], text.encode()) for ok, text in zip(sent, texts, strict=True)
    ]
    assert sorted(found) == sorted(expected), f"{receiver.user} got other bytes"


async def main(cluster: Cluster, folder: Path) -> None:
    """Tests the adapters in turn."""
    direct = Relay()
    direct.addresses = cluster.addresses
    for number, adapter in enumerate(sys.argv[2:]):
        tested, reference = (
            Device(command_of(name), user, "phone", cluster.token_of(user), direct)
            for name, user in ((adapter, f"ann-{number}"), ("javascript", f"ben-{number}"))
        )
        try:
            await asyncio.gather(tested.start(store=str(folder / tested.user)), reference.start())
            groups = [
                (await tested.call("create", members=[reference.user]))["conversation"]
                for _ in range(GROUPS)
            ]
            for at in range(0, len(trace), BATCH):
                texts = trace[at : at + BATCH]
                await asyncio.gather(
                    transfer(tested, reference, groups, texts),
                    transfer(reference, tested, groups, texts),
                )
        finally:
            await asyncio.gather(tested.close(), reference.close())
        print(f"{adapter}: {len(trace)} messages in each direction", flush=True)


if __name__ == "__main__":
    with gzip.open(sys.argv[1], "rt", encoding="utf-8", newline="\n") as lines:
        trace = EDGE_CASES + [line.removesuffix("\n").split("\t", 4)[4] for line in lines]
    on_cluster(main)
