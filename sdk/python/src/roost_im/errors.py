"""Exceptions for the protocol's error codes and for client-side failures."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal


class RoostError(Exception):
    """The base class of this package's exceptions."""


class Unreachable(RoostError):
    """No node responded in time. The outcome of the last request is unknown."""


class Closed(RoostError):
    """The client was closed, by `close()` or a fatal error. `code` gives the reason."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(f"{message} ({code})")
        self.code = code


class Replaced(Closed):
    """Another connection of the same device replaced this one."""


class Cancelled(RoostError):
    """An upload or download was stopped by its `cancel` event."""


class Restored(RoostError):
    """The cluster was restored from a backup, and this request's sequence predates the restore."""


class StoreMismatch(RoostError):
    """The store's file belongs to another user or another device."""


class Refused(RoostError):
    """A node rejected the request.

    `retry` says whether the same request may succeed later, and `retry_after` after how many
    seconds. Retryable requests have already been retried when this is raised. `reason` is the exact
    cause, if the node names one, and `values` belong to it.
    """

    def __init__(
        self,
        code: str,
        message: str,
        *,
        retry: bool = False,
        retry_after: float | None = None,
        reason: str | None = None,
        values: Mapping[str, Any] | None = None,
    ) -> None:
        super().__init__(f"{message} ({code})")
        self.code = code
        self.message = message
        self.retry = retry
        self.retry_after = retry_after
        self.reason = reason
        self.values = values or {}

    @property
    def outcome_unknown(self) -> bool:
        """Whether the request may still have taken effect."""
        return self.code in {"deadline_exceeded", "internal"}


class BadRequest(Refused):
    """A field is missing or invalid, or conflicts with the current state."""


class UnknownOperation(Refused):
    """The node's version does not support this operation."""


class Unauthorized(Refused):
    """The token is missing, invalid or expired."""


class Forbidden(Refused):
    """The user, or the token, may not do this."""


class Stopped(Forbidden):
    """The streamed message was stopped, or restarted by another writer."""


class NotAMember(Refused):
    """The user is not a member of the conversation."""


class Blocked(Refused):
    """The other user has blocked this user."""


class NotFound(Refused):
    """There is no such conversation, message or device, or no such file is visible."""


class AlreadyExists(Refused):
    """The object already exists, or a message no longer has the `version` of an edit."""


class ClientIdReused(Refused):
    """The `client_id` was already used for a different request."""


class TooLarge(Refused):
    """The request exceeds a published limit."""


class Busy(Refused):
    """A temporary failure: the node is overloaded, has no leader, or timed out."""


def reply_ended(how: Literal["stopped", "restarted"]) -> Stopped:
    """The error that a node has for a reply that another writer has ended."""
    return Stopped("forbidden", f"this reply was {how}", reason=f"reply_{how}")


BY_CODE: dict[str, type[Refused]] = {
    "bad_request": BadRequest,
    "unknown_operation": UnknownOperation,
    "unauthorized": Unauthorized,
    "forbidden": Forbidden,
    "not_a_member": NotAMember,
    "blocked": Blocked,
    "not_found": NotFound,
    "already_exists": AlreadyExists,
    "client_id_reused": ClientIdReused,
    "too_large": TooLarge,
    "rate_limited": Busy,
    "overloaded": Busy,
    "not_available": Busy,
    "deadline_exceeded": Busy,
    "internal": Busy,
}


def refused(error: Mapping[str, Any]) -> Refused:
    """The exception for an `error` object of the protocol or the HTTP API."""
    code = str(error.get("code", "internal"))
    wait_ms = error.get("retry_after_ms")
    reason = error.get("reason")
    is_stop = reason in ("reply_stopped", "reply_restarted")
    return (Stopped if is_stop else BY_CODE.get(code, Refused))(
        code,
        str(error.get("message", "")),
        retry=bool(error.get("retry", False)),
        retry_after=None if wait_ms is None else wait_ms / 1000,
        reason=reason,
        values=error.get("values"),
    )
