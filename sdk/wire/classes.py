"""Which schemas the Python SDK has classes for, and where a class differs from its schema.

A new class needs only `Class("Name")`, and a schema's new field needs nothing.
"""

from __future__ import annotations

from dataclasses import dataclass, field


@dataclass(frozen=True)
class Field:
    """Replaces what the schema implies. All but `key` and `doc` are Python source."""

    #: Its name in JSON.
    key: str = ""
    type: str = ""
    default: str = ""
    #: The value that a response without it stands for, if that is not the default.
    absent: str = ""
    #: The expression in `parse`.
    read: str = ""
    doc: str = ""


@dataclass(frozen=True)
class Class:
    """A frozen dataclass with a `parse` method."""

    name: str
    #: The released order of its fields. Any others of the schema are optional and keyword-only.
    positional: str = ""
    #: The schema's name, if that differs.
    schema: str = ""
    fields: dict[str, Field] = field(default_factory=dict)
    omit: tuple[str, ...] = ()
    #: The parameters of `parse`.
    parameters: str = "found: Json"
    #: Whether arrays are lists instead of tuples.
    lists: bool = False
    #: Computed attributes.
    properties: dict[str, Field] = field(default_factory=dict)


#: The enumerations that have a name, by schema.
ENUMS = {name: name for name in ("ConversationKind", "DeviceKind", "Held", "Role", "Who")}
ENUMS["PolicyScope"] = "Whom"

PICTURE_FILE = Field(
    type="FileRef | None",
    read="picture_file(self.picture, conversation=self.id)",
    doc="Its picture, if that is a file to download.",
)

CLASSES = [
    Class("Reaction", "text count mine"),
    Class("Origin"),
    Class("Reacting", "user texts"),
    Class("ReadersPage", "read_count unread_count users more next", omit=("applied",), lists=True),
    Class(
        "Message",
        "conversation seq sender body at_ms client_id content_type expires_at_ms edited_at_ms"
        " reply_to mentions data silent system reactions files thread reply_count last_reply"
        " streaming interrupted notify",
        parameters="conversation: str, message: Json",
        omit=("body", "body_base64"),
        fields={
            "conversation": Field(type="str", read="conversation"),
            "body": Field(
                type="str | bytes", read="body_of(message)", doc="Bytes if it was `body_base64`."
            ),
            "client_id": Field(absent='""'),
            "files": Field(
                read='tuple(Attachment.parse(one, conversation, message["seq"])'
                ' for one in message.get("files", ()))'
            ),
            "reply_count": Field(default="0", doc="How many replies its thread has."),
            "version": Field(default="0"),
        },
        properties={
            "text": Field(
                type="str",
                read="text_of(self.body)",
                doc="The body as text, with replacement characters for invalid UTF-8.",
            ),
            "at": Field(type="datetime", read="moment(self.at_ms)", doc="When it was stored."),
        },
    ),
    Class("PartialText", "text streaming", fields={"text": Field(key="body")}),
    Class("Sent", "conversation seq at_ms duplicate", parameters="ok: Json"),
    Class(
        "Terms",
        "write add change history join",
        # In a change, `False` turns a switch off, and `None` leaves it as it is.
        fields=dict.fromkeys(
            ("managed", "listed", "archived", "notices", "quiet_threads"), Field(default="None")
        ),
    ),
    Class("Changed", "version done", schema="ConversationVersion"),
    Class(
        "Conversation",
        "id kind name role tail read unread last other member_count notifications mentions picture"
        " data version terms pins muted_until_ms pinned hidden marked_unread cleared_to banned"
        " retention mentions_only",
        schema="ConversationSummary",
        parameters="found: Json, banned: Iterable[str] = ()",
        fields={
            "name": Field(absent="None"),
            "last": Field(
                read='None if found.get("last") is None'
                ' else Message.parse(found["id"], found["last"])'
            ),
            "other": Field(key="with"),
            "may": Field(default="None"),
            "member_count": Field(default="None"),
            "notifications": Field(default="True", doc="Whether the user has notifications on."),
            **dict.fromkeys(("mentions", "version", "cleared_to"), Field(default="0")),
            "terms": Field(default="Terms()", absent="{}"),
            "banned": Field(
                type="tuple[str, ...]",
                default="()",
                read="tuple(banned)",
                doc="Only for its owner and admins, and not in lists of conversations.",
            ),
            "retention": Field(
                type="Retention",
                default='"forever"',
                read='as_read(found.get("retention", "forever"))',
                doc="As `set_retention` takes it.",
            ),
        },
        properties={"picture_file": PICTURE_FILE},
    ),
    # It also stands for the schema `Membership`.
    Class(
        "Member",
        "user role read joined_at_ms muted_until_ms",
        fields={
            "read": Field(default="None"),
            "joined_at_ms": Field(type="int | None", default="None"),
        },
    ),
    Class(
        "Profile",
        "name picture data picture_file",
        parameters="found: Json, user: str | None = None",
        fields={
            "picture_file": Field(
                type=PICTURE_FILE.type,
                default="field(default=None, compare=False, repr=False)",
                read='picture_file(found.get("picture"), profile=user)',
                doc=PICTURE_FILE.doc,
            )
        },
    ),
    Class("Relation", "user contact text remark blocked"),
    Class("Device", "id kind cursor registered_at_ms", omit=("push",)),
    Class("Online", "device kind since_ms", schema="OnlineDevice"),
    Class("Token", "token expires_at_ms"),
    Class(
        "ConversationInfo",
        "id kind name tail created_at_ms ttl_ms members picture data version terms pins banned"
        " member_count key",
        schema="Conversation",
        lists=True,
        omit=("more", "retention"),
        fields={
            "ttl_ms": Field(type="int | None", read='ttl_of(found["retention"])'),
            "members": Field(
                type="list[Member]",
                read='[Member.parse(one) for one in found["members"]]',
                doc="The first 5,000; `Backend.members` has all.",
            ),
            "picture": Field(absent="None"),
            "data": Field(type="Json", absent="{}"),
            "version": Field(absent="0"),
            "terms": Field(absent="{}"),
            **dict.fromkeys(("pins", "banned"), Field(absent="[]")),
            "member_count": Field(absent='len(found["members"])'),
        },
        properties={"picture_file": PICTURE_FILE},
    ),
    Class(
        "ConversationEntry",
        "id kind key name picture data terms created_at_ms tail member_count",
        fields={"data": Field(type="Json")},
        properties={"picture_file": PICTURE_FILE},
    ),
    Class(
        "UserEntry",
        "id profile suspended last_seen_at_ms",
        fields={"profile": Field(read='Profile.parse(found["profile"], found["id"])')},
    ),
    Class("UserPresence", "online devices last_seen_at_ms", lists=True),
    Class("ReportOutcome"),
    Class(
        "Report",
        "id at_ms reporter user reason message",
        schema="OpenReport",
        omit=("conversation", "message"),
        fields={
            "message": Field(
                type="Message | None",
                read='None if found.get("message") is None'
                ' else Message.parse(found["conversation"], found["message"])',
                doc="The reported message, as it was then.",
            )
        },
    ),
    Class("Deletion", "done step at_ms messages successor"),
    Class("Dropped", "count last at_ms", schema="WebhookDrops"),
    Class(
        "Webhook",
        "id url user kinds paused lag taken failed last_error next_try_ms max_bot_chain dropped",
        lists=True,
        omit=("calls", "created_at_ms"),
        fields={
            "kinds": Field(type="list[str]"),
            "lag": Field(type="int"),
            "taken": Field(type="int", read='found["calls"]["taken"]'),
            "failed": Field(type="int", read='found["calls"]["failed"]'),
            **dict.fromkeys(("max_bot_chain", "dropped"), Field(default="None")),
        },
    ),
    Class("Follower", "openid user device bound allowance window_ends_at_ms held waiting"),
    Class(
        "Policies",
        "direct groups add presence user_rate connection_rate profiles edits blocks push_tokens"
        " profile_readers group_visibility",
        fields=dict.fromkeys(("groups", "profiles", "contact_requests"), Field(default='"anyone"')),
    ),
    Class("UserLimits"),
    Class(
        "Signal",
        "conversation user device type data",
        schema="SignalPush",
        omit=("device",),
        fields={
            "device": Field(type="str | None", absent="None", doc="None if a backend sent it."),
            "data": Field(default="field(hash=False)", read='found["data"]'),
        },
    ),
    Class("Piece", "conversation seq offset text", fields={"text": Field(key="body")}),
    Class(
        "ProfileChange",
        "user profile",
        schema="ProfilePush",
        fields={"profile": Field(read='Profile.parse(found["profile"], found["user"])')},
    ),
]
