"""`AsyncClient`: one device of one user, connected to any available node."""

from __future__ import annotations

import asyncio
import math
import ssl
import threading
import uuid
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Coroutine,
    Iterable,
    Mapping,
)
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from os import PathLike
from typing import Any

from roost_im.async_files import AsyncFiles
from roost_im.attachments import File
from roost_im.errors import ClientIdReused, Closed, NotFound, Refused, RoostError, StoreMismatch
from roost_im.files import Transfers
from roost_im.http import Http
from roost_im.inbox import Inbox, Ticket
from roost_im.items import Delivery, MessageItem, Notice, Piece, ProfileChange, Signal
from roost_im.link import Link
from roost_im.live import Live
from roost_im.model import content_fields, extra_fields, given, thread_fields
from roost_im.nodes import Addresses, Nodes
from roost_im.notices import Devices, Notices
from roost_im.operations import Operations
from roost_im.outbox import Outbox, log_rejection
from roost_im.replies import first_data
from roost_im.runs import Run, restart
from roost_im.store import AsyncStore, MemoryStore, Outgoing, SqliteStore, Store
from roost_im.streaming import START, Pieces, Stream
from roost_im.tokens import AsyncTokens, TokenSource, for_threads
from roost_im.values import Json
from roost_im.wire import DeviceKind, Profile, Sent

# The delay for batching acknowledgements, and the timeout of the final one on close.
ACK_DELAY_S = 0.25
CLOSE_TIMEOUT_S = 2.0
# Maximum concurrent uploads and downloads: a node's per-user limit.
TRANSFERS = 8


class AsyncClient(Operations, AsyncFiles):
    """Sends messages and consumes the user's queue: `async for item in client`.

    Use it in `async with`, or call `start()` and `close()`. Calls wait until a node responds:
    use `asyncio.wait_for` for a timeout.
    """

    def __init__(
        self,
        nodes: Addresses,
        *,
        token: TokenSource,
        store: str | PathLike[str] | Store | None = None,
        device: str | None = None,
        kind: DeviceKind = "app",
        replay: bool = True,
        window: int = 256,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        """Takes the nodes' addresses, and a user token or a function that fetches one.

        `store` is a file name; by default, state is kept in memory. `device` is the device ID;
        concurrent programs need different ones. A new device receives the whole queue, or only
        new items if `replay` is false. `window` is the maximum number of unacknowledged items.
        """
        self._nodes = Nodes(nodes)
        self._token = token
        self._device = device
        self._kind = kind
        self._replay = replay
        self._window = window
        self._tls = tls
        if store is None:
            store = MemoryStore()
        self._store = SqliteStore(store) if isinstance(store, str | PathLike) else store
        self._tasks: set[asyncio.Task[None]] = set()
        self._started = self._closed = False
        self._owner: str | None = None
        self._last_ticket: Ticket | None = None
        self._files: Transfers | None = None

    async def __aenter__(self) -> AsyncClient:
        await self.start()
        return self

    async def __aexit__(self, error: type[BaseException] | None, *_: object) -> None:
        if error is None:
            await self._finish_previous()
        await self.close()

    async def start(self) -> None:
        """Starts connecting and resumes from the store. No node needs to be up."""
        if self._started:
            raise RuntimeError("a client starts once")
        self._started = True
        closed = threading.Event()
        token = for_threads(self._token, asyncio.get_running_loop(), closed)
        http = Http([node.http for node in self._nodes], token, math.inf, self._tls)
        self._files = Transfers(http, closed)
        self._transfer_threads = ThreadPoolExecutor(TRANSFERS, thread_name_prefix="roost-files")
        self._async_store = AsyncStore(self._store)
        self._owner = await self._async_store.run(self._store.owner)
        self._device = self._device or await self._async_store.run(self._store.device)
        self._inbox = Inbox(self._async_store, self._window)
        position = await self._async_store.run(self._store.position)
        self._inbox.begin(position)
        self._link = Link(self._nodes, AsyncTokens(self._token), self, self._tls)
        self._link.applied = position.applied if position else 0
        self._notices = Notices(self._link)
        self._live = Live(self._link)
        self._outbox = Outbox(self._link, self._async_store)
        await self._outbox.load()
        self._spawn(self._acknowledge())

    async def close(self) -> None:
        """Flushes pending messages if connected, acknowledges consumed items, and closes.

        With a file `store`, the next client resumes from the saved state.
        """
        if not self._started or self._closed:
            return
        transfers = self._transfers()
        self._closed = True
        transfers.close()
        self._transfer_threads.shutdown(wait=False)
        if self._link.up:
            with suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._outbox.flush(), CLOSE_TIMEOUT_S)
            with suppress(asyncio.TimeoutError, RoostError):
                await asyncio.wait_for(self._acknowledge_now(), CLOSE_TIMEOUT_S)
        tasks, self._tasks = self._tasks, set()
        for task in tasks:
            task.cancel()
        await self._outbox.close()
        await self._link.close()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self._async_store.close()

    def _transfers(self) -> Transfers:
        if self._files is None or self._closed:
            raise Closed("closed", "the client does not run: use `async with`, or `start()`")
        return self._files

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    # Link callbacks.

    def resume(self) -> Json:
        """See `link.Session`."""
        device = {"id": self._device, "kind": self._kind}
        return {"device": device, "window": self._window, "count": True, **self._inbox.resume()}

    def connected(self, answer: Json) -> None:
        """See `link.Session`."""
        user = answer["user"]
        if self._owner is None:
            self._owner = user
            self._spawn(self._async_store.run(self._store.claim, user))
        elif self._owner != user:
            raise StoreMismatch(f"the store belongs to {self._owner!r}, the token to {user!r}")
        self._outbox.user = user
        self._outbox.dedup_ms = answer["limits"]["dedup_window_ms"]
        if answer.get("restored"):
            # Do this before saving the new position: the next process would not see the restore.
            for client_id in self._outbox.restored():
                self._spawn(self._async_store.run(self._store.remove, client_id))
        if not self._replay and self._inbox.is_new(answer):
            # The node is already pushing from the start. The next connection resumes from here.
            self._inbox.skip(answer)
            self._spawn(self._link.renew())
        else:
            self._inbox.connected(answer)
        self._spawn(self._watch_again())
        self._spawn(self._watch_profiles_again())

    def pushed(self, push: Json) -> None:
        """See `link.Session`."""
        self._live.pushed(push)
        if (items := push.get("items")) is None:
            self._notices.pushed(push)
            return
        if not self._inbox.pushed(items):
            raise ValueError("the node skipped an item")

    def stopped(self, error: RoostError) -> None:
        """See `link.Session`."""
        self._inbox.stop(error)
        self._notices.waiting.stop()
        self._live.stop()

    async def _watch_again(self) -> None:
        with suppress(RoostError):
            await self._notices.watch_again()

    async def _watch_profiles_again(self) -> None:
        with suppress(RoostError):
            await self._live.watch_again()

    async def _acknowledge(self) -> None:
        """Acknowledges consumed items a few times per second, and after each half window."""
        # The first must not wait: until then, a new device may have no position anywhere.
        lazy = False
        # Before Python 3.12, `wait_for` loses a cancellation that comes together with its result.
        while not self._closed:
            await self._inbox.moved.wait()
            with suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._inbox.hurry.wait(), ACK_DELAY_S)
            with suppress(Refused):
                await self._acknowledge_now(lazy=lazy)
                # Without a durable store, a wait would add to what a crash redelivers.
                lazy = not self._async_store.in_memory

    async def _acknowledge_now(self, *, lazy: bool = False) -> None:
        if (seq := self._inbox.to_acknowledge()) is not None:
            await self._link.call("ack", {"seq": seq, "lazy": lazy})

    def now_ms(self) -> int:
        """The cluster's time. Valid only after the first connection."""
        return self._link.now_ms()

    async def take(self) -> tuple[Delivery, Ticket]:
        """Takes an item for concurrent processing. Pass its ticket to `finish` afterwards."""
        return await self._inbox.take()

    async def finish(self, ticket: Ticket) -> None:
        """Marks an item from `take` as consumed."""
        await self._inbox.finish(ticket)

    async def answer(
        self, item: MessageItem, place: int, body: str | bytes, files: Iterable[File] = ()
    ) -> Sent:
        """Replies idempotently: the `client_id` is derived from the item and `place`.

        A reply to a message in a thread goes to that thread.
        """
        return await self._answer(item, place, content_fields(body, files))

    async def _answer(self, item: MessageItem, reply_index: int, content: Json) -> Sent:
        fields = {"conversation": item.message.conversation, **content}
        # A previous process may have sent it, though not before the incoming message.
        client_id, tried_ms = f"re-{item.seq}-{reply_index}", item.message.at_ms
        if item.message.thread is not None:
            # If the whole thread is deleted or hidden, reply outside it.
            with suppress(NotFound, ClientIdReused):
                in_thread = {**fields, "thread": item.message.thread}
                return await self._send(Outgoing(client_id, in_thread, tried_ms))
        return await self._send(Outgoing(client_id, fields, tried_ms))

    async def _send(self, message: Outgoing) -> Sent:
        return await asyncio.shield(await self._outbox.add(message))

    # Public API.

    @property
    def device(self) -> str | None:
        """The id of this device; known once the client has started."""
        return self._device

    async def user(self) -> str:
        """The authenticated user, once a node has confirmed it."""
        await self._link.connection()
        return self._outbox.user

    def __aiter__(self) -> AsyncIterator[Delivery]:
        return self

    async def __anext__(self) -> Delivery:
        try:
            return await self.next()
        except Closed as end:
            if end.code == "closed":
                raise StopAsyncIteration from None
            raise

    async def next(self) -> Delivery:
        """Returns the next item and marks the previous one consumed."""
        await self._finish_previous()
        delivery, self._last_ticket = await self._inbox.take()
        return delivery

    def _next_buffered(self) -> Delivery | None:
        """`next` for another thread. Returns None if that needs the event loop."""
        last = self._last_ticket
        if last is None or (taken := self._inbox.exchange(last)) is None:
            return None
        delivery, self._last_ticket = taken
        return delivery

    async def _finish_previous(self) -> None:
        last, self._last_ticket = self._last_ticket, None
        if last is not None:
            await self._inbox.finish(last)

    def notices(self) -> AsyncIterator[Notice]:
        """Typing indicators, and presence changes of watched users' devices."""
        return self._notices.waiting.read()

    def signals(self) -> AsyncIterator[Signal]:
        """The signals that members send while this device is connected."""
        return self._live.signals.read()

    def profile_changes(self) -> AsyncIterator[ProfileChange]:
        """The changes of watched profiles, including those made between two connections."""
        return self._live.profile_changes.read()

    def pieces(self) -> AsyncIterator[Piece]:
        """The pieces of all streaming messages. Some may be lost: `follow` makes up for that."""
        return self._live.pieces.read()

    def follow(self, conversation: str, seq: int) -> AsyncGenerator[str, None]:
        """A streaming message's whole text so far, each time it changes, until it is stored.

        Raises `NotFound` if the message is recalled.
        """
        return self._live.follow(conversation, seq)

    async def send(
        self,
        body: str | bytes | None = None,
        *,
        to: str | None = None,
        conversation: str | None = None,
        client_id: str | None = None,
        content_type: str | None = None,
        ttl_ms: int | None = None,
        reply_to: int | None = None,
        mentions: Iterable[str] = (),
        data: Mapping[str, str] | None = None,
        silent: bool = False,
        files: Iterable[File] = (),
        thread: int | None = None,
        keep_unread: bool = True,
        mention_all: bool = False,
    ) -> Sent:
        """Sends `to` a user or into a `conversation`, and waits until the message is stored.

        `reply_to` is the `seq` of the quoted message, and `data` is application-defined. A
        `silent` message neither counts as unread nor causes a notification. `files` are the
        user's uploads, or files forwarded from other messages; with files, `body` is optional.
        `thread` is the `seq` of the thread's root message. Earlier messages stay unread until
        `read`; `keep_unread` has no effect in an upgraded cluster.

        It waits for slow mode and the user's limits. Cancelling the call does not cancel the send.
        """
        options = given(content_type=content_type, ttl_ms=ttl_ms) | thread_fields(
            thread, keep_unread
        )
        options |= extra_fields(reply_to, mentions, data, silent)
        options |= given(mention_all=mention_all or None)
        message = outgoing(content_fields(body, files), to, conversation, client_id, options)
        return await self._send(message)

    async def send_stream(
        self,
        pieces: Pieces,
        *,
        to: str | None = None,
        conversation: str | None = None,
        client_id: str | None = None,
        content_type: str | None = None,
        ttl_ms: int | None = None,
        reply_to: int | None = None,
        mentions: Iterable[str] = (),
        data: Mapping[str, str] | None = None,
        silent: bool = False,
        thread: int | None = None,
        keep_unread: bool = True,
        regenerate: bool = False,
    ) -> Sent | None:
        """Sends one message that members see grow; None if `pieces` has no text.

        An `Update` among the pieces changes its status, sources or data. `regenerate` lets readers
        ask for another text.

        A plain iterable is read in a thread, so it may block. If it raises, the call is cancelled
        or the text passes 64 KiB (`TooLarge`), the message is marked as interrupted. The same
        `client_id` again completes that message. A recall stops `pieces`, and raises `NotFound`.
        So does a `stop`, with `Stopped`.
        """
        options = given(content_type=content_type, ttl_ms=ttl_ms) | thread_fields(
            thread, keep_unread
        )
        options |= extra_fields(reply_to, mentions, first_data(data, regenerate), silent)
        stream = await self._stream_of(outgoing(START, to, conversation, client_id, options))
        return await stream.write_all(pieces, stream.write)

    async def _stream_of(self, start: Outgoing) -> Stream:
        async def send() -> Run:
            return Run.first(await self._send(start), start.fields)

        return Stream(self._link, send)

    async def restream(
        self, conversation: str, seq: int, pieces: Pieces, *, client_id: str | None = None
    ) -> Sent | None:
        """Streams one of the user's messages again, in place. Its earlier writer gets `Stopped`."""
        stream = Stream(self._link, lambda: restart(self._link, conversation, seq, client_id))
        return await stream.write_all(pieces, stream.write, at_once=True)

    async def post(
        self,
        body: str | bytes | None = None,
        *,
        to: str | None = None,
        conversation: str | None = None,
        client_id: str | None = None,
        content_type: str | None = None,
        ttl_ms: int | None = None,
        reply_to: int | None = None,
        mentions: Iterable[str] = (),
        data: Mapping[str, str] | None = None,
        silent: bool = False,
        files: Iterable[File] = (),
        thread: int | None = None,
        keep_unread: bool = True,
        mention_all: bool = False,
    ) -> str:
        """Like `send`, but returns the `client_id` once the store has the message."""
        options = given(content_type=content_type, ttl_ms=ttl_ms) | thread_fields(
            thread, keep_unread
        )
        options |= extra_fields(reply_to, mentions, data, silent)
        options |= given(mention_all=mention_all or None)
        message = outgoing(content_fields(body, files), to, conversation, client_id, options)
        (await self._outbox.add(message)).add_done_callback(log_rejection)
        return message.client_id

    async def flush(self) -> None:
        """Waits until every posted message has a response."""
        await self._outbox.flush()

    async def watch(self, users: Iterable[str]) -> Devices:
        """Returns these users' online devices. `notices()` reports later changes."""
        return await self._notices.watch(users)

    async def unwatch(self) -> None:
        """Stops watching presence."""
        await self._notices.unwatch()

    async def watch_profiles(self, users: Iterable[str]) -> dict[str, Profile]:
        """Like `profiles`, and `profile_changes()` reports their changes from now on."""
        return await self._live.watch(users)

    async def unwatch_profiles(self) -> None:
        """Stops watching profiles."""
        await self._live.unwatch()


def outgoing(
    content: Json,
    to: str | None,
    conversation: str | None,
    client_id: str | None,
    more: Json,
) -> Outgoing:
    """A new message for the outbox."""
    if (to is None) == (conversation is None):
        raise TypeError("name either `to` or `conversation`")
    target = given(to=to, conversation=conversation)
    return Outgoing(client_id or uuid.uuid4().hex, {**target, **more, **content})
