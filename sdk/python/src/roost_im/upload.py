"""Resumable uploads (tus 1.0), which fail over to the next node at the committed offset."""

from __future__ import annotations

import base64
import logging
import uuid
from collections.abc import Iterable, Iterator, Mapping

from roost_im.errors import Busy, Cancelled, Forbidden, NotFound, RoostError, Unreachable
from roost_im.http import ANSWER_S, CONNECT_S, Http, RetryState, path, read
from roost_im.nodes import Node
from roost_im.source import Content
from roost_im.transfer import (
    CHUNK_BYTES,
    STALL_S,
    Progress,
    Stop,
    parse_byte_count,
    response_error,
    unexpected,
)
from roost_im.values import Json

log = logging.getLogger("roost_im")

TUS = {"Tus-Resumable": "1.0.0"}
# The body of one request: what a node commits at a time. It is streamed, not held in memory.
REQUEST_BYTES = 8 << 20
# Total and per-node timeouts for deleting an abandoned upload. Otherwise it expires in a day.
DISCARD_S = 5.0
DISCARD_ANSWER_S = 2.0


class LocalError(Exception):
    """Wraps an error of the source or callback, so that it is not retried as a network error."""

    def __init__(self, error: Exception) -> None:
        self.error = error


class Upload:
    """The state of one upload. It runs once, in one thread."""

    def __init__(
        self, http: Http, content: Content, metadata: Json, progress: Progress | None, stop: Stop
    ) -> None:
        self._http = http
        self._content = content
        self._resumable = "client_id" in metadata
        self._metadata = {"client_id": uuid.uuid4().hex, **metadata}
        self._progress = progress
        self._stop = stop
        self._retry_state = http.retry_state()
        self._id = ""
        # The bytes that are committed, and whether a request may have added to them since.
        self._offset = 0
        self._offset_uncertain = False
        # High-water marks of the bytes sent since the last commit, and of those reported.
        self._sent = 0
        self._reported = -1

    def run(self) -> str:
        """Uploads all of the content, and returns the file's ID."""
        try:
            self._complete()
        except Cancelled:
            self._discard()
            raise
        except Unreachable:
            raise
        except BaseException:
            # Without the caller's own client ID nobody can resume it, and it would take up quota.
            if not self._resumable:
                self._discard()
            raise
        return self._id

    def _complete(self) -> None:
        self._stop.check()
        self._http.retry(self._create, self._retry_state, self._stop.sleep)
        self._report(self._offset)
        while self._offset < self._content.size:
            self._retry_state.reset()
            try:
                self._http.retry(self._send_next_part, self._retry_state, self._stop.sleep)
            except LocalError as local:
                raise local.error from local.error.__cause__
            self._report(self._offset)
        # It may have been cancelled while the last response was awaited.
        self._stop.check()

    def _create(self, node: Node, token: str) -> None:
        """Begins the upload, or finds the one with its client ID."""
        pairs = (f"{name} {encoded(value)}" for name, value in self._metadata.items())
        headers = {"Upload-Length": str(self._content.size), "Upload-Metadata": ",".join(pairs)}
        response_headers = self._exchange(node, token, "POST", headers)
        self._id = response_headers.get("Location", "").rpartition("/")[2]
        if not self._id:
            raise unexpected(node)
        self._update_offset(node, response_headers)

    def _send_next_part(self, node: Node, token: str) -> None:
        """Sends the next request's worth of bytes."""
        if self._offset_uncertain:
            # Tunnel HEAD through POST, since a real HEAD response has no body to explain an error.
            override = {"X-HTTP-Method-Override": "HEAD"}
            self._update_offset(node, self._exchange(node, token, "POST", override))
        start, end = self._offset, min(self._offset + REQUEST_BYTES, self._content.size)
        if start == end:
            return
        headers = {
            "Content-Type": "application/offset+octet-stream",
            "Content-Length": str(end - start),
            "Upload-Offset": str(start),
        }
        self._offset_uncertain = True
        response_headers = self._exchange(node, token, "PATCH", headers, self._chunks(start, end))
        self._update_offset(node, response_headers)
        if self._offset <= start:
            raise unexpected(node)

    def _exchange(
        self,
        node: Node,
        token: str,
        method: str,
        headers: Mapping[str, str],
        body: Iterable[bytes] | None = None,
    ) -> Mapping[str, str]:
        """The headers of a successful response."""
        if body is None:
            timeout = self._retry_state.timeout(CONNECT_S, ANSWER_S)
        else:
            # urllib3 also applies the connect timeout to each write of the body.
            timeout = self._retry_state.timeout(STALL_S, STALL_S)
        route = path("uploads", self._id) if self._id else path("uploads")
        response = self._http.open(node, token, method, route, {**TUS, **headers}, body, timeout)
        if response.status >= 300:
            error = response_error(node, response)
            if response.status == 409 and body is not None:
                # An earlier request has committed its bytes in the meantime.
                raise Busy(error.code, error.message, retry=True)
            raise error
        read(response)
        return response.headers

    def _update_offset(self, node: Node, response_headers: Mapping[str, str]) -> None:
        offset = parse_byte_count(node, response_headers.get("Upload-Offset"))
        if offset > self._content.size:
            raise unexpected(node)
        if offset > self._offset:
            self._retry_state.reset()
            self._sent = offset
        self._offset, self._offset_uncertain = offset, False

    def _chunks(self, offset: int, end: int) -> Iterator[bytes]:
        try:
            while offset < end:
                self._stop.check()
                chunk = self._content.read(offset, min(CHUNK_BYTES, end - offset))
                yield chunk
                offset += len(chunk)
                # The whole size is reported only once it is stored.
                if offset < self._content.size:
                    self._report(offset)
                if offset > self._sent:
                    self._sent = offset
                    self._retry_state.extend()
        except Exception as error:
            raise LocalError(error) from error

    def _report(self, done: int) -> None:
        if self._progress is not None and done > self._reported:
            self._reported = done
            self._progress(done, self._content.size)

    def _discard(self) -> None:
        if not self._id:
            return
        try:
            delete(self._http, self._id, self._http.retry_state(DISCARD_S), DISCARD_ANSWER_S)
        except (NotFound, Forbidden):
            pass  # it is gone, or a message has it
        except RoostError as error:
            log.warning("upload %s was not deleted, and expires in a day: %s", self._id, error)


def delete(
    http: Http, file: str, trouble: RetryState, answer_s: float = ANSWER_S, stop: Stop | None = None
) -> None:
    """Deletes an upload, or a file that was never sent."""

    def attempt(node: Node, token: str) -> None:
        timeout = trouble.timeout(CONNECT_S, answer_s)
        response = http.open(node, token, "DELETE", path("uploads", file), TUS, None, timeout)
        # After an unknown outcome, 404 means that an earlier attempt deleted it.
        if response.status >= 300 and not (response.status == 404 and trouble.outcome_unknown):
            raise response_error(node, response)
        read(response)

    http.retry(attempt, trouble, None if stop is None else stop.sleep)


def encoded(value: object) -> str:
    """A value of `Upload-Metadata`."""
    return base64.b64encode(str(value).encode()).decode()
