"""File types: attachments, file references and signed URLs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

# A picture that is a file is this prefix and the file's ID.
PICTURE = "roost-file:"


@dataclass(frozen=True, slots=True)
class FileRef:
    """A file's ID, with the message or picture through which the user may access it.

    `conversation` and `seq` name a message; `conversation` alone, or the user in `profile`, a
    picture. Without any of them it is the user's own upload.
    """

    id: str
    conversation: str | None = None
    seq: int | None = None
    profile: str | None = None


@dataclass(frozen=True, slots=True)
class Attachment:
    """A file that was uploaded, or that a message has. `thumbnail`: whether it has one.

    Fields other than `id` and `size` are untrusted: `name` is never safe to use as a path.
    `conversation` and `seq` name the message that it came with. Comparisons ignore those two.
    """

    id: str
    name: str
    content_type: str
    size: int
    width: int | None = None
    height: int | None = None
    duration_ms: int | None = None
    thumbnail: bool = False
    conversation: str | None = field(default=None, compare=False)
    seq: int | None = field(default=None, compare=False)

    @property
    def as_picture(self) -> str:
        """The `picture` of a profile or conversation that shows this file."""
        return PICTURE + self.id

    @classmethod
    def parse(
        cls, found: Mapping[str, Any], conversation: str | None, seq: int | None
    ) -> Attachment:
        """Parses an element of a message's `files`."""
        return cls(
            found["id"],
            found["name"],
            found["content_type"],
            found["size"],
            found.get("width"),
            found.get("height"),
            found.get("duration_ms"),
            found.get("thumbnail", False),
            conversation,
            seq,
        )


@dataclass(frozen=True, slots=True)
class FileUrl:
    """A signed URL, valid for `valid_ms`. `url` points to one node; `path` works on any."""

    url: str = field(repr=False)
    path: str = field(repr=False)
    valid_ms: int


@dataclass(frozen=True, slots=True)
class StoredFile:
    """A file in a list, with its uploader. `state` is `uploading`, `unsent` or `in_use`."""

    file: Attachment
    user: str | None
    state: str
    expires_at_ms: int | None

    @classmethod
    def parse(cls, found: Mapping[str, Any], conversation: str | None) -> StoredFile:
        """Parses an element of a page's `files`."""
        file = Attachment.parse(found["file"], conversation, found.get("seq"))
        return cls(file, found.get("user"), found["state"], found.get("expires_at_ms"))


@dataclass(frozen=True, slots=True)
class FileUsage:
    """File usage against a quota. `custom_quota`: whether the quota is specific to this user."""

    files: int
    used_bytes: int
    quota_bytes: int
    custom_quota: bool

    @classmethod
    def parse(cls, found: Mapping[str, Any]) -> FileUsage:
        """Parses a node's response."""
        return cls(found["files"], found["used_bytes"], found["quota_bytes"], found["custom_quota"])


@dataclass(frozen=True, slots=True)
class FilesPage:
    """A page of files. While `more` is true, pass `next` as `after`."""

    files: list[StoredFile]
    more: bool
    next: str | None


File = Attachment | FileRef


def picture_file(
    picture: str | None, *, conversation: str | None = None, profile: str | None = None
) -> FileRef | None:
    """The file that a `picture` names; None for any other picture."""
    if picture is None or not picture.startswith(PICTURE):
        return None
    return FileRef(picture.removeprefix(PICTURE), conversation, profile=profile)


def place_fields(file: File) -> dict[str, Any]:
    """The request fields that say where a file is visible."""
    profile = file.profile if isinstance(file, FileRef) else None
    place = {"conversation": file.conversation, "seq": file.seq, "profile": profile}
    return {name: value for name, value in place.items() if value is not None}


def file_fields(files: Iterable[File]) -> list[dict[str, Any]]:
    """Encodes file references for a request."""
    return [{"id": file.id, **place_fields(file)} for file in files]
