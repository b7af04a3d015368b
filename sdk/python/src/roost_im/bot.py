"""`Bot`: receives a user's messages and replies to each exactly once.

A reply's `client_id` is derived from the incoming message's queue sequence. A bot that
reprocesses a message after a crash therefore sends no duplicate, and needs no store.
"""

from __future__ import annotations

import asyncio
import functools
import inspect
import itertools
import logging
import re
import ssl
from collections import Counter, deque
from collections.abc import (
    AsyncGenerator,
    AsyncIterable,
    Awaitable,
    Callable,
    Coroutine,
    Generator,
    Iterable,
    Iterator,
    Mapping,
)
from contextlib import aclosing, suppress
from dataclasses import dataclass, replace
from os import PathLike
from typing import Any, TypeVar

from roost_im.client import AsyncClient
from roost_im.errors import ClientIdReused, Forbidden, Refused, Restored, Stopped, reply_ended
from roost_im.files import Files, Transfers
from roost_im.inbox import Ticket
from roost_im.items import Delivery, EditItem, MessageItem, ReactionItem
from roost_im.model import content_fields, given
from roost_im.nodes import Addresses
from roost_im.replies import QUESTION, REGENERABLE, REGENERATE, Reply as Reply, Update
from roost_im.runs import Run, restart
from roost_im.store import Store
from roost_im.streaming import START, Draft, Stream, Whole, elements
from roost_im.tokens import TokenSource
from roost_im.values import Json
from roost_im.wire import Message, Sent

log = logging.getLogger("roost_im")

Part = str | bytes | Reply
Parts = Generator[Part | Update, None, object] | AsyncIterable[Part | Update]
Answer = Part | Iterable[Part | Update] | AsyncIterable[Part | Update] | None
Handler = Callable[[Message], Answer | Awaitable[Answer]]
H = TypeVar("H", bound=Handler)

WEEK_S = 7 * 86_400.0
# A message is acknowledged once it is answered, so other conversations can run this many items
# ahead of a slow reply. This is the maximum that nodes allow.
WINDOW = 4096
# A conversation whose slow mode lasts longer acknowledges its messages before they are answered.
# It would otherwise fill the window, and stop all others.
MAX_SLOW_WAIT_S = 60.0
# So many messages wait in such a conversation. Later ones are skipped.
MAX_SLOW_JOBS = 100
# Matches the client IDs of replies from a `Bot` or a webhook.
BOT_CLIENT_ID = re.compile(r"re-\d+-\d+$|bot/")
# The value of `QUESTION`: a `seq`, and a handler's index.
ORIGIN = re.compile(r"(\d+)/(\d+)")


@dataclass(frozen=True, slots=True)
class Job:
    """A message to answer. `item.seq` is that of the queue item that asked for the answer."""

    item: MessageItem
    ticket: Ticket
    # The `seq` of a reply to write again, and the index of the handler that wrote it.
    again: tuple[int, int] | None = None


class Bot(Files):
    """Replies to its user's messages, serving conversations concurrently and each in order.

    Its file methods block, and are for synchronous handlers. `async` ones use those of `client`.
    """

    def __init__(
        self,
        nodes: Addresses,
        *,
        token: TokenSource,
        store: str | PathLike[str] | Store | None = None,
        device: str = "bot",
        parallel: int = 16,
        max_age_s: float = WEEK_S,
        tls: ssl.SSLContext | None = None,
        max_chain: int = 100,
        content_type: str | None = None,
        data: Mapping[str, str] | None = None,
        thinking: bool = False,
        regenerate: bool | Callable[[str, Message], bool] = False,
    ) -> None:
        """Takes the arguments of `AsyncClient`, and the limit on concurrent conversations.

        Messages older than `max_age_s` are skipped, so that a new bot for an existing user does
        not reply to the entire history.

        It handles at most `max_chain` consecutive replies from other bots in a conversation; 0
        means no limit. Any other message there resets the count.

        Its replies have `data`, and those with text `content_type`. With `thinking`, a reply starts
        before the handler runs, so that it shows and can be stopped. `regenerate` implies that, and
        lets the sender of a question have it answered again in place. As a function of a user and
        the question, it decides who may.
        """
        self.client = AsyncClient(
            nodes, token=token, store=store, device=device, window=WINDOW, tls=tls
        )
        self._max_age_ms = max_age_s * 1000
        self._max_chain = max_chain
        self._content_type, self._data = content_type, dict(data or {})
        self._thinking, self._regenerate = thinking or bool(regenerate), regenerate
        self._chains: Counter[str] = Counter()
        self._handlers: list[Handler] = []
        self._concurrency = asyncio.Semaphore(parallel)
        # The conversations that hold a slot of `_concurrency`.
        self._active: set[str] = set()
        self._lanes: dict[str, deque[Job]] = {}
        self._streams: dict[str, Stream] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def on_message(self, handler: H) -> H:
        """Registers a message handler, which returns a string or `Reply`, several, or None.

        Strings yielded by a generator are streamed as one message. A yielded `Reply` ends that
        message and is sent separately. A yielded `Update` changes its status, sources or data.

        The handler may be `async`. Otherwise it runs in a thread, and may block.
        """
        self._handlers.append(handler)
        return handler

    def run(self) -> None:
        """Serves until Ctrl-C."""
        with suppress(KeyboardInterrupt):
            asyncio.run(self.serve())

    async def serve(self) -> None:
        """Serves until cancelled. Raises on a fatal error."""
        async with self.client as client:
            client._outbox.on_limit = self._step_aside
            user = await client.user()
            try:
                while True:
                    await self._dispatch(*await client.take(), user)
            finally:
                for task in self._tasks:
                    task.cancel()
                await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _dispatch(self, item: Delivery, ticket: Ticket, user: str) -> None:
        if isinstance(item, MessageItem) and self._should_handle(item.message, user):
            self._enqueue(Job(item, ticket))
        elif (
            self._regenerate
            and isinstance(item, ReactionItem)
            and item.text == REGENERATE
            and item.on
        ):
            self._spawn(self._consider(item, ticket, user))
        else:
            if (
                isinstance(item, EditItem)
                and not item.message.streaming
                and (draft := self._draft(item.message.conversation, item.message.seq))
            ):
                draft.wake()
            await self.client.finish(ticket)

    def _draft(self, conversation: str, seq: int) -> Draft | None:
        stream = self._streams.get(conversation)
        return None if stream is None else stream.draft(seq)

    async def _consider(self, item: ReactionItem, ticket: Ticket, user: str) -> None:
        """Has a reply written again, if the user who reacted may ask for that."""
        job = None
        try:
            job = await self._job_again(item, ticket, user)
        except (Refused, Restored) as error:
            self._check_running(error)
        except Exception as error:
            self._check_running(error)
            log.exception(
                "`regenerate` failed at message %d of %s", item.message_seq, item.conversation
            )
        waiting = list(self._lanes.get(item.conversation, ()))[1:]
        if job is None or any(other.again == job.again for other in waiting):
            await self.client.finish(ticket)
            return
        if draft := self._draft(item.conversation, item.message_seq):
            draft.fail(reply_ended("restarted"))
        self._enqueue(job)

    async def _job_again(self, item: ReactionItem, ticket: Ticket, user: str) -> Job | None:
        reply = await self.client.message(item.conversation, item.message_seq)
        if reply is None or reply.sender != user or not self._is_recent(reply):
            return None
        if not (origin := ORIGIN.fullmatch(reply.data.get(QUESTION, ""))):
            return None
        question = await self.client.message(item.conversation, int(origin[1]))
        if question is None:
            return None
        decide = self._regenerate
        if not (decide(item.user, question) if callable(decide) else item.user == question.sender):
            return None
        return Job(MessageItem(item.seq, question), ticket, (reply.seq, int(origin[2])))

    def _transfers(self) -> Transfers:
        try:
            asyncio.get_running_loop()
        except RuntimeError:
            return self.client._transfers()
        raise RuntimeError("this call would block the event loop: await that of `bot.client`")

    def _is_recent(self, message: Message) -> bool:
        return self.client.now_ms() - message.at_ms <= self._max_age_ms

    def _should_handle(self, message: Message, user: str) -> bool:
        return self._is_recent(message) and message.sender != user and not self._ends_chain(message)

    def _ends_chain(self, message: Message) -> bool:
        if not BOT_CLIENT_ID.match(message.client_id):
            del self._chains[message.conversation]
            return False
        self._chains[message.conversation] += 1
        excess = self._chains[message.conversation] - self._max_chain if self._max_chain else 0
        if excess == 1:
            log.warning("bots keep answering each other in %s: skipping them", message.conversation)
        return excess > 0

    def _enqueue(self, job: Job) -> None:
        conversation = job.item.message.conversation
        if conversation in self._lanes:
            self._lanes[conversation].append(job)
            return
        self._lanes[conversation] = deque([job])
        self._spawn(self._drain_lane(conversation))

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _drain_lane(self, conversation: str) -> None:
        lane = self._lanes[conversation]
        while lane:
            job = lane[0]
            if (message := await self._wait_until_complete(job.item.message)) is not None:
                await self._take_slot(conversation)
                try:
                    await self._answer(replace(job.item, message=message), job.again)
                finally:
                    self._release_slot(conversation)
            await self.client.finish(job.ticket)
            lane.popleft()
        del self._lanes[conversation]

    async def _take_slot(self, conversation: str) -> None:
        if conversation not in self._active:
            await self._concurrency.acquire()
            self._active.add(conversation)

    def _release_slot(self, conversation: str) -> None:
        if conversation in self._active:
            self._active.remove(conversation)
            self._concurrency.release()

    async def _wait_until_complete(self, message: Message) -> Message | None:
        """Waits until a message has stopped streaming. Returns None if it is gone by then."""
        if not message.streaming:
            return message
        try:
            async for _ in self.client.follow(message.conversation, message.seq):
                pass
            return await self.client.message(message.conversation, message.seq)
        except (Refused, Restored) as error:
            self._check_running(error)
            return None

    def _check_running(self, error: Exception) -> None:
        """Raises the error if it ended the client, so that the message stays for the next run."""
        if error is self.client._link.ended_by:
            raise error

    async def _answer(self, item: MessageItem, again: tuple[int, int] | None) -> None:
        reply_indexes = itertools.count()
        for index, handler in enumerate(self._handlers):
            if again is not None and again[1] != index:
                continue
            if self._thinking:
                start = self._starter(item, reply_indexes, index, again[0] if again else None)
                await self._stream(item, reply_indexes, parts_of(handler, item.message), start)
                continue
            try:
                answers = await call_handler(handler, item.message)
            except Stopped as error:
                self._log_rejection(item, error)
                continue
            except Exception:
                # A message that fails its handler must not block the others.
                log.exception("a handler failed at message %d of %s", *where(item))
                continue
            if isinstance(answers, list):
                for answer in answers:
                    await self._reply(item, next(reply_indexes), answer)
            else:
                start = self._starter(item, reply_indexes, index, None)
                await self._stream(item, reply_indexes, answers, start)

    async def _reply(self, item: MessageItem, reply_index: int, reply: Reply) -> None:
        is_text = isinstance(reply.body, str) and reply.body
        content = content_fields(reply.body, reply.files) | given(
            content_type=reply.content_type or (self._content_type if is_text else None),
            data=reply.update.apply(self._data) or None,
        )
        await self._send_or_log(item, reply_index, content)

    async def _send_whole(
        self, item: MessageItem, reply_index: int, text: str, data: Mapping[str, str]
    ) -> Sent | None:
        content = given(body=text, content_type=self._content_type, data=data or None)
        return await self._send_or_log(item, reply_index, content)

    async def _send_or_log(self, item: MessageItem, reply_index: int, content: Json) -> Sent | None:
        try:
            return await self._send(item, reply_index, content)
        except (Refused, Restored) as error:
            self._log_rejection(item, error)
            return None

    async def _send(self, item: MessageItem, reply_index: int, content: Json) -> Sent:
        """Sends a reply. While it waits for slow mode, another conversation can have its slot."""
        conversation = item.message.conversation
        try:
            sent = await self.client._answer(item, reply_index, content)
        except (Refused, Restored):
            await self._take_slot(conversation)
            raise
        await self._take_slot(conversation)
        return sent

    def _step_aside(self, fields: Json, error: Refused) -> None:
        """Keeps a conversation's slow mode from holding up the others."""
        conversation = fields.get("conversation", "")
        if not isinstance(error, Forbidden) or not (lane := self._lanes.get(conversation)):
            return
        self._release_slot(conversation)
        if (error.retry_after or 0) <= MAX_SLOW_WAIT_S:
            return
        for job in lane:
            if not job.ticket.done:
                self._spawn(self.client.finish(job.ticket))
        while len(lane) > MAX_SLOW_JOBS:
            self._log_rejection(lane.pop().item, error)

    def _starter(
        self,
        item: MessageItem,
        reply_indexes: Iterator[int],
        handler_index: int,
        again_seq: int | None,
    ) -> Callable[[], Awaitable[Run | Whole]]:
        """Starts each streamed message of one handler's answer. Only the first can be restarted."""
        link, conversation = self.client._link, item.message.conversation
        is_first = True

        async def start() -> Run | Whole:
            nonlocal is_first
            was_first, is_first = is_first, False
            index, data = next(reply_indexes), self._data
            if was_first and again_seq is not None:
                return await restart(link, conversation, again_seq, f"re-{item.seq}-{index}")
            if was_first and self._regenerate:
                data = {**data, REGENERABLE: "1", QUESTION: f"{item.message.seq}/{handler_index}"}
            fields = {**START, **given(content_type=self._content_type, data=data or None)}
            # In a group, quote the question: that permits its sender to stop the reply.
            if not conversation.startswith("d-"):
                fields["reply_to"] = item.message.seq
            try:
                return Run.first(await self._send(item, index, fields), fields)
            except (Forbidden, ClientIdReused) as error:
                self._check_running(error)
            # The bot may not stream here, or an earlier program has sent this reply whole.
            return Whole(self._data, functools.partial(self._send_whole, item, index))

        return start

    async def _stream(
        self,
        item: MessageItem,
        reply_indexes: Iterator[int],
        parts: Parts,
        start: Callable[[], Awaitable[Run | Whole]],
    ) -> None:
        async def write(part: Part | Update) -> None:
            if isinstance(part, str | Update):
                await stream.write(part)
                return
            reply = as_reply(part)
            is_alike = not reply.files and reply.content_type in (None, self._content_type)
            if not stream.is_blank:
                await stream.finish()
            elif is_alike and isinstance(reply.body, str):
                await stream.write(reply.update)
                await stream.write(reply.body)
                await stream.finish()
                return
            await self._reply(item, next(reply_indexes), reply)
            # A blank message is recalled last: after a crash, the bot would not get past it.
            await stream.finish()

        conversation = item.message.conversation
        stream = self._streams[conversation] = Stream(self.client._link, start)
        try:
            await stream.write_all(parts, write, at_once=self._thinking)
        except (Refused, Restored) as error:
            self._log_rejection(item, error)
        except Exception as error:
            self._check_running(error)
            log.exception("a handler failed at message %d of %s", *where(item))
        finally:
            del self._streams[conversation]

    def _log_rejection(self, item: MessageItem, error: Refused | Restored) -> None:
        self._check_running(error)
        if isinstance(error, ClientIdReused):
            log.info("message %d of %s was answered before, in other words", *where(item))
        elif isinstance(error, Stopped):
            log.info("the answer to message %d of %s was stopped", *where(item))
        else:
            log.warning("no answer to message %d of %s: %s", *where(item), error)


def where(item: MessageItem) -> tuple[int, str]:
    """Identifies a message in the log."""
    return item.message.seq, item.message.conversation


async def call_handler(handler: Handler, message: Message) -> list[Reply] | Parts:
    """Calls a handler, and returns a list of replies or a generator to stream."""
    lazy = (inspect.iscoroutinefunction, inspect.isasyncgenfunction, inspect.isgeneratorfunction)
    if any(is_lazy(handler) for is_lazy in lazy):
        answer = handler(message)
    else:
        answer = await asyncio.to_thread(handler, message)
    if isinstance(answer, Awaitable):
        answer = await answer
    if answer is None:
        return []
    if isinstance(answer, Generator | AsyncIterable):
        return answer
    answers = [answer] if isinstance(answer, str | bytes | Reply) else answer
    return [as_reply(part) for part in answers]


async def parts_of(handler: Handler, message: Message) -> AsyncGenerator[Part | Update, None]:
    """A handler's answers. It is called when the first one is asked for."""
    async with aclosing(elements(await call_handler(handler, message))) as parts:
        async for part in parts:
            yield part


def as_reply(answer: Part | Update) -> Reply:
    """One answer of a handler as a `Reply`."""
    if not isinstance(answer, str | bytes | Reply):
        raise TypeError(f"an answer is a text, bytes or a `Reply`, not {answer!r}")
    return answer if isinstance(answer, Reply) else Reply(answer)
