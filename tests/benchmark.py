"""The harness of the Python benchmarks: resource sampling, rounds, percentiles and output.

CPU time, memory and I/O are read from /proc, so they need Linux.
"""

from __future__ import annotations

import math
import os
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from statistics import median
from typing import Literal, TypeVar

from launcher import Server

T = TypeVar("T")

SAMPLE_INTERVAL_S = 0.02


def proc(node: Server) -> Path:
    """The /proc directory of a running node."""
    assert node.process, f"{node.data.name} is not running"
    return Path(f"/proc/{node.process.pid}")


def proc_field(file: Path, name: str) -> int:
    """A number from a /proc file with `name: value` lines."""
    return int(f"\n{file.read_text()}".split(f"\n{name}:")[1].split()[0])


def cpu_s(node: Server) -> float:
    """The user and system CPU time of all of a node's threads since it started."""
    fields = (proc(node) / "stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_mib(node: Server, kind: Literal["resident", "peak", "heap"]) -> float:
    """A node's resident memory: now, at its peak, or now without mapped files."""
    name = {"resident": "VmRSS", "peak": "VmHWM", "heap": "RssAnon"}[kind]
    return proc_field(proc(node) / "status", name) / 1_024


def read_bytes(node: Server) -> int:
    """The bytes that a node has read from disk, excluding page cache hits."""
    return proc_field(proc(node) / "io", "read_bytes")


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
