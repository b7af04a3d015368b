"""Sends outgoing messages in order, without duplicates.

Each conversation is a lane that sends a message only after the previous one is stored, so
retries never reorder messages. Nodes deduplicate by `client_id` for a day. After that, the
sender's own messages are searched for an earlier attempt first.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable
from dataclasses import replace

from roost_im.backoff import Backoff
from roost_im.errors import Refused, Restored, RoostError
from roost_im.link import Link
from roost_im.own import OwnMessages
from roost_im.store import AsyncStore, Outgoing
from roost_im.values import Json
from roost_im.wire import Sent

log = logging.getLogger("roost_im")

# The fraction of the nodes' deduplication window that the client relies on.
TRUSTED = 0.9
# A wait for a limit is logged from this length on.
LOGGED_WAIT_S = 2.0


class Outbox:
    """Retries each message until a node responds."""

    def __init__(self, link: Link, keeper: AsyncStore) -> None:
        self._link = link
        self._async_store = keeper
        self._own_messages = OwnMessages(link)
        self._lanes: dict[str, deque[Outgoing]] = {}
        self._results: dict[str, asyncio.Future[Sent]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        # Direct conversations that were addressed by user ID, so that both addresses share a
        # lane.
        self._direct_lanes: dict[str, str] = {}
        # The `client_id`s of replies that were pending when the cluster was restored.
        self._stale_replies: set[str] = set()
        self.user = ""
        self.dedup_ms = 0
        # Called with a message's fields at each refusal that it waits for.
        self.on_limit: Callable[[Json, Refused], None] = lambda _fields, _error: None

    def __len__(self) -> int:
        return len(self._results)

    async def add(self, message: Outgoing) -> asyncio.Future[Sent]:
        """Stores and enqueues a message. A repeated `client_id` refers to the same message."""
        if (pending := self._results.get(message.client_id)) is not None:
            return pending
        future = self._results[message.client_id] = asyncio.get_running_loop().create_future()
        if message.tried_ms is None and self._link.up:
            message = self._mark_attempted(message)
        epoch = self._link.life
        await self._async_store.run(self._async_store.store.put, message)
        if epoch != self._link.life and is_reply(message):
            self._stale_replies.add(message.client_id)
        self._enqueue(message)
        return future

    async def load(self) -> None:
        """Resumes sending the stored messages."""
        for message in await self._async_store.run(self._async_store.store.outbox):
            future = asyncio.get_running_loop().create_future()
            future.add_done_callback(log_rejection)
            self._results[message.client_id] = future
            self._enqueue(message)

    def _enqueue(self, message: Outgoing) -> None:
        lane = self._lane(message.fields)
        if lane in self._lanes:
            self._lanes[lane].append(message)
            return
        self._lanes[lane] = deque([message])
        task = asyncio.create_task(self._run(lane))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _lane(self, fields: Json) -> str:
        if to := fields.get("to"):
            return f"to {to}"
        conversation = str(fields["conversation"])
        return self._direct_lanes.get(conversation, conversation)

    def restored(self) -> list[str]:
        """Abandons pending replies, whose `reply_to` may now be wrong, and returns their IDs."""
        waiting = (message for lane in self._lanes.values() for message in lane)
        replies = [message.client_id for message in waiting if is_reply(message)]
        self._stale_replies.update(replies)
        return replies

    async def flush(self) -> None:
        """Waits until every message has a response."""
        while self._tasks:
            await asyncio.wait(self._tasks)

    async def close(self) -> None:
        """Stops sending. Unconfirmed messages stay in the store."""
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)
        for future in self._results.values():
            future.cancel()

    async def _run(self, name: str) -> None:
        lane = self._lanes[name]
        while lane:
            message = lane[0]
            try:
                sent: Sent | RoostError = await self._send(lane)
            except (Refused, Restored) as error:
                sent = error
            except RoostError as error:
                # The client has ended; the message stays for the next one.
                for message in lane:
                    self._resolve(message.client_id, error)
                del self._lanes[name]
                return
            if isinstance(sent, Sent) and name.startswith("to "):
                self._direct_lanes[sent.conversation] = name
            await self._async_store.run(self._async_store.store.remove, message.client_id)
            lane.popleft()
            self._stale_replies.discard(message.client_id)
            self._resolve(message.client_id, sent)
        del self._lanes[name]

    async def _send(self, lane: deque[Outgoing]) -> Sent:
        """Retries a lane's first message until there is a response."""
        backoff, logged = Backoff(), False

        def on_limit(error: Refused) -> None:
            nonlocal logged
            if not logged and (error.retry_after or 0) >= LOGGED_WAIT_S:
                logged = True
                log.warning("a message waits for %.0f s: %s", error.retry_after, error)
            self.on_limit(lane[0].fields, error)

        while True:
            await self._link.connection()
            message = lane[0]
            if message.client_id in self._stale_replies:
                name = "reply_to" if "reply_to" in message.fields else "thread"
                raise Restored(f"the cluster was restored from a backup: `{name}` is out of date")
            epoch = self._link.life if is_reply(message) else None
            if message.tried_ms is None:
                message = lane[0] = self._mark_attempted(message)
                await self._async_store.run(self._async_store.store.put, message)
            elif self._link.now_ms() - message.tried_ms > self.dedup_ms * TRUSTED:
                sent = await self._own_messages.find(
                    self.user, message.client_id, message.fields, message.tried_ms
                )
                if sent is not None:
                    return sent
            fields = {**message.fields, "client_id": message.client_id}
            ok = await self._link.attempt("send", fields, backoff, epoch, on_limit)
            if ok is not None:
                return Sent.parse(ok)

    def _mark_attempted(self, message: Outgoing) -> Outgoing:
        return replace(message, tried_ms=self._link.now_ms())

    def _resolve(self, client_id: str, result: Sent | RoostError) -> None:
        future = self._results.pop(client_id, None)
        if future is None or future.done():
            return
        if isinstance(result, Sent):
            future.set_result(result)
        else:
            future.set_exception(result)


def is_reply(message: Outgoing) -> bool:
    """Whether a message names another one by its `seq`."""
    return "reply_to" in message.fields or "thread" in message.fields


def log_rejection(answer: asyncio.Future[Sent]) -> None:
    """Reports a rejection when no caller awaits the response."""
    if not answer.cancelled() and (error := answer.exception()) is not None:
        log.warning("a message was not sent: %s", error)
