"""Starts the new build on three stopped nodes of a release, whose checkpoints differ.

Each node replays another part of the old log, so their digests agree only if every old entry
keeps its meaning. In the second case one node stays down, and the others must serve without it.
"""

from __future__ import annotations

import argparse
from pathlib import Path

from harness.disks import scratch
from harness.ledger import Ledger
from harness.nodes import Cluster, Node

#: The oldest state machine version under which the new build serves.
FLOOR = 21
BODY_BYTES = 300
ROUNDS = 20


def send_some(node: Node, ledger: Ledger) -> None:
    """Adds a group, and sends to all groups."""
    ledger.create(node.api)
    for _ in range(ROUNDS):
        ledger.send_to_all(node.api, BODY_BYTES)


def run_old_build(cluster: Cluster, ledger: Ledger) -> None:
    """Leaves an early checkpoint, a late one and none, since only a clean stop writes one."""
    early, late, _ = cluster.nodes
    cluster.start()
    send_some(late, ledger)
    early.stop()
    cluster.start()
    send_some(late, ledger)
    ledger.delete_oldest(late.api)
    send_some(early, ledger)
    late.stop()
    cluster.kill()


def check(old: Path, new: Path, engine: str, *, is_one_missing: bool) -> int:
    """Runs one case, and returns the number of messages."""
    ledger = Ledger()
    with scratch() as folder, Cluster(old, folder, 3, f"--engine={engine}").running() as cluster:
        run_old_build(cluster, ledger)
        for node in cluster.nodes:
            node.binary = new
        if is_one_missing:
            running = cluster.nodes[1:]
            for node in running:
                node.start()
            for node in running:
                node.wait()
            send_some(running[0], ledger)
            assert running[0].status()["rules"] == FLOOR, "a later version waits for every voter"
        cluster.start_upgraded()
        send_some(cluster.nodes[0], ledger)
        cluster.assert_equal_states()
        for node in cluster.nodes:
            node.assert_consistent()
        return min(ledger.verify(node.api) for node in cluster.nodes)


def main() -> None:
    """Runs both cases on both engines."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=Path, help="the program of a release")
    parser.add_argument("new", type=Path)
    options = parser.parse_args()
    old, new = options.old.resolve(), options.new.resolve()
    for engine in ("fjall", "sled"):
        for is_one_missing in (False, True):
            count = check(old, new, engine, is_one_missing=is_one_missing)
            nodes = "two nodes first" if is_one_missing else "three nodes"
            print(f"{engine}, {nodes}: all {count} messages", flush=True)


if __name__ == "__main__":
    main()
