"""What a bot answers with, and the conventions for an assistant's replies in a message's `data`."""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass

from roost_im.attachments import File
from roost_im.model import given

log = logging.getLogger("roost_im")

# The reaction that asks a bot to write its reply again.
REGENERATE = "🔄"

STATUS = "roost.status"
SOURCES = "roost.sources"
REGENERABLE = "roost.regenerate"
# Which message a `Bot` answered, and with which of its handlers.
QUESTION = "roost.question"

# The limits of `SOURCES`, and of the rest of a message's `data` with its keys.
MAX_SOURCES_BYTES = 16 * 1024
MAX_DATA_BYTES = 2 * 1024


@dataclass(frozen=True, slots=True)
class Source:
    """What a reply cites. `text` is an excerpt."""

    title: str
    url: str | None = None
    text: str | None = None


@dataclass(frozen=True, slots=True)
class Update:
    """Changes a streamed message, and starts it if no text has. Omitted fields are unchanged.

    `status` says what the writer is doing; an empty one removes it, and so does the message's end.
    The entries of `data` are added to the message's. A status that does not fit is left out with a
    warning, as are the sources from the first that does not fit.
    """

    status: str | None = None
    sources: Sequence[Source] | None = None
    data: Mapping[str, str] | None = None

    def apply(self, data: Mapping[str, str]) -> dict[str, str]:
        """A message's `data` after this update."""
        changed = {**data, **(self.data or {}), **given(**{STATUS: self.status})}
        if self.sources is not None:
            changed[SOURCES] = encode_sources(self.sources)
        others = "".join(name + value for name, value in without(changed, SOURCES).items())
        if changed.get(STATUS) and size(others) > MAX_DATA_BYTES:
            log.warning("a status was left out: `data` has at most %d bytes", MAX_DATA_BYTES)
            del changed[STATUS]
        return without(changed, *(name for name in (STATUS, SOURCES) if not changed.get(name)))


@dataclass(frozen=True, slots=True)
class Reply:
    """A whole answer. `files` are the bot's uploads, or files of messages that it sees.

    `content_type` replaces the bot's, and the entries of `data` are added to the bot's.
    """

    body: str | bytes = ""
    files: Sequence[File] = ()
    content_type: str | None = None
    data: Mapping[str, str] | None = None
    sources: Sequence[Source] = ()

    def __post_init__(self) -> None:
        # An error raised here fails only the handler, and does not block the conversation.
        object.__setattr__(self, "files", tuple(self.files))
        object.__setattr__(self, "sources", tuple(self.sources))
        if not isinstance(self.body, str | bytes):
            raise TypeError(f"a reply's body is a text or bytes, not {self.body!r}")
        if not all(isinstance(file, File) for file in self.files):
            raise TypeError("a reply's files are what `upload` returns, or those of a message")
        if not all(isinstance(source, Source) for source in self.sources):
            raise TypeError("each of a reply's sources is a `Source`")
        texts = [self.content_type or "", *(self.data or {}), *(self.data or {}).values()]
        if not all(isinstance(text, str) for text in texts):
            raise TypeError("a reply's `content_type` and the entries of its `data` are texts")

    @property
    def update(self) -> Update:
        """What it adds to a message's `data`."""
        return Update(sources=self.sources or None, data=self.data)


def size(text: str) -> int:
    """A text's length in UTF-8."""
    return len(text.encode(errors="surrogatepass"))


def encode_sources(sources: Sequence[Source]) -> str:
    """The value of `SOURCES`. Only the last ones are left out, so the others keep their numbers."""
    entries: list[str] = []
    total = 0
    for source in sources:
        entry = json.dumps(given(**asdict(source)), ensure_ascii=False)
        # Each entry adds a separator or the brackets.
        total += size(entry) + 2
        if total > MAX_SOURCES_BYTES:
            excess = len(sources) - len(entries)
            log.warning(
                "%d sources were left out: the limit is %d bytes", excess, MAX_SOURCES_BYTES
            )
            break
        entries.append(entry)
    return f"[{', '.join(entries)}]" if entries else ""


def without(data: Mapping[str, str], *names: str) -> dict[str, str]:
    """A copy of `data` that lacks these entries."""
    return {name: value for name, value in data.items() if name not in names}


def first_data(data: Mapping[str, str] | None, regenerate: bool) -> Mapping[str, str] | None:
    """The `data` that a streamed message starts with."""
    return {**(data or {}), REGENERABLE: "1"} if regenerate else data
