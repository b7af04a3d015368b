"""Messages on their way to a node: in order, and stored once.

Each conversation is a lane, in which a message goes once the one before is stored; so one that has
to be repeated is never overtaken. Nodes know a `client_id` for a day. Past that, what may have been
stored by an earlier attempt is looked for among the sender's own messages first.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from dataclasses import replace

from roost_im.backoff import Backoff
from roost_im.errors import Refused, Restored, RoostError
from roost_im.link import Link
from roost_im.model import Json, Sent
from roost_im.own import OwnMessages
from roost_im.store import Keeper, Outgoing

log = logging.getLogger("roost_im")

# Of the time for which nodes know a `client_id`, what is relied on.
TRUSTED = 0.9


class Outbox:
    """Sends what it is given until a node has answered each."""

    def __init__(self, link: Link, keeper: Keeper) -> None:
        self._link = link
        self._keeper = keeper
        self._own = OwnMessages(link)
        self._lanes: dict[str, deque[Outgoing]] = {}
        self._answers: dict[str, asyncio.Future[Sent]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        # Direct conversations that were written to by the other user's name, so that both names
        # are one lane.
        self._direct: dict[str, str] = {}
        # Replies that waited when the cluster was restored, by `client_id`.
        self._stale: set[str] = set()
        self.user = ""
        self.dedup_ms = 0

    def __len__(self) -> int:
        return len(self._answers)

    async def add(self, message: Outgoing) -> asyncio.Future[Sent]:
        """Keeps a message and sends it in its turn; the same `client_id` again is the same."""
        if (known := self._answers.get(message.client_id)) is not None:
            return known
        answer = self._answers[message.client_id] = asyncio.get_running_loop().create_future()
        if message.tried_ms is None and self._link.up:
            message = self._tried(message)
        life = self._link.life
        await self._keeper.run(self._keeper.store.put, message)
        if life != self._link.life and is_reply(message):
            self._stale.add(message.client_id)
        self._enqueue(message)
        return answer

    async def load(self) -> None:
        """Goes on with what the store has from before."""
        for message in await self._keeper.run(self._keeper.store.outbox):
            answer = asyncio.get_running_loop().create_future()
            answer.add_done_callback(noticed)
            self._answers[message.client_id] = answer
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
        return self._direct.get(conversation, conversation)

    def restored(self) -> list[str]:
        """Gives up the waiting replies, whose `reply_to` may be another message now; their ids."""
        waiting = (message for lane in self._lanes.values() for message in lane)
        replies = [message.client_id for message in waiting if is_reply(message)]
        self._stale.update(replies)
        return replies

    async def flush(self) -> None:
        """Waits until all is answered."""
        while self._tasks:
            await asyncio.wait(self._tasks)

    async def close(self) -> None:
        """Ends, with what was not answered still in the store."""
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)
        for answer in self._answers.values():
            answer.cancel()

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
                    self._answer(message.client_id, error)
                del self._lanes[name]
                return
            if isinstance(sent, Sent) and name.startswith("to "):
                self._direct[sent.conversation] = name
            await self._keeper.run(self._keeper.store.remove, message.client_id)
            lane.popleft()
            self._stale.discard(message.client_id)
            self._answer(message.client_id, sent)
        del self._lanes[name]

    async def _send(self, lane: deque[Outgoing]) -> Sent:
        """Sends the first of a lane until there is an answer."""
        waits = Backoff()
        while True:
            await self._link.connection()
            message = lane[0]
            if message.client_id in self._stale:
                name = "reply_to" if "reply_to" in message.fields else "thread"
                raise Restored(f"the cluster was restored from a backup: `{name}` is out of date")
            life = self._link.life if is_reply(message) else None
            if message.tried_ms is None:
                message = lane[0] = self._tried(message)
                await self._keeper.run(self._keeper.store.put, message)
            elif self._link.now_ms() - message.tried_ms > self.dedup_ms * TRUSTED:
                sent = await self._own.find(
                    self.user, message.client_id, message.fields, message.tried_ms
                )
                if sent is not None:
                    return sent
            fields = {**message.fields, "client_id": message.client_id}
            if (ok := await self._link.attempt("send", fields, waits, life)) is not None:
                return Sent.parse(ok)

    def _tried(self, message: Outgoing) -> Outgoing:
        return replace(message, tried_ms=self._link.now_ms())

    def _answer(self, client_id: str, result: Sent | RoostError) -> None:
        answer = self._answers.pop(client_id, None)
        if answer is None or answer.done():
            return
        if isinstance(result, Sent):
            answer.set_result(result)
        else:
            answer.set_exception(result)


def is_reply(message: Outgoing) -> bool:
    """Whether a message names another one by its `seq`."""
    return "reply_to" in message.fields or "thread" in message.fields


def noticed(answer: asyncio.Future[Sent]) -> None:
    """Has a refusal told where nobody waits for the answer."""
    if not answer.cancelled() and (error := answer.exception()) is not None:
        log.warning("a message was not sent: %s", error)
