"""One download. After a failure it continues at the next node, with `Range`."""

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
from roost_im.transfer import PIECE_BYTES, STALL_S, Progress, Stop, number, refusal, unexpected

CONTENT_RANGE = re.compile(r"bytes (\d+)-\d+/(\d+)")


class Download:
    """A file's bytes in order, for one thread at a time. A file never changes under its ID."""

    def __init__(self, http: Http, place: str, start: int, stop: Stop) -> None:
        if start < 0:
            raise ValueError("`start` must not be negative")
        self._http = http
        self._place = place
        self._stop = stop
        self._open: tuple[Node, urllib3.BaseHTTPResponse] | None = None
        self.offset = start
        # Known after the first `read`.
        self.size = -1

    def read(self) -> bytes:
        """The next piece; empty at the end of the file."""
        self._stop.check()
        if self.offset == self.size:
            return b""
        if self._open is not None:
            node, response = self._open
            try:
                return self._take(response)
            except NETWORK_ERRORS:
                self._http.leave(node)
        self._trouble = self._http.trouble()
        return self._http.repeat(self._resume, self._trouble, self._stop.sleep)

    def close(self) -> None:
        """Closes the current response, which frees its slot on the node."""
        if self._open is not None:
            (_, response), self._open = self._open, None
            response.close()
            response.release_conn()

    def _resume(self, node: Node, token: str) -> bytes:
        """Requests the rest of the file, and reads its first piece."""
        self.close()
        headers = {"Range": f"bytes={self.offset}-"} if self.offset else {}
        timeout = self._trouble.timeout(CONNECT_S, STALL_S)
        response = self._http.open(node, token, "GET", self._place, headers, None, timeout)
        self._open = node, response
        content_range = response.headers.get("Content-Range", "")
        if response.status == 416 and content_range == f"bytes */{self.offset}":
            read(response)
            self.size = self.offset
            return b""
        if response.status >= 300:
            raise refusal(node, response)
        if response.status == 206 and (found := CONTENT_RANGE.fullmatch(content_range)):
            first, size = int(found[1]), int(found[2])
        elif response.status == 200:
            first, size = 0, number(node, response.headers.get("Content-Length"))
        else:
            raise unexpected(node)
        if not first <= self.offset <= size or self.size not in {-1, size}:
            raise unexpected(node)
        self.size = size
        # A proxy may ignore `Range`.
        while first < self.offset:
            self._stop.check()
            first += len(piece_of(response, self.offset - first))
        return self._take(response) if self.offset < size else read(response)

    def _take(self, response: urllib3.BaseHTTPResponse) -> bytes:
        piece = piece_of(response, self.size - self.offset)
        self.offset += len(piece)
        return piece


def piece_of(response: urllib3.BaseHTTPResponse, left: int) -> bytes:
    """The next bytes of a response that must have `left` more."""
    if not (piece := response.read(min(PIECE_BYTES, left))):
        raise ConnectionError("the response ended early")
    return piece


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
