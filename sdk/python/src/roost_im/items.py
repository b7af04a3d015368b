"""Queue items and ephemeral notices.

An item covers `count` queue sequences ending at `seq`, because a node may summarize items that a
device missed. Match on the class, or on `kind`.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Literal

from roost_im.values import Json
from roost_im.wire import (
    DeviceKind,
    Message,
    Piece as Piece,
    ProfileChange as ProfileChange,
    Relation,
    Signal as Signal,
)


@dataclass(frozen=True, slots=True)
class MessageItem:
    """A new message, including the user's own from any device."""

    seq: int
    message: Message
    count: int = 1
    kind: Literal["message"] = "message"


@dataclass(frozen=True, slots=True)
class EditItem:
    """A message was edited or stopped streaming. The original may not have been delivered."""

    seq: int
    message: Message
    count: int = 1
    kind: Literal["edit"] = "edit"


@dataclass(frozen=True, slots=True)
class RecallItem:
    """The conversation's message `message_seq` was recalled."""

    seq: int
    conversation: str
    message_seq: int
    sender: str
    count: int = 1
    kind: Literal["recall"] = "recall"
    refused: bool = field(default=False, kw_only=True)
    """Whether a site has recalled it because its hub refused it."""


@dataclass(frozen=True, slots=True)
class ReadItem:
    """A user has read a conversation up to `message_seq`."""

    seq: int
    conversation: str
    user: str
    message_seq: int
    count: int = 1
    kind: Literal["read"] = "read"


@dataclass(frozen=True, slots=True)
class ReactionItem:
    """A user added or removed the reaction `text`, which `total` users now have."""

    seq: int
    conversation: str
    message_seq: int
    user: str
    text: str
    on: bool
    total: int
    count: int = 1
    kind: Literal["reaction"] = "reaction"


@dataclass(frozen=True, slots=True)
class MemberItem:
    """Somebody joined or left a conversation, or was removed from it."""

    seq: int
    conversation: str
    user: str
    change: Literal["joined", "left", "removed"]
    count: int = 1
    kind: Literal["member"] = "member"


@dataclass(frozen=True, slots=True)
class ConversationItem:
    """A conversation's details or roles changed. Fetch it again."""

    seq: int
    conversation: str
    count: int = 1
    kind: Literal["conversation"] = "conversation"


@dataclass(frozen=True, slots=True)
class RelationItem:
    """The user's relation to another user changed."""

    seq: int
    relation: Relation
    count: int = 1
    kind: Literal["relation"] = "relation"


@dataclass(frozen=True, slots=True)
class ExpiredItem:
    """A placeholder for content that no longer exists."""

    seq: int
    count: int = 1
    kind: Literal["expired"] = "expired"


@dataclass(frozen=True, slots=True)
class OtherItem:
    """An item of a kind that this version does not know, as the node sent it."""

    seq: int
    fields: Json
    count: int = 1
    kind: Literal["other"] = "other"


@dataclass(frozen=True, slots=True)
class Skipped:
    """The queue cannot resume at this device's position.

    Items before `head` are gone, and this device never received `missed` of them: use `history`
    to catch up. With `restored`, the cluster was restored from a backup and redelivers the whole
    queue, possibly at lower sequences: data cached by sequence may no longer be valid.
    """

    head: int
    restored: bool
    kind: Literal["skipped"] = "skipped"
    missed: int = 0


Item = (
    MessageItem
    | EditItem
    | RecallItem
    | ReadItem
    | ReactionItem
    | MemberItem
    | ConversationItem
    | RelationItem
    | ExpiredItem
    | OtherItem
)
Delivery = Item | Skipped


@dataclass(frozen=True, slots=True)
class Typing:
    """A user is typing. There is no notice when they stop."""

    conversation: str
    user: str
    kind: Literal["typing"] = "typing"


@dataclass(frozen=True, slots=True)
class Presence:
    """A device of a watched user connected or disconnected."""

    user: str
    device: str
    device_kind: DeviceKind
    online: bool
    kind: Literal["presence"] = "presence"


Notice = Typing | Presence


def parse_item(item: Json) -> Item:
    """Parses an element of `items`."""
    seq, count, kind = item["seq"], item.get("count", 1), item["kind"]
    parse = _PARSERS.get(kind)
    try:
        return OtherItem(seq, item, count) if parse is None else parse(seq, count, item)
    except KeyError:
        # An item that summarizes several may lack the fields of a single one.
        return OtherItem(seq, item, count)


def parse_notice(push: Json) -> Notice | None:
    """Parses a push other than items. Returns None for an unknown kind."""
    if typing := push.get("typing"):
        return Typing(typing["conversation"], typing["user"])
    if presence := push.get("presence"):
        return Presence(presence["user"], presence["device"], presence["kind"], presence["online"])
    return None


def _recall(seq: int, count: int, item: Json) -> Item:
    message = item["message"]
    fields = (seq, item["conversation"], message["seq"], message["sender"], count)
    return RecallItem(*fields, refused=message.get("refused", False))


def _read(seq: int, count: int, item: Json) -> Item:
    return ReadItem(seq, item["conversation"], item["read"]["user"], item["read"]["seq"], count)


def _reaction(seq: int, count: int, item: Json) -> Item:
    reaction = item["reaction"]
    fields = (
        reaction["seq"],
        reaction["user"],
        reaction["text"],
        reaction["on"],
        reaction["count"],
    )
    return ReactionItem(seq, item["conversation"], *fields, count)


_PARSERS: dict[str, Any] = {
    "message": lambda seq, count, item: MessageItem(
        seq, Message.parse(item["conversation"], item["message"]), count
    ),
    "edit": lambda seq, count, item: EditItem(
        seq, Message.parse(item["conversation"], item["message"]), count
    ),
    "recall": _recall,
    "read": _read,
    "reaction": _reaction,
    "member": lambda seq, count, item: MemberItem(
        seq, item["conversation"], item["user"], item["change"], count
    ),
    "conversation": lambda seq, count, item: ConversationItem(seq, item["conversation"], count),
    "relation": lambda seq, count, item: RelationItem(seq, Relation.parse(item["relation"]), count),
    "expired": lambda seq, count, _: ExpiredItem(seq, count),
}
