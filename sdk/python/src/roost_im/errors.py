"""What can go wrong: one class for each code of the protocol, and two for nodes that are gone."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


class RoostError(Exception):
    """All that this package raises on its own."""


class Unreachable(RoostError):
    """No node gave an answer in time. Whether the last request was carried out is unknown."""


class Closed(RoostError):
    """The client has ended, by `close()` or for good: `code` says why."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(f"{message} ({code})")
        self.code = code


class Replaced(Closed):
    """The same device has connected elsewhere, and that connection took this one's place."""


class Cancelled(RoostError):
    """An upload or download was stopped by its `cancel` event."""


class Restored(RoostError):
    """The cluster was restored from a backup; the sequence in this request was another life's."""


class StoreMismatch(RoostError):
    """The store's file belongs to another user or another device."""


class Refused(RoostError):
    """A node said no.

    `retry` says whether the same request may succeed later, `retry_after` after how many seconds.
    What may succeed later has been repeated already when this is raised.
    """

    def __init__(
        self, code: str, message: str, *, retry: bool = False, retry_after: float | None = None
    ) -> None:
        super().__init__(f"{message} ({code})")
        self.code = code
        self.message = message
        self.retry = retry
        self.retry_after = retry_after

    @property
    def outcome_unknown(self) -> bool:
        """Whether the request may have been carried out all the same."""
        return self.code in {"deadline_exceeded", "internal"}


class BadRequest(Refused):
    """A field is missing or wrong, or contradicts the state."""


class UnknownOperation(Refused):
    """The node is of a version that has no such operation."""


class Unauthorized(Refused):
    """No, a bad or an expired token."""


class Forbidden(Refused):
    """The user, or the token, may not do this."""


class NotAMember(Refused):
    """The user is not a member of the conversation."""


class Blocked(Refused):
    """The other user does not want it."""


class NotFound(Refused):
    """There is no such conversation, message or device, or no such file is visible."""


class AlreadyExists(Refused):
    """There is one already."""


class ClientIdReused(Refused):
    """The `client_id` names another request."""


class TooLarge(Refused):
    """A published limit is passed."""


class Busy(Refused):
    """Not now: the node has too much to do, has no leader, or did not get done in time."""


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
    return BY_CODE.get(code, Refused)(
        code,
        str(error.get("message", "")),
        retry=bool(error.get("retry", False)),
        retry_after=None if wait_ms is None else wait_ms / 1000,
    )
