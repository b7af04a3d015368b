"""The results of a search, with their highlights as indices into Python strings."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from roost_im.values import Json
from roost_im.wire import Message

# Ascending `(start, end)` pairs: `text[start:end]` is a match.
Ranges = tuple[tuple[int, int], ...]


@dataclass(frozen=True, slots=True)
class SearchHit:
    """A message that matches.

    `ranges` are the matches in `message.text`; there are none if only file names matched.
    `file_ranges[n]` are those in `message.files[n].name`.
    """

    message: Message
    ranges: Ranges
    file_ranges: tuple[Ranges, ...] = ()

    @classmethod
    def parse(cls, found: Json) -> SearchHit:
        """Parses an element of `hits`."""
        message = Message.parse(found["conversation"], found["message"])
        named = {file["index"]: file["ranges"] for file in found.get("files", ())}
        files = (indices(file.name, named.get(n, ())) for n, file in enumerate(message.files))
        return cls(message, indices(message.text, found["ranges"]), tuple(files))


@dataclass(frozen=True, slots=True)
class SearchPage:
    """Hits, the newest first. While there is `more`, `next` is the `after` of the next page.

    A page may be short or even empty, and still have `more`. If it is not `complete`, matches may
    be missing, because the node's index is being built or is behind.
    """

    items: list[SearchHit]
    more: bool
    next: str | None
    complete: bool

    @classmethod
    def parse(cls, found: Json) -> SearchPage:
        """Parses a search response."""
        hits = [SearchHit.parse(hit) for hit in found["hits"]]
        return cls(hits, found["more"], found.get("next"), found["complete"])


def indices(text: str, ranges: Iterable[Sequence[int]]) -> Ranges:
    """Converts ascending ranges of a text's UTF-8 bytes to ranges of its characters."""
    encoded, offset, index = text.encode(), 0, 0
    converted = []
    for start, end in ranges:
        first = index + len(encoded[offset:start].decode(errors="ignore"))
        offset, index = end, first + len(encoded[start:end].decode(errors="ignore"))
        converted.append((first, index))
    return tuple(converted)
