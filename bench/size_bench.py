"""Measures a large store's resource use on a node with 256 MiB of RAM; see docs/benchmarks.md."""

from __future__ import annotations

import argparse
import gzip
import itertools
import json
import shutil
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from random import Random
from typing import NamedTuple

from harness.benchmark import (
    bytes_written,
    cpu_s,
    drop_page_cache,
    figure,
    memory_mib,
    read_bytes,
    sampling,
    wait_for_compaction,
)
from harness.disks import allocated, copy, files, scratch
from harness.ledger import create_group, send
from harness.links import JoiningReplica, corrupt_store
from harness.nodes import SMALL_MEMORY, Cluster, Node
from harness.wire import Json
from launcher import until
from search.corpus import generated

PHASES = ["store", "restart", "writes", "delete", "erase", "recover", "restore", "pace"]
MB = 1e6
#: The maximum number of messages in one import.
IMPORT_MESSAGES = 1_000_000
#: Messages for each user, and for each group of ten, in the whole store.
MESSAGES_PER_USER, MESSAGES_PER_GROUP = 50, 250
SENDS_PER_MINUTE = 300
CONNECTIONS = 16
FILE_BYTES = 2_000_000


class TraceMessage(NamedTuple):
    """A message of a trace."""

    day: str
    minute: str
    sender: str
    text: str


def read_trace(path: Path | None, rng: Random) -> list[TraceMessage]:
    """A trace in the format of `roost replay`, or seven generated messages a minute."""
    if not path:
        return [
            TraceMessage(str(n // 1_000), str(n // 7), f"u{rng.randrange(80)}", text)
            for n, (_, text) in enumerate(itertools.chain(*generated(100_000, rng)))
        ]
    data = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
    rows = (line.decode().split("\t", 4) for line in data.splitlines())
    return [
        TraceMessage(day, at, sender, text)
        for day, at, kind, sender, text in rows
        if kind == "say" and text
    ]


def peak_bytes(folder: Path, work: Callable[[], object]) -> int:
    """The highest sampled disk usage of a folder while `work` runs."""
    with sampling(lambda: allocated(folder)) as sizes:
        work()
    return max(sizes)


def conversation_id(node: Node, key: str) -> str:
    """An imported group's ID."""
    return str(node.api.call("GET", f"/v1/conversations?key={key}")["conversations"][0]["id"])


class Bench:
    """One method per `--phases` value. All but `pace` start from a copy of the loaded store."""

    def __init__(self, options: argparse.Namespace, folder: Path) -> None:
        self.options, self.folder, self.rng = options, folder, Random(1)  # noqa: S311
        self.trace = read_trace(options.trace, self.rng)
        self.texts = itertools.cycle(line.text for line in self.trace)
        self.import_count: int = -(-options.messages // IMPORT_MESSAGES)
        self.messages_per_import: int = options.messages // self.import_count
        source = options.trace.name if options.trace else "generated"
        self.loaded_store: Path = (options.keep or folder) / f"{options.messages}-{source}"
        self.group_ids: dict[str, str] = {}

    @contextmanager
    def node(self, *, is_loaded: bool = True) -> Iterator[Node]:
        """A running node."""
        if is_loaded and not self.loaded_store.exists():
            self.load()
        with Cluster(
            self.options.binary, self.folder / "run", 1, SMALL_MEMORY
        ).running() as cluster:
            (node,), self.cluster = cluster.nodes, cluster
            cluster.configure()
            if is_loaded:
                copy(self.loaded_store, node.data)
            cluster.start_upgraded()
            wait_for_compaction(node, self.options.quiet)
            yield node
        shutil.rmtree(cluster.folder)

    def checkpoint_and_compact(self, node: Node) -> int:
        """Forces a checkpoint, and returns the store's size after the compactions that follow."""
        node.checkpoint()
        return wait_for_compaction(node, self.options.quiet)

    def user(self, part: int, number: int) -> str:
        """A user of one import. The imports' users alternate in key order."""
        users_per_import = self.messages_per_import // MESSAGES_PER_USER
        return f"u{number % users_per_import * self.import_count + part:07}"

    def records(self, part: int) -> Iterator[Json]:
        """An import: 40 % direct messages, 40 % in groups of ten, and 20 % in one large group."""
        plan = [
            (f"d{part}-{n}", [n, n + 7], 20)
            for n in range(self.messages_per_import // MESSAGES_PER_USER)
        ]
        plan += [
            (f"g{part}-{n}", [*range(5 * n, 5 * n + 10)], 100)
            for n in range(self.messages_per_import // MESSAGES_PER_GROUP)
        ]
        plan.append((f"large{part}", [*range(10)], self.messages_per_import // 5))
        for key, numbers, count in plan:
            users = [self.user(part, number) for number in numbers]
            if len(users) == 2:
                yield {"conversation": {"id": key, "kind": "direct", "users": users}}
            else:
                yield {"conversation": {"id": key, "kind": "group"}}
                yield from ({"member": {"conversation": key, "user": user}} for user in users)
            for n in range(count):
                at_ms = 1_600_000_000_000 + n * 70_000 + self.rng.getrandbits(16)
                fields = {"sender": self.rng.choice(users), "body": next(self.texts)}
                yield {"message": {"conversation": key, "id": n + 1, "at_ms": at_ms, **fields}}

    def load(self) -> None:
        """Imports the messages, and keeps the data directory."""
        with self.node(is_loaded=False) as node:
            path = node.data.with_name("import.jsonl")
            for part in range(self.import_count):
                with path.open("w") as file:
                    file.writelines(json.dumps(record) + "\n" for record in self.records(part))
                node.run("import", path, "--rate=0")
            self.checkpoint_and_compact(node)
            figure("import, CPU", cpu_s(node), "s")
            figure("import, peak memory", memory_mib(node, "peak"), "MiB")
            node.stop()
            unfinished = self.loaded_store.with_name(f"{self.loaded_store.name}.tmp")
            shutil.rmtree(unfinished, ignore_errors=True)
            copy(node.data, unfinished)
            unfinished.rename(self.loaded_store)

    def random_group(self, node: Node) -> tuple[str, str]:
        """A group of ten, and one of its members."""
        part, n = (
            self.rng.randrange(self.import_count),
            self.rng.randrange(self.messages_per_import // MESSAGES_PER_GROUP),
        )
        if (key := f"g{part}-{n}") not in self.group_ids:
            self.group_ids[key] = conversation_id(node, key)
        return self.group_ids[key], self.user(part, 5 * n + self.rng.randrange(10))

    def send_traffic(self, node: Node, connections: int = CONNECTIONS) -> None:
        """Sends one checkpoint interval of traffic at five sends a second, without pauses."""
        count = self.options.checkpoint_minutes * SENDS_PER_MINUTE
        sends = [(*self.random_group(node), next(self.texts)) for _ in range(count)]

        def run(worker: int) -> None:
            with closing(node.connect()) as api:
                for arguments in sends[worker::connections]:
                    send(api, *arguments)

        with ThreadPoolExecutor(connections) as pool:
            list(pool.map(run, range(connections)))

    def store(self) -> None:
        """Measures disk size, memory and cold reads."""
        with self.node() as node:
            figure("store", allocated(node.engine) / MB, "MB")
            figure(
                "store, for each message", allocated(node.engine) / self.options.messages, "bytes"
            )
            figure("store, files", len(files(node.engine)))
            figure("log", allocated(node.data / "shards/0/log") / MB, "MB")
            groups = dict(self.random_group(node) for _ in range(500))
            node.stop()
            node.start()
            node.wait()
            drop_page_cache(node)
            cpu, read = cpu_s(node), read_bytes(node)
            for group in groups:
                node.api.call("GET", f"/v1/conversations/{group}/messages?before=60&limit=50")
            figure("cold history page, CPU", (cpu_s(node) - cpu) * 1_000 / len(groups), "ms")
            figure("cold history page, read", (read_bytes(node) - read) / 1_000 / len(groups), "kB")
            time.sleep(5 * self.options.quiet)
            figure("memory, idle", memory_mib(node, "resident"), "MiB")
            node.assert_consistent()
            figure("memory, peak in a check of the store", memory_mib(node, "peak"), "MiB")

    def restart(self) -> None:
        """Measures a restart after a kill just before a checkpoint, the longest log replay."""
        with self.node() as node:
            # One log entry for each send, as at five a second.
            self.send_traffic(node, connections=1)
            status = node.status()
            node.crash()
            node.start()
            node.wait()
            until("the log is replayed", lambda: node.status()["applied"] >= status["applied"])
            figure("restart after a kill, CPU", cpu_s(node), "s")
            figure("restart after a kill, entries", status["applied"] - status["checkpoint"])

    def writes(self) -> None:
        """Measures the storage engine's write volume at five sends a second."""
        minutes = self.options.checkpoint_minutes
        rounds = max(1, round(self.options.hours * 60 / minutes))
        with self.node() as node:
            first = last = bytes_written(node)
            for number in range(1, rounds + 1):
                self.send_traffic(node)
                self.checkpoint_and_compact(node)
                before, last = last, bytes_written(node)
                parts = (f"{name} {(last[name] - before[name]) / MB:.1f} MB" for name in last)
                print(f"  minute {number * minutes}:", ", ".join(parts), flush=True)
            days = rounds * minutes / 1_440
            for name in last:
                figure(f"5 sends/s, {name}", (last[name] - first[name]) / days / 1e9, "GB a day")
            figure("5 sends/s, peak memory", memory_mib(node, "peak"), "MiB")

    def delete(self) -> None:
        """The extra disk space while a fifth of the messages is deleted."""
        with self.node() as node:
            store, before = allocated(node.engine), allocated(node.data)
            remaining = (
                node.status()["counts"]["messages"]
                - (self.messages_per_import // 5 - 1) * self.import_count
            )

            with sampling(lambda: allocated(node.data)) as sizes:
                for part in range(self.import_count):
                    node.api.call(
                        "DELETE", f"/v1/conversations/{conversation_id(node, f'large{part}')}"
                    )
                until(
                    "the deletion", lambda: node.status()["counts"]["messages"] <= remaining, 7_200
                )
                node.checkpoint()
                after = wait_for_compaction(node, 10 * self.options.quiet)

            peak = max(sizes)
            figure("deleting a fifth, extra disk", (peak - before) / MB, "MB")
            figure("deleting a fifth, extra disk", 100 * (peak - before) / store, "% of the store")
            figure("deleting a fifth, freed", 100 - 100 * after / store, "% of the store")

    def erase(self) -> None:
        """Measures what erasure passes write, after each kind of change."""
        with self.node() as node:

            def measure(name: str) -> None:
                store = self.checkpoint_and_compact(node)
                old, cpu, started = set(files(node.engine)), cpu_s(node), time.monotonic()
                node.run("erasure", "now", "--wait")
                seconds = time.monotonic() - started
                new = sum(size for path, size in files(node.engine).items() if path not in old)
                figure(f"erasure {name}, new tables", new / MB, "MB")
                figure(f"erasure {name}, new tables", 100 * new / store, "% of the store")
                figure(f"erasure {name}, CPU", cpu_s(node) - cpu, "s")
                figure(f"erasure {name}, time", seconds, "s")

            measure("after the import")
            measure("without changes")
            for group, user in (self.random_group(node) for _ in range(300)):
                seq = self.rng.randrange(1, 101)
                node.api.act(user, "react", conversation=group, seq=seq, reaction="+1")
            measure("after 300 reactions")
            senders = [self.random_group(node) for _ in range(10)]
            recent = [(it, send(node.api, *it, "a mistake")) for it in senders]
            self.send_traffic(node)
            node.checkpoint()
            for (group, _), sent in recent:
                node.api.call("DELETE", f"/v1/conversations/{group}/messages/{sent['seq']}")
            measure("after 10 recent recalls")

    def recover(self) -> None:
        """Measures a backup, joins with and without disconnects, a catch-up and a repair."""
        with self.node() as node:
            before, backups = allocated(node.data), self.cluster.folder / "backups"
            node.run("backup", "schedule", f"to={backups}")
            peak = peak_bytes(
                node.data, lambda: until("a backup", lambda: [*backups.glob("*.backup")], 7_200)
            )
            figure("backup, extra disk", (peak - before) / MB, "MB")
            node.run("backup", "schedule", "paused=yes")
            shutil.rmtree(backups)
            first = self.join(2, 0)
            first.leave()
            shutil.rmtree(first.data)
            second = self.join(3, first.link.bytes)
            self.measure_catch_up(node, second)
            corrupt_store(second)
            before = allocated(second.data)
            second.settings.append(f"--max-disk={max(512, int(before / 0.85) >> 20)}MiB")
            second.start()
            figure(
                "repair near max_disk, extra disk",
                (peak_bytes(second.data, second.wait) - before) / MB,
                "MB",
            )
            second.kill()

    def join(self, number: int, disconnect_within_bytes: int) -> JoiningReplica:
        """Adds a node, whose link breaks ten times within `disconnect_within_bytes`."""
        replica = JoiningReplica(self.cluster, number)
        replica.link.schedule_disconnects(
            disconnect_within_bytes, 10 if disconnect_within_bytes else 0
        )
        peak = max(peak_bytes(replica.data, replica.join), peak_bytes(replica.data, replica.wait))
        name = f"join with {replica.link.disconnects} lost connections"
        figure(name, replica.link.bytes / MB, "MB")
        figure(f"{name}, extra disk", (peak - allocated(replica.data)) / MB, "MB")
        return replica

    def measure_catch_up(self, node: Node, lagging: JoiningReplica) -> None:
        """Stops a node while the store grows by 5 %."""
        lagging.stop()
        first = last = self.checkpoint_and_compact(node)
        while last < first * 1.05:
            self.send_traffic(node)
            node.checkpoint()
            last = wait_for_compaction(node, 1)
        lagging.link.bytes = 0
        lagging.start()
        lagging.wait()
        figure("absence, growth of the store", (last - first) / MB, "MB")
        figure("absence, transferred", lagging.link.bytes / MB, "MB")

    def restore(self) -> None:
        """Times a restore up to the first send, without files and with files 10 times the store."""
        with self.node() as node:
            backups = [self.cluster.folder / name for name in ("without files", "with files")]
            node.run("backup", backups[0])
            for _ in range(10 * allocated(node.engine) // FILE_BYTES):
                (group, user), content = self.random_group(node), self.rng.randbytes(FILE_BYTES)
                file = node.api.call("POST", f"/v1/files?name=photo&user={user}", content)["file"]
                fields = {"sender": user, "client_id": file["id"], "files": [file["id"]]}
                node.api.call("POST", f"/v1/conversations/{group}/messages", fields)
            node.run("backup", backups[1])
            sender = self.random_group(node)
            for backup in 2 * backups:
                node.kill()
                shutil.rmtree(node.data)
                started = time.monotonic()
                node.run("restore", backup, "--files-later", "--keys", self.cluster.keys)
                node.start()
                send(node.api, *sender, "restored")
                figure(f"restore to the first send, {backup.name}", time.monotonic() - started, "s")

    def pace(self) -> None:
        """Replays the trace's start, one group per day, with checkpoints on the trace's clock."""
        lines, members = self.trace[: self.options.pace_messages], defaultdict(set)
        for line in lines:
            members[line.day].add(line.sender)
        for interval in sorted({1, self.options.checkpoint_minutes}):
            with self.node(is_loaded=False) as node:
                groups = {day: create_group(node.api, sorted(it)) for day, it in members.items()}
                minutes = itertools.groupby(lines, lambda line: (line.day, line.minute))
                for number, (_, minute) in enumerate(minutes, 1):
                    for line in minute:
                        send(node.api, groups[line.day], line.sender, line.text)
                    if number % interval == 0:
                        node.checkpoint()
                name = f"the trace with a checkpoint every {interval} min"
                figure(name, self.checkpoint_and_compact(node) / len(lines), "bytes a message")
                figure(name, len(files(node.engine)), "files")


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--phases", nargs="+", choices=PHASES, default=PHASES)
    parser.add_argument("--messages", type=int, default=1_000_000, help="in the store")
    parser.add_argument("--trace", type=Path, help="by default the text is generated")
    parser.add_argument("--keep", type=Path, help="a folder that keeps the loaded store for reuse")
    parser.add_argument("--hours", type=float, default=24, help="that `writes` plays")
    parser.add_argument("--checkpoint-minutes", type=int, default=60, help="1 for release 0.1.3")
    parser.add_argument("--pace-messages", type=int, default=10_000, help="that `pace` plays")
    parser.add_argument("--quiet", type=float, default=12, help="seconds that show an idle engine")
    options = parser.parse_args()
    if options.messages < 1_000:
        parser.error("--messages must be at least 1000")
    with scratch() as folder:
        bench = Bench(options, folder)
        for phase in options.phases:
            getattr(bench, phase)()


if __name__ == "__main__":
    main()
