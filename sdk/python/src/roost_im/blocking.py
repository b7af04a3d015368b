"""`Client`: the blocking client, for programs without asyncio.

It wraps an `AsyncClient` whose event loop runs in a dedicated thread.
"""

from __future__ import annotations

import asyncio
import functools
import math
import ssl
import threading
from collections.abc import (
    AsyncIterator,
    Callable,
    Coroutine,
    Generator,
    Iterable,
    Iterator,
    Mapping,
)
from contextlib import suppress
from os import PathLike
from typing import Any, Concatenate, ParamSpec, TypeVar

from roost_im.client import AsyncClient, outgoing
from roost_im.errors import Closed
from roost_im.files import Files, Transfers
from roost_im.http import Http
from roost_im.items import Delivery, Notice, Piece, ProfileChange, Signal
from roost_im.model import extra_fields, given, thread_fields
from roost_im.nodes import Addresses
from roost_im.replies import Update, first_data
from roost_im.store import Store
from roost_im.streaming import START
from roost_im.wire import DeviceKind, Sent

P = ParamSpec("P")
R = TypeVar("R")


def as_blocking(
    call: Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[Client, P], R]:
    """Wraps an async method as a blocking one, keeping its signature and docstring."""

    @functools.wraps(call)
    def method(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._call(call(self._async_client, *args, **kwargs))

    return method


def not_running() -> Closed:
    """The error for a client that was not started, or was closed."""
    return Closed("closed", "the client does not run: use `with`, or `start()`")


class Client(Files):
    """Sends messages and consumes the user's queue: `for item in client`.

    Use it in `with`, or call `start()` and `close()`. Threads may share a client, but only one
    may consume items. Start it after a fork, not before.
    """

    def __init__(
        self,
        nodes: Addresses,
        *,
        token: str | Callable[[], str],
        store: str | PathLike[str] | Store | None = None,
        device: str | None = None,
        kind: DeviceKind = "app",
        replay: bool = True,
        window: int = 256,
        tls: ssl.SSLContext | None = None,
        timeout: float | None = 30.0,
    ) -> None:
        """Takes the arguments of `AsyncClient`, and a call timeout in seconds (`TimeoutError`).

        A timeout does not cancel a send. File transfers have no overall limit: they raise
        `Unreachable` or `Busy` after that long without progress.
        """
        addresses = [nodes] if isinstance(nodes, str) else list(nodes)
        self._async_client = AsyncClient(
            addresses,
            token=token,
            store=store,
            device=device,
            kind=kind,
            replay=replay,
            window=window,
            tls=tls,
        )
        self._timeout = timeout
        # Transfers run in the caller's thread, not in the event loop.
        self._files = Transfers(
            Http(addresses, token, math.inf if timeout is None else timeout, tls)
        )
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None

    def __enter__(self) -> Client:
        self.start()
        return self

    def __exit__(self, *error: Any) -> None:
        try:
            self._wait(self._async_client.__aexit__(*error), None)
        finally:
            self._stop()

    def start(self) -> None:
        """Starts connecting and resumes from the store. No node needs to be up."""
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="roost", daemon=True)
        self._thread.start()
        try:
            self._wait(self._async_client.start(), None)
        except BaseException:
            self._stop()
            raise

    def close(self) -> None:
        """Flushes pending messages if connected, acknowledges consumed items, and closes."""
        if self._loop is None:
            return
        try:
            self._wait(self._async_client.close(), None)
        finally:
            self._stop()

    def _stop(self) -> None:
        loop, self._loop = self._loop, None
        if loop is None or self._thread is None:
            return
        self._files.close()
        asyncio.run_coroutine_threadsafe(end_tasks(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        self._thread.join()
        loop.close()

    def _transfers(self) -> Transfers:
        if self._loop is None:
            raise not_running()
        return self._files

    def _call(self, call: Coroutine[Any, Any, R]) -> R:
        return self._wait(call, self._timeout, extend=True)

    def _wait(
        self, call: Coroutine[Any, Any, R], timeout: float | None, *, extend: bool = False
    ) -> R:
        if self._loop is None:
            call.close()
            raise not_running()
        if extend and timeout is not None:
            timed = self._async_client._link.traffic.within(call, timeout)
        else:
            timed = asyncio.wait_for(call, timeout)
        # The timeout runs in the event loop, where it cannot race with the result.
        work = asyncio.run_coroutine_threadsafe(timed, self._loop)
        try:
            return work.result()
        except asyncio.TimeoutError:
            raise TimeoutError(f"nothing within {timeout} s") from None
        except BaseException:
            work.cancel()
            raise

    @property
    def device(self) -> str | None:
        """The id of this device; known once the client has started."""
        return self._async_client.device

    def __iter__(self) -> Iterator[Delivery]:
        return self

    def __next__(self) -> Delivery:
        try:
            return self.next()
        except Closed as end:
            if end.code == "closed":
                raise StopIteration from None
            raise

    def next(self, timeout: float | None = None) -> Delivery:
        """Returns the next item and marks the previous one consumed. May raise `TimeoutError`."""
        client = self._async_client
        return client._next_buffered() or self._wait(client.next(), timeout)

    def notices(self) -> Iterator[Notice]:
        """Typing indicators, and presence changes of watched users' devices."""
        yield from self._iterate(self._async_client.notices)

    def signals(self) -> Iterator[Signal]:
        """The signals that members send while this device is connected."""
        return self._iterate(self._async_client.signals)

    def profile_changes(self) -> Iterator[ProfileChange]:
        """The changes of watched profiles, including those made between two connections."""
        return self._iterate(self._async_client.profile_changes)

    def pieces(self) -> Iterator[Piece]:
        """The pieces of all streaming messages. Some may be lost: `follow` makes up for that."""
        return self._iterate(self._async_client.pieces)

    def follow(self, conversation: str, seq: int) -> Iterator[str]:
        """A streaming message's whole text so far, each time it changes, until it is stored.

        Raises `NotFound` if the message is recalled.
        """
        return self._iterate(lambda: self._async_client.follow(conversation, seq))

    def _iterate(self, begin: Callable[[], AsyncIterator[R]]) -> Iterator[R]:
        if self._loop is None:
            raise not_running()
        elements = begin()

        async def one() -> R | None:
            return await anext(elements, None)

        while (element := self._wait(one(), None)) is not None:
            yield element

    def send_stream(
        self,
        pieces: Iterable[str | Update],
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
        """Like that of `AsyncClient`. `pieces` is read in this thread, without a timeout."""
        options = given(content_type=content_type, ttl_ms=ttl_ms) | thread_fields(
            thread, keep_unread
        )
        options |= extra_fields(reply_to, mentions, first_data(data, regenerate), silent)
        start = outgoing(START, to, conversation, client_id, options)
        stream = self._wait(self._async_client._stream_of(start), None)
        try:
            for piece in pieces:
                self._call(stream.write(piece))
            return self._call(stream.finish())
        finally:
            with suppress(Closed):
                self._wait(stream.interrupt(), None)
            if isinstance(pieces, Generator):
                pieces.close()

    def restream(
        self,
        conversation: str,
        seq: int,
        pieces: Iterable[str | Update],
        *,
        client_id: str | None = None,
    ) -> Sent | None:
        """Like that of `AsyncClient`, without a timeout."""
        work = self._async_client.restream(conversation, seq, pieces, client_id=client_id)
        return self._wait(work, None)

    user = as_blocking(AsyncClient.user)
    send = as_blocking(AsyncClient.send)
    post = as_blocking(AsyncClient.post)
    flush = as_blocking(AsyncClient.flush)
    edit = as_blocking(AsyncClient.edit)
    stop = as_blocking(AsyncClient.stop)
    regenerate = as_blocking(AsyncClient.regenerate)
    recall = as_blocking(AsyncClient.recall)
    react = as_blocking(AsyncClient.react)
    reactions = as_blocking(AsyncClient.reactions)
    readers = as_blocking(AsyncClient.readers)
    pin = as_blocking(AsyncClient.pin)
    read = as_blocking(AsyncClient.read)
    history = as_blocking(AsyncClient.history)
    message = as_blocking(AsyncClient.message)
    search = as_blocking(AsyncClient.search)
    partial = as_blocking(AsyncClient.partial)
    conversations = as_blocking(AsyncClient.conversations)
    conversation = as_blocking(AsyncClient.conversation)
    unread = as_blocking(AsyncClient.unread)
    arrange = as_blocking(AsyncClient.arrange)
    members = as_blocking(AsyncClient.members)
    create_conversation = as_blocking(AsyncClient.create_conversation)
    change_conversation = as_blocking(AsyncClient.change_conversation)
    set_retention = as_blocking(AsyncClient.set_retention)
    set_role = as_blocking(AsyncClient.set_role)
    mute = as_blocking(AsyncClient.mute)
    ban = as_blocking(AsyncClient.ban)
    add_members = as_blocking(AsyncClient.add_members)
    remove_members = as_blocking(AsyncClient.remove_members)
    join = as_blocking(AsyncClient.join)
    leave = as_blocking(AsyncClient.leave)
    set_profile = as_blocking(AsyncClient.set_profile)
    profiles = as_blocking(AsyncClient.profiles)
    set_relation = as_blocking(AsyncClient.set_relation)
    relations = as_blocking(AsyncClient.relations)
    typing = as_blocking(AsyncClient.typing)
    signal = as_blocking(AsyncClient.signal)
    report = as_blocking(AsyncClient.report)
    set_push = as_blocking(AsyncClient.set_push)
    set_notifications = as_blocking(AsyncClient.set_notifications)
    watch = as_blocking(AsyncClient.watch)
    unwatch = as_blocking(AsyncClient.unwatch)
    watch_profiles = as_blocking(AsyncClient.watch_profiles)
    unwatch_profiles = as_blocking(AsyncClient.unwatch_profiles)


async def end_tasks() -> None:
    """Ends this loop's remaining tasks, such as closing an unresponsive connection."""
    tasks = asyncio.all_tasks() - {asyncio.current_task()}
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
