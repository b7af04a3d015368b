"""Minimal HTTP and pipelined WebSocket clients for tests, using only the standard library."""

from __future__ import annotations

import base64
import http.client
import json
import os
import select
import socket
import time
from collections.abc import Callable, Iterator
from typing import Any

from launcher import HOST, NETWORK_ERRORS

#: The timeout of requests and waits in seconds, long enough for a slow machine.
TIMEOUT_S = 180

Json = dict[str, Any]


class Refused(Exception):
    """An error response that a retry would not change."""

    def __init__(self, what: str, error: Json) -> None:
        super().__init__(f"{what}: {error}")
        self.code: str = error["code"]


def check_retry(what: str, error: Json) -> float:
    """The retry delay in seconds. Raises `Refused` if the error is not retryable."""
    if not error["retry"]:
        raise Refused(what, error)
    return float(error.get("retry_after_ms", 50)) / 1000


class Api:
    """A connection to one node's HTTP API, for one thread. `on_error` can raise to end retries."""

    def __init__(self, port: int, token: str, on_error: Callable[[], None]) -> None:
        self._connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)
        self._token = token
        self._on_error = on_error

    def close(self) -> None:
        """Closes the connection. The next call opens another."""
        self._connection.close()

    def request_once(
        self, method: str, path: str, body: bytes | None = None, headers: Json | None = None
    ) -> tuple[int, bytes]:
        """The status and body of one attempt."""
        defaults = {"Authorization": f"Bearer {self._token}", "Content-Type": "application/json"}
        # An idle connection is readable only if the node has closed it.
        if self._connection.sock and select.select([self._connection.sock], [], [], 0)[0]:
            self.close()
        try:
            self._connection.request(method, path, body, defaults | (headers or {}))
            response = self._connection.getresponse()
            return response.status, response.read()
        except NETWORK_ERRORS:
            self.close()
            self._on_error()
            raise

    def call(self, method: str, path: str, body: Json | bytes | None = None) -> Json:
        """The response, after any retries."""
        encoded = json.dumps(body).encode() if isinstance(body, dict) else body
        deadline, failure = time.monotonic() + TIMEOUT_S, ""
        while time.monotonic() < deadline:
            try:
                status, text = self.request_once(method, path, encoded)
            except NETWORK_ERRORS as error:
                failure, wait = repr(error), 0.05
            else:
                response: Json = json.loads(text)
                if status < 300:
                    return response
                failure, wait = text.decode(), check_retry(f"{path} {body!r}", response["error"])
            time.sleep(wait)
        raise TimeoutError(f"{method} {path}: {failure}")

    def act(self, user: str, operation: str, /, **fields: object) -> Json:
        """Runs an operation of the client protocol as a user."""
        return self.call("POST", f"/v1/users/{user}/requests", {operation: fields})

    def metric(self, name: str) -> float:
        """A metric without labels."""
        text = self.request_once("GET", "/metrics")[1].decode()
        return float(text.split(f"\n{name} ")[1].split()[0])

    def conversations(self, user: str | None) -> Iterator[str]:
        """The IDs of a user's conversations, or of all."""
        path, after = f"/v1/users/{user}" if user else "/v1", ""
        while True:
            page = self.call("GET", f"{path}/conversations?limit=500{after}")
            yield from (conversation["id"] for conversation in page["conversations"])
            if not page["more"]:
                return
            after = f"&after={page['next']}"

    def history(self, conversation: str, user: str | None) -> Iterator[Json]:
        """All messages that `history` shows to a user, or to a backend."""
        after, more = 0, True
        while more:
            if user:
                page = self.act(user, "history", conversation=conversation, after=after, limit=500)
            else:
                path = f"/v1/conversations/{conversation}/messages?after={after}&limit=500"
                page = self.call("GET", path)
            yield from page["messages"]
            more = page["more"]
            after = page["messages"][-1]["seq"] if more else after


class Device:
    """A user's WebSocket. It writes many requests at once, to load a node fast."""

    def __init__(self, port: int, token: str, name: str, **fields: object) -> None:
        self._socket = socket.create_connection((HOST, port), TIMEOUT_S)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        #: The number of messages that were pushed, given a `window`.
        self.messages = 0
        self._input = self._socket.makefile("rb")
        self._socket.sendall(
            f"GET /v1/ws HTTP/1.1\r\nHost: {HOST}:{port}\r\nUpgrade: websocket\r\n"
            "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
            f"Sec-WebSocket-Key: {base64.b64encode(os.urandom(16)).decode()}\r\n\r\n".encode()
        )
        if b" 101 " not in (status := self._input.readline()):
            raise ConnectionError(f"no WebSocket: {status!r}")
        while self._input.readline().strip():
            pass
        defaults = {"token": token, "device": {"id": name, "kind": "app"}, "window": 0}
        self.connected = self.call("connect", defaults | fields)

    def close(self) -> None:
        """Closes the connection."""
        self._input.close()
        self._socket.close()

    def write(self, operation: str, requests: list[Json]) -> None:
        """Sends requests, each with its position as its ID."""
        envelopes = ({"id": number, operation: fields} for number, fields in enumerate(requests))
        self._socket.sendall(b"".join(frame(0x81, json.dumps(one).encode()) for one in envelopes))

    def read(self) -> Json:
        """The next response."""
        while "id" not in (envelope := self.receive()):
            pass
        return envelope

    def receive(self) -> Json:
        """The next response or push."""
        while True:
            kind, length = self._bytes(2)
            if length >= 126:
                length = int.from_bytes(self._bytes(2 if length == 126 else 8), "big")
            payload = self._bytes(length)
            if kind == 0x89:
                self._socket.sendall(frame(0x8A, payload))
            elif kind != 0x81:
                raise ConnectionError(f"the node closed the connection: {payload!r}")
            else:
                envelope: Json = json.loads(payload.decode())
                for item in envelope.get("items", {}).get("items", []):
                    self.messages += item["kind"] == "message"
                return envelope

    def call(self, operation: str, fields: Json) -> Json:
        """The `ok` of one request, after any retries."""
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            self.write(operation, [fields])
            if "ok" in (response := self.read()):
                return dict(response["ok"])
            time.sleep(check_retry(operation, response["error"]))
        raise TimeoutError(operation)

    def _bytes(self, count: int) -> bytes:
        if len(data := self._input.read(count)) < count:
            raise ConnectionError("the connection was cut")
        return data


def frame(kind: int, payload: bytes) -> bytes:
    """A client's frame. Its mask is zero, which leaves the payload as it is."""
    size = len(payload)
    if size < 126:
        length = bytes([0x80 | size])
    else:
        length = (
            b"\xfe" + size.to_bytes(2, "big")
            if size < 1 << 16
            else b"\xff" + size.to_bytes(8, "big")
        )
    return bytes([kind]) + length + bytes(4) + payload
