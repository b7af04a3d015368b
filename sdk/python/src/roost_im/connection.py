"""One WebSocket to one node: requests, responses, pushes and liveness checks."""

from __future__ import annotations

import asyncio
import itertools
import json
import ssl
import time
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol, cast

from websockets.asyncio.client import connect
from websockets.exceptions import ConnectionClosed, InvalidStatus, WebSocketException
from websockets.typing import Subprotocol

from roost_im.errors import Refused, RoostError, TooLarge, refused
from roost_im.nodes import Node
from roost_im.traffic import HOLD_NEEDED_S, HOLD_NEW_S, MIN_BYTES_PER_S, MeteredSocket, Traffic
from roost_im.values import Json

# The silence before a liveness probe, with and without pending requests, and the probe timeout.
# An unresponsive node is abandoned within 2 or 13 seconds respectively.
QUIET_S = 0.8
IDLE_S = 8.0
PROBE_S = 0.8
IDLE_PROBE_S = 5.0
# WebSocket ping interval. The node's pings can queue behind a long frame, so the client pings
# too.
KEEP_ALIVE_S = 25.0
# Consecutive retryable errors before switching to another node.
MAX_RETRYABLE_ERRORS = 4
# Longer than any envelope of a node.
MAX_FRAME_BYTES = 4 << 20

CLOSE_CODES = {
    4000: "shutting_down",
    4001: "unauthorized",
    4002: "replaced",
    4003: "bad_frame",
    4004: "too_slow",
    4005: "overloaded",
}
# Close codes after which the client must not reconnect.
FINAL = {"replaced", "bad_frame", "frame_too_large"}


@dataclass(frozen=True, slots=True)
class End:
    """Why a connection ended, and whether to try the next node."""

    code: str
    message: str
    reconnect: bool = True
    retry_after: float | None = None


class Lost(Exception):
    """The connection ended before the answer came: its outcome is unknown."""


class PendingRequest(NamedTuple):
    """A request without a response."""

    answer: asyncio.Future[Json]
    since: float
    size: int


class Events(Protocol):
    """Connection callbacks, invoked synchronously and in order."""

    traffic: Traffic

    def answered(self, ok: Json, *, connected: bool) -> None:
        """Called for each success, with `connected` set for `connect`. May raise `RoostError`."""

    def pushed(self, push: Json) -> None:
        """Called for each push."""

    def ended(self, connection: Connection) -> None:
        """Called when the connection has ended."""


class Connection:
    """A connection that has completed the `connect` handshake."""

    def __init__(
        self,
        socket: MeteredSocket,
        events: Events,
    ) -> None:
        self._socket = socket
        self._events = events
        self._loop = asyncio.get_running_loop()
        self._request_ids = itertools.count(1)
        self._pending: dict[int, PendingRequest] = {}
        self._request_sent = asyncio.Event()
        self._traffic = socket.traffic = events.traffic
        self._retryable_errors = 0
        self._connected = False
        self._max_frame_bytes = MAX_FRAME_BYTES
        # Resolves with the reason when the connection ends.
        self.end: asyncio.Future[End] = self._loop.create_future()
        # Whether it did any work beyond connecting.
        self.useful = False
        self._tasks = [asyncio.create_task(self._read())]

    @classmethod
    async def open(
        cls,
        node: Node,
        fields: Json,
        events: Events,
        *,
        timeout: float,
        tls: ssl.SSLContext | None,
    ) -> Connection:
        """Opens the socket and sends `connect`. Raises `Refused`, or `OSError` if unreachable."""
        try:
            socket = await connect(
                node.websocket,
                subprotocols=[Subprotocol("roost.v1.json")],
                compression=None,
                ssl=(tls or True) if node.secure else None,
                proxy=None,
                open_timeout=timeout,
                ping_interval=None,
                close_timeout=1,
                max_size=MAX_FRAME_BYTES,
                create_connection=MeteredSocket,
            )
        except InvalidStatus as error:
            raise upgrade_error(error) from error
        except WebSocketException as error:
            raise OSError(f"{node.address} is no node: {error}") from error
        self = cls(cast("MeteredSocket", socket), events)
        try:
            # The response may share a TLS record with the first items.
            await asyncio.wait_for(self.request("connect", fields), timeout + self._traffic.extra_s)
        except BaseException as error:
            # Close even if the response has just arrived, since no caller will get this connection.
            self.finish(End("cut", "it did not come to a connection"))
            if isinstance(error, asyncio.TimeoutError):
                self._traffic.gave_up()
            if isinstance(error, Lost):
                raise OSError(str(error)) from error
            raise
        if not self.end.done():
            # Start probing only now: a node answers no ping while it handles `connect`.
            self._tasks += map(asyncio.create_task, [self._monitor_liveness(), self._keep_alive()])
        return self

    async def request(self, operation: str, fields: Json) -> Json:
        """Returns the response's `ok`. Raises `Refused`, or `Lost` on a disconnect."""
        if self.end.done():
            raise Lost(self.end.result().message)
        request_id = next(self._request_ids)
        text = json.dumps({"id": request_id, operation: fields})
        if len(text) > self._max_frame_bytes:
            # A node would close the connection, and do so again on every retry.
            raise TooLarge("too_large", f"a request has up to {self._max_frame_bytes} bytes")
        response: asyncio.Future[Json] = self._loop.create_future()
        self._pending[request_id] = PendingRequest(response, time.monotonic(), len(text))
        self._request_sent.set()
        try:
            await self._socket.send(text)
            return await response
        except ConnectionClosed as error:
            # Wait for `_read` to report the close. Otherwise a retry would pick this connection
            # again, in a busy loop.
            await asyncio.shield(self.end)
            raise Lost(str(error)) from error
        finally:
            self._pending.pop(request_id, None)
            if not response.cancel() and not response.cancelled():
                response.exception()  # mark it as retrieved if the send failed

    def put_off(self) -> None:
        """Records a retryable error, and disconnects after several in a row."""
        self._retryable_errors += 1
        if self._retryable_errors >= MAX_RETRYABLE_ERRORS:
            self.finish(End("not_available", "the node cannot serve now"))

    def finish(self, end: End) -> None:
        """Ends the connection; requests without an answer are `Lost`."""
        if self.end.done():
            return
        self.end.set_result(end)
        self._socket.traffic = None
        self._traffic.end_frame()
        # Do this first, so that retries use the next connection.
        self._events.ended(self)
        for response, _, _ in self._pending.values():
            if not response.done():
                response.set_exception(Lost(end.message))
        self._closing = asyncio.create_task(self._close())
        # Abort the socket even if the event loop ends first and cancels the close.
        self._closing.add_done_callback(lambda _: self._socket.transport.abort())

    async def closed(self) -> None:
        """Waits until the socket of an ended connection is closed."""
        await asyncio.shield(self._closing)

    async def _close(self) -> None:
        for task in self._tasks:
            task.cancel()
        with suppress(Exception):
            # A frozen node does not answer the close either.
            await asyncio.wait_for(self._socket.close(), 1)

    async def _read(self) -> None:
        end = End("cut", "the connection was cut")
        try:
            async for text in self._socket:
                self._dispatch(json.loads(text))
                if all(pending.answer.done() for pending in self._pending.values()):
                    self._traffic.relax()
        except ConnectionClosed as closed:
            if closed.rcvd is not None and closed.rcvd.code in CLOSE_CODES:
                code = CLOSE_CODES[closed.rcvd.code]
                end = End(code, closed.rcvd.reason or code, code not in FINAL)
        except Exception as error:  # noqa: BLE001 - reconnect after any error
            end = End("cut", f"the node sent what cannot be: {error!r}")
        self.finish(end)

    def _dispatch(self, envelope: dict[str, Any]) -> None:
        if not self._connected:
            self._traffic.hold(HOLD_NEW_S)
        if "id" not in envelope:
            if closing := envelope.get("closing"):
                wait_ms = closing.get("retry_after_ms")
                wait = None if wait_ms is None else wait_ms / 1000
                code = closing["code"]
                self.finish(End(code, closing.get("message", code), closing["reconnect"], wait))
            else:
                self.useful = True
                self._events.pushed(envelope)
            return
        response, _, _ = self._pending.get(envelope["id"], (None, 0.0, 0))
        if response is None or response.done():
            return  # nobody waits for it any more
        if error := envelope.get("error"):
            response.set_exception(refused(error))
            return
        ok = envelope.get("ok") or {}
        try:
            # Notify immediately, because the first items may be in the same packet.
            self._events.answered(ok, connected=not self._connected)
            if not self._connected:
                self._max_frame_bytes = ok["limits"]["max_frame_bytes"]
        except RoostError as error:
            response.set_exception(error)
            return
        self.useful, self._retryable_errors, self._connected = self._connected, 0, True
        response.set_result(ok)

    async def _monitor_liveness(self) -> None:
        """Probes a silent node. Any traffic counts as proof of liveness."""
        while True:
            oldest = next((pending.since for pending in self._pending.values()), None)
            quiet, probe = (IDLE_S, IDLE_PROBE_S) if oldest is None else (QUIET_S, PROBE_S)
            remaining = max(self._traffic.heard, oldest or 0.0) + quiet - time.monotonic()
            if remaining > 0:
                if oldest is None:
                    self._request_sent.clear()
                    with suppress(asyncio.TimeoutError):
                        await asyncio.wait_for(self._request_sent.wait(), remaining)
                else:
                    await asyncio.sleep(remaining)
                continue
            if not await self._probe(probe):
                self._traffic.gave_up()
                self.finish(End("cut", "the node is silent"))
                return

    async def _probe(self, seconds: float) -> bool:
        """Sends a ping; returns whether anything arrives in time."""
        # The ping waits behind earlier requests, and the node responds only to a whole one.
        longest = max((pending.size for pending in self._pending.values()), default=0)
        before, extra_s = self._traffic.heard, self._traffic.extra_s + longest / MIN_BYTES_PER_S
        with suppress(asyncio.TimeoutError, Refused, Lost):
            await asyncio.wait_for(self.request("ping", {}), seconds)
        deadline = time.monotonic() + extra_s
        while self._traffic.heard == before and (remaining := deadline - time.monotonic()) > 0:
            self._traffic.hold(HOLD_NEEDED_S)
            await asyncio.sleep(min(remaining, PROBE_S))
        return self._traffic.heard != before

    async def _keep_alive(self) -> None:
        with suppress(ConnectionClosed):
            while True:
                await asyncio.sleep(KEEP_ALIVE_S)
                await self._socket.ping()


def upgrade_error(error: InvalidStatus) -> Refused:
    """The error for a WebSocket upgrade rejected by a node or proxy."""
    status = error.response.status_code
    wait = error.response.headers.get("Retry-After", "")
    return Refused(
        "overloaded" if status == 503 else f"http_{status}",
        f"no WebSocket: HTTP {status}",
        retry=status >= 500 or status == 429,
        retry_after=float(wait) if wait.isdigit() else None,
    )
