"""Distinguishes a slow link from a silent node by tracking bytes rather than whole frames."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Coroutine
from typing import Any, TypeVar

from websockets.asyncio.client import ClientConnection

R = TypeVar("R")

# The payload that the slowest supported link, of 30 kbit/s, carries in a second.
MIN_BYTES_PER_S = 3_000
# Extra probe time after each consecutive connection that timed out. The first step covers a TLS
# record on that link.
EXTRA_S = (5.0, 15.0, 45.0)
# How long extra time stays on a new connection, and after a silence that needed it.
HOLD_NEW_S = 2.0
HOLD_NEEDED_S = 60.0


class Traffic:
    """Inbound traffic timing across a client's connections."""

    def __init__(self) -> None:
        self.heard = time.monotonic()
        self.extra_s = 0.0
        self._held_until = 0.0
        self._in_frame = False
        # The time that the latest bytes took, unless they began a frame.
        self._last_gap_s = 0.0
        # The total time that frames took to arrive.
        self._receiving_s = 0.0

    def arrived(self) -> None:
        """Bytes have arrived."""
        now = time.monotonic()
        gap = now - self.heard
        # The wait for a frame's first bytes counts as transfer time only up to the previous frame's
        # pace. The rest is idle time.
        self._receiving_s += gap if self._in_frame else min(gap, self._last_gap_s)
        self._last_gap_s = gap if self._in_frame else 0.0
        self.heard, self._in_frame = now, True

    def end_frame(self) -> None:
        """A frame is complete, or its connection has ended."""
        self._in_frame = False

    def gave_up(self) -> None:
        """Records that a connection timed out."""
        self.extra_s = next((step for step in EXTRA_S if step > self.extra_s), self.extra_s)

    def hold(self, seconds: float) -> None:
        """Keeps the extra time for the given duration."""
        self._held_until = time.monotonic() + seconds

    def relax(self) -> None:
        """Called when no response is pending."""
        if self.heard >= self._held_until:
            self.extra_s = 0.0

    async def within(self, call: Coroutine[Any, Any, R], seconds: float) -> R:
        """Like `asyncio.wait_for`, but the time that frames take to arrive does not count."""
        deadline = time.monotonic() + seconds - self._receiving_s
        task = asyncio.create_task(call)
        try:
            while (
                not task.done()
                and (remaining := deadline + self._receiving_s - time.monotonic()) > 0
            ):
                await asyncio.wait([task], timeout=remaining)
            return await asyncio.wait_for(task, 0)
        finally:
            task.cancel()


class MeteredSocket(ClientConnection):
    """A WebSocket that reports to `traffic`, while that is set."""

    traffic: Traffic | None = None

    def data_received(self, data: bytes) -> None:
        """See `asyncio.Protocol`."""
        if self.traffic is not None:
            self.traffic.arrived()
        super().data_received(data)

    def process_event(self, event: Any) -> None:
        """Handles a complete frame, which may be a ping."""
        if self.traffic is not None:
            self.traffic.end_frame()
        super().process_event(event)
