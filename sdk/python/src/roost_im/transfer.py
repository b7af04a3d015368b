"""Progress, cancellation and error handling shared by uploads and downloads."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

import urllib3

from roost_im.errors import Busy, Cancelled, Closed, Refused
from roost_im.http import parsed, read, refused_by
from roost_im.nodes import Node

# Receives the number of bytes transferred, and the file's size.
Progress = Callable[[int, int], object]

# The chunk size for reads, writes and progress reports.
CHUNK_BYTES = 64 << 10
# A transfer that stalls for this long fails over to another node.
STALL_S = 10.0
# How often a waiting transfer checks whether it was stopped.
POLL_S = 0.05


class Stop:
    """Ends a transfer when its client is closed, or when any of the other events is set."""

    def __init__(self, closed: threading.Event, *cancels: threading.Event | None) -> None:
        self._closed = closed
        self._cancels = [cancel for cancel in cancels if cancel is not None]

    def check(self) -> None:
        """Raises `Cancelled` or `Closed` if the transfer must end."""
        if any(cancel.is_set() for cancel in self._cancels):
            raise Cancelled("the transfer was cancelled")
        if self._closed.is_set():
            raise Closed("closed", "the client was closed")

    def sleep(self, seconds: float) -> None:
        """Waits, but raises as soon as the transfer must end."""
        deadline = time.monotonic() + seconds
        self.check()
        while (remaining := deadline - time.monotonic()) > 0:
            time.sleep(min(remaining, POLL_S))
            self.check()


def response_error(node: Node, response: urllib3.BaseHTTPResponse) -> Refused:
    """Converts a node's or proxy's error response to an exception."""
    error = refused_by(node, response.status, parsed(read(response)))
    if error.code not in {"http_429", "http_503"}:
        return error
    wait = response.headers.get("Retry-After", "")
    retry_after = float(wait) if wait.isdecimal() else None
    return Busy(error.code, error.message, retry=True, retry_after=retry_after)


def parse_byte_count(node: Node, text: str | None) -> int:
    """Parses a header's byte count."""
    if text is None or not text.isdecimal():
        raise unexpected(node)
    return int(text)


def unexpected(node: Node) -> Refused:
    """The error for a successful response that no node would give."""
    return Refused("bad_response", f"{node.http} gave no API answer")
