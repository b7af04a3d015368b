"""Exponential backoff with jitter, so that clients do not all retry at once."""

from __future__ import annotations

import random


class Backoff:
    """Produces delays in seconds that double each time, shortened by random jitter."""

    def __init__(self, first: float = 0.05, most: float = 5.0) -> None:
        self._initial_delay = first
        self._max_delay = most
        self._attempts = 0

    def next(self, at_least: float | None = None) -> float:
        """The next delay. `at_least` is the minimum that a node requested."""
        wait = min(self._max_delay, self._initial_delay * 2.0 ** min(self._attempts, 30))
        self._attempts += 1
        wait *= random.uniform(0.5, 1.0)  # noqa: S311 - jitter, not cryptography
        # A node gives all clients the same minimum, so add the jitter on top of it.
        return wait if at_least is None else at_least + wait

    def reset(self) -> None:
        """Resets the delay after a success."""
        self._attempts = 0
