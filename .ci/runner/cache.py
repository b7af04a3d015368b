"""What outlasts a run, outside the checkout. Whatever is missing here is made again.

workspace/          the last checkout that was checked, with Cargo's `target`
tools/NAME/KEY/     an installed tool; `.installed` is written last
passes/NAME/KEY     a pass that can be reused
results/NAME        a check's last result, which orders the long checks
failures/NAME/SEED/ the output of a failed long check, until that seed passes
trees/NAME/         the folder of a running check
"""

from __future__ import annotations

import dataclasses
import fcntl
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from runner import tree

#: How many versions of a tool, and how many passes of a check, are kept.
KEPT_TOOLS = 3
KEPT_PASSES = 50


@dataclass(frozen=True)
class Result:
    """How a check ended. `ended` is Unix time, and 0 if it never did."""

    ended: float = 0
    seconds: float = 0
    passed: bool = False
    seed: int = 0


class Cache:
    """The folder `roost` in the user's cache."""

    def __init__(self) -> None:
        home = os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
        self.root = Path(home).resolve() / "roost"
        self.workspace = self.root / "workspace"

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Waits until no other run uses the cache."""
        self.root.mkdir(parents=True, exist_ok=True)
        with (self.root / "lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                print(f"waiting for another run that uses {self.root}", flush=True)
                fcntl.flock(lock, fcntl.LOCK_EX)
            os.set_inheritable(lock.fileno(), True)
            yield

    def folder(self, kind: str, name: str) -> Path:
        """A row's place. A colon would split a search path."""
        return self.root / kind / name.replace(":", "-")

    def result(self, name: str) -> Result:
        """The last result of a check."""
        return _read(self.folder("results", name)) or Result()

    def failures(self, name: str) -> list[Path]:
        """The output of each seed that has failed and not passed since."""
        return sorted(self.folder("failures", name).glob("*"))

    def earlier_pass(self, name: str, key: str) -> Result | None:
        """The pass under this key, unless the check has failed under it since."""
        return _read(self.folder("passes", name) / key)

    def record(self, name: str, result: Result, key: str = "") -> None:
        """Saves a result. With a key, it also replaces the pass under that key."""
        _write(self.folder("results", name), result)
        passes = self.folder("passes", name)
        if key and result.passed:
            _write(passes / key, result)
            prune(passes, KEPT_PASSES)
        elif key:
            tree.remove(passes / key)


def prune(folder: Path, kept: int) -> None:
    """Removes all but the most recently changed entries."""
    for path in sorted(folder.iterdir(), key=lambda path: path.stat().st_mtime)[:-kept]:
        # First, so that an interrupted removal leaves nothing that looks complete.
        if path.is_dir():
            tree.remove(path / ".installed")
        tree.remove(path)


def _read(path: Path) -> Result | None:
    try:
        return Result(**json.loads(path.read_text()))
    except (OSError, ValueError, TypeError):
        return None


def _write(path: Path, result: Result) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(dataclasses.asdict(result)))
