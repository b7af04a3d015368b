"""Resumable downloads, which fail over to the next node with a `Range` request."""

from __future__ import annotations

import errno
import os
import re
import uuid
from contextlib import closing
from pathlib import Path

import urllib3

from roost_im.http import CONNECT_S, NETWORK_ERRORS, Http, read
from roost_im.nodes import Node
from roost_im.transfer import (
    CHUNK_BYTES,
    STALL_S,
    Progress,
    Stop,
    parse_byte_count,
    response_error,
    unexpected,
)

CONTENT_RANGE = re.compile(r"bytes (\d+)-\d+/(\d+)")


class Download:
    """Reads a file sequentially. Not thread-safe. Files are immutable, so resuming is safe."""

    def __init__(self, http: Http, place: str, start: int, stop: Stop) -> None:
        if start < 0:
            raise ValueError("`start` must not be negative")
        self._http = http
        self._path = place
        self._stop = stop
        self._current: tuple[Node, urllib3.BaseHTTPResponse] | None = None
        self.offset = start
        # Known after the first `read`.
        self.size = -1

    def read(self) -> bytes:
        """The next chunk; empty at the end of the file."""
        self._stop.check()
        if self.offset == self.size:
            return b""
        if self._current is not None:
            node, response = self._current
            try:
                return self._next_chunk(response)
            except NETWORK_ERRORS:
                self._http.fail_over(node)
        self._retry_state = self._http.retry_state()
        return self._http.retry(self._resume, self._retry_state, self._stop.sleep)

    def close(self) -> None:
        """Closes the current response, which frees its slot on the node."""
        if self._current is not None:
            (_, response), self._current = self._current, None
            response.close()
            response.release_conn()

    def _resume(self, node: Node, token: str) -> bytes:
        """Requests the rest of the file, and reads its first chunk."""
        self.close()
        headers = {"Range": f"bytes={self.offset}-"} if self.offset else {}
        timeout = self._retry_state.timeout(CONNECT_S, STALL_S)
        response = self._http.open(node, token, "GET", self._path, headers, None, timeout)
        self._current = node, response
        content_range = response.headers.get("Content-Range", "")
        if response.status == 416 and content_range == f"bytes */{self.offset}":
            read(response)
            self.size = self.offset
            return b""
        if response.status >= 300:
            raise response_error(node, response)
        if response.status == 206 and (match := CONTENT_RANGE.fullmatch(content_range)):
            first, size = int(match[1]), int(match[2])
        elif response.status == 200:
            first, size = 0, parse_byte_count(node, response.headers.get("Content-Length"))
        else:
            raise unexpected(node)
        if not first <= self.offset <= size or self.size not in {-1, size}:
            raise unexpected(node)
        self.size = size
        # A proxy may ignore `Range`.
        while first < self.offset:
            self._stop.check()
            first += len(read_chunk(response, self.offset - first))
        return self._next_chunk(response) if self.offset < size else read(response)

    def _next_chunk(self, response: urllib3.BaseHTTPResponse) -> bytes:
        chunk = read_chunk(response, self.size - self.offset)
        self.offset += len(chunk)
        return chunk


def read_chunk(response: urllib3.BaseHTTPResponse, left: int) -> bytes:
    """Reads a chunk from a response with `left` bytes remaining. Raises if it ends early."""
    if not (chunk := response.read(min(CHUNK_BYTES, left))):
        raise ConnectionError("the response ended early")
    return chunk


def save(download: Download, path: str | os.PathLike[str], progress: Progress | None) -> int:
    """Writes a download to a file, which appears or is replaced only once it is complete."""
    target = Path(path).resolve()
    if target.is_dir():
        raise IsADirectoryError(errno.EISDIR, "name the file to write, not its folder", str(path))
    if target.exists() and not target.is_file():
        raise ValueError(f"{path} is not a regular file: use `stream`")
    partial = target.with_name(f".roost-{uuid.uuid4().hex}.part")
    try:
        with closing(download), partial.open("xb") as file:
            if target.exists():
                partial.chmod(target.stat().st_mode & 0o777)
            while download.offset != download.size:
                file.write(download.read())
                if progress is not None:
                    progress(download.offset, download.size)
            file.flush()
            os.fsync(file.fileno())
        partial.replace(target)
    finally:
        partial.unlink(missing_ok=True)
    return download.size
