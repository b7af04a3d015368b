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
        self._buffer: deque[T] = deque(maxlen=size)
        self._wakeup = asyncio.Event()
        self._stopped = False

    def put(self, push: T) -> None:
        """Buffers a push for the reader."""
        self._buffer.append(push)
        self._wakeup.set()

    def stop(self) -> None:
        """Ends the stream of pushes."""
        self._stopped = True
        self._wakeup.set()

    async def read(self) -> AsyncIterator[T]:
        """Yields pushes as they arrive."""
        while self._buffer or not self._stopped:
            if self._buffer:
                yield self._buffer.popleft()
            else:
                self._wakeup.clear()
                await self._wakeup.wait()
