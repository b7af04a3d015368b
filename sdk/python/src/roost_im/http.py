"""HTTP API requests with failover.

A request is retried with backoff until it gets a response or times out, moving to the next node
when one is down, unresponsive or unavailable. All of this package's requests are safe to retry,
because those that create something have a `client_id`.
"""

from __future__ import annotations

import json
import math
import os
import ssl
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeVar
from urllib.parse import quote, urlencode

import urllib3

from roost_im.backoff import Backoff
from roost_im.errors import (
    BadRequest,
    NotFound,
    Refused,
    TooLarge,
    Unauthorized,
    Unreachable,
    refused,
)
from roost_im.nodes import Addresses, Node, Nodes
from roost_im.tokens import Tokens
from roost_im.values import Json

# A healthy node responds within these timeouts.
CONNECT_S = 1.0
ANSWER_S = 5.0
# Connection pool size per node.
POOL_SIZE = 32
# The longest response that is read, except an export.
MAX_RESPONSE_BYTES = 16 << 20
NETWORK_ERRORS = (urllib3.exceptions.HTTPError, OSError)

R = TypeVar("R")
Sleep = Callable[[float], None]


def path(*parts: str) -> str:
    """Builds an API path, escaping arbitrary IDs."""
    # urllib3 and proxies resolve dot segments, so the request would reach another route.
    if {".", ".."} & set(parts):
        raise BadRequest("bad_request", "the IDs `.` and `..` cannot be part of a URL")
    return "/v1/" + "/".join(quote(part, safe="") for part in parts)


class Http:
    """A thread-safe HTTP client for a cluster."""

    def __init__(
        self,
        nodes: Addresses,
        token: str | Callable[[], str],
        timeout: float,
        tls: ssl.SSLContext | None,
    ) -> None:
        self._nodes = Nodes(nodes)
        self._tokens = Tokens(token)
        self._timeout = timeout
        self._tls = tls
        self._pool = self._new_pool()
        self._pid = os.getpid()

    def _new_pool(self) -> urllib3.PoolManager:
        return urllib3.PoolManager(
            num_pools=len(self._nodes), maxsize=POOL_SIZE, retries=False, ssl_context=self._tls
        )

    def close(self) -> None:
        """Closes the pooled connections."""
        self._pool.clear()

    def request(
        self,
        method: str,
        path: str,
        body: Json | None = None,
        query: Json | None = None,
        *,
        wait_s: float = 0.0,
        sleep: Sleep | None = None,
    ) -> Json:
        """Returns the first response from any node. Raises `Refused` or `Unreachable`.

        `wait_s` is the long-poll duration. `sleep` waits between attempts, and may raise to
        abort.
        """
        params = {name: value for name, value in (query or {}).items() if value is not None}
        poll_deadline = time.monotonic() + wait_s
        retry_state = self.retry_state(self._timeout + wait_s)

        def attempt(node: Node, token: str) -> Json:
            # The next node waits only for the rest of the time.
            left_s = max(0, math.ceil(poll_deadline - time.monotonic()))
            fields = {**params, "wait": f"{left_s}s"} if left_s else params
            target = f"{path}?{urlencode(fields)}" if fields else path
            timeout = retry_state.timeout(CONNECT_S, ANSWER_S + left_s)
            try:
                return self._attempt(node, method, target, body, token, timeout)
            except NotFound:
                if method == "DELETE" and retry_state.outcome_unknown:
                    return {}  # an earlier attempt deleted it
                raise

        return self.retry(attempt, retry_state, sleep)

    def retry_state(self, seconds: float | None = None) -> RetryState:
        """Creates a request's retry state, with the given timeout or the default."""
        return RetryState(len(self._nodes), self._timeout if seconds is None else seconds)

    def retry(
        self, attempt: Callable[[Node, str], R], trouble: RetryState, sleep: Sleep | None = None
    ) -> R:
        """Calls `attempt` with a node and a token until it succeeds, or `trouble` gives up."""
        token = self._tokens.get()
        renewed = False
        while True:
            node = self._nodes.current
            try:
                return attempt(node, token)
            except Unauthorized:
                old, token = token, self._tokens.get(refused=token)
                if renewed or token == old:
                    raise
                renewed = True
            except (Refused, urllib3.exceptions.HTTPError, OSError) as error:
                wait = trouble.wait(error)
                self._nodes.fail_over(node)
                (sleep or time.sleep)(wait)
                # A long outage may outlast the new token too.
                renewed = False

    def fail_over(self, node: Node) -> None:
        """Sends further requests to the next node."""
        self._nodes.fail_over(node)

    @property
    def origin(self) -> str:
        """The current node's URL."""
        return self._nodes.current.http

    def open(
        self,
        node: Node,
        token: str,
        method: str,
        path: str,
        headers: Mapping[str, str],
        body: bytes | Iterable[bytes] | None,
        timeout: urllib3.Timeout,
    ) -> urllib3.BaseHTTPResponse:
        """Sends one request to one node. The caller reads or closes the response."""
        if self._pid != os.getpid():
            # A child of this process must not write into its parent's connections.
            self._pool, self._pid = self._new_pool(), os.getpid()
        return self._pool.request(
            method,
            node.http + path,
            body=body,
            headers={"Authorization": f"Bearer {token}", **headers},
            timeout=timeout,
            redirect=False,
            preload_content=False,
        )

    def lines(self, path: str) -> list[Json]:
        """Reads a JSON Lines response from the first node that delivers it completely."""
        retry_state = RetryState(len(self._nodes), self._timeout)
        while True:
            node = self._nodes.current
            try:
                timeout = urllib3.Timeout(connect=CONNECT_S, read=ANSWER_S)
                headers = {"Authorization": f"Bearer {self._tokens.get()}"}
                answer = self._pool.request(
                    "GET", node.http + path, headers=headers, timeout=timeout, redirect=False
                )
                if answer.status < 300:
                    return [json.loads(line) for line in answer.data.splitlines()]
                raise refused_by(node, answer.status, parsed(answer.data))
            except (Refused, urllib3.exceptions.HTTPError, OSError) as error:
                wait = retry_state.wait(error)
                self._nodes.fail_over(node)
                time.sleep(wait)

    def each(self, path: str) -> Iterator[Json]:
        """Queries each node in turn, skipping those that fail."""
        timeout = urllib3.Timeout(connect=CONNECT_S, read=ANSWER_S)
        for node in self._nodes:
            try:
                yield self._attempt(node, "GET", path, None, self._tokens.get(), timeout)
            except (Refused, urllib3.exceptions.HTTPError, OSError):
                continue

    def _attempt(
        self,
        node: Node,
        method: str,
        path: str,
        body: Json | None,
        token: str,
        timeout: urllib3.Timeout,
    ) -> Json:
        headers = {"Accept": "application/json"}
        if body is not None:
            headers["Content-Type"] = "application/json"
        encoded = None if body is None else json.dumps(body).encode()
        response = self.open(node, token, method, path, headers, encoded, timeout)
        answer = parsed(read(response))
        if response.status < 300:
            return answer
        raise refused_by(node, response.status, answer)


def read(response: urllib3.BaseHTTPResponse) -> bytes:
    """A response's body. Raises `TooLarge` as soon as it is past the limit."""
    body = bytearray()
    try:
        for chunk in response.stream():
            body += chunk
            if len(body) > MAX_RESPONSE_BYTES:
                response.close()
                raise TooLarge("too_large", f"the response has over {MAX_RESPONSE_BYTES} bytes")
    finally:
        response.release_conn()
    return bytes(body)


def refused_by(node: Node, status: int, answer: Json) -> Refused:
    """Converts an error response to an exception."""
    if isinstance(error := answer.get("error"), dict):
        return refused(error)
    # The response is from a proxy, not from a node.
    busy = status in {502, 503, 504}
    return Refused(f"http_{status}", f"{node.http} gave no API answer", retry=busy)


class RetryState:
    """The retry state of one request: its failures, backoff and deadline."""

    def __init__(self, nodes: int, timeout: float) -> None:
        self._nodes = nodes
        self._seconds = timeout
        self._deadline = time.monotonic() + timeout
        self._backoff = Backoff()
        self._failures = 0
        self.outcome_unknown = False

    def left(self) -> float:
        """The remaining time in seconds, with a small minimum for a last attempt."""
        return max(0.01, self._deadline - time.monotonic())

    def timeout(self, connect_s: float, read_s: float) -> urllib3.Timeout:
        """The timeouts of one attempt, capped by the request's deadline."""
        return urllib3.Timeout(connect=min(connect_s, self.left()), read=min(read_s, self.left()))

    def extend(self) -> None:
        """Resets the deadline after a transfer has made progress."""
        self._deadline = time.monotonic() + self._seconds

    def reset(self) -> None:
        """Resets the deadline and the backoff after a transfer has stored more bytes."""
        self.extend()
        self._backoff.reset()
        self._failures = 0

    def wait(self, error: Exception) -> float:
        """Seconds until the next attempt. Raises the final error if there will be none."""
        self._failures += 1
        if isinstance(error, Refused):
            if not error.retry:
                raise error
            self.outcome_unknown = self.outcome_unknown or error.outcome_unknown
            wait = self._backoff.next(error.retry_after)
        else:
            self.outcome_unknown = True
            # Do not wait while untried nodes remain.
            wait = 0.0 if self._failures % self._nodes else self._backoff.next()
        if time.monotonic() + wait < self._deadline:
            return wait
        if isinstance(error, Refused):
            raise error
        raise Unreachable(f"no node answered in time: {error}") from error


def parsed(data: bytes) -> dict[str, Any]:
    """Parses a body as a JSON object. Returns an empty one for anything else."""
    try:
        answer = json.loads(data)
    except ValueError:
        return {}
    return answer if isinstance(answer, dict) else {}
