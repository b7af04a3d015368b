"""A wall clock for nodes and their commands, which a test can set. It needs libfaketime."""

from __future__ import annotations

import time
from pathlib import Path

from harness.nodes import Node

HOUR, DAY = 3_600, 86_400


class Clock:
    """A clock that is right at first."""

    def __init__(self, folder: Path) -> None:
        self._file = folder / "clock"
        self.set(0)

    def set(self, ahead_s: float) -> None:
        """Moves it, also for running nodes within a second."""
        (draft := self._file.with_suffix(".new")).write_text(f"{int(ahead_s):+d}")
        draft.replace(self._file)

    def set_to_1970(self) -> None:
        """As on a machine without a clock battery, an hour after it booted."""
        self.set(HOUR - time.time())

    def drive(self, node: Node) -> None:
        """Makes a node use it from its next start."""
        [library] = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
        node.emulator = [
            "env",
            f"LD_PRELOAD={library}",
            f"FAKETIME_TIMESTAMP_FILE={self._file}",
            "FAKETIME_CACHE_DURATION=1",
            "FAKETIME_DONT_FAKE_MONOTONIC=1",
        ]
