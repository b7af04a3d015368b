"""Checks that search on three real nodes equals a scan of history, through changes and faults.

Loads the traces, in the format of `roost replay`, and some generated text. After each step it
compares all pages of random queries on every node. ROOST_TEST_SEED seeds all choices.
"""

from __future__ import annotations

import argparse
import os
import shutil
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from random import Random

from harness.nodes import Cluster, Node, new_cluster, until

from search import corpus
from search.changes import Mutator
from search.compare import Comparer
from search.scan import Row, read_history, scan

USERS = [f"user-{number}" for number in range(16)]
#: The users whose views are compared.
READERS = USERS[:3]
#: These are deleted, so they write only in the first part of the corpus.
DELETED_USERS = ["gone-1", "gone-2", "gone-3"]
#: With a short log, a node that was away needs a snapshot.
SETTINGS = ("--log-keep-entries", "20")


class Check:
    """The steps, in the order in which they run."""

    def __init__(
        self, cluster: Cluster, chats: list[corpus.Chat], queries: int, rng: Random
    ) -> None:
        self.cluster, self.queries, self.rng = cluster, queries, rng
        self.tokens = corpus.tokens_of(cluster, USERS + DELETED_USERS)
        self.comparer = Comparer(cluster, self.tokens, rng)
        self.mutator = Mutator(self.comparer, rng, READERS)
        self.changes = max(self.mutator.kinds, queries // 3)
        rng.shuffle(chats)
        # Three eighths are held back, for the steps that need new messages.
        self.reserved_sends = [
            corpus.create(cluster, chats[part::8], USERS, rng) for part in range(3)
        ]
        first = [chat for part in range(3, 8) for chat in chats[part::8]]
        self.initial_sends = corpus.create(cluster, first, USERS + DELETED_USERS, rng)

    def compare(self) -> list[Row]:
        """Compares random queries, without waiting for any index. Returns all history."""
        return self.comparer.views(READERS, self.queries, self.mutator.stale_queries)

    @contextmanager
    def background_load(self) -> Iterator[None]:
        """Sends part of the corpus slowly in the background, and its remainder on exit."""
        sends, stop_sending = self.reserved_sends.pop(), threading.Event()
        batch = len(sends) // 200 + 1

        def trickle() -> None:
            with closing(corpus.Loader(self.cluster, self.tokens)) as loader:
                while sends and not stop_sending.wait(0.05):
                    loader.send(sends[:batch])
                    del sends[:batch]

        with ThreadPoolExecutor() as threads:
            sending = threads.submit(trickle)
            try:
                yield
            finally:
                stop_sending.set()
            sending.result()
        corpus.load(self.cluster, self.tokens, sends)

    def load(self) -> None:
        """Loads messages: half are indexed by the initial build, and half incrementally."""
        half = len(self.initial_sends) // 2
        corpus.load(self.cluster, self.tokens, self.initial_sends[:half])
        self.cluster.set_search(enabled=True)
        corpus.load(self.cluster, self.tokens, self.initial_sends[half:])
        rows = self.mutator.rows = self.compare()
        stored = sorted(row.message["body"] for row in rows)
        assert stored == sorted(fields["body"] for _, fields in self.initial_sends), (
            "history differs"
        )
        self.comparer.with_fts5(rows, self.queries // 2)
        # With a whole corpus, this term has hundreds of result pages.
        common = max((["you"], ["的"]), key=lambda terms: len(scan(rows, terms, {})))
        self.comparer.query(rows, common, {})

    def change(self) -> None:
        """Changes of every kind, while messages arrive."""
        with self.background_load():
            self.mutator.change(self.changes)
            self.mutator.delete_user(DELETED_USERS[0], "remove")
            self.mutator.delete_user(DELETED_USERS[1], "keep")
        self.compare()

    def kill(self) -> None:
        """While messages arrive, one node is killed as it rebuilds its index, and then all."""
        nodes = self.cluster.nodes
        with self.background_load():
            self.mutator.change(self.changes // 4)
            node = self.rng.choice(nodes)
            started = time.monotonic()
            node.api.call("POST", "/v1/search/rebuild")
            until("the index is rebuilt", lambda: node.index_status()["state"] == "ready")
            time_to_build = time.monotonic() - started
            node.api.call("POST", "/v1/search/rebuild")
            time.sleep(time_to_build * self.rng.uniform(0.1, 0.8))
            node.kill()
            self.mutator.change(self.changes // 4)
            self.cluster.start()
            self.mutator.change(self.changes // 4)
            self.cluster.kill()
            self.cluster.start()
        self.compare()

    def damage(self) -> None:
        """One index has a flipped bit, one a truncated manifest, and one is deleted."""
        flipped, truncated, deleted = nodes = self.rng.sample(self.cluster.nodes, 3)
        for node in nodes:
            node.wait_indexed()
        stop(nodes)
        file = max(sorted(flipped.index.glob("*/*")), key=lambda file: file.stat().st_size)
        data = bytearray(file.read_bytes())
        data[self.rng.randrange(len(data))] ^= 1
        file.write_bytes(data)
        os.truncate(truncated.index / "manifest", 30)
        shutil.rmtree(deleted.index)
        self.cluster.start()
        # Before history is read, so that large indexes are still being built.
        self.mutator.change(self.changes // 4)
        self.compare()
        for node in (flipped, truncated):
            assert node.api.metric("roost_search_index_repairs_total") > 0, "undetected corruption"

    def snapshot(self) -> None:
        """A node misses changes and messages, and catches up by a snapshot."""
        lagging, *others = self.rng.sample(self.cluster.nodes, 3)
        lagging.stop()
        last_log_index = max(node.status()["last_log"] for node in others)
        self.mutator.change(self.changes // 2)
        self.mutator.delete_user(DELETED_USERS[2], "remove")
        corpus.load(self.cluster, self.tokens, self.reserved_sends.pop())
        for number in range(50):
            others[0].api.act(USERS[0], "set_profile", name=f"Log entry {number}")
        # A shutdown writes a checkpoint, after which the log is purged.
        stop(others)
        for node in others:
            node.start()
        until(
            "the logs are purged",
            lambda: all(last_purged_index(node) > last_log_index + 1 for node in others),
        )
        self.cluster.start()
        self.compare()

    def restore(self) -> None:
        """A backup is restored beside an index of later changes, and two nodes join."""
        old, backup = self.cluster, self.cluster.folder / "backup"
        old.nodes[0].run("backup", backup)
        backed_up_history, candidate_rows = read_history(old.nodes[0].api, None), self.mutator.rows
        self.mutator.change(self.changes // 2)
        old.nodes[0].stop()
        old.kill()
        self.cluster = Cluster(old.nodes[0].binary, old.folder / "restored", 3, *SETTINGS)
        with self.cluster.running():
            self.cluster.restore(backup, lambda new: shutil.copytree(old.nodes[0].index, new.index))
            self.comparer.cluster, self.mutator.rows = self.cluster, candidate_rows
            assert self.compare() == backed_up_history, "the restored history differs"
            # These reuse sequence numbers that the old index had.
            self.mutator.change(self.changes // 2)
            rows = read_history(self.cluster.nodes[-1].api, None)
            self.comparer.with_fts5(rows, self.queries // 2)


def stop(nodes: list[Node]) -> None:
    """Shuts nodes down, all at once."""
    with ThreadPoolExecutor() as threads:
        list(threads.map(Node.stop, nodes))


def last_purged_index(node: Node) -> int:
    """The index of the last entry purged from a node's log."""
    return int(node.status()["purged"] or 0)


def main() -> None:
    """Runs all steps."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("traces", type=Path, nargs="*")
    parser.add_argument("--messages", type=int, help="from each trace; by default all")
    parser.add_argument("--queries", type=int, default=180, help="after each step; 180 by default")
    options = parser.parse_args()
    seed = int(os.environ.get("ROOST_TEST_SEED", "1"))
    print(f"seed {seed}")
    rng = Random(seed)  # noqa: S311
    chats = corpus.generated(1000 if options.traces else options.messages or 3000, rng)
    chats += [chat for path in options.traces for chat in corpus.read(path, options.messages, rng)]
    print(f"{sum(map(len, chats)):,} messages in {len(chats):,} conversations", flush=True)

    with new_cluster(options.binary, 3, *SETTINGS) as cluster:
        check = Check(cluster, chats, options.queries, rng)
        for step in (
            check.load,
            check.change,
            check.kill,
            check.damage,
            check.snapshot,
            check.restore,
        ):
            started, before = time.monotonic(), check.comparer.counts.copy()
            step()
            added = sorted((check.comparer.counts - before).items())
            counts = ", ".join(f"{count:,} {name}" for name, count in added)
            elapsed = time.monotonic() - started
            print(f"ok: {step.__name__} in {elapsed:.0f} s: {counts}", flush=True)
    print("passed")


if __name__ == "__main__":
    main()
