"""Runs three nodes on nearly full disks, with deletions, recalls, eviction and kills. Needs root.

Each node has 256 open files and a file system of its own, in memory. Other files take a fifth,
and large messages keep it about 85 % full, where eviction begins. Backups run, and in each round
a replica joins and a voter is repaired. No node may stop by itself, sends must go on, the checker
must accept what the clients saw, and every large message must stay until it is deleted or evicted.
"""

from __future__ import annotations

import argparse
import math
import os
import shutil
import statistics
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from random import Random

from harness.disks import MIB, disk_usage_ratio, mounted, scratch
from harness.history import Client, History
from harness.ledger import LARGE_BYTES, Ledger, kept_from_ms
from harness.links import JoiningReplica, corrupt_store
from harness.nodes import SMALL_MEMORY, Cluster, Node
from launcher import execute

#: The disk usage above which writes slow down. Eviction begins at 85.5 %.
FULL_RATIO = 0.84
#: The share of each disk that other programs use.
FOREIGN_RATIO = 0.2
#: The share of a disk that is written in a whole run at the slow rate, and at the fast one.
SLOW_WRITE_RATIO, FAST_WRITE_RATIO = 0.3, 3.0
#: The least share of a disk that eviction leaves to messages. sled stores each three times over.
KEPT_RATIO = {"fjall": 0.25, "sled": 0.08}
#: The groups of large messages.
GROUPS = 8
#: The history check interval. A later eviction would mask the loss of old messages.
ROUND_S = 300
#: A client's pause between calls.
THINK_S = 0.4


def keep_log(node: Node, folder: Path) -> None:
    """Directs a node's log to a folder that outlasts the run."""
    node.log = folder / node.log.name
    node.log.unlink(missing_ok=True)


class Soak:
    """The state and steps of one soak test run."""

    def __init__(self, cluster: Cluster, options: argparse.Namespace) -> None:
        self.cluster, self.options = cluster, options
        self.rng = Random(options.seed)  # noqa: S311
        self.history, self.ledger, self.api = History(), Ledger(), cluster.nodes[0].connect()
        self.clients = [Client(cluster, self.history, number, options.seed) for number in (1, 2)]
        self.counts = Counter(
            {"kills": 0, "large deletions": 0, "evictions": 0, "joins": 0, "repairs": 0}
        )
        self.eviction_cutoff_ms, self.is_deletion_due = 0, True
        #: Held for a kill, and for a large deletion, which cannot be retried.
        self.kill_lock = threading.Lock()

    def max_disk_usage(self) -> float:
        """The used share of the fullest disk."""
        return max(disk_usage_ratio(node.data) for node in self.cluster.nodes)

    def fill(self) -> None:
        """Fills the disks at full speed. Clients run too, so some of their messages get evicted."""
        for _ in range(GROUPS):
            self.ledger.create(self.api)
        while self.max_disk_usage() < FULL_RATIO:
            self.ledger.send_to_all(self.api)
            self.rng.choice(self.clients).step()
        self.api.call("PUT", "/v1/disk", {"when_full": "evict"})

    def refill(self) -> float:
        """Writes more, and deletes a group on full disks between evictions. Returns a delay."""
        is_full = self.max_disk_usage() >= FULL_RATIO
        if (cutoff_ms := kept_from_ms(self.api)) > self.eviction_cutoff_ms:
            self.eviction_cutoff_ms = cutoff_ms
            self.counts["evictions"] += 1
        if not is_full:
            self.is_deletion_due = self.counts["large deletions"] <= self.counts["evictions"]
        elif self.is_deletion_due:
            with self.kill_lock:
                self.ledger.delete_oldest(self.api)
            self.ledger.create(self.api)
            self.is_deletion_due = False
            self.counts["large deletions"] += 1
        self.ledger.send_to_all(self.api)
        share = GROUPS * LARGE_BYTES / (self.options.mib * MIB)
        return float(
            self.options.seconds * share / (SLOW_WRITE_RATIO if is_full else FAST_WRITE_RATIO)
        )

    def kill(self) -> None:
        """Kills a node, or sometimes all, and starts it again."""
        nodes = self.cluster.nodes
        with self.kill_lock:
            for node in nodes if self.rng.random() < 0.1 else [self.rng.choice(nodes)]:
                node.crash()
                self.counts["kills"] += 1
            time.sleep(self.rng.uniform(0, 2))
            self.cluster.start()

    def recover(self) -> None:
        """Adds and removes a replica, and repairs a voter. Neither has space for two stores."""
        replica = JoiningReplica(self.cluster, 4 + self.counts["joins"])
        keep_log(replica, self.options.out)
        with mounted(replica.data, self.options.mib * MIB):
            replica.join()
            replica.wait()
            replica.assert_consistent()
            replica.leave()
        with self.kill_lock:
            corrupt_store(node := self.rng.choice(self.cluster.nodes))
            self.cluster.start()
        assert "has been repaired" in node.output()
        # What is left of sled is small, and may be kept.
        (shutil.rmtree if self.options.engine == "sled" else Path.rmdir)(node.data / "quarantine")
        # Otherwise it would refuse a sixth repair in a day.
        (node.data / "repairs.toml").unlink()
        self.counts.update(["joins", "repairs"])

    def run_round(self, seconds: float) -> None:
        """Runs the clients and the faults."""
        ended, samples = threading.Event(), []

        def run_loop(step: Callable[[], float | None]) -> None:
            try:
                while not ended.wait(step() or THINK_S):
                    pass
            finally:
                ended.set()

        def watch() -> None:
            samples.append(self.max_disk_usage())
            for node in self.cluster.nodes:
                node.assert_running()

        steps: list[Callable[[], float | None]] = [watch, self.refill]
        steps += [client.step for client in self.clients]
        end = time.monotonic() + seconds
        with ThreadPoolExecutor(len(steps)) as pool:
            tasks = [pool.submit(run_loop, step) for step in steps]
            try:
                self.recover()
                while (remaining := end - time.monotonic()) > 0:
                    if ended.wait(min(remaining, self.rng.uniform(0, 2 * self.options.kill_every))):
                        break
                    self.kill()
            finally:
                ended.set()
        for task in tasks:
            task.result()
        print(
            f"the fullest disk: {min(samples):.0%} to {max(samples):.0%},",
            f"median {statistics.median(samples):.0%}; so far",
            ", ".join(f"{count} {name}" for name, count in self.counts.items()),
            flush=True,
        )

    def check(self) -> None:
        """Reads everything, and runs the checker on the history so far."""
        self.cluster.assert_equal_states()
        file, length = self.options.out / "history.jsonl", len(self.history.events)
        self.clients[0].read_everything([group for it in self.clients for group in it.groups])
        self.history.write(file, kept_from_ms(self.api))
        # A history may have only one set of final reads.
        del self.history.events[length:]
        verdict = execute(Path.cwd(), self.options.checker.resolve(), file)
        print(verdict.stdout + verdict.stderr, end="", flush=True)
        assert verdict.returncode == 0, f"the checker rejects {file}"


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("checker", type=Path, help="the program roost-checker")
    parser.add_argument("--seconds", type=float, default=1_800, help="after the disks are filled")
    parser.add_argument("--mib", type=int, default=1_024, help="of each disk")
    parser.add_argument("--kill-every", type=float, default=60, help="seconds, on average")
    parser.add_argument("--seed", type=int, default=os.environ.get("ROOST_TEST_SEED", "1"))
    parser.add_argument("--out", type=Path, default="target/soak", help="for the history and logs")
    parser.add_argument("--latency", help="that the nodes expect, on an overloaded machine")
    parser.add_argument("--engine", choices=["fjall", "sled"], default="fjall")
    options = parser.parse_args()
    settings = [f"--engine={options.engine}"]
    settings += ["--peer-latency", options.latency] if options.latency else []
    options.out.mkdir(parents=True, exist_ok=True)
    with (
        scratch() as folder,
        Cluster(options.binary, folder, 3, SMALL_MEMORY, *settings).running(
            options.mib * MIB
        ) as cluster,
        ExitStack() as stack,
    ):
        for node in cluster.nodes:
            keep_log(node, options.out)
            # A file without a name is on the disk, but outside the data directory.
            foreign = stack.enter_context(tempfile.TemporaryFile(dir=node.data))
            os.posix_fallocate(foreign.fileno(), 0, int(FOREIGN_RATIO * options.mib * MIB))
        cluster.start_upgraded()
        soak = Soak(cluster, options)
        soak.fill()
        print(f"filled with {soak.ledger.live_bytes() // MIB} MiB of messages", flush=True)
        first, backups = cluster.nodes[0], folder / "backups"
        first.run("backup", "schedule", f"to={backups}", "every=5m", "log=10s", "keep=1")
        rounds = math.ceil(options.seconds / ROUND_S)
        for _ in range(rounds):
            soak.run_round(options.seconds / rounds)
            soak.check()
        for node in cluster.nodes:
            retained_bytes = soak.ledger.verify(node.api) * LARGE_BYTES
            node.assert_consistent()
        first.run("backup", "schedule", "paused=yes")
        print(first.run("backup", "verify", backups), end="")
        assert retained_bytes > options.mib * MIB * KEPT_RATIO[options.engine], (
            f"eviction has left only {retained_bytes // MIB} MiB"
        )
        assert all(soak.counts.values()), f"not everything happened: {dict(soak.counts)}"
        print(f"no node stopped, and each has all {retained_bytes // MIB} MiB that were to be kept")


if __name__ == "__main__":
    main()
