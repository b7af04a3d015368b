"""Delivers items from the connection to the consumer, once each and in order.

An item's position is saved and acknowledged only when it and all earlier items are consumed, so
items that were in progress during a crash are redelivered.

A blocking consumer takes buffered items in its own thread, with `exchange`, and so switches threads
once for each batch that a node pushes. It still saves each position: a crash would otherwise
redeliver items that were consumed.
"""

from __future__ import annotations

import asyncio
import threading
from collections import deque
from dataclasses import dataclass

from roost_im.errors import RoostError
from roost_im.items import Delivery, Skipped, parse_item
from roost_im.store import AsyncStore, Position
from roost_im.values import Json


@dataclass(slots=True, eq=False)
class Ticket:
    """Tracks a delivery until it is consumed."""

    position: Position
    done: bool = False


class Inbox:
    """Buffers items from one connection at a time. The consumer may hold several at once."""

    def __init__(self, keeper: AsyncStore, window: int) -> None:
        self._async_store = keeper
        self._window = window
        self._buffer: deque[tuple[Delivery, Position]] = deque()
        self._wakeup = asyncio.Event()
        self._error: RoostError | None = None
        # The newest item received.
        self._received: Position | None = None
        # Issued tickets, starting at the oldest unfinished one.
        self._tickets: deque[Ticket] = deque()
        # The consumed position, and the acknowledged one.
        self.done: Position | None = None
        self._acknowledged = 0
        # Set when the consumed position has advanced since the last acknowledgement.
        self.moved = asyncio.Event()
        # Set when the flow-control window is filling up, to acknowledge without delay.
        self.hurry = asyncio.Event()
        self._loop = asyncio.get_running_loop()
        # Keeps the event loop from discarding items, or stopping, during an `exchange`.
        self._lock = threading.Lock()
        # Whether `exchange` has scheduled `_announce`.
        self._is_announcing = False

    def begin(self, position: Position | None) -> None:
        """Resumes from a saved position."""
        self._received = self.done = position

    def resume(self) -> Json:
        """The fields of `connect` that say what to push next."""
        with self._lock:
            if len(self._buffer) >= self._window:
                # Without a consumer, each new connection would buffer another window of items.
                self._buffer.clear()
                self._received = self._tickets[-1].position if self._tickets else self.done
        if self._received is None:
            return {}
        mark = {} if self._received.mark is None else {"mark": self._received.mark}
        return {"after": self._received.after, **mark}

    def is_new(self, ok: Json) -> bool:
        """Whether neither this device nor the `connect` response has a queue position."""
        return self._received is None and ok["cursor"] == 0 and ok["tail"] > 0

    def skip(self, ok: Json) -> None:
        """Skips all items that predate the `connect` response."""
        self._received = self.done = Position(ok["tail"], ok.get("mark"), ok["applied"])
        self.moved.set()

    def connected(self, ok: Json) -> None:
        """Handles the `connect` response."""
        mark, applied = ok.get("mark"), ok["applied"]
        if ok["resumed"]:
            after = ok["cursor"] if self._received is None else self._received.after
            self._received = Position(after, mark, applied)
            return
        restored = bool(ok.get("restored"))
        if restored:
            with self._lock:
                self._buffer.clear()
                self._tickets.clear()
                self.done = None
        self._received = Position(ok["head"] - 1, mark, applied)
        self._put(Skipped(ok["head"], restored, missed=ok.get("missed", 0)), self._received)

    def pushed(self, items: Json) -> bool:
        """Handles a push. Returns False if there is a gap before it."""
        for item in items["items"]:
            after = -1 if self._received is None else self._received.after
            if item["seq"] <= after:
                continue
            if item["seq"] - item.get("count", 1) > after:
                return False
            self._received = Position(item["seq"], items.get("mark"), items["applied"])
            self._put(parse_item(item), self._received)
        return True

    def _put(self, delivery: Delivery, position: Position) -> None:
        self._buffer.append((delivery, position))
        self._wakeup.set()

    def stop(self, error: RoostError) -> None:
        """Ends the stream of items."""
        with self._lock:
            self._error = error
        self._wakeup.set()

    async def take(self) -> tuple[Delivery, Ticket]:
        """Returns the next delivery and its ticket for `finish`. Raises once stopped."""
        while not self._buffer:
            if self._error is not None:
                raise self._error
            self._wakeup.clear()
            await self._wakeup.wait()
        return self._issue()

    def exchange(self, ticket: Ticket) -> tuple[Delivery, Ticket] | None:
        """`finish` and `take` for the only consumer, in a thread other than the event loop's.

        Returns None, and changes nothing, if that needs the event loop.
        """
        with self._lock:
            if not self._buffer or self._error is not None or ticket not in self._tickets:
                return None
            # After a restore, the event loop removes stale replies before a position is saved.
            if isinstance(self._buffer[0][0], Skipped):
                return None
            if not self._async_store.try_save(ticket.position):
                return None
            self.done = self._tickets.popleft().position
            is_known = self.hurry.is_set() if self._is_urgent() else self.moved.is_set()
            if not is_known and not self._is_announcing:
                self._is_announcing = True
                self._loop.call_soon_threadsafe(self._announce)
            return self._issue()

    def _issue(self) -> tuple[Delivery, Ticket]:
        delivery, position = self._buffer.popleft()
        ticket = Ticket(position)
        self._tickets.append(ticket)
        return delivery, ticket

    async def finish(self, ticket: Ticket) -> None:
        """Marks a delivery consumed. Its position is saved once all earlier ones are too."""
        ticket.done = True
        position = None
        # Tickets from before a restore are no longer in this queue.
        while self._tickets and self._tickets[0].done:
            position = self._tickets.popleft().position
        if position is None:
            return
        if self._async_store.in_memory:
            await self._save(position)
            # A consumer that never waits must not keep the connection from running.
            await asyncio.sleep(0)
        else:
            # Save even if the caller is cancelled.
            await asyncio.shield(asyncio.ensure_future(self._save(position)))

    async def _save(self, position: Position) -> None:
        await self._async_store.run(self._async_store.store.save, position)
        self.done = position
        self._announce()

    def _announce(self) -> None:
        self._is_announcing = False
        self.moved.set()
        if self._is_urgent():
            self.hurry.set()

    def _is_urgent(self) -> bool:
        done = self.done
        return done is not None and done.after - self._acknowledged >= self._window // 2

    def to_acknowledge(self) -> int | None:
        """The sequence to acknowledge, if the consumer has advanced."""
        if not self.moved.is_set() or self.done is None:
            return None
        self.moved.clear()
        self.hurry.clear()
        self._acknowledged = self.done.after
        return self._acknowledged
