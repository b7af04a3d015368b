"""A method for each user operation of the protocol, except sending."""

from __future__ import annotations

import uuid
from collections.abc import Iterable, Mapping

from roost_im.attachments import Attachment
from roost_im.errors import TooLarge
from roost_im.link import Link, Requests
from roost_im.model import Page, as_written, change_fields, edit_fields, given, picture_field
from roost_im.replies import REGENERATE
from roost_im.search import SearchPage
from roost_im.values import Retention
from roost_im.wire import (
    Changed,
    Conversation,
    ConversationKind,
    Member,
    Message,
    PartialText,
    Profile,
    Reacting,
    ReadersPage,
    Relation,
    Role,
    Terms,
)

# Maximum users per request.
PROFILES = 100
# This many profiles always fit in a frame.
PROFILES_THAT_FIT = 32


class Operations:
    """Every call except `signal` is retried until a node responds."""

    _link: Link

    async def edit(
        self,
        conversation: str,
        seq: int,
        body: str | bytes | None = None,
        *,
        data: Mapping[str, str] | None = None,
        version: int | None = None,
        mentions: Iterable[str] | None = None,
        mention_all: bool = False,
    ) -> int | None:
        """Replaces the body, the `data` or both of one of the user's messages.

        With `version`, it raises `AlreadyExists` if the message has changed, and returns the new
        version. With a body and `mentions`, these and `mention_all` replace the message's.
        """
        fields = {"conversation": conversation, "seq": seq, "client_id": uuid.uuid4().hex}
        change = edit_fields(body, data) | given(version=version)
        if mentions is not None:
            change |= given(mentions=list(mentions), mention_all=mention_all or None)
        return (await self._link.call("edit", {**fields, **change}, sequences=True)).get("version")

    async def regenerate(self, conversation: str, seq: int) -> None:
        """Asks a bot to write its reply again."""
        # Adding a reaction that the user already has would not reach the bot.
        for on in (False, True):
            await self.react(conversation, seq, REGENERATE, on=on)

    async def stop(self, conversation: str, seq: int) -> None:
        """Permanently stops a streaming message, with its text so far."""
        fields = {"conversation": conversation, "seq": seq, "client_id": uuid.uuid4().hex}
        await self._link.call(
            "edit", {**fields, "interrupted": True, "final": True}, sequences=True
        )

    async def recall(self, conversation: str, seq: int) -> None:
        """Recalls a message, which removes its body for everyone."""
        fields = {"conversation": conversation, "seq": seq, "client_id": uuid.uuid4().hex}
        await self._link.call("recall", fields, sequences=True)

    async def react(self, conversation: str, seq: int, reaction: str, *, on: bool = True) -> None:
        """Adds or removes a reaction, which is an emoji or a word."""
        fields = {"conversation": conversation, "seq": seq, "reaction": reaction, "on": on}
        await self._link.call("react", fields, sequences=True)

    async def reactions(
        self, conversation: str, seq: int, *, after: str | None = None, limit: int | None = None
    ) -> Page[Reacting]:
        """Lists a message's reactions and their users."""
        params = given(conversation=conversation, seq=seq, after=after, limit=limit)
        ok = await self._link.call("reactions", params, sequences=True)
        found = [Reacting.parse(one) for one in ok["reactions"]]
        return Page(found, ok["more"], ok["next"])

    async def readers(
        self,
        conversation: str,
        seq: int,
        *,
        unread: bool = False,
        after: str | None = None,
        limit: int | None = None,
    ) -> ReadersPage:
        """A page of the members who have read a message, or with `unread` have not."""
        fields = given(conversation=conversation, seq=seq, unread=unread, after=after, limit=limit)
        return ReadersPage.parse(await self._link.call("readers", fields, sequences=True))

    async def pin(self, conversation: str, seq: int, *, on: bool = True) -> None:
        """Pins or unpins a message for all members."""
        fields = {"conversation": conversation, "seq": seq, "on": on}
        await self._link.call("pin", fields, sequences=True)

    async def read(self, conversation: str, seq: int) -> int:
        """Marks a conversation as read up to a message; returns the newest that was read."""
        fields = {"conversation": conversation, "seq": seq}
        return int((await self._link.call("read", fields, sequences=True))["seq"])

    async def history(
        self,
        conversation: str,
        *,
        before: int | None = None,
        after: int | None = None,
        limit: int | None = None,
        thread: int | None = None,
    ) -> Page[Message]:
        """The newest messages, the newest `before` one, or the oldest `after` one; ascending.

        With `thread`, only the replies in the thread that starts at that message.
        """
        params = given(before=before, after=after, limit=limit, thread=thread)
        ok = await self._link.call("history", {"conversation": conversation, **params})
        messages = [Message.parse(conversation, message) for message in ok["messages"]]
        return Page(messages, ok["more"])

    async def message(self, conversation: str, seq: int) -> Message | None:
        """One message, such as a quoted one; None if it is gone or hidden from the user."""
        return await read_message(self._link, conversation, seq)

    async def search(
        self,
        text: str,
        *,
        conversation: str | None = None,
        sender: str | None = None,
        from_ms: int | None = None,
        to_ms: int | None = None,
        after: str | None = None,
        limit: int | None = None,
        listed: bool = False,
    ) -> SearchPage:
        """The user's visible messages whose text or file names have all terms, the newest first.

        Quotes mark a phrase, and a trailing `*` a prefix. `from_ms` and `to_ms` are both included.
        `after` is the previous page's `next`. `listed` adds the listed conversations that the user
        can read without joining. Raises `Forbidden` while search is off.
        """
        params = given(conversation=conversation, sender=sender, from_ms=from_ms, to_ms=to_ms)
        params |= given(text=text, after=after, limit=limit, listed=listed or None)
        return SearchPage.parse(await self._link.call("search", params))

    async def partial(self, conversation: str, seq: int) -> PartialText:
        """The text that a streaming message has so far, or the stored text of any other."""
        fields = {"conversation": conversation, "seq": seq}
        ok = await self._link.call("partial", fields, sequences=True)
        return PartialText.parse(ok)

    async def conversations(
        self,
        *,
        after: str | None = None,
        limit: int | None = None,
        newest_first: bool = False,
        label: str | None = None,
    ) -> Page[Conversation]:
        """The user's conversations, or those with a `label`."""
        order = "activity" if newest_first else None
        ok = await self._link.call(
            "conversations", given(after=after, limit=limit, order=order, label=label)
        )
        found = [Conversation.parse(conversation) for conversation in ok["conversations"]]
        return Page(found, ok["more"], ok["next"])

    async def conversation(self, conversation: str) -> Conversation:
        """One of the user's conversations. Those who manage it also get its banned users."""
        ok = await self._link.call("conversation", {"conversation": conversation})
        return Conversation.parse(ok["conversation"], ok.get("banned", ()))

    async def unread(self, *, label: str | None = None, muted: bool = True) -> int:
        """How many messages the list shows as unread, in all conversations or with a `label`.

        `muted=False` leaves out the conversations whose notifications are off.
        """
        fields = given(label=label, muted=None if muted else False)
        return int((await self._link.call("unread", fields))["unread"])

    async def arrange(
        self,
        conversation: str,
        *,
        pinned: bool | None = None,
        hidden: bool | None = None,
        unread: bool | None = None,
        cleared_to: int | None = None,
    ) -> None:
        """Sets the user's view of a conversation on all devices. Omitted fields are unchanged.

        `pinned` keeps it at the top of the list, `hidden` hides it until the next message, and
        `unread` marks it unread until the user reads it. Messages up to `cleared_to` are cleared
        for this user only.
        """
        params = given(pinned=pinned, hidden=hidden, unread=unread, cleared_to=cleared_to)
        fields = {"conversation": conversation, **params}
        await self._link.call("arrange", fields, sequences=cleared_to is not None)

    async def members(
        self, conversation: str, *, after: str | None = None, limit: int | None = None
    ) -> Page[Member]:
        """Lists a conversation's members."""
        params = given(conversation=conversation, after=after, limit=limit)
        ok = await self._link.call("members", params)
        return Page([Member.parse(member) for member in ok["members"]], ok["more"], ok["next"])

    async def create_conversation(
        self,
        members: Iterable[str],
        *,
        kind: ConversationKind = "group",
        name: str | None = None,
        ttl_ms: int | None = None,
        picture: str | Attachment | None = None,
        data: Mapping[str, str] | None = None,
        terms: Terms | None = None,
    ) -> str:
        """Creates a conversation owned by this user, and returns its ID."""
        params = given(
            kind=kind,
            members=list(members),
            retention=None if ttl_ms is None else {"ttl_ms": ttl_ms},
            client_id=uuid.uuid4().hex,
            **change_fields(None, name, picture, data, terms),
        )
        return str((await self._link.call("create_conversation", params))["conversation"])

    async def change_conversation(
        self,
        conversation: str,
        *,
        version: int | None = None,
        name: str | None = None,
        picture: str | Attachment | None = None,
        data: Mapping[str, str] | None = None,
        terms: Terms | None = None,
    ) -> Changed:
        """Updates a group's or channel's details and permissions, if it is still at `version`.

        Omitted fields are unchanged, and an empty string clears a field.
        """
        fields = change_fields(version, name, picture, data, terms)
        ok = await self._link.call("change_conversation", {"conversation": conversation, **fields})
        return Changed.parse(ok)

    async def set_retention(self, conversation: str, retention: Retention) -> None:
        """Sets a conversation's retention, which also applies to existing messages.

        In a direct conversation, a shorter one covers only later messages: see `new_ttl_ms`.
        """
        fields = {"conversation": conversation, "retention": as_written(retention)}
        await self._link.call("set_retention", fields)

    async def set_role(self, conversation: str, user: str, role: Role) -> None:
        """Sets a member's role. A new owner replaces the previous one."""
        fields = {"conversation": conversation, "user": user, "role": role}
        await self._link.call("set_role", fields)

    async def mute(
        self, conversation: str, user: str, *, until_ms: int | None = None, on: bool = True
    ) -> None:
        """Stops a member from sending, until a given time or until unmuted."""
        fields = given(conversation=conversation, user=user, until_ms=until_ms, on=on)
        await self._link.call("mute", fields)

    async def ban(self, conversation: str, user: str, *, on: bool = True) -> None:
        """Removes and bans a user, or lifts the ban."""
        await self._link.call("ban", {"conversation": conversation, "user": user, "on": on})

    async def add_members(self, conversation: str, users: Iterable[str]) -> int:
        """Adds users; returns how many members there are."""
        return await self._change("add_members", conversation, users)

    async def remove_members(self, conversation: str, users: Iterable[str]) -> int:
        """Removes users; returns how many members there are."""
        return await self._change("remove_members", conversation, users)

    async def _change(self, operation: str, conversation: str, users: Iterable[str]) -> int:
        fields = {"conversation": conversation, "members": list(users)}
        return int((await self._link.call(operation, fields))["members"])

    async def join(self, conversation: str) -> int:
        """Joins a group or channel that is open to anyone; returns how many members there are."""
        return int((await self._link.call("join", {"conversation": conversation}))["members"])

    async def leave(self, conversation: str) -> None:
        """Leaves a conversation."""
        await self._link.call("leave", {"conversation": conversation})

    async def set_profile(
        self,
        *,
        name: str | None = None,
        picture: str | Attachment | None = None,
        data: Mapping[str, str] | None = None,
    ) -> None:
        """Replaces the user's whole profile. `picture` is a URL or the user's upload."""
        own = None if data is None else dict(data)
        params = given(name=name, picture=picture_field(picture), data=own)
        await self._link.call("set_profile", params)

    async def profiles(self, users: Iterable[str]) -> dict[str, Profile]:
        """Fetches users' profiles, omitting empty ones."""
        return await read_profiles(self._link, list(users))

    async def set_relation(
        self,
        user: str,
        *,
        contact: bool | None = None,
        text: str | None = None,
        remark: str | None = None,
        blocked: bool | None = None,
    ) -> None:
        """Updates the relation to another user. Omitted fields are unchanged.

        `contact=True` sends or accepts a contact request; False withdraws or declines it, or
        removes the contact. `text` accompanies the request, and `remark` is a private nickname.
        """
        params = given(contact=contact, text=text, remark=remark, blocked=blocked)
        await self._link.call("set_relation", {"user": user, **params})

    async def relations(
        self, *, after: str | None = None, limit: int | None = None
    ) -> Page[Relation]:
        """Lists the user's relations to other users."""
        ok = await self._link.call("relations", given(after=after, limit=limit))
        found = [Relation.parse(relation) for relation in ok["relations"]]
        return Page(found, ok["more"], ok["next"])

    async def typing(self, conversation: str) -> None:
        """Sends a typing indicator. Repeat it every few seconds."""
        await self._link.call("typing", {"conversation": conversation})

    async def signal(
        self,
        conversation: str,
        type: str,  # noqa: A002 - the protocol's name
        data: Mapping[str, str] | None = None,
        *,
        to: str | None = None,
    ) -> None:
        """Sends an ephemeral signal to the members' connected devices, or only to those of `to`.

        It is sent at most once: it raises `Busy` past the rate limit, and `Unreachable` if the
        connection ends before the response.
        """
        fields = given(conversation=conversation, type=type, data=dict(data or {}), to=to)
        await self._link.once("signal", fields)

    async def report(
        self,
        conversation: str | None = None,
        seq: int | None = None,
        *,
        user: str | None = None,
        reason: str | None = None,
        sender: str | None = None,
        text: str | None = None,
    ) -> None:
        """Reports a message, or else a `user`, to the moderators.

        `sender` names the message's sender, in case `until_delivered` retention has removed it.
        `text` is what the user saw, in case the message has changed since.
        """
        fields = given(
            conversation=conversation, seq=seq, user=user, reason=reason, sender=sender, text=text
        )
        await self._link.call("report", fields, sequences=seq is not None)

    async def set_push(self, token: str | None, *, service: str | None = None) -> None:
        """Registers this device for push notifications while it is offline.

        `token` is the push service's device token; None unregisters the device. `service` is the
        backend's name for that service.
        """
        await self._link.call("set_push", given(token=token, service=service))

    async def set_notifications(
        self, conversation: str, *, on: bool, mentions: bool = False
    ) -> None:
        """Turns the notifications of a conversation off or on, for all devices of the user.

        While they are off, `mentions` lets those through that mention the user.
        """
        params = given(conversation=conversation, on=on, mentions=mentions or None)
        await self._link.call("set_notifications", params)


async def read_message(link: Requests, conversation: str, seq: int) -> Message | None:
    """One message, if the user sees it."""
    params = {"conversation": conversation, "before": seq + 1, "limit": 1}
    found = (await link.call("history", params, sequences=True))["messages"]
    return next((Message.parse(conversation, one) for one in found if one["seq"] == seq), None)


async def read_profiles(link: Link, users: list[str], *, watch: bool = False) -> dict[str, Profile]:
    """The profiles of any number of users, in as many requests as that takes."""
    found: dict[str, Profile] = {}
    start, size = 0, PROFILES
    while start < len(users):
        try:
            params = given(users=users[start : start + size], watch=watch or None)
            ok = await link.call("profiles", params)
        except TooLarge:
            if size == PROFILES_THAT_FIT:
                raise
            size = PROFILES_THAT_FIT
            continue
        start += size
        found |= {user: Profile.parse(profile, user) for user, profile in ok.items()}
    return found
