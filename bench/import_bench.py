"""Measures `roost import` on three nodes against its targets.

- CPU: the nodes' time for each message, compared with that of a backend's sends over HTTP.
- Latency: the p99 of live sends while messages are loaded, compared with the p99 before.
- Memory: the tool's peak, also for a larger input that comes through a pipe.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import random
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.benchmark import cpu_s, percentile_ms, verdict
from harness.nodes import Cluster, new_cluster
from harness.wire import Json

LIVE_PER_S = 200
BACKEND_CONNECTIONS = 32


def body(n: int) -> str:
    """A text of about the median length of real chat."""
    return f"message {n} says {random.getrandbits(96):x}"


def history(options: argparse.Namespace, messages: int) -> Iterator[Json]:
    """Interleaved groups, with the newest message first. Every twentieth is a reply."""
    rooms = options.conversations
    for n in reversed(range(messages)):
        room, position = n % rooms, n // rooms
        yield {
            "message": {
                "conversation": room,
                "id": n + 1,
                "sender": f"u{room + position % 10}",
                "at_ms": 1_500_000_000_000 + n,
                "body": body(n),
                "reply_to": n + 1 - rooms if position % 20 == 19 else None,
            }
        }
    for room in range(rooms):
        yield {"conversation": {"id": room, "kind": "group"}}
        for user in range(room, room + options.members):
            yield {"member": {"conversation": room, "user": f"u{user}"}}


def cluster_cpu_s(cluster: Cluster, work: Callable[[], object]) -> float:
    """The CPU time of all nodes for `work`, including a checkpoint."""
    before = sum(map(cpu_s, cluster.nodes))
    work()
    for node in cluster.nodes:
        node.checkpoint()
    return sum(map(cpu_s, cluster.nodes)) - before


def sender(cluster: Cluster, name: int) -> Callable[[int], object]:
    """Returns a function that sends to a new group of ten over its own connection."""
    api = cluster.nodes[name % 3].connect()
    members = [f"live{name}-{n}" for n in range(10)]
    created = api.call("POST", "/v1/conversations", {"kind": "group", "members": members})
    path = f"/v1/conversations/{created['conversation']}/messages"
    return lambda n: api.call(
        "POST", path, {"sender": members[n % 10], "client_id": str(n), "body": body(n)}
    )


def live_p99_ms(cluster: Cluster, name: int, should_continue: Callable[[], bool]) -> float:
    """The p99 latency at a fixed send rate, measured from each send's scheduled start."""

    def run(worker: int) -> list[float]:
        send, times = sender(cluster, name + worker), []
        for due in itertools.count(time.monotonic() + worker / LIVE_PER_S, 6 / LIVE_PER_S):
            time.sleep(max(0, due - time.monotonic()))
            send(round(due * 1_000))
            times.append(time.monotonic() - due)
            if not should_continue():
                break
        return times

    with ThreadPoolExecutor(6) as pool:
        return percentile_ms(itertools.chain(*pool.map(run, range(6))), 99)


def load(
    cluster: Cluster,
    lines: Iterator[Json],
    *flags: str,
    concurrently: Callable[[Callable[[], bool]], object] | None = None,
) -> float:
    """Imports lines, and returns the tool's peak memory in MiB."""
    node = cluster.nodes[0]
    command = [str(node.binary), "import", "-", *flags, f"--data={node.data}"]
    with (
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as tool,
        ThreadPoolExecutor(1) as pool,
    ):
        assert tool.stdin
        assert tool.stdout
        tool.stdin.writelines(json.dumps(line) + "\n" for line in lines)
        tool.stdin.close()
        assert tool.stdout.readline().startswith("read "), "the input was refused"
        started, ended = time.monotonic(), pool.submit(os.wait4, tool.pid, 0)
        if concurrently:
            concurrently(lambda: not ended.done())
        _, tool.returncode, usage = ended.result()
    assert tool.returncode == 0, "the import failed"
    print(f"loaded in {time.monotonic() - started:.1f} s", *flags, flush=True)
    return usage.ru_maxrss / 1_024


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--messages", type=int, default=1_000_000)
    parser.add_argument("--conversations", type=int, default=1_000)
    parser.add_argument("--members", type=int, default=10, help="of each imported conversation")
    parser.add_argument("--sends", type=int, default=64_000, help="by the backend")
    parser.add_argument("--seconds", type=float, default=30, help="of live sends without an import")
    parser.add_argument("--times", type=int, default=10, help="the larger input's size; 0 for none")
    parser.add_argument("--rate", type=int, help="by default the tool's")
    options = parser.parse_args()
    count, sends_per_connection = options.messages, options.sends // BACKEND_CONNECTIONS
    flags = [] if options.rate is None else [f"--rate={options.rate}"]

    with new_cluster(options.binary, 3) as cluster, ThreadPoolExecutor(BACKEND_CONNECTIONS) as pool:
        senders = [sender(cluster, name) for name in range(BACKEND_CONNECTIONS)]
        spent = cluster_cpu_s(
            cluster,
            lambda: list(pool.map(lambda it: all(map(it, range(sends_per_connection))), senders)),
        )
        send_us = spent / (sends_per_connection * BACKEND_CONNECTIONS) * 1e6
    with new_cluster(options.binary, 3) as cluster:
        import_us = (
            cluster_cpu_s(cluster, lambda: load(cluster, history(options, count), *flags))
            / count
            * 1e6
        )
    with new_cluster(options.binary, 3) as cluster:
        deadline = time.monotonic() + options.seconds
        p99 = [live_p99_ms(cluster, 0, lambda: time.monotonic() < deadline)]

        def live(should_continue: Callable[[], bool]) -> None:
            p99.append(live_p99_ms(cluster, 6, should_continue))

        peaks = {count: load(cluster, history(options, count), *flags, concurrently=live)}
    if larger := count * options.times:
        with new_cluster(options.binary, 3) as cluster:
            peaks[larger] = load(cluster, history(options, larger), "--rate=0")

    cpu = f"{import_us:.1f} µs, a send {send_us:.1f} µs"
    latency = f"{p99[1]:.1f} ms, usually {p99[0]:.1f} ms"
    met = verdict("CPU of all nodes", cpu, "at most a third", met=3 * import_us <= send_us)
    met &= verdict("live p99", latency, "at most 3 times", met=p99[1] <= 3 * p99[0])
    for n, mib in peaks.items():
        met &= verdict(f"memory for {n:,} messages", f"{mib:.0f} MiB", "under 200", met=mib < 200)
    sys.exit(not met)


if __name__ == "__main__":
    main()
