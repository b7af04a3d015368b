"""Measures search against SQLite FTS5; docs/benchmarks.md has the method. Needs Linux.

The traces, in the format of `roost replay`, are repeated up to --messages. Without any, the text
is generated. The part `index` loads them into one node, and `queries` includes `index`. `delay`
runs on that node if there is one, and on three new nodes. `sends` needs only new nodes.
"""

from __future__ import annotations

import argparse
import gc
import itertools
import json
import time
from collections import defaultdict
from contextlib import closing
from functools import partial
from pathlib import Path
from random import Random
from statistics import median

from harness.benchmark import (
    alternate,
    compare,
    cpu_s,
    figure,
    memory_mib,
    percentile_ms,
    sampling,
    verdict,
)
from harness.nodes import Cluster, Node, new_cluster, until
from harness.wire import Json
from launcher import execute
from search import corpus
from search.fts5 import Fts5, Message
from search.scan import KINDS, quoted, random_terms, unquoted

PARTS = ("index", "queries", "delay", "sends")
USERS = [f"user-{number}" for number in range(100)]
SCOPES = ("a user's conversations", "one conversation", "everything")
MIB = 1 << 20


def wait_idle(node: Node) -> None:
    """Waits until checkpoints, compactions and merges have ended."""

    def is_idle() -> bool:
        before = cpu_s(node)
        time.sleep(1)
        return cpu_s(node) - before < 0.1

    until("the node is idle", is_idle)


def prepare(cluster: Cluster, chats: list[corpus.Chat], messages: int) -> list[corpus.Send]:
    """Creates conversations for this many messages, repeating the chats as needed."""
    repeated = corpus.first(itertools.cycle(chats), messages)
    return corpus.create(cluster, repeated, USERS, Random(1))  # noqa: S311


def fill(cluster: Cluster, chats: list[corpus.Chat], count: int) -> list[Message]:
    """Loads a node, restarts it and reads all history, which also fills the store's caches."""
    node = cluster.nodes[0]
    elapsed = corpus.load(cluster, corpus.tokens_of(cluster, USERS), prepare(cluster, chats, count))
    node.stop()
    node.start()
    node.wait()
    messages = sorted(
        (entry["at_ms"], conversation, entry["seq"], entry["sender"], entry["body"])
        for conversation in node.api.conversations(None)
        for entry in node.api.history(conversation, None)
    )
    assert len(messages) == count
    size = sum(len(message[-1].encode()) for message in messages) / MIB
    print(f"{count:,} messages with {size:.1f} MiB of text, loaded in {elapsed:.0f} s", flush=True)
    return messages


def measure_index(cluster: Cluster, fts5: Fts5) -> None:
    """Turns search on, which builds the index."""
    node = cluster.nodes[0]
    before, started = cpu_s(node), time.monotonic()
    cluster.set_search(enabled=True)
    until("the index is built", lambda: node.index_status()["state"] == "ready")
    elapsed = time.monotonic() - started
    wait_idle(node)
    cpu = cpu_s(node) - before
    ratio = cpu / fts5.build_cpu_s
    value = f"{cpu:.1f} s (ready after {elapsed:.1f} s), FTS5 {fts5.build_cpu_s:.1f} s: {ratio:.2f}"
    verdict("rebuild, CPU time", value, "at most 1.5", met=ratio <= 1.5)
    size = sum(file.stat().st_size for file in node.index.rglob("*") if file.is_file())
    ratio = size / fts5.bytes
    value = f"{size / MIB:.1f} MiB, FTS5 {fts5.bytes / MIB:.1f} MiB: {ratio:.2f}"
    verdict("index size", value, "at most 0.8", met=ratio <= 0.8)


def newest_hits(node: Node, request: Json) -> list[tuple[str, int]]:
    """The newest 20 hits, from as many pages as that takes."""
    hits: list[Json] = []
    page: Json = {"more": True}
    while page["more"] and len(hits) < 20:
        page_request = {
            **request,
            "after": page.get("next"),
            "limit": 20 - len(hits),
            "local": True,
        }
        page = node.api.call("POST", "/v1/search", page_request)
        assert page["complete"]
        hits += page["hits"]
    return [(hit["conversation"], hit["message"]["seq"]) for hit in hits]


def measure_queries(node: Node, fts5: Fts5, messages: list[Message], count: int) -> None:
    """Runs each query once on each system. Its terms are from a message that it can find."""
    rng, times = Random(1), defaultdict[str, list[tuple[float, ...]]](list)  # noqa: S311
    server_seconds, quoted_queries = node.api.metric("roost_search_seconds_sum"), []
    for _, scope, kind in zip(range(count), itertools.cycle(SCOPES), itertools.cycle(KINDS)):
        candidates = (
            (row, random_terms(row[-1], kind, rng)) for row in rng.choices(messages, k=1000)
        )
        if not (found := next((pair for pair in candidates if pair[1]), None)):
            continue  # the traces have no such text
        (_, conversation, _, user, _), terms = found
        filters = {} if scope == SCOPES[2] else {"user": user}
        filters |= {"conversation": conversation} if scope == SCOPES[1] else {}
        started = time.perf_counter()
        expected = fts5.newest(terms, filters)
        fts5_ended = time.perf_counter()
        newest_hits(node, {"text": unquoted(terms), **filters})
        ended, before = time.perf_counter(), server_seconds
        server_seconds = node.api.metric("roost_search_seconds_sum")
        quoted_queries.append(({"text": quoted(terms), **filters}, expected))
        for group in ("all queries", f"in {scope}", kind):
            times[group].append((server_seconds - before, fts5_ended - started, ended - fts5_ended))
    for group in ("all queries", *(f"in {scope}" for scope in SCOPES), *KINDS):
        if times[group]:
            roost, sqlite, over_http = (
                percentile_ms(samples, 95) for samples in zip(*times[group], strict=True)
            )
            value = f"{roost:.2f} ms ({over_http:.2f} over HTTP), FTS5 {sqlite:.2f} ms"
            is_met = roost < 10 or roost <= 2 * sqlite
            verdict(f"p95, {group}", value, "under 10 ms or within 2", met=is_met)
    total = len(times["all queries"])
    matching = sum(newest_hits(node, request) == expected for request, expected in quoted_queries)
    # FTS5's bigram phrases also match across punctuation.
    figure("the same 20 hits as FTS5, with quotes", f"{matching:,} of {total:,} queries")
    assert matching >= 0.98 * total, "the two systems do not answer the same queries"


def bench(binary: Path, cluster: Cluster, *arguments: str) -> Json:
    """The result of `roost bench`, which must have no errors."""
    addresses = ",".join(node.address for node in cluster.nodes)
    target = ["--addr", addresses, "--keys", str(cluster.folder / "keys")]
    done = execute(Path(), binary.resolve(), "bench", "--json", "--warmup=1", *target, *arguments)
    assert done.returncode == 0, done.stderr
    result: Json = json.loads(done.stdout.splitlines()[-1])
    result = result.get("search", result)
    assert result["errors"] == 0, result
    return result


def measure_delay(options: argparse.Namespace, cluster: Cluster, where: str) -> None:
    """The time from a send's acknowledgement until a search finds it."""
    phase = ("--phase", "search", "--messages", "1000", "--readers", "1", "--users", "100")
    seconds = ("--seconds", str(2 * options.seconds))
    result = bench(options.binary, cluster, *phase, *seconds, "--rate", str(options.rate))
    p50, p99 = (result["searchable_after"][name] / 1e6 for name in ("p50_us", "p99_us"))
    value = f"p50 {p50:.2f} s, p99 {p99:.2f} s, of {result['searchable_after']['count']} probes"
    name = f"searchable after, at {options.rate:,} sends/s, {where}"
    verdict(name, value, "p99 at most 2 s", met=p99 <= 2)


def measure_loaded(options: argparse.Namespace, chats: list[corpus.Chat]) -> None:
    """Runs the benchmarks that need one node loaded with all messages."""
    with new_cluster(options.binary, 1) as cluster:
        node, messages = cluster.nodes[0], fill(cluster, chats, options.messages)
        members = [(user, group) for user in USERS for group in node.api.conversations(user)]
        with closing(Fts5(cluster.folder, messages, members)) as fts5:
            wait_idle(node)
            with sampling(lambda: memory_mib(node, "heap")) as heap:
                measure_index(cluster, fts5)
                assert node.index_status()["messages"] == len(messages)
                if "queries" in options.parts:
                    measure_queries(node, fts5, messages, options.queries)
        extra = max(heap) - heap[0]
        value = f"{extra:.0f} MiB at the peak, {heap[-1] - heap[0]:.0f} at the end"
        verdict(f"heap beyond {heap[0]:.0f} MiB", value, "at most 150 MiB", met=extra <= 150)
        if "delay" in options.parts:
            measure_delay(options, cluster, "on that node")


def saturate(
    options: argparse.Namespace, cluster: Cluster, chats: list[corpus.Chat], *, searches: bool
) -> Json:
    """The figures of one round on one cluster."""

    def catch_up() -> float:
        started = time.monotonic()
        for node in cluster.nodes if searches else ():
            node.wait_indexed()
        return time.monotonic() - started

    if searches:
        cluster.set_search(enabled=True)
    seconds = ("--seconds", str(options.seconds))
    result = bench(options.binary, cluster, "--phase", "send", "--users", "1000", *seconds)
    index_lag_s = catch_up()
    sends = prepare(cluster, chats, round(2 * result["sends_per_s"] * options.seconds))
    rate = len(sends) / corpus.load(cluster, corpus.tokens_of(cluster, USERS), sends)
    heap = max(memory_mib(node, "heap") for node in cluster.nodes)
    rates = {"roost bench": result["sends_per_s"], "pipelined chat": rate}
    return {**rates, "heap": heap, "index_lag_s": max(index_lag_s, catch_up())}


def measure_sends(options: argparse.Namespace, chats: list[corpus.Chat]) -> None:
    """Alternates new clusters with search on, with search off, and of the baseline."""
    systems = {"on": options.binary, "off": options.binary}
    systems |= {"baseline": options.baseline} if options.baseline else {}

    def run(name: str) -> Json:
        with new_cluster(systems[name], 3) as cluster:
            return saturate(options, cluster, chats, searches=name == "on")

    rounds = alternate(options.rounds, {name: partial(run, name) for name in systems})

    def column(key: str) -> dict[str, list[float]]:
        return {name: [result[key] for result in results] for name, results in rounds.items()}

    baseline = "baseline" if options.baseline else "off"
    for load in ("roost bench", "pipelined chat"):
        for name, ratio in compare(f"Sends/s, {load}", column(load), baseline).items():
            if name != baseline:
                minimum, value = 0.7 if name == "on" else 0.98, f"{ratio:.2f} of {baseline}"
                verdict(f"search {name}", value, f"at least {minimum}", met=ratio >= minimum)
    index_lag_s = max(result["index_lag_s"] for result in rounds["on"])
    figure("all indexes complete", f"{index_lag_s:.1f} s after the last send, at most")
    extra = median(column("heap")["on"]) - median(column("heap")["off"])
    verdict("more heap after these sends", f"{extra:.0f} MiB", "at most 150 MiB", met=extra <= 150)


def main() -> None:
    """Runs the chosen parts."""
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("binary", type=Path)
    add("traces", type=Path, nargs="*")
    add("--parts", type=lambda names: names.split(","), default=PARTS, help=",".join(PARTS))
    add("--messages", type=int, default=1_000_000, help="%(default)s by default")
    add("--queries", type=int, default=1050, help="%(default)s by default")
    add("--baseline", type=Path, help="a build without search, for `sends`")
    add("--rounds", type=int, default=3, help="of `sends`; %(default)s by default")
    add("--seconds", type=float, default=5, help="of a load in `sends`, 5; `delay` doubles it")
    add("--rate", type=int, default=1000, help="sends/s in `delay`; %(default)s by default")
    options = parser.parse_args()
    if not set(options.parts) <= set(PARTS):
        parser.error(f"the parts are {', '.join(PARTS)}")
    # A collection among millions of objects would pause the measurements.
    gc.disable()
    rng = Random(1)  # noqa: S311
    chats = [chat for path in options.traces for chat in corpus.read(path, None, rng)]
    chats = chats or corpus.generated(20_000, rng)
    rng.shuffle(chats)

    if {"index", "queries"} & set(options.parts):
        measure_loaded(options, chats)
    if "delay" in options.parts:
        with new_cluster(options.binary, 3) as cluster:
            cluster.set_search(enabled=True)
            measure_delay(options, cluster, "at another of three new nodes")
    if "sends" in options.parts:
        measure_sends(options, chats)


if __name__ == "__main__":
    main()
