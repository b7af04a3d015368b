# Generated from docs/reference/openapi.json by `just sdk-types`. Do not edit.
"""The API's objects as typed values. Parsing ignores unknown fields."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal

from roost_im.attachments import Attachment, FileRef, picture_file
from roost_im.values import Json, Retention, as_read, body_of, moment, text_of, ttl_of

ConversationKind = Literal["direct", "group", "channel"]
DeviceKind = Literal["app", "web", "official_account", "mini_program"]
Held = Literal["window_closed", "allowance_spent", "unreachable"]
Role = Literal["owner", "admin", "member"]
Who = Literal["members", "admins", "backend"]
Whom = Literal["anyone", "shared", "contacts", "back_end"]
# What `Backend.act` does for a user. `Backend.queue` stands for `pull`.
Operation = Literal[
    "send",
    "history",
    "conversations",
    "members",
    "create_conversation",
    "add_members",
    "remove_members",
    "leave",
    "read",
    "edit",
    "recall",
    "typing",
    "react",
    "change_conversation",
    "set_retention",
    "set_role",
    "set_profile",
    "profiles",
    "set_notifications",
    "set_relation",
    "relations",
    "conversation",
    "unread",
    "arrange",
    "mute",
    "ban",
    "pin",
    "reactions",
    "join",
    "report",
    "signal",
    "append",
    "partial",
    "search",
    "readers",
    "browse",
    "notification",
    "set_quiet_hours",
    "quiet_hours",
]


@dataclass(frozen=True, slots=True)
class Reaction:
    """A reaction to a message."""

    text: str
    """An emoji, or the application's own word."""
    count: int
    """How many members added it."""
    mine: bool = False
    """Present, and true, if the reader is one of them."""

    @classmethod
    def parse(cls, found: Json) -> Reaction:
        """Converts its JSON object."""
        return cls(found["text"], found["count"], found.get("mine", False))


@dataclass(frozen=True, slots=True)
class Origin:
    """Where a message comes from that was written at another site, or at the hub."""

    id: str
    """Its ID in its conversation at every place. It begins with the place's name and a dot."""
    written_at_ms: int
    """When it was written, in milliseconds since the Unix epoch. `at_ms` is when it arrived."""

    @classmethod
    def parse(cls, found: Json) -> Origin:
        """Converts its JSON object."""
        return cls(found["id"], found["written_at_ms"])


@dataclass(frozen=True, slots=True)
class Reacting:
    """One member's reactions to a message."""

    user: str
    texts: tuple[str, ...]
    """The reactions."""

    @classmethod
    def parse(cls, found: Json) -> Reacting:
        """Converts its JSON object."""
        return cls(found["user"], tuple(found["texts"]))


@dataclass(frozen=True, slots=True)
class ReadersPage:
    """A page of a message's readers or non-readers. Its sender and later members are neither."""

    read_count: int
    """How many members have read the message."""
    unread_count: int
    """How many have not."""
    users: list[str]
    """In the order of their IDs."""
    more: bool
    """Whether there are more."""
    next: str | None
    """The next page's `after`; null on the last page."""

    @classmethod
    def parse(cls, found: Json) -> ReadersPage:
        """Converts its JSON object."""
        return cls(
            found["read_count"], found["unread_count"], found["users"], found["more"], found["next"]
        )


@dataclass(frozen=True, slots=True)
class Message:
    """A message. It has either `body` or `body_base64`."""

    conversation: str
    seq: int
    """Its sequence in the conversation."""
    sender: str
    body: str | bytes
    """Bytes if it was `body_base64`."""
    at_ms: int
    """When it was sent, in milliseconds since the Unix epoch."""
    client_id: str
    """The sender's idempotency key."""
    content_type: str | None = None
    expires_at_ms: int | None = None
    """When it expires, in milliseconds since the Unix epoch."""
    edited_at_ms: int | None = None
    """When it was last edited."""
    reply_to: int | None = None
    """The message of the same conversation that this one replies to."""
    mentions: tuple[str, ...] = ()
    """The users that it mentions."""
    data: Mapping[str, str] = field(default_factory=dict, hash=False)
    """The application's own data. At most 2048 bytes, keys included. A message's `roost.sources`
    may have 16384 more.
    """
    silent: bool = False
    """Whether it neither counts as unread nor causes a notification."""
    system: bool = False
    """Like `silent`, and it is from the application rather than the sender."""
    reactions: tuple[Reaction, ...] = ()
    files: tuple[Attachment, ...] = ()
    thread: int | None = None
    """For a thread reply, the root message."""
    reply_count: int = 0
    """How many replies its thread has."""
    last_reply: int | None = None
    """The newest reply that was sent in that thread, even if it is gone."""
    streaming: bool = False
    """Whether its text is still arriving, in `piece` pushes. An edit ends that."""
    interrupted: bool = False
    """Whether its text stopped arriving before it was complete."""
    notify: bool = False
    """Whether it counts as unread and causes a notification, although it is a `system` message."""
    version: int = field(default=0, kw_only=True)
    """A number that grows with each edit, by any amount; absent before the first."""
    mention_all: bool = field(default=False, kw_only=True)
    """Whether it mentions all members."""
    alerts: tuple[str, ...] = field(default=(), kw_only=True)
    """For a silent reply in a quiet thread: the members who take part there, whom it alerts like
    a mention.
    """
    origin: Origin | None = field(default=None, kw_only=True)

    @property
    def text(self) -> str:
        """The body as text, with replacement characters for invalid UTF-8."""
        return text_of(self.body)

    @property
    def at(self) -> datetime:
        """When it was stored."""
        return moment(self.at_ms)

    @classmethod
    def parse(cls, conversation: str, message: Json) -> Message:
        """Converts its JSON object."""
        return cls(
            conversation,
            message["seq"],
            message["sender"],
            body_of(message),
            message["at_ms"],
            message.get("client_id", ""),
            message.get("content_type"),
            message.get("expires_at_ms"),
            message.get("edited_at_ms"),
            message.get("reply_to"),
            tuple(message.get("mentions", ())),
            message.get("data", {}),
            message.get("silent", False),
            message.get("system", False),
            tuple(Reaction.parse(one) for one in message.get("reactions", ())),
            tuple(
                Attachment.parse(one, conversation, message["seq"])
                for one in message.get("files", ())
            ),
            message.get("thread"),
            message.get("reply_count", 0),
            message.get("last_reply"),
            message.get("streaming", False),
            message.get("interrupted", False),
            message.get("notify", False),
            version=message.get("version", 0),
            mention_all=message.get("mention_all", False),
            alerts=tuple(message.get("alerts", ())),
            origin=None if (value := message.get("origin")) is None else Origin.parse(value),
        )


@dataclass(frozen=True, slots=True)
class PartialText:
    """The text of a message so far."""

    text: str
    streaming: bool
    """Whether more may follow."""
    edited_at_ms: int | None = field(default=None, kw_only=True)
    """While the message streams again: its `edited_at_ms`, as in each of its pieces."""

    @classmethod
    def parse(cls, found: Json) -> PartialText:
        """Converts its JSON object."""
        return cls(found["body"], found["streaming"], edited_at_ms=found.get("edited_at_ms"))


@dataclass(frozen=True, slots=True)
class Sent:
    """The message is in every recipient's queue."""

    conversation: str
    """The message's conversation."""
    seq: int
    """The message's sequence in it."""
    at_ms: int
    """The message's time, in milliseconds since the Unix epoch."""
    duplicate: bool
    """Whether an earlier attempt had stored it."""

    @classmethod
    def parse(cls, ok: Json) -> Sent:
        """Converts its JSON object."""
        return cls(ok["conversation"], ok["seq"], ok["at_ms"], ok["duplicate"])


@dataclass(frozen=True, slots=True)
class Terms:
    """A conversation's permissions. An omitted one has its default."""

    write: Who | None = None
    """Who writes: by default admins in a channel, and elsewhere members."""
    add: Who | None = None
    """Who adds members: by default admins in a channel, and elsewhere members."""
    change: Who | None = None
    """Who changes its name, picture and data: by default admins in a channel, and elsewhere
    members.
    """
    history: Literal["all", "joined"] | None = None
    """What new members see: all messages, or those sent after they joined."""
    join: Literal["added", "anyone"] | None = None
    leave: Who | None = field(default=None, kw_only=True)
    """Who leaves; members by default."""
    remove: Who | None = field(default=None, kw_only=True)
    """Who removes other members; admins by default."""
    recall: Who | None = field(default=None, kw_only=True)
    """Who recalls their own messages, or sends them with a lifetime; members by default."""
    edit: Who | None = field(default=None, kw_only=True)
    """Who edits their own messages; members by default."""
    react: Who | None = field(default=None, kw_only=True)
    """Who reacts; members by default."""
    pin: Who | None = field(default=None, kw_only=True)
    """Who pins messages; by default as `change`."""
    attach: Who | None = field(default=None, kw_only=True)
    """Who sends files; members by default."""
    clear: Who | None = field(default=None, kw_only=True)
    """Who clears the history for themselves; members by default."""
    delete: Who | None = field(default=None, kw_only=True)
    """Who deletes the history for everybody, by setting the retention; admins by default."""
    mention_all: Who | None = field(default=None, kw_only=True)
    """Who mentions all members: by default admins in a channel, and elsewhere members."""
    slow_ms: int | None = field(default=None, kw_only=True)
    """Slow mode: the minimum time between two messages of a plain member, in milliseconds. 0
    turns it off.
    """
    managed: bool | None = field(default=None, kw_only=True)
    """Whether it has no owner, and only the backend sets its permissions and roles."""
    listed: bool | None = field(default=None, kw_only=True)
    """Whether users find it with `browse` and read it before they join, as long as `join` is
    `anyone`.
    """
    archived: bool | None = field(default=None, kw_only=True)
    """Whether it is archived: nobody writes, edits, reacts, pins, changes its description, adds
    or joins.
    """
    notices: bool | None = field(default=None, kw_only=True)
    """Whether a change of its members, owner or name leaves a system message."""
    quiet_threads: bool | None = field(default=None, kw_only=True)
    """Whether a reply in a thread is silent, and alerts only those who take part."""

    @classmethod
    def parse(cls, found: Json) -> Terms:
        """Converts its JSON object."""
        return cls(
            found.get("write"),
            found.get("add"),
            found.get("change"),
            found.get("history"),
            found.get("join"),
            leave=found.get("leave"),
            remove=found.get("remove"),
            recall=found.get("recall"),
            edit=found.get("edit"),
            react=found.get("react"),
            pin=found.get("pin"),
            attach=found.get("attach"),
            clear=found.get("clear"),
            delete=found.get("delete"),
            mention_all=found.get("mention_all"),
            slow_ms=found.get("slow_ms"),
            managed=found.get("managed"),
            listed=found.get("listed"),
            archived=found.get("archived"),
            notices=found.get("notices"),
            quiet_threads=found.get("quiet_threads"),
        )


@dataclass(frozen=True, slots=True)
class Changed:
    """The result of a change to a conversation."""

    version: int
    """Its version now."""
    done: bool
    """False if the request's `version` did not match."""

    @classmethod
    def parse(cls, found: Json) -> Changed:
        """Converts its JSON object."""
        return cls(found["version"], found["done"])


@dataclass(frozen=True, slots=True)
class Conversation:
    """One conversation in its member's list."""

    id: str
    kind: ConversationKind
    name: str | None
    """Its display name."""
    role: Role
    """The user's role."""
    tail: int
    """The newest message's sequence."""
    read: int
    """The newest sequence that the user has read."""
    unread: int
    """How many visible messages after `read` are neither silent nor the user's own."""
    last: Message | None
    """The newest message that is still shown."""
    other: str | None = None
    """In a direct conversation: the other user, or the user itself in a note to self."""
    member_count: int | None = None
    """How many members it has."""
    notifications: bool = True
    """Whether the user has notifications on."""
    mentions: int = 0
    """How many messages after `read` mention the user or all, or have the user in `alerts`;
    absent for none.
    """
    picture: str | None = None
    """Its picture's address."""
    data: Mapping[str, str] = field(default_factory=dict, hash=False)
    """The application's own data. At most 2048 bytes, keys included. A message's `roost.sources`
    may have 16384 more.
    """
    version: int = 0
    """How often name, picture or data were changed."""
    terms: Terms = Terms()
    """The permissions that were set. In `write`, `add` and `change`, `backend` is shown as
    `admins`; see `may`.
    """
    pins: tuple[int, ...] = ()
    """Messages that are pinned for all, by their sequences."""
    muted_until_ms: int | None = None
    """Until when the user may not write, in milliseconds since the Unix epoch."""
    pinned: bool = False
    """Present, and true, if the user pinned it to the top of the list."""
    hidden: bool = False
    """Present, and true, if the user hid it until the next message."""
    marked_unread: bool = False
    """Present, and true, if the user marked it as unread."""
    cleared_to: int = 0
    """The newest message cleared for this user only."""
    banned: tuple[str, ...] = ()
    """Only for its owner and admins, and not in lists of conversations."""
    retention: Retention = "forever"
    """As `set_retention` takes it."""
    mentions_only: bool = False
    """Present, and true, if notifications are off except for messages that mention the user."""
    new_ttl_ms: int | None = field(default=None, kw_only=True)
    """The lifetime of messages from now on, in milliseconds: a user's shorter retention in a
    direct conversation.
    """
    active_at_ms: int | None = field(default=None, kw_only=True)
    """With `times`: its sort key in the list by activity, in milliseconds since the Unix epoch."""
    stale_at_ms: int | None = field(default=None, kw_only=True)
    """With `times`: when an expiry or the end of a mute next changes this summary, in
    milliseconds since the Unix epoch.
    """
    delivered_to: int | None = field(default=None, kw_only=True)
    """With `times`: the newest message that an earlier `until_delivered` retention removed.
    Devices may hold the only copies up to it.
    """
    label: str | None = field(default=None, kw_only=True)
    """The backend's label for it in this user's list."""
    may: tuple[str, ...] | None = field(default=None, kw_only=True)
    """What the user may do: `write`, `attach`, `edit`, `recall`, `recall_others`, `react`,
    `pin`, `clear`, `delete`, `change`, `add`, `remove`, `leave`, `mute`, `set_role`,
    `set_terms` and `mention_all`. Nodes before 0.1.5 omit it.
    """

    @property
    def picture_file(self) -> FileRef | None:
        """Its picture, if that is a file to download."""
        return picture_file(self.picture, conversation=self.id)

    @classmethod
    def parse(cls, found: Json, banned: Iterable[str] = ()) -> Conversation:
        """Converts its JSON object."""
        return cls(
            found["id"],
            found["kind"],
            found.get("name"),
            found["role"],
            found["tail"],
            found["read"],
            found["unread"],
            None if found.get("last") is None else Message.parse(found["id"], found["last"]),
            found.get("with"),
            found.get("member_count"),
            found.get("notifications", True),
            found.get("mentions", 0),
            found.get("picture"),
            found.get("data", {}),
            found.get("version", 0),
            Terms.parse(found.get("terms", {})),
            tuple(found.get("pins", ())),
            found.get("muted_until_ms"),
            found.get("pinned", False),
            found.get("hidden", False),
            found.get("marked_unread", False),
            found.get("cleared_to", 0),
            tuple(banned),
            as_read(found.get("retention", "forever")),
            found.get("mentions_only", False),
            new_ttl_ms=found.get("new_ttl_ms"),
            active_at_ms=found.get("active_at_ms"),
            stale_at_ms=found.get("stale_at_ms"),
            delivered_to=found.get("delivered_to"),
            label=found.get("label"),
            may=None if (value := found.get("may")) is None else tuple(value),
        )


@dataclass(frozen=True, slots=True)
class Member:
    """One member of a conversation."""

    user: str
    role: Role
    """The member's role."""
    read: int | None = None
    """The newest message that it has read."""
    joined_at_ms: int | None = None
    muted_until_ms: int | None = None
    """Until when the member is muted, in milliseconds since the Unix epoch; absent if not muted."""

    @classmethod
    def parse(cls, found: Json) -> Member:
        """Converts its JSON object."""
        return cls(
            found["user"],
            found["role"],
            found.get("read"),
            found.get("joined_at_ms"),
            found.get("muted_until_ms"),
        )


@dataclass(frozen=True, slots=True)
class Profile:
    """A user's public profile. `set_profile` replaces all of it."""

    name: str | None = None
    """The display name."""
    picture: str | None = None
    """The picture's address."""
    data: Mapping[str, str] = field(default_factory=dict, hash=False)
    """The application's own data. At most 2048 bytes, keys included. A message's `roost.sources`
    may have 16384 more.
    """
    picture_file: FileRef | None = field(default=None, compare=False, repr=False)
    """Its picture, if that is a file to download."""
    kind: Literal["guest", "bot"] | None = field(default=None, kw_only=True)
    """Only the node sets it, and it is absent for an ordinary user."""

    @classmethod
    def parse(cls, found: Json, user: str | None = None) -> Profile:
        """Converts its JSON object."""
        return cls(
            found.get("name"),
            found.get("picture"),
            found.get("data", {}),
            picture_file(found.get("picture"), profile=user),
            kind=found.get("kind"),
        )


@dataclass(frozen=True, slots=True)
class Relation:
    """The user's relation to another user."""

    user: str
    """The other user."""
    contact: Literal["asked", "asks", "yes"] | None = None
    """`asked`: the user sent a contact request. `asks`: the other user did. `yes`: they are
    contacts.
    """
    text: str | None = None
    """The text of the contact request."""
    remark: str | None = None
    """The user's own name for the other."""
    blocked: bool = False
    """Present, and true, if the user blocks the other."""

    @classmethod
    def parse(cls, found: Json) -> Relation:
        """Converts its JSON object."""
        return cls(
            found["user"],
            found.get("contact"),
            found.get("text"),
            found.get("remark"),
            found.get("blocked", False),
        )


@dataclass(frozen=True, slots=True)
class Device:
    """A registered device."""

    id: str
    """Its ID."""
    kind: DeviceKind
    """The device's kind."""
    cursor: int
    """The highest queue sequence that it acknowledged."""
    registered_at_ms: int
    """When it first connected, in milliseconds since the Unix epoch."""
    used_at_ms: int | None = field(default=None, kw_only=True)
    """When it was last used, to within a day, in milliseconds since the Unix epoch."""
    signed_out: bool = field(default=False, kw_only=True)
    """Whether a sign-out of all devices has ended it, and it has not connected since."""

    @classmethod
    def parse(cls, found: Json) -> Device:
        """Converts its JSON object."""
        return cls(
            found["id"],
            found["kind"],
            found["cursor"],
            found["registered_at_ms"],
            used_at_ms=found.get("used_at_ms"),
            signed_out=found.get("signed_out", False),
        )


@dataclass(frozen=True, slots=True)
class Online:
    """A device that is connected."""

    device: str
    """The device's id."""
    kind: DeviceKind
    since_ms: int
    """Since when, in milliseconds since the Unix epoch."""

    @classmethod
    def parse(cls, found: Json) -> Online:
        """Converts its JSON object."""
        return cls(found["device"], found["kind"], found["since_ms"])


@dataclass(frozen=True, slots=True)
class Token:
    """A user's token."""

    token: str
    """The token, a JWT."""
    expires_at_ms: int
    """When it expires, in milliseconds since the Unix epoch."""

    @classmethod
    def parse(cls, found: Json) -> Token:
        """Converts its JSON object."""
        return cls(found["token"], found["expires_at_ms"])


@dataclass(frozen=True, slots=True)
class ConversationInfo:
    """A conversation and its members."""

    id: str
    """Its ID."""
    kind: ConversationKind
    """The conversation's kind."""
    name: str | None
    """Its display name."""
    tail: int
    """The newest message's sequence."""
    created_at_ms: int
    """When it was created, in milliseconds since the Unix epoch."""
    ttl_ms: int | None
    members: list[Member]
    """The first 5,000; `Backend.members` has all."""
    picture: str | None
    """The address of its picture."""
    data: Json
    """The application's own data. At most 2048 bytes, keys included. A message's `roost.sources`
    may have 16384 more.
    """
    version: int
    """How often its name, picture, data or permissions were changed."""
    terms: Terms
    """The permissions that were set."""
    pins: list[int]
    """The messages that are pinned for all members, by sequence."""
    banned: list[str]
    """The banned users."""
    member_count: int
    """How many members it has."""
    key: str | None = None
    """The application's own name for it."""
    label: str | None = field(default=None, kw_only=True)
    """Its label in its members' lists."""
    labels: Mapping[str, str] = field(default_factory=dict, hash=False, kw_only=True)
    """The labels of single `members`, which they see in place of `label`."""

    @property
    def picture_file(self) -> FileRef | None:
        """Its picture, if that is a file to download."""
        return picture_file(self.picture, conversation=self.id)

    @classmethod
    def parse(cls, found: Json) -> ConversationInfo:
        """Converts its JSON object."""
        return cls(
            found["id"],
            found["kind"],
            found["name"],
            found["tail"],
            found["created_at_ms"],
            ttl_of(found["retention"]),
            [Member.parse(one) for one in found["members"]],
            found.get("picture"),
            found.get("data", {}),
            found.get("version", 0),
            Terms.parse(found.get("terms", {})),
            found.get("pins", []),
            found.get("banned", []),
            found.get("member_count", len(found["members"])),
            found.get("key"),
            label=found.get("label"),
            labels=found.get("labels", {}),
        )


@dataclass(frozen=True, slots=True)
class ConversationEntry:
    """One conversation in a list."""

    id: str
    """Its ID."""
    kind: ConversationKind
    """The conversation's kind."""
    key: str | None
    """The application's own name for it."""
    name: str | None
    """Its display name."""
    picture: str | None
    """The address of its picture."""
    data: Json
    """The application's own data. At most 2048 bytes, keys included. A message's `roost.sources`
    may have 16384 more.
    """
    terms: Terms
    """The permissions that were set."""
    created_at_ms: int
    """When it was created, in milliseconds since the Unix epoch."""
    tail: int
    """The newest message's sequence."""
    member_count: int
    """How many members it has."""

    @property
    def picture_file(self) -> FileRef | None:
        """Its picture, if that is a file to download."""
        return picture_file(self.picture, conversation=self.id)

    @classmethod
    def parse(cls, found: Json) -> ConversationEntry:
        """Converts its JSON object."""
        return cls(
            found["id"],
            found["kind"],
            found["key"],
            found["name"],
            found["picture"],
            found["data"],
            Terms.parse(found["terms"]),
            found["created_at_ms"],
            found["tail"],
            found["member_count"],
        )


@dataclass(frozen=True, slots=True)
class UserEntry:
    """One user in a list."""

    id: str
    """Its ID."""
    profile: Profile
    """Its profile, which may be empty."""
    suspended: bool
    """Whether it is suspended."""
    last_seen_at_ms: int | None
    """When it was last recorded as connected, in milliseconds since the Unix epoch; none if it
    never was.
    """
    guest_until_ms: int | None = field(default=None, kw_only=True)
    """When a guest's access ends, in milliseconds since the Unix epoch."""

    @classmethod
    def parse(cls, found: Json) -> UserEntry:
        """Converts its JSON object."""
        return cls(
            found["id"],
            Profile.parse(found["profile"], found["id"]),
            found["suspended"],
            found["last_seen_at_ms"],
            guest_until_ms=found.get("guest_until_ms"),
        )


@dataclass(frozen=True, slots=True)
class UserPresence:
    """Whether a user is online."""

    online: bool
    """Whether an `app` or `web` device is connected."""
    devices: list[Online]
    """Those devices."""
    last_seen_at_ms: int | None
    """When any device was last connected, to within a minute, in milliseconds since the Unix
    epoch; now while the user is online, and none if it never was.
    """

    @classmethod
    def parse(cls, found: Json) -> UserPresence:
        """Converts its JSON object."""
        return cls(
            found["online"],
            [Online.parse(one) for one in found["devices"]],
            found["last_seen_at_ms"],
        )


@dataclass(frozen=True, slots=True)
class ReportOutcome:
    """The present state of what was reported."""

    message: Literal["unchanged", "edited", "recalled", "gone"] | None
    """Null in a report of a user."""
    user: Literal["active", "suspended", "deleted"]
    user_name: str | None = None
    """The reported user's name."""
    reporter_name: str | None = None
    """The reporter's name."""

    @classmethod
    def parse(cls, found: Json) -> ReportOutcome:
        """Converts its JSON object."""
        return cls(
            found["message"], found["user"], found.get("user_name"), found.get("reporter_name")
        )


@dataclass(frozen=True, slots=True)
class Report:
    """An open report of a message or a user."""

    id: int
    """Its number."""
    at_ms: int
    """When it was made, in milliseconds since the Unix epoch."""
    reporter: str
    """Who made it."""
    user: str
    """The reported user, or the reported message's sender; `(unknown)` if neither the cluster
    nor the reporter names one.
    """
    reason: str
    """The reporter's reason; it may be empty."""
    message: Message | None
    """The reported message, as it was then."""
    now: ReportOutcome | None = field(default=None, kw_only=True)
    """What has been done since. Only the routes for reports have it."""

    @classmethod
    def parse(cls, found: Json) -> Report:
        """Converts its JSON object."""
        return cls(
            found["id"],
            found["at_ms"],
            found["reporter"],
            found["user"],
            found["reason"],
            None
            if found.get("message") is None
            else Message.parse(found["conversation"], found["message"]),
            now=None if (value := found.get("now")) is None else ReportOutcome.parse(value),
        )


@dataclass(frozen=True, slots=True)
class Deletion:
    """The progress of a user's deletion."""

    done: bool
    """Whether it is complete."""
    step: str | None
    """What is being deleted: `conversations`, `messages`, `relations` or `queue`."""
    at_ms: int
    """When it began, in milliseconds since the Unix epoch."""
    messages: Literal["keep", "remove"]
    """What happens to the user's messages."""
    successor: str
    """The ID that replaces the user's in messages that stay, and in its direct conversations."""

    @classmethod
    def parse(cls, found: Json) -> Deletion:
        """Converts its JSON object."""
        return cls(
            found["done"], found["step"], found["at_ms"], found["messages"], found["successor"]
        )


@dataclass(frozen=True, slots=True)
class Dropped:
    """Events that the receiver refused as too large, responses that could not be read, and
    replies that were not sent.
    """

    count: int
    """How many."""
    last: str
    """What was dropped last, and why."""
    at_ms: int
    """When, in milliseconds since the Unix epoch."""

    @classmethod
    def parse(cls, found: Json) -> Dropped:
        """Converts its JSON object."""
        return cls(found["count"], found["last"], found["at_ms"])


@dataclass(frozen=True, slots=True)
class Webhook:
    """A webhook without its secrets, and its progress."""

    id: str
    """Its name."""
    url: str
    """Its URL."""
    user: str | None
    """The user whose queue it gets; `null` for the feed."""
    kinds: list[str]
    """The kinds of events that it gets."""
    paused: str | None
    """Why delivery is paused, if it is."""
    lag: int
    """Events that were not delivered yet; `null` while the node installs a snapshot."""
    taken: int
    failed: int
    last_error: str | None
    """Why the last call failed, if it did."""
    next_try_ms: int | None
    """When it is retried, in milliseconds since the Unix epoch."""
    max_bot_chain: int | None = None
    """The length of a chain of bots' replies at which this bot's replies to other bots are
    dropped; 0 for no limit.
    """
    dropped: Dropped | None = None
    """What it has dropped, if anything."""

    @classmethod
    def parse(cls, found: Json) -> Webhook:
        """Converts its JSON object."""
        return cls(
            found["id"],
            found["url"],
            found["user"],
            found["kinds"],
            found["paused"],
            found["lag"],
            found["calls"]["taken"],
            found["calls"]["failed"],
            found["last_error"],
            found["next_try_ms"],
            found.get("max_bot_chain"),
            None if (value := found.get("dropped")) is None else Dropped.parse(value),
        )


@dataclass(frozen=True, slots=True)
class Follower:
    """A follower of an official account."""

    openid: str
    """WeChat's ID for the follower."""
    user: str
    """The user whose queue the follower reads, and in whose name the follower writes."""
    device: str
    """The follower's device."""
    bound: bool
    """Whether that user was bound, rather than created by the bridge."""
    allowance: int
    """How many replies may be sent now."""
    window_ends_at_ms: int | None
    """Until when, in milliseconds since the Unix epoch."""
    held: Held | None
    """Why replies wait for the follower to write; `null` if they can be sent."""
    waiting: int
    """Messages that were not sent yet, among the next 100 items of the queue."""

    @classmethod
    def parse(cls, found: Json) -> Follower:
        """Converts its JSON object."""
        return cls(
            found["openid"],
            found["user"],
            found["device"],
            found["bound"],
            found["allowance"],
            found["window_ends_at_ms"],
            found["held"],
            found["waiting"],
        )


@dataclass(frozen=True, slots=True)
class Policies:
    """What users may do. Backends are never restricted."""

    direct: Whom = "anyone"
    """With whom a user may begin a direct conversation."""
    groups: Literal["anyone", "back_end"] = "anyone"
    """Who may create groups and channels."""
    add: Whom = "anyone"
    """Whom a user may add to groups and channels."""
    presence: Whom = "shared"
    """Whose presence a user sees. For `shared`, the other must have begun or joined the
    conversation, written in it, or been added by a backend.
    """
    user_rate: int | None = 600
    """A user's writes per minute, at each node; a sixth of them may come at once. Read marks
    have a separate, larger allowance. `null` for no limit.
    """
    connection_rate: int | None = 600
    """Like `user_rate`, but per connection."""
    profiles: Literal["anyone", "back_end"] = "anyone"
    """Who sets a user's profile: the user as well, or the backend alone."""
    edits: Literal["senders", "writers"] = "writers"
    """Always `writers`: only those who may send in a conversation edit their messages there."""
    blocks: Literal["basic", "strict"] = "strict"
    """Always `strict`: a blocked user sees neither the blocker's typing nor read marks, and
    causes it no notification.
    """
    push_tokens: Literal["shared", "exclusive"] = "exclusive"
    """Whether several users may have the same push token."""
    profile_readers: Whom = "anyone"
    """Whose profile a user reads. Unless it is `anyone`, a block also hides the blocker's."""
    group_visibility: Literal["anyone", "members"] = "anyone"
    """Who can tell that a group or channel exists."""
    contact_requests: Literal["anyone", "shared", "back_end"] = field(
        default="anyone", kw_only=True
    )
    """Whom a user may send a contact request. Anybody may accept one."""
    recipients: Literal["anyone", "known"] = field(default="anyone", kw_only=True)
    """Whether a user may name somebody who does not exist yet, which creates that user."""
    user_request_rate: int | None = field(default=6000, kw_only=True)
    """A user's requests of every kind per minute, at each node, counting one more for each 16
    KiB. Beyond it, connections are slowed down, and new connections and HTTP requests are
    refused.
    """
    user_upload_rate: int | None = field(default=600, kw_only=True)
    """A user's requests per minute that begin, continue or cancel an upload, at each node."""
    user_bytes_per_day: int | None = field(default=67108864, kw_only=True)
    """The bytes that a user's writes may store per day, at each node, including the references
    in members' queues. Unless it is raised above its default, at most a tenth of the disk.
    """
    user_file_bytes_per_day: int | None = field(default=None, kw_only=True)
    """The bytes of files that a user may upload per day, at each node."""
    user_conversations_per_day: int | None = field(default=200, kw_only=True)
    """The groups, channels and direct conversations that a user may begin per day, at each node."""
    user_recipients_per_day: int | None = field(default=2000, kw_only=True)
    """The others whom a user may bring into conversations per day, at each node."""
    user_contact_requests_per_day: int | None = field(default=100, kw_only=True)
    """The contact requests that a user may send per day, at each node."""
    user_devices_per_day: int | None = field(default=200, kw_only=True)
    """The devices that a user may register per day, at each node."""
    directory: Literal["back_end", "anyone"] = field(default="back_end", kw_only=True)
    """Who may find users by name."""

    @classmethod
    def parse(cls, found: Json) -> Policies:
        """Converts its JSON object."""
        return cls(
            found.get("direct", "anyone"),
            found.get("groups", "anyone"),
            found.get("add", "anyone"),
            found.get("presence", "shared"),
            found.get("user_rate", 600),
            found.get("connection_rate", 600),
            found.get("profiles", "anyone"),
            found.get("edits", "writers"),
            found.get("blocks", "strict"),
            found.get("push_tokens", "exclusive"),
            found.get("profile_readers", "anyone"),
            found.get("group_visibility", "anyone"),
            contact_requests=found.get("contact_requests", "anyone"),
            recipients=found.get("recipients", "anyone"),
            user_request_rate=found.get("user_request_rate", 6000),
            user_upload_rate=found.get("user_upload_rate", 600),
            user_bytes_per_day=found.get("user_bytes_per_day", 67108864),
            user_file_bytes_per_day=found.get("user_file_bytes_per_day"),
            user_conversations_per_day=found.get("user_conversations_per_day", 200),
            user_recipients_per_day=found.get("user_recipients_per_day", 2000),
            user_contact_requests_per_day=found.get("user_contact_requests_per_day", 100),
            user_devices_per_day=found.get("user_devices_per_day", 200),
            directory=found.get("directory", "back_end"),
        )


@dataclass(frozen=True, slots=True)
class UserLimits:
    """A user's own values for the policies of the same names. `null` leaves the policy's value.
    Where a policy sets no limit, the user has none either.
    """

    user_rate: int | None = None
    """Replaces the policy `user_rate`."""
    connection_rate: int | None = None
    """Replaces the policy `connection_rate`."""
    user_request_rate: int | None = None
    """Replaces the policy `user_request_rate`."""
    user_upload_rate: int | None = None
    """Replaces the policy `user_upload_rate`."""
    user_bytes_per_day: int | None = None
    """Replaces the policy `user_bytes_per_day`."""
    user_file_bytes_per_day: int | None = None
    """Replaces the policy `user_file_bytes_per_day`."""
    user_conversations_per_day: int | None = None
    """Replaces the policy `user_conversations_per_day`."""
    user_recipients_per_day: int | None = None
    """Replaces the policy `user_recipients_per_day`."""
    user_contact_requests_per_day: int | None = None
    """Replaces the policy `user_contact_requests_per_day`."""
    user_devices_per_day: int | None = None
    """Replaces the policy `user_devices_per_day`."""

    @classmethod
    def parse(cls, found: Json) -> UserLimits:
        """Converts its JSON object."""
        return cls(
            found.get("user_rate"),
            found.get("connection_rate"),
            found.get("user_request_rate"),
            found.get("user_upload_rate"),
            found.get("user_bytes_per_day"),
            found.get("user_file_bytes_per_day"),
            found.get("user_conversations_per_day"),
            found.get("user_recipients_per_day"),
            found.get("user_contact_requests_per_day"),
            found.get("user_devices_per_day"),
        )


@dataclass(frozen=True, slots=True)
class Signal:
    """A member sent a signal."""

    conversation: str
    user: str
    device: str | None
    """None if a backend sent it."""
    type: str
    """The application's own name for this kind of signal."""
    data: Mapping[str, str] = field(hash=False)
    """The application's own data. At most 16384 bytes, keys included."""

    @classmethod
    def parse(cls, found: Json) -> Signal:
        """Converts its JSON object."""
        return cls(
            found["conversation"], found["user"], found.get("device"), found["type"], found["data"]
        )


@dataclass(frozen=True, slots=True)
class Piece:
    """A piece of a streaming message's text. An empty one keeps the message from being marked as
    interrupted.
    """

    conversation: str
    seq: int
    """The message."""
    offset: int
    """Where the piece begins in the whole text, in bytes of UTF-8. That text begins with the
    body that was sent.
    """
    text: str
    """The piece. Text of at most 65536 bytes."""
    edited_at_ms: int | None = field(default=None, kw_only=True)
    """In a message that streams again: its `edited_at_ms`, which is the `at_ms` of the edit that
    restarted it.
    """

    @classmethod
    def parse(cls, found: Json) -> Piece:
        """Converts its JSON object."""
        return cls(
            found["conversation"],
            found["seq"],
            found["offset"],
            found["body"],
            edited_at_ms=found.get("edited_at_ms"),
        )


@dataclass(frozen=True, slots=True)
class ProfileChange:
    """A watched user's profile changed."""

    user: str
    profile: Profile
    """The new profile; empty if the user has none."""

    @classmethod
    def parse(cls, found: Json) -> ProfileChange:
        """Converts its JSON object."""
        return cls(found["user"], Profile.parse(found["profile"], found["user"]))
