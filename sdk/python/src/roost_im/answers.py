"""Event and queue page types."""

from __future__ import annotations

from dataclasses import dataclass

from roost_im.items import Item
from roost_im.values import Json
from roost_im.wire import (
    Message,
    Report,
)


@dataclass(frozen=True, slots=True)
class QueuePage:
    """A page of a user's queue. Pass the last item's `seq` as `after`, along with `mark`."""

    items: list[Item]
    head: int
    tail: int
    more: bool
    mark: str | None


@dataclass(frozen=True, slots=True)
class Event:
    """A cluster event. `fields` holds every field that the node sent."""

    id: str
    kind: str
    fields: Json

    @property
    def message(self) -> Message | None:
        """The event's message. A recalled message has no body."""
        found = self.fields.get("message")
        return None if found is None else Message.parse(self.fields["conversation"], found)

    @property
    def report(self) -> Report | None:
        """The report of a `report` event."""
        found = self.fields.get("report")
        return None if found is None else Report.parse(found)

    @property
    def user(self) -> str | None:
        """The user of a `user`, `member` or `relation` event."""
        user: str | None = self.fields.get("user")
        return user

    @property
    def change(self) -> str | None:
        """What happened to the user or conversation: `profile`, `joined`, `created` and so on."""
        change: str | None = self.fields.get("change")
        return change


@dataclass(frozen=True, slots=True)
class EventsPage:
    """A page of the event feed. Pass `next` as `after`."""

    events: list[Event]
    next: str
    more: bool
