"""Upload sources: a path, bytes or a seekable file, read in chunks at any offset."""

from __future__ import annotations

import io
import mimetypes
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path, PurePath
from typing import Protocol

ANY_TYPE = "application/octet-stream"
# Formats that nodes serve inline, and that `mimetypes` lacks on some systems.
MEDIA_TYPES = {
    ".avif": "image/avif",
    ".flac": "audio/flac",
    ".m4a": "audio/mp4",
    ".ogg": "audio/ogg",
    ".webp": "image/webp",
}


class Seekable(Protocol):
    """A file that is open for reading bytes."""

    def read(self, size: int, /) -> bytes:
        """At most `size` bytes."""

    def seek(self, offset: int, whence: int, /) -> object:
        """Moves the position."""

    def tell(self) -> int:
        """The position."""


Source = str | os.PathLike[str] | bytes | bytearray | memoryview | Seekable


@dataclass(frozen=True, slots=True)
class Content:
    """An open source. `read` takes an offset and a length; `name` is empty if it has none."""

    name: str
    size: int
    read: Callable[[int, int], bytes]


@contextmanager
def opened(source: Source) -> Iterator[Content]:
    """All of a source, whatever a file's position is. The caller's file stays open."""
    if isinstance(source, str | os.PathLike):
        with Path(source).open("rb") as file:
            yield of_file(file)
    elif isinstance(source, bytes | bytearray | memoryview):
        with memoryview(source) as whole, whole.cast("B") as view:
            yield Content("", len(view), lambda at, length: bytes(view[at : at + length]))
    else:
        yield of_file(source)


def of_file(file: Seekable) -> Content:
    """The content of an open file, at the length that it has now."""
    if isinstance(file, io.TextIOBase):
        raise TypeError("a file to upload must be open in binary mode")
    file.seek(0, os.SEEK_END)
    size = file.tell()

    def read(offset: int, length: int) -> bytes:
        file.seek(offset, os.SEEK_SET)
        if not (chunk := file.read(length)):
            raise OSError(f"the file had {size} bytes, and has become shorter during its upload")
        return chunk

    path = getattr(file, "name", None)
    name = PurePath(path).name if isinstance(path, str | PurePath) else ""
    # The name of a local file need not be Unicode.
    return Content(name.encode(errors="replace").decode(), size, read)


def guess_type(name: str) -> str:
    """The media type that a name's extension suggests."""
    suffix = PurePath(name).suffix.lower()
    guessed, compression = mimetypes.guess_type(f"file{suffix}")
    return MEDIA_TYPES.get(suffix) or (guessed if guessed and not compression else ANY_TYPE)
