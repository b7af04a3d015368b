"""A small machine for one node: little memory, and a small disk. Needs root."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from harness.disks import MIB, run

#: The most anonymous memory that a node may have, as a multiple of its budget.
TOLERANCE = 1.25


@contextmanager
def disk(folder: Path, size: int) -> Iterator[None]:
    """A file system of this many bytes, in a file: one in memory would count against a cgroup."""
    image = folder.with_suffix(".img")
    folder.mkdir()
    run("truncate", "--size", str(size), image)
    run("mkfs.ext4", "-q", "-m", "0", image)
    run("mount", "-o", "loop", image, folder)
    try:
        (folder / "lost+found").rmdir()
        yield
    finally:
        run("umount", "--lazy", folder)


@contextmanager
def cgroup(limit: int) -> Iterator[Path | None]:
    """A group below this process's own with a memory limit, or `None` if none can be made."""
    own = dict(line.split(":")[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" in own:
        parent, setting = Path(f"/sys/fs/cgroup/memory{own['memory']}"), "memory.limit_in_bytes"
    else:
        parent, setting = Path(f"/sys/fs/cgroup{own['']}"), "memory.max"
    group, is_limited = parent / f"roost-{os.getpid()}", False
    try:
        with suppress(OSError):
            group.mkdir()
            (group / setting).write_text(str(limit))
            is_limited = True
        yield group if is_limited else None
    finally:
        with suppress(OSError):
            group.rmdir()


def anonymous_mib(pid: int) -> int:
    """A process's resident memory, without the files that it has mapped."""
    found = re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    assert found, "the node has exited"
    return int(found[1]) * 1024 // MIB
