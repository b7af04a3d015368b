"""Measures the storage engine's disk writes and size, and drops its page cache."""

from __future__ import annotations

import os
import time
from collections import Counter
from contextlib import suppress

from benchmark import proc, proc_field

from size.disks import files
from size.nodes import Node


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
