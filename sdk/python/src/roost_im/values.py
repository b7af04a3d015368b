"""Converts message bodies, times and retention from their JSON form to Python values."""

from __future__ import annotations

import base64
from collections.abc import Mapping
from datetime import datetime, timezone
from typing import Any, Literal

Json = Mapping[str, Any]
# How long messages are kept. A number is in milliseconds.
Retention = Literal["forever", "until_delivered"] | int


def as_read(retention: Any) -> Retention:
    """Parses a retention from a response."""
    read: Retention = retention["ttl_ms"] if isinstance(retention, dict) else retention
    return read


def ttl_of(retention: str | Json) -> int | None:
    """The lifetime of messages in milliseconds, if a response's retention is one."""
    return retention["ttl_ms"] if isinstance(retention, dict) else None


def body_of(message: Json) -> str | bytes:
    """A body from an answer: text if it is UTF-8, else bytes."""
    if "body_base64" in message:
        return base64.b64decode(message["body_base64"])
    return str(message.get("body", ""))


def text_of(body: str | bytes) -> str:
    """A body as text, with replacement characters for invalid UTF-8."""
    return body if isinstance(body, str) else body.decode(errors="replace")


def moment(at_ms: int) -> datetime:
    """Converts a protocol timestamp to a UTC datetime."""
    return datetime.fromtimestamp(at_ms / 1000, timezone.utc)
