"""Pages and request encoders."""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass
from typing import Any, Generic, TypeVar

from roost_im.attachments import Attachment, File, file_fields
from roost_im.values import (
    Json,
    Retention,
)
from roost_im.wire import (
    Terms,
)

T = TypeVar("T")


def given(**fields: Any) -> dict[str, Any]:
    """The fields that are not None."""
    return {name: value for name, value in fields.items() if value is not None}


def thread_fields(thread: int | None, keep_unread: bool) -> dict[str, Any]:
    """The fields that make a message a reply in a thread."""
    return {} if thread is None else {"thread": thread, "keep_unread": keep_unread}


def as_written(retention: Retention) -> str | Json:
    """Encodes a retention for a request."""
    return {"ttl_ms": retention} if isinstance(retention, int) else retention


def body_fields(body: str | bytes) -> dict[str, str]:
    """Encodes a body for a request."""
    if isinstance(body, str):
        return {"body": body}
    return {"body_base64": base64.b64encode(body).decode()}


def content_fields(body: str | bytes | None, files: Iterable[File]) -> dict[str, Any]:
    """Encodes a new message's body and files for a request."""
    attached = file_fields(files)
    if body is None and not attached:
        raise TypeError("a message needs a `body` or `files`")
    return {**body_fields("" if body is None else body), **given(files=attached or None)}


def edit_fields(body: str | bytes | None, data: Mapping[str, str] | None) -> dict[str, Any]:
    """The request fields of a message edit."""
    if body is None and data is None:
        raise TypeError("an edit needs a `body` or `data`")
    fields = {} if body is None else body_fields(body)
    return {**fields, **given(data=None if data is None else dict(data))}


def picture_field(picture: str | Attachment | None) -> str | None:
    """Encodes a picture for a request."""
    return picture.as_picture if isinstance(picture, Attachment) else picture


def extra_fields(
    reply_to: int | None, mentions: Iterable[str], data: Mapping[str, str] | None, silent: bool
) -> dict[str, Any]:
    """The optional request fields of a message, copied from the arguments."""
    fields = {"mentions": list(mentions), "data": dict(data or {}), "silent": silent}
    present = {name: value for name, value in fields.items() if value}
    return present if reply_to is None else {"reply_to": reply_to, **present}


def terms_fields(terms: Terms) -> dict[str, Any]:
    """The permissions that were set. The others must stay unchanged."""
    unset = asdict(Terms())
    return {name: value for name, value in asdict(terms).items() if value != unset[name]}


def change_fields(
    version: int | None,
    name: str | None,
    picture: str | Attachment | None,
    data: Mapping[str, str] | None,
    terms: Terms | None,
) -> dict[str, Any]:
    """The request fields of a conversation update."""
    return given(
        version=version,
        name=name,
        picture=picture_field(picture),
        data=None if data is None else dict(data),
        terms=None if terms is None else terms_fields(terms),
    )


@dataclass(frozen=True, slots=True)
class Page(Generic[T]):
    """A page of a list. While `more` is true, pass `next` as `after`."""

    items: list[T]
    more: bool
    next: str | None = None
