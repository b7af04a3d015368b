"""Streams a message over HTTP, with the backend's permissions. An `append` notices a stop."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, TypeVar

from roost_im.backoff import Backoff
from roost_im.client import outgoing
from roost_im.errors import NotFound
from roost_im.model import extra_fields, given, thread_fields
from roost_im.replies import first_data
from roost_im.runs import Run, restart
from roost_im.streaming import START, Pieces, Stream
from roost_im.values import Json
from roost_im.wire import Sent

if TYPE_CHECKING:
    from roost_im.backend import Backend

P = ParamSpec("P")
R = TypeVar("R")


class HttpLink:
    """Makes one user's `Requests` in order, through `Backend.act`, which retries them."""

    life = 0

    def __init__(self, act: Callable[..., Json], user: str) -> None:
        self._act = functools.partial(act, user, as_backend=True)
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="roost-stream")

    async def connection(self) -> None:
        """See `Requests`."""

    async def once(self, operation: str, fields: Json) -> Json:
        """See `Requests`."""
        return await asyncio.wrap_future(self._thread.submit(self._act, operation, **fields))

    async def attempt(self, operation: str, fields: Json, *_: Backoff | int | None) -> Json:
        """See `Requests`."""
        return await self.once(operation, fields)

    async def call(self, operation: str, fields: Json, **_: bool) -> Json:
        """See `Requests`."""
        return await self.once(operation, fields)

    async def send(self, fields: Json) -> Run:
        """Starts a message."""
        return Run.first(Sent.parse(await self.once("send", fields)), fields)

    async def write(self, start: Callable[[], Awaitable[Run]], pieces: Pieces) -> Sent | None:
        """Streams one message. The link is then closed."""
        try:
            stream = Stream(self, start)
            return await stream.write_all(pieces, stream.write, at_once=True)
        finally:
            self._thread.shutdown(wait=False)


class Streams:
    """The methods of `AsyncBackend` that stream a message."""

    def __init__(self, core: Backend) -> None:
        self._core = core

    async def send_stream(
        self,
        pieces: Pieces,
        *,
        sender: str,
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
        """Streams a user's message, as `AsyncClient.send_stream` does, but starts it at once."""
        options = given(content_type=content_type, ttl_ms=ttl_ms)
        options |= thread_fields(thread, keep_unread)
        options |= extra_fields(reply_to, mentions, first_data(data, regenerate), silent)
        start = outgoing(START, to, conversation, client_id, options)
        fields = {**start.fields, "client_id": start.client_id}
        link = HttpLink(self._core.act, sender)
        return await link.write(lambda: link.send(fields), pieces)

    async def restream(
        self, conversation: str, seq: int, pieces: Pieces, *, client_id: str | None = None
    ) -> Sent | None:
        """Streams a message again, in place. Its earlier writer, in any process, gets `Stopped`."""
        page = await asyncio.to_thread(self._core.history, conversation, before=seq + 1, limit=1)
        if not page.items or page.items[0].seq != seq:
            raise NotFound("not_found", "there is no such message")
        link = HttpLink(self._core.act, page.items[0].sender)
        return await link.write(lambda: restart(link, conversation, seq, client_id), pieces)


def as_blocking(
    call: Callable[Concatenate[Streams, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[Backend, P], R]:
    """Wraps a method of `Streams` for `Backend`, keeping its signature and docstring."""

    @functools.wraps(call)
    def method(self: Backend, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return asyncio.run(call(Streams(self), *args, **kwargs))

    return method
