"""Holds pushes until a program reads them."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from typing import Generic, TypeVar

T = TypeVar("T")


class Mailbox(Generic[T]):
    """The pushes of one kind that have not been read."""

    def __init__(self, size: int) -> None:
        self._waiting: deque[T] = deque(maxlen=size)
        self._news = asyncio.Event()
        self._stopped = False

    def put(self, push: T) -> None:
        """Buffers a push for the reader."""
        self._waiting.append(push)
        self._news.set()

    def stop(self) -> None:
        """Ends the stream of pushes."""
        self._stopped = True
        self._news.set()

    async def read(self) -> AsyncIterator[T]:
        """Yields pushes as they arrive."""
        while self._waiting or not self._stopped:
            if self._waiting:
                yield self._waiting.popleft()
            else:
                self._news.clear()
                await self._news.wait()
