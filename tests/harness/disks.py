"""Helpers that mount size-limited tmpfs file systems and measure disk usage."""

from __future__ import annotations

import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from launcher import execute

MIB = 1 << 20


def run(*command: str | Path) -> None:
    """Runs a command that must succeed."""
    done = execute(Path.cwd(), *command)
    assert done.returncode == 0, done.stderr


@contextmanager
def scratch() -> Iterator[Path]:
    """A temporary folder. From now on SIGTERM unwinds the program, so that no mount is left."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with tempfile.TemporaryDirectory(prefix="roost-") as folder:
        yield Path(folder)


@contextmanager
def mounted(folder: Path, size: int) -> Iterator[None]:
    """A file system of this many bytes, in memory. Needs root."""
    folder.mkdir(parents=True, exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", f"size={size},mode=700", "roost", folder)
    try:
        yield
    finally:
        run("umount", "--lazy", folder)


def disk_usage_ratio(folder: Path) -> float:
    """The used share of a folder's file system."""
    usage = shutil.disk_usage(folder)
    return usage.used / usage.total


def resize(folder: Path, share: float) -> None:
    """Resizes a file system of `mounted`, so that this share of it is used."""
    run("mount", "-o", f"remount,size={int(shutil.disk_usage(folder).used / share)}", folder)


def copy(source: Path, target: Path) -> None:
    """Copies a folder's contents. Sparse files stay sparse."""
    target.mkdir(parents=True, exist_ok=True)
    run("cp", "-a", f"{source}/.", target)


def files(folder: Path) -> dict[Path, int]:
    """The files below a folder, with their allocated bytes. Any may vanish meanwhile."""
    found = {}
    for parent, _, names in os.walk(folder):
        for path in (Path(parent, name) for name in names):
            with suppress(FileNotFoundError):
                found[path] = path.stat().st_blocks * 512
    return found


def allocated(folder: Path) -> int:
    """The bytes allocated to a folder's files."""
    return sum(files(folder).values())
