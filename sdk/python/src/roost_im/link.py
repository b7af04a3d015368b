"""A persistent connection to a cluster, with automatic reconnection and failover."""

from __future__ import annotations

import asyncio
import logging
import random
import ssl
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Protocol

from roost_im.backoff import Backoff
from roost_im.connection import Connection, End, Lost
from roost_im.errors import (
    BY_CODE,
    Closed,
    Refused,
    Replaced,
    Restored,
    RoostError,
    Unauthorized,
    Unreachable,
)
from roost_im.nodes import Node, Nodes
from roost_im.tokens import AsyncTokens
from roost_im.traffic import Traffic
from roost_im.values import Json

log = logging.getLogger("roost_im")

# Connect timeouts for the first, second and later rounds through the nodes.
FIRST_CONNECT_TIMEOUT_S = 1.0
CONNECT_TIMEOUT_S = 5.0
MAX_CONNECT_TIMEOUT_S = 10.0
# Reconnection jitter for clients that lost the same node.
JITTER_S = 0.02
# The longest wait between two attempts at a limit, since a backend may raise it.
LONGEST_WAIT_S = 60.0
# The limit on consecutive token rejections. The second attempt uses a fresh token.
MAX_TOKEN_REJECTIONS = 2
CLOSED = End("closed", "the client was closed", reconnect=False)


class Session(Protocol):
    """A link's owner, which supplies the resume position and receives events."""

    def resume(self) -> Json:
        """The fields of `connect` besides the token."""

    def connected(self, answer: Json) -> None:
        """Called with the `connect` response. An exception ends the link."""

    def pushed(self, push: Json) -> None:
        """Called for each push."""

    def stopped(self, error: RoostError) -> None:
        """Called when the link has ended permanently."""


class Requests(Protocol):
    """The part of a `Link` that a streamed message needs."""

    life: int

    async def connection(self) -> object:
        """Waits until requests can be made."""

    async def attempt(
        self, operation: str, fields: Json, waits: Backoff, life: int | None, /
    ) -> Json | None:
        """Returns None if the request may be retried now."""

    async def call(self, operation: str, fields: Json, *, sequences: bool = False) -> Json:
        """Retries until there is a response."""

    async def once(self, operation: str, fields: Json) -> Json:
        """Raises `Unreachable` if there is no response."""


class Link:
    """Runs from construction until `close` or a fatal error. `ended_by` holds the reason."""

    def __init__(
        self, nodes: Nodes, tokens: AsyncTokens, session: Session, tls: ssl.SSLContext | None
    ) -> None:
        self._nodes = nodes
        self._tokens = tokens
        self._session = session
        self._tls = tls
        self._connection: asyncio.Future[Connection] = asyncio.get_running_loop().create_future()
        self._clock_offset_ms = 0.0
        self.traffic = Traffic()
        self.applied = 0
        # The epoch: the number of cluster restores seen since the link started.
        self.life = 0
        self.ended_by: RoostError | None = None
        self._task = asyncio.create_task(self._run())
        self._task.add_done_callback(self._on_task_done)

    @property
    def up(self) -> bool:
        """Whether there is a connection now."""
        return self._connection.done() and self.ended_by is None

    def now_ms(self) -> int:
        """The cluster's time. Valid only after the first connection."""
        return int(time.monotonic() * 1000 + self._clock_offset_ms)

    async def connection(self) -> Connection:
        """Waits for a connection. Raises if the link has ended."""
        return await asyncio.shield(self._connection)

    async def attempt(
        self,
        operation: str,
        fields: Json,
        waits: Backoff,
        life: int | None = None,
        on_limit: Callable[[Refused], None] | None = None,
    ) -> Json | None:
        """Makes one attempt. Returns None if it was lost or deferred, and may be retried now.

        Raises `Restored` if the epoch `life` is given and is no longer current. Calls `on_limit`
        before it waits for slow mode or one of the user's limits.
        """
        connection = await self.connection()
        if life is not None and life != self.life:
            raise Restored("the cluster was restored from a backup: look where the message is now")
        try:
            return await connection.request(operation, fields)
        except Lost:
            return None
        except Refused as error:
            is_slow_mode = not error.retry and error.retry_after is not None
            # A rate-limited search is not retried: the limit may last a minute, too long to wait.
            is_search = (operation, error.code) == ("search", "rate_limited")
            if is_search or not (error.retry or is_slow_mode):
                raise
            # A limit is about the user, not about the node.
            if error.code != "rate_limited" and not is_slow_mode:
                connection.put_off()
            elif on_limit is not None:
                on_limit(error)
            wait_s = error.retry_after and min(error.retry_after, LONGEST_WAIT_S)
            await asyncio.sleep(waits.next(wait_s))
            return None

    async def call(self, operation: str, fields: Json, *, sequences: bool = False) -> Json:
        """Retries until there is a response. `sequences`: a restore invalidates the fields."""
        epoch, backoff = (self.life if sequences else None), Backoff()
        while (answer := await self.attempt(operation, fields, backoff, epoch)) is None:
            pass
        return answer

    async def once(self, operation: str, fields: Json) -> Json:
        """Sends once, when connected. Raises `Unreachable` if the connection is lost."""
        connection = await self.connection()
        try:
            return await connection.request(operation, fields)
        except Lost as lost:
            raise Unreachable(f"the connection ended before the response: {lost}") from lost

    async def renew(self) -> None:
        """Reconnects with the current result of `Session.resume`."""
        (await self.connection()).finish(End("renewed", "the client goes on elsewhere"))

    async def close(self) -> None:
        """Closes the link. Callers waiting for a connection get `Closed`."""
        live = self._connection.result() if self.up else None
        self._stop(Closed(CLOSED.code, CLOSED.message))
        if live is not None:
            live.finish(CLOSED)
            await live.closed()
        self._task.cancel()
        with suppress(asyncio.CancelledError):
            await self._task

    def answered(self, ok: Json, *, connected: bool) -> None:
        """See `connection.Events`."""
        if connected:
            self._clock_offset_ms = ok["server_time_ms"] - time.monotonic() * 1000
            if ok.get("restored"):
                self.life += 1
                self.applied = 0
            self._session.connected(ok)
        self.applied = max(self.applied, ok.get("applied", 0))

    def pushed(self, push: Json) -> None:
        """See `connection.Events`."""
        self._session.pushed(push)
        self.applied = max(self.applied, push.get("items", {}).get("applied", 0))

    def ended(self, connection: Connection) -> None:
        """See `connection.Events`."""
        if self.up and self._connection.result() is connection:
            self._connection = asyncio.get_running_loop().create_future()

    def _stop(self, error: RoostError) -> None:
        if self.ended_by is not None:
            return
        if self._connection.done():
            self._connection = asyncio.get_running_loop().create_future()
        self.ended_by = error
        self._connection.set_exception(error)
        self._connection.exception()  # mark the exception as retrieved
        self._session.stopped(error)

    def _on_task_done(self, task: asyncio.Task[None]) -> None:
        """Stops the link if its task crashed, so that callers do not wait forever."""
        if not task.cancelled() and (error := task.exception()) is not None:
            log.error("the client stopped at a bug of its own", exc_info=error)
            self._stop(Closed("failed", repr(error)))

    async def _run(self) -> None:
        backoff, failures, rejections = Backoff(), 0, 0
        refused: str | None = None
        while self.ended_by is None:
            node = self._nodes.current
            rounds = (failures + 1) // len(self._nodes)
            timeout = (
                MAX_CONNECT_TIMEOUT_S
                if rounds > 2
                else CONNECT_TIMEOUT_S
                if rounds
                else FIRST_CONNECT_TIMEOUT_S
            )
            token = await self._token(refused)
            try:
                end, useful = await self._serve(node, token, timeout)
            except RoostError as error:
                self._stop(error)
                return
            if useful:
                failures, rejections = 0, 0
                backoff.reset()
            log.info("left %s: %s (%s)", node.address, end.message, end.code)
            if end.code == "unauthorized":
                rejections += 1
                refused = token
                if not self._tokens.renewable or rejections >= MAX_TOKEN_REJECTIONS:
                    self._stop(Unauthorized(end.code, end.message))
            elif not end.reconnect:
                self._stop(final(end))
            else:
                self._nodes.fail_over(node)
                failures += 1
                # Do not wait while untried nodes remain.
                tried_all = failures % len(self._nodes) == 0
                wait = backoff.next(end.retry_after) if tried_all else random.uniform(0, JITTER_S)  # noqa: S311
                await asyncio.sleep(wait)

    async def _token(self, refused: str | None) -> str:
        """Fetches a token with retries, since the application's server may be down too."""
        backoff = Backoff()
        while True:
            try:
                return await self._tokens.get(refused)
            except Exception as error:  # noqa: BLE001 - whatever the application raises
                log.warning("there is no token: %r", error)
                await asyncio.sleep(backoff.next())

    async def _serve(self, node: Node, token: str, timeout: float) -> tuple[End, bool]:
        """Runs one connection until it ends, and reports whether it did any work."""
        fields = {**self._session.resume(), "token": token}
        if self.applied:
            fields["applied"] = self.applied
        try:
            connection = await Connection.open(node, fields, self, timeout=timeout, tls=self._tls)
        except Refused as error:
            return End(error.code, error.message, error.retry, error.retry_after), False
        except (OSError, asyncio.TimeoutError) as error:
            return End("cut", str(error) or "no answer"), False
        if self.ended_by is not None:
            # The client was closed meanwhile.
            connection.finish(CLOSED)
        elif not connection.end.done():
            log.info("connected to %s", node.address)
            self._connection.set_result(connection)
        return await asyncio.shield(connection.end), connection.useful


def final(end: End) -> RoostError:
    """The exception for a permanent close."""
    if end.code == "replaced":
        return Replaced(end.code, end.message)
    if end.code in BY_CODE:
        return BY_CODE[end.code](end.code, end.message)
    return Closed(end.code, end.message)
