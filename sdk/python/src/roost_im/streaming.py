"""Sends a message piece by piece: an empty `send`, any number of `append`s, and a final `edit`.

The first request has no text, so a program that repeats it after a restart gets the same message,
whatever it is going to say this time. Appends only show progress: the edit has the whole text.
"""

from __future__ import annotations

import asyncio
import codecs
import contextvars
import uuid
from collections.abc import AsyncGenerator, AsyncIterable, Awaitable, Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing, suppress
from typing import TypeVar

from roost_im.backoff import Backoff
from roost_im.errors import (
    AlreadyExists,
    BadRequest,
    NotFound,
    Refused,
    Restored,
    RoostError,
    Stopped,
    TooLarge,
    Unreachable,
    reply_ended,
)
from roost_im.link import Requests
from roost_im.model import given
from roost_im.operations import read_message
from roost_im.replies import STATUS, Update, without
from roost_im.runs import Run
from roost_im.values import Json
from roost_im.wire import Sent

T = TypeVar("T")
Pieces = Iterable[str | Update] | AsyncIterable[str | Update]

# The fields of the `send` that starts a message.
START: Json = {"body": "", "streaming": True}
MAX_BODY_BYTES = 64 * 1024
# The leader interrupts a message after 15 seconds without an append.
KEEP_ALIVE_S = 4.0
# Early keep-alives are more frequent: a node that missed a piece requests it at the next one.
FIRST_KEEP_ALIVE_S = 0.25
# Pieces are collected for this long after each append.
GATHER_S = 0.03
# How long to try to mark a message as interrupted. Otherwise the leader does it later.
INTERRUPT_S = 2.0


class Stream:
    """Writes one message at a time. The first text or `Update` starts it, by calling `start`."""

    def __init__(self, link: Requests, start: Callable[[], Awaitable[Run | Whole]]) -> None:
        self._link = link
        self._start = start
        self._draft: Draft | Whole | None = None
        self._failed = asyncio.Event()
        # Joins a surrogate pair that two pieces split. A lone surrogate becomes U+FFFD.
        self._decoder = codecs.getincrementaldecoder("utf-16-le")("replace")

    async def write(self, text: str | Update) -> None:
        """Appends text, or changes the data. Raises if the message accepts no more."""
        if isinstance(text, Update):
            (await self.begin()).update(text)
            await asyncio.sleep(0)
        elif isinstance(text, str):
            await self._add(self._decoder.decode(text.encode("utf-16-le", "surrogatepass")))
        else:
            raise TypeError(f"a piece of a streamed message is a string or `Update`, not {text!r}")

    async def begin(self) -> Draft | Whole:
        """Starts a message, unless one is being written."""
        if self._draft is None:
            run = await self._start()
            if isinstance(run, Whole):
                self._draft = run
            else:
                self._draft = Draft(self._link, run, self._failed)
                await self._draft.begin()
        return self._draft

    @property
    def is_blank(self) -> bool:
        """Whether a message was started, and has no text yet."""
        return self._draft is not None and self._draft.is_blank

    def draft(self, seq: int) -> Draft | None:
        """The message with this `seq`, if it is being written."""
        draft = self._draft
        return draft if isinstance(draft, Draft) and draft.sent.seq == seq else None

    async def _add(self, text: str) -> None:
        if piece := text.encode():
            (await self.begin()).add(piece)
        # A source that never waits must not keep the appends from running.
        await asyncio.sleep(0)

    async def finish(self) -> Sent | None:
        """Stores the whole text. Without any, it recalls a new message, and returns None."""
        await self._add(self._decoder.decode(b"", final=True))
        if self._draft is None:
            return None
        await self._draft.finish()
        draft, self._draft = self._draft, None
        return None if draft.is_blank else draft.sent

    async def interrupt(self) -> None:
        """Marks an unfinished message as interrupted."""
        draft, self._draft = self._draft, None
        if isinstance(draft, Draft):
            await draft.interrupt()

    async def write_all(
        self,
        source: Iterable[T] | AsyncIterable[T],
        write: Callable[[T], Awaitable[None]],
        *,
        at_once: bool = False,
    ) -> Sent | None:
        """Calls `write` with each element, and finishes. A failure also stops the source.

        With `at_once`, the message starts before the first element.
        """

        async def read() -> Sent | None:
            if at_once:
                await self.begin()
            async with aclosing(elements(source)) as pieces:
                async for piece in pieces:
                    await write(piece)
            return await self.finish()

        reader, failed = asyncio.create_task(read()), asyncio.create_task(self._failed.wait())
        try:
            await asyncio.wait([reader, failed], return_when=asyncio.FIRST_COMPLETED)
            if not reader.done() and isinstance(self._draft, Draft):
                self._draft.check()
            return await reader
        finally:
            reader.cancel()
            failed.cancel()
            await asyncio.gather(reader, failed, return_exceptions=True)
            await self.interrupt()


class Whole:
    """Collects a message that may not be streamed, and calls `send` once it is complete."""

    def __init__(
        self,
        data: Mapping[str, str],
        send: Callable[[str, Mapping[str, str]], Awaitable[Sent | None]],
    ) -> None:
        self.sent: Sent | None = None
        self._data, self._send = data, send
        self._text = bytearray()

    @property
    def is_blank(self) -> bool:
        """Whether the source has given no text."""
        return not self._text

    def update(self, update: Update) -> None:
        """Changes the message's data."""
        self._data = update.apply(self._data)

    def add(self, piece: bytes) -> None:
        """Adds a piece."""
        self._text += piece
        if len(self._text) > MAX_BODY_BYTES:
            raise TooLarge("too_large", f"a message has at most {MAX_BODY_BYTES} bytes")

    async def finish(self) -> None:
        """Sends the text, if there is any."""
        if self._text:
            self.sent = await self._send(self._text.decode(), without(self._data, STATUS))


class Draft:
    """A message that has been started. One task appends to it, with one request at a time."""

    def __init__(self, link: Requests, run: Run, failed: asyncio.Event) -> None:
        self.sent = sent = run.sent
        self._version, self._edited_at_ms = run.version, run.edited_at_ms
        # The data as the source wants it, and as stored. Edits omit it unless it was ever changed.
        self._data = self._stored_data = run.data
        self._changes_data = STATUS in run.data
        self._link = link
        self._epoch = link.life
        self._message_ref = {"conversation": sent.conversation, "seq": sent.seq}
        self._text = bytearray()
        # The node's copy of the text. After a restart, another process may have written it.
        self._node_text = b""
        # Whether an earlier program finished the message, which then stays as it is.
        self._complete = False
        self._append_due = asyncio.Event()
        self._append_task: asyncio.Task[None] | None = None
        self._error: RoostError | None = None
        self._failed = failed

    async def begin(self) -> None:
        """Begins to append, unless an earlier program finished the message."""
        if self.sent.duplicate:
            stored = await read_message(self._link, self.sent.conversation, self.sent.seq)
            if stored is not None:
                is_restarted = (
                    self._version is not None and stored.edited_at_ms != self._edited_at_ms
                )
                self._complete = is_restarted or not (stored.streaming or stored.interrupted)
                self._changes_data |= STATUS in stored.data
        if not self._complete:
            self._append_task = asyncio.create_task(self._run())

    @property
    def is_blank(self) -> bool:
        """Whether the source has given no text."""
        return not self._text

    def wake(self) -> None:
        """Appends now, which shows whether the message was stopped."""
        self._append_due.set()

    def fail(self, error: RoostError) -> None:
        """Ends the stream with an error."""
        self._error = error
        self._failed.set()

    def update(self, update: Update) -> None:
        """Changes the message's data."""
        self.check()
        self._data = update.apply(self._data)
        self._changes_data |= self._data != self._stored_data
        self._append_due.set()

    def check(self) -> None:
        """Raises the error of a rejected append."""
        if self._error is not None:
            raise self._error

    def add(self, piece: bytes) -> None:
        """Adds as much of a piece as fits."""
        self.check()
        capacity = MAX_BODY_BYTES - len(self._text)
        self._text += piece[:capacity].decode(errors="ignore").encode()
        self._append_due.set()
        if len(piece) > capacity:
            raise TooLarge("too_large", f"a streamed message has at most {MAX_BODY_BYTES} bytes")

    async def finish(self) -> None:
        """Stores the whole text, even if the leader has interrupted the message."""
        await self._stop_appending()
        self.check()
        try:
            if self.is_blank and not self._complete and self._edited_at_ms is None:
                await self._link.call("recall", self._request(), sequences=True)
            else:
                await self._end({"body": self._text.decode()}, self._data)
        except RoostError as error:
            self._error = error
            raise

    async def interrupt(self) -> None:
        """Stores the text so far as incomplete, without any that a node has refused."""
        await self._stop_appending()
        has_more = self._error is None and self._text.startswith(self._node_text)
        text = self._text if has_more else self._node_text
        with suppress(RoostError, asyncio.TimeoutError):
            edit = self._end({"body": text.decode(), "interrupted": True}, self._stored_data)
            await asyncio.wait_for(edit, INTERRUPT_S)

    def _request(self, **fields: object) -> Json:
        return {**self._message_ref, "client_id": uuid.uuid4().hex, **given(**fields)}

    async def _end(self, change: Json, data: Mapping[str, str]) -> None:
        if self._complete:
            return
        # A restart that ends without text gets its former body and data back.
        is_restored = self._edited_at_ms is not None and not change["body"].strip()
        has_data = self._changes_data and not is_restored
        await self._edit({**change, "data": without(data, STATUS) if has_data else None})
        self._complete = True

    async def _edit(self, change: Json) -> None:
        """Edits the message, unless another run has begun."""
        fields, backoff = self._request(**change, version=self._version), Backoff()
        while True:
            try:
                ok = await self._link.attempt("edit", fields, backoff, self._epoch)
            except AlreadyExists:
                await self._read_version(backoff)
                fields = self._request(**change, version=self._version)
                continue
            if ok is not None:
                self._version = None if self._version is None else ok.get("version")
                return

    async def _read_version(self, backoff: Backoff) -> None:
        """Takes over a version that is still this run's, as after an interruption."""
        stored = await read_message(self._link, self.sent.conversation, self.sent.seq)
        if stored is None:
            raise NotFound("not_found", "the message was recalled")
        if stored.version <= (self._version or 0):
            # The node has not applied the change yet.
            await asyncio.sleep(backoff.next())
        elif stored.edited_at_ms != self._edited_at_ms:
            self._complete = True
            raise reply_ended("restarted")
        else:
            self._version = stored.version

    async def _stop_appending(self) -> None:
        if self._append_task is not None:
            self._append_task.cancel()
            await asyncio.wait([self._append_task])

    async def _run(self) -> None:
        try:
            if self.sent.duplicate:
                await self._read_node_text()
            with suppress(BadRequest):
                await self._append_all()
            await self._wait_for_stop()
        except RoostError as error:
            # The message is no longer this run's to interrupt.
            self._complete |= isinstance(error, Stopped)
            self.fail(error)

    async def _wait_for_stop(self) -> None:
        """Raises once a message that takes no more pieces can no longer be completed."""
        while True:
            stored = await read_message(self._link, self.sent.conversation, self.sent.seq)
            if stored is not None and not (stored.streaming or stored.interrupted):
                raise reply_ended("stopped")
            await asyncio.sleep(KEEP_ALIVE_S)
            with suppress(BadRequest):
                await self._append(b"")

    async def _append_all(self) -> None:
        backoff, keep_alive = (
            Backoff(most=KEEP_ALIVE_S / 2),
            Backoff(FIRST_KEEP_ALIVE_S, KEEP_ALIVE_S),
        )
        while True:
            timer = asyncio.get_running_loop().call_later(keep_alive.next(), self._append_due.set)
            try:
                await self._append_due.wait()
            finally:
                timer.cancel()
            self._append_due.clear()
            if (data := self._data) != self._stored_data:
                await self._edit({"data": data})
                self._stored_data = data
            continues = self._text.startswith(self._node_text)
            if await self._append(bytes(self._text[len(self._node_text) :]) if continues else b""):
                backoff.reset()
                await asyncio.sleep(GATHER_S)
            else:
                await asyncio.sleep(backoff.next())
                # A node without capacity for the piece still accepts an empty one as a
                # keep-alive.
                await self._append(b"")
                self._append_due.set()

    async def _append(self, piece: bytes) -> bool:
        """Makes one attempt and records the node's text. Returns False if it should be retried."""
        await self._link.connection()
        if self._epoch != self._link.life:
            raise Restored("the cluster was restored from a backup during a streamed message")
        offset = len(self._node_text)
        try:
            fields = {**self._message_ref, "offset": offset, "body": piece.decode()}
            fields |= given(edited_at_ms=self._edited_at_ms)
            length = (await self._link.once("append", fields))["offset"]
        except Unreachable:
            return False
        except Refused as error:
            if not error.retry:
                raise
            return False
        if length > offset + len(piece):
            await self._read_node_text()
        else:
            # A piece that a filter held back goes again with the next one.
            self._node_text = (self._node_text + piece)[:length]
        if length < offset:
            # This node lacks earlier pieces.
            self._append_due.set()
        return True

    async def _read_node_text(self) -> None:
        self._node_text = (await self._link.call("partial", self._message_ref))["body"].encode()


async def elements(source: Iterable[T] | AsyncIterable[T]) -> AsyncGenerator[T, None]:
    """The elements of either kind of source. Closing this closes a generator too."""
    if isinstance(source, AsyncIterable):
        iterator = aiter(source)
        try:
            async for element in iterator:
                yield element
        finally:
            if aclose := getattr(iterator, "aclose", None):
                await aclose()
        return

    # A plain source may block for long, so it has a thread of its own.
    thread = ThreadPoolExecutor(1, thread_name_prefix="roost-pieces")
    context, plain = contextvars.copy_context(), iter(source)

    def step() -> list[T]:
        for element in plain:
            return [element]
        return []

    try:
        while found := await asyncio.wrap_future(thread.submit(context.run, step)):
            yield found[0]
    finally:
        if close := getattr(plain, "close", None):
            # Executors reject new work during interpreter shutdown.
            with suppress(RuntimeError):
                thread.submit(context.run, close)
        thread.shutdown(wait=False)
