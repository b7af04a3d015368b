"""`Bot`: receives a user's messages and replies to each exactly once.

A reply's `client_id` is derived from the incoming message's queue sequence. A bot that
reprocesses a message after a crash therefore sends no duplicate, and needs no store.
"""

from __future__ import annotations

import asyncio
import inspect
import itertools
import logging
import re
import ssl
from collections import Counter, deque
from collections.abc import (
    AsyncIterable,
    Awaitable,
    Callable,
    Generator,
    Iterable,
    Iterator,
    Sequence,
)
from contextlib import suppress
from dataclasses import dataclass, replace
from os import PathLike
from typing import TypeVar

from roost_im.attachments import File
from roost_im.client import AsyncClient
from roost_im.errors import ClientIdReused, Refused, Restored
from roost_im.files import Files, Transfers
from roost_im.inbox import Ticket
from roost_im.items import MessageItem
from roost_im.model import Message
from roost_im.nodes import Addresses
from roost_im.store import Store
from roost_im.streaming import START, Stream
from roost_im.tokens import TokenSource

log = logging.getLogger("roost_im")


@dataclass(frozen=True, slots=True)
class Reply:
    """An answer with files: the bot's uploads, or files of messages that it sees."""

    body: str | bytes = ""
    files: Sequence[File] = ()

    def __post_init__(self) -> None:
        # An error raised here fails only the handler, and does not block the conversation.
        object.__setattr__(self, "files", tuple(self.files))
        if not isinstance(self.body, str | bytes):
            raise TypeError(f"a reply's body is a text or bytes, not {self.body!r}")
        if not all(isinstance(file, File) for file in self.files):
            raise TypeError("a reply's files are what `upload` returns, or those of a message")


Part = str | bytes | Reply
Parts = Generator[Part, None, object] | AsyncIterable[Part]
Answer = Part | Iterable[Part] | AsyncIterable[Part] | None
Handler = Callable[[Message], Answer | Awaitable[Answer]]
H = TypeVar("H", bound=Handler)

WEEK_S = 7 * 86_400.0
# A message is acknowledged once it is answered, so other conversations can run this many items
# ahead of a slow reply. This is the maximum that nodes allow.
WINDOW = 4096
# Matches the client IDs of replies from a `Bot` or a webhook.
BOT_CLIENT_ID = re.compile(r"re-\d+-\d+$|bot/")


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
    ) -> None:
        """Takes the arguments of `AsyncClient`, and the limit on concurrent conversations.

        Messages older than `max_age_s` are skipped, so that a new bot for an existing user does
        not reply to the entire history.

        It handles at most `max_chain` consecutive replies from other bots in a conversation; 0
        means no limit. Any other message there resets the count.
        """
        self.client = AsyncClient(
            nodes, token=token, store=store, device=device, window=WINDOW, tls=tls
        )
        self._max_age_ms = max_age_s * 1000
        self._max_chain = max_chain
        self._chains: Counter[str] = Counter()
        self._handlers: list[Handler] = []
        self._concurrency = asyncio.Semaphore(parallel)
        self._lanes: dict[str, deque[tuple[MessageItem, Ticket]]] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def on_message(self, handler: H) -> H:
        """Registers a message handler, which returns a string or `Reply`, several, or None.

        Strings yielded by a generator are streamed as one message. A yielded `Reply` ends that
        message and is sent separately.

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
            user = await client.user()
            try:
                while True:
                    item, ticket = await client.take()
                    if isinstance(item, MessageItem) and self._should_handle(item.message, user):
                        self._enqueue(item, ticket)
                    else:
                        await client.finish(ticket)
            finally:
                for task in self._tasks:
                    task.cancel()
                await asyncio.gather(*self._tasks, return_exceptions=True)

    def _transfers(self) -> Transfers:
        try:
            asyncio.get_running_loop()
        except RuntimeError:
            return self.client._transfers()
        raise RuntimeError("this call would block the event loop: await that of `bot.client`")

    def _should_handle(self, message: Message, user: str) -> bool:
        is_recent = self.client.now_ms() - message.at_ms <= self._max_age_ms
        return is_recent and message.sender != user and not self._ends_chain(message)

    def _ends_chain(self, message: Message) -> bool:
        if not BOT_CLIENT_ID.match(message.client_id):
            del self._chains[message.conversation]
            return False
        self._chains[message.conversation] += 1
        excess = self._chains[message.conversation] - self._max_chain if self._max_chain else 0
        if excess == 1:
            log.warning("bots keep answering each other in %s: skipping them", message.conversation)
        return excess > 0

    def _enqueue(self, item: MessageItem, ticket: Ticket) -> None:
        conversation = item.message.conversation
        if conversation in self._lanes:
            self._lanes[conversation].append((item, ticket))
            return
        self._lanes[conversation] = deque([(item, ticket)])
        task = asyncio.create_task(self._drain_lane(conversation))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _drain_lane(self, conversation: str) -> None:
        lane = self._lanes[conversation]
        while lane:
            item, ticket = lane[0]
            if (message := await self._wait_until_complete(item.message)) is not None:
                async with self._concurrency:
                    await self._answer(replace(item, message=message))
            await self.client.finish(ticket)
            lane.popleft()
        del self._lanes[conversation]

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

    async def _answer(self, item: MessageItem) -> None:
        reply_indexes = itertools.count()
        for handler in self._handlers:
            try:
                answers = await call_handler(handler, item.message)
            except Exception:
                # A message that fails its handler must not block the others.
                log.exception("a handler failed at message %d of %s", *where(item))
                continue
            if isinstance(answers, list):
                for answer in answers:
                    await self._reply(item, next(reply_indexes), answer)
            else:
                await self._stream(item, reply_indexes, answers)

    async def _reply(self, item: MessageItem, reply_index: int, reply: Reply) -> None:
        try:
            await self.client.answer(item, reply_index, reply.body, reply.files)
        except (Refused, Restored) as error:
            self._log_rejection(item, error)

    async def _stream(self, item: MessageItem, reply_indexes: Iterator[int], parts: Parts) -> None:
        # In a group, quote the question: that permits its sender to stop the reply.
        is_direct = item.message.conversation.startswith("d-")
        start = START if is_direct else {**START, "reply_to": item.message.seq}
        stream = Stream(
            self.client._link, lambda: self.client._answer(item, next(reply_indexes), start)
        )

        async def write(part: Part) -> None:
            if isinstance(part, str):
                await stream.write(part)
            else:
                reply = as_reply(part)
                await stream.finish()
                await self._reply(item, next(reply_indexes), reply)

        try:
            await stream.write_all(parts, write)
        except (Refused, Restored) as error:
            self._log_rejection(item, error)
        except Exception as error:
            self._check_running(error)
            log.exception("a handler failed at message %d of %s", *where(item))

    def _log_rejection(self, item: MessageItem, error: Refused | Restored) -> None:
        self._check_running(error)
        if isinstance(error, ClientIdReused):
            log.info("message %d of %s was answered before, in other words", *where(item))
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


def as_reply(answer: Part) -> Reply:
    """One answer of a handler as a `Reply`."""
    if not isinstance(answer, str | bytes | Reply):
        raise TypeError(f"an answer is a text, bytes or a `Reply`, not {answer!r}")
    return answer if isinstance(answer, Reply) else Reply(answer)


# Former names, kept for compatibility.
ask = call_handler
OF_A_BOT = BOT_CLIENT_ID
