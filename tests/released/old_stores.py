"""Upgrades stores of release ede8f65, which keeps large values in blob files. Needs root.

- aged: hundreds of checkpoints, on a disk that is 75 % full.
- full-disk: after a deletion, the old build fills its disk at every start.
- open-files: after a deletion, the old build runs out of open files at every start.

The new build is killed during the migration. It must never stop by itself, must keep every
message, and must return the deleted space. Nodes have 256 open files, and disks in memory.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import sys
import time
import traceback
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from random import Random

from harness.disks import MIB, allocated, copy, disk_usage_ratio, files, resize, scratch
from harness.ledger import LARGE_BYTES, Ledger, create_group
from harness.nodes import SMALL_MEMORY, Cluster, Node, Stopped
from launcher import NETWORK_ERRORS, until

CASES = ["aged", "full-disk", "open-files"]
#: Above the nodes' open file limit.
CHECKPOINTS = 320
#: How long a migration, a crash or the return of space may take.
STEP_TIMEOUT_S = 600
SMALL_BYTES = 300


def blobs(node: Node) -> set[Path]:
    """The files that the migration has yet to remove."""
    return {path for path in files(node.engine) if path.parent.name == "blobs"}


def age_store(cluster: Cluster, ledger: Ledger, checkpoints: int, size: float) -> None:
    """Spreads about this many bytes over all groups, and over checkpoints at every node."""
    api, bytes_per_group = cluster.nodes[0].api, int(size / checkpoints / len(ledger.groups))
    for _ in range(checkpoints):
        for remaining in range(bytes_per_group, 0, -LARGE_BYTES):
            ledger.send_to_all(api, min(remaining, LARGE_BYTES))
        for node in cluster.nodes:
            node.checkpoint()


def shrink_disk(node: Node, share: float) -> None:
    """Shrinks the disk to this usage, excluding recycled log segments, which are easily freed."""
    log = node.data / "shards/0/log"
    # A restart purges the log at once.
    node.stop()
    node.start()
    node.wait()
    until("the log is purged", lambda: len(list(log.glob("*.log"))) <= 2, STEP_TIMEOUT_S)
    node.stop()
    for segment in log.glob("*.old"):
        segment.unlink()
    node.start()
    node.wait()
    resize(node.data, share)


def enter_crash_loop(node: Node, ledger: Ledger, cause: str) -> None:
    """Deletes a group. The node must stop for this cause, and again after a restart."""
    # Not in the ledger, since the last send's outcome is unknown.
    path = f"/v1/conversations/{create_group(node.api, ['ann'])}/messages"
    ledger.delete_oldest(node.api)

    def has_stopped() -> bool:
        message = {"sender": "ann", "body": "hi", "client_id": str(time.time_ns())}
        try:
            node.wait()
            with suppress(*NETWORK_ERRORS):
                node.api.request_once("POST", path, json.dumps(message).encode())
            node.checkpoint()
        except Stopped:
            return True
        time.sleep(0.5)
        return False

    for attempt in range(2):
        if attempt:
            node.start()
        until("the old build stops", has_stopped, STEP_TIMEOUT_S)
        until(f"it reports: {cause}", lambda: cause in node.output())
        node.kill()
        print(f"  the old build stopped at {disk_usage_ratio(node.data):.0%}: {cause}", flush=True)


def prepare(case: str, cluster: Cluster, disk_bytes: int, cache_dir: Path) -> None:
    """Has the old build write a case's data directories, and copies them to `cache_dir`."""
    cluster.start_upgraded()
    node, ledger = cluster.nodes[0], Ledger()
    for _ in range(2 if case == "open-files" else 5):
        ledger.create(node.api)
    if case == "aged":
        age_store(cluster, ledger, CHECKPOINTS, disk_bytes * 0.7)
        shrink_disk(node, 0.75)
    elif case == "full-disk":
        age_store(cluster, ledger, 20, disk_bytes * 0.6)
        shrink_disk(node, 0.7)
        enter_crash_loop(node, ledger, "No space left")
    else:
        age_store(cluster, ledger, CHECKPOINTS, disk_bytes * 0.1)
        enter_crash_loop(node, ledger, "Too many open files")
    cluster.kill()
    shutil.rmtree(cache_dir, ignore_errors=True)
    for member in cluster.nodes:
        copy(member.data, cache_dir / member.data.name)
    state = {
        "ledger": asdict(ledger),
        "fullness": [disk_usage_ratio(it.data) for it in cluster.nodes],
    }
    (cache_dir / "state.json").write_text(json.dumps(state))


def send_until(what: str, node: Node, ledger: Ledger, is_done: Callable[[], bool]) -> None:
    """Sends a few short messages each second, and forces no checkpoint."""
    started, peak = time.monotonic(), disk_usage_ratio(node.data)
    while not is_done():
        assert time.monotonic() < started + STEP_TIMEOUT_S, f"not within {STEP_TIMEOUT_S} s: {what}"
        ledger.send_to_all(node.api, SMALL_BYTES)
        for _ in range(20):
            time.sleep(0.05)
            peak = max(peak, disk_usage_ratio(node.data))
    print(f"  {what} after {time.monotonic() - started:.0f} s; disk peak {peak:.0%}", flush=True)


def migrate(cluster: Cluster, ledger: Ledger, options: argparse.Namespace) -> None:
    """Runs the new build on a lone node."""
    (node,), rng = cluster.nodes, Random(options.seed)  # noqa: S311
    remaining: list[int] = []
    node.binary, total = options.new.resolve(), len(blobs(node))
    while len(remaining) < options.kills and (before := len(blobs(node))):
        node.start()
        # Some kills hit the start. The others come sooner if the migration is fast.
        end = time.monotonic() + rng.uniform(0, 8 if len(remaining) % 3 else 0.5)
        kill_threshold = max(0, before - rng.uniform(0, total / options.kills))
        while time.monotonic() < end and len(blobs(node)) > kill_threshold:
            time.sleep(0.02)
        time.sleep(rng.uniform(0, 0.1))
        node.crash()
        remaining.append(len(blobs(node)))
    print(f"  blob files at the kills: {remaining}", flush=True)
    assert any(remaining) or not options.kills, "no kill came during the migration; raise --mib"
    cluster.start_upgraded()
    send_until("migrated", node, ledger, lambda: not blobs(node))
    if not ledger.deleted_bytes:
        ledger.verify(node.api)
        ledger.delete_oldest(node.api)

    def is_space_reclaimed() -> bool:
        return allocated(node.engine) < ledger.live_bytes() * 1.02 + ledger.deleted_bytes / 3

    send_until("the deleted space is back", node, ledger, is_space_reclaimed)
    node.crash()
    cluster.start()
    verify(cluster, ledger, "after the migration")


def verify(cluster: Cluster, ledger: Ledger, when: str) -> None:
    """Checks every node's messages, store and digest."""
    for node in cluster.nodes:
        count = ledger.verify(node.api)
        node.assert_consistent()
    cluster.assert_equal_states()
    print(f"  {when}: all {count} messages; {describe(cluster.nodes[0])}", flush=True)


def describe(node: Node) -> str:
    """The size of a node's store."""
    store = f"{allocated(node.engine) // MIB} MiB in {len(files(node.engine))} files"
    return f"{store}, disk {disk_usage_ratio(node.data):.0%} full"


def check(case: str, folder: Path, options: argparse.Namespace) -> None:
    """Prepares a case unless it was kept, and runs it on a copy."""
    cache_dir, disk_bytes = (options.keep or folder) / f"{case}-{options.mib}", options.mib * MIB
    # A lone node has little log to purge for space.
    settings = ["--log-keep-entries=10", SMALL_MEMORY]
    settings += ["--peer-latency", options.latency] if options.latency else []
    if not (cache_dir / "state.json").exists():
        with Cluster(options.old, folder / "old", 1, *settings).running(2 * disk_bytes) as old:
            prepare(case, old, disk_bytes, cache_dir)
    if options.prepare_only:
        return
    state = json.loads((cache_dir / "state.json").read_text())
    with Cluster(options.old, folder / "new", 1, *settings).running(2 * disk_bytes) as cluster:
        cluster.configure()
        for node, share in zip(cluster.nodes, state["fullness"], strict=True):
            copy(cache_dir / node.data.name, node.data)
            resize(node.data, share)
        assert blobs(cluster.nodes[0]), "the old build has written no blob files"
        print(f"  before: {describe(cluster.nodes[0])}", flush=True)
        migrate(cluster, Ledger(**state["ledger"]), options)


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=Path, help="the program of release ede8f65")
    parser.add_argument("new", type=Path)
    parser.add_argument("--cases", nargs="+", choices=CASES, default=CASES)
    parser.add_argument("--mib", type=int, default=512, help="roughly, of a nearly full disk")
    parser.add_argument("--kills", type=int, default=8, help="during each migration, at most")
    parser.add_argument("--seed", type=int, default=os.environ.get("ROOST_TEST_SEED", "1"))
    parser.add_argument("--keep", type=Path, help="a folder that keeps the old stores for reuse")
    parser.add_argument("--prepare-only", action="store_true", help="do not run the new build")
    parser.add_argument("--latency", help="that the nodes expect, on an overloaded machine")
    options, failed = parser.parse_args(), []
    for case in options.cases:
        print(case, flush=True)
        try:
            with scratch() as folder:
                check(case, folder, options)
        except (AssertionError, TimeoutError):
            traceback.print_exc()
            failed.append(case)
    sys.exit(f"failed: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
