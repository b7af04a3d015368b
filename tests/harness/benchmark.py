"""The harness of the Python benchmarks: resource sampling, rounds, percentiles and output.

CPU time, memory and I/O are read from /proc, so they need Linux.
"""

from __future__ import annotations

import math
import os
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from statistics import median
from typing import Literal, TypeVar

from harness.disks import files
from harness.nodes import Node

T = TypeVar("T")

SAMPLE_INTERVAL_S = 0.02


def proc(node: Node) -> Path:
    """The /proc directory of a running node."""
    assert node.process, f"{node.data.name} is not running"
    return Path(f"/proc/{node.process.pid}")


def proc_field(file: Path, name: str) -> int:
    """A number from a /proc file with `name: value` lines."""
    return int(f"\n{file.read_text()}".split(f"\n{name}:")[1].split()[0])


def cpu_s(node: Node) -> float:
    """The user and system CPU time of all of a node's threads since it started."""
    fields = (proc(node) / "stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_mib(node: Node, kind: Literal["resident", "peak", "heap"]) -> float:
    """A node's resident memory: now, at its peak, or now without mapped files."""
    name = {"resident": "VmRSS", "peak": "VmHWM", "heap": "RssAnon"}[kind]
    return proc_field(proc(node) / "status", name) / 1_024


def read_bytes(node: Node) -> int:
    """The bytes that a node has read from disk, excluding page cache hits."""
    return proc_field(proc(node) / "io", "read_bytes")


def bytes_written(node: Node) -> Counter[str]:
    """The bytes that `compaction` and `checkpoints` have written.

    Checkpoint threads are short-lived, so their share is the total minus that of the other threads.
    """
    threads: Counter[str] = Counter()
    for task in (proc(node) / "task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):
            threads[(task / "comm").read_text().strip()] += proc_field(task / "io", "wchar")
    return Counter(
        compaction=sum(count for name, count in threads.items() if "fjall" in name),
        checkpoints=proc_field(proc(node) / "io", "wchar") - threads.total() + threads["roost-low"],
    )


def wait_for_compaction(node: Node, quiet_s: float) -> int:
    """Waits until the engine's files have not changed for this long, and returns their size."""
    found, since = files(node.engine), time.monotonic()
    while time.monotonic() < since + quiet_s:
        time.sleep(0.25)
        if found != (found := files(node.engine)):
            since = time.monotonic()
    node.assert_running()
    return sum(found.values())


def drop_page_cache(node: Node) -> None:
    """Evicts the engine's files from the page cache."""
    for path in files(node.engine):
        with suppress(FileNotFoundError), path.open("rb") as file:
            os.fsync(file)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextmanager
def sampling(read: Callable[[], T]) -> Iterator[list[T]]:
    """Collects samples before, during and after a block. A failed sample raises on exit."""
    samples, stop = [read()], threading.Event()

    def poll() -> None:
        while not stop.wait(SAMPLE_INTERVAL_S):
            samples.append(read())

    with ThreadPoolExecutor(1) as pool:
        sampler = pool.submit(poll)
        try:
            yield samples
        finally:
            stop.set()
        sampler.result()
    samples.append(read())


def alternate(rounds: int, variants: Mapping[str, Callable[[], T]]) -> dict[str, list[T]]:
    """Runs each variant once per round, in the order A B, B A, and so on, to cancel out drift."""
    results: dict[str, list[T]] = {name: [] for name in variants}
    order = list(variants)
    for _ in range(rounds):
        for name in order:
            results[name].append(variants[name]())
        order.reverse()
    return results


def percentile_ms(seconds: Iterable[float], percent: int) -> float:
    """The nearest-rank percentile of durations, in milliseconds."""
    ascending = sorted(seconds)
    return 1_000 * ascending[math.ceil(len(ascending) * percent / 100) - 1]


def figure(name: str, value: float | str, unit: str = "") -> None:
    """Prints one result."""
    text = value if isinstance(value, str) else f"{round(value, 3 if value < 10 else 1):,}"
    print(f"{name}: {text} {unit}".rstrip(), flush=True)


def verdict(name: str, value: str, target: str, *, met: bool) -> bool:
    """Prints a result with its target, and returns `met`."""
    figure(name, f"{value}  [{target}: {'met' if met else 'MISSED'}]")
    return met


def table_row(*cells: str) -> None:
    """Prints a row of a Markdown table."""
    print("|", " | ".join(cells), "|", flush=True)


def table_header(*columns: str) -> None:
    """Starts a Markdown table."""
    table_row(*columns)
    table_row(*["---"] * len(columns))


def compare(title: str, runs: Mapping[str, Sequence[float]], baseline: str) -> dict[str, float]:
    """Prints each variant's rounds and median. Returns the medians relative to the baseline's."""
    reference = median(runs[baseline]) or math.nan
    ratios = {name: median(values) / reference for name, values in runs.items()}
    table_header(title, "Median", "Ratio", "Rounds")
    for name, values in runs.items():
        rounds = "; ".join(f"{value:,.1f}" for value in values)
        table_row(name, f"{median(values):,.1f}", f"{ratios[name]:.2f}", rounds)
    print(flush=True)
    return ratios
