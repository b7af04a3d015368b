"""HTTP API clients for backends: `Backend` is blocking, and `AsyncBackend` is for asyncio.

`AsyncBackend` runs the blocking implementation in a thread pool. Nodes respond within
milliseconds, and this way one connection pool serves both.
"""

from __future__ import annotations

import asyncio
import functools
import itertools
import logging
import ssl
import uuid
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from types import EllipsisType
from typing import Any, Concatenate, ParamSpec, TypeVar

from roost_im.answers import Event, EventsPage, QueuePage
from roost_im.async_files import AsyncFiles
from roost_im.attachments import Attachment, File, FileUsage
from roost_im.backend_streams import Streams, as_blocking
from roost_im.errors import NotFound, Unreachable
from roost_im.files import Files, Transfers
from roost_im.http import Http, path
from roost_im.items import parse_item
from roost_im.model import (
    Page,
    as_written,
    change_fields,
    content_fields,
    edit_fields,
    extra_fields,
    given,
    thread_fields,
)
from roost_im.nodes import Addresses
from roost_im.search import SearchPage
from roost_im.values import Json, Retention
from roost_im.wire import (
    Changed,
    Conversation,
    ConversationEntry,
    ConversationInfo,
    ConversationKind,
    Deletion,
    Device,
    Follower,
    Member,
    Message,
    Operation,
    Policies,
    ReadersPage,
    Report,
    Role,
    Sent,
    Terms,
    Token,
    UserEntry,
    UserLimits,
    UserPresence,
    Webhook,
)

# Maximum number of cached direct conversation IDs. The cache makes a send a single request.
DIRECT = 10_000
# Page size of list requests, and users per presence request.
PAGE = 100

P = ParamSpec("P")
R = TypeVar("R")


class Backend(Files):
    """Calls the HTTP API with a backend token. Thread-safe."""

    def __init__(
        self,
        nodes: Addresses,
        *,
        token: str | Callable[[], str],
        timeout: float = 30.0,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        """Takes the nodes' addresses and a token from `roost token NAME --backend`.

        `timeout` limits each call including its retries, in seconds.
        """
        self._http = Http(nodes, token, timeout, tls)
        self._direct: dict[tuple[str, str], str] = {}
        self._has_warned = False

    def __enter__(self) -> Backend:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the pooled connections."""
        self._http.close()

    def _transfers(self) -> Transfers:
        return Transfers(self._http)

    def request(
        self, method: str, path: str, body: Json | None = None, query: Json | None = None
    ) -> Json:
        """Calls any API route, such as `("GET", "/v1/cluster")`. See `/openapi.json`."""
        return self._http.request(method, path, body, query)

    def create_token(
        self, user: str, *, device: str | None = None, ttl_s: int | None = None
    ) -> Token:
        """A token for a user, valid for an hour or `ttl_s`; bound to a device if one is named."""
        params = given(user=user, device=device, ttl_s=ttl_s)
        created = self._http.request("POST", path("tokens"), params)
        return Token.parse(created)

    def create_conversation(
        self,
        members: Iterable[str],
        *,
        kind: ConversationKind = "group",
        owner: str | None = None,
        name: str | None = None,
        ttl_ms: int | None = None,
        client_id: str | None = None,
        key: str | None = None,
        picture: str | Attachment | None = None,
        data: Mapping[str, str] | None = None,
        terms: Terms | None = None,
        managed: bool = False,
        label: str | None = None,
        labels: Mapping[str, str] | None = None,
    ) -> str:
        """Creates a conversation and returns its ID.

        The owner defaults to the first member; a `managed` one has none. `ttl_ms` is each message's
        lifetime. An explicit `client_id` makes the call idempotent, even across processes. A `key`,
        such as `order-17`, identifies it for as long as it exists: a later call with that key
        returns it unchanged. `label` is for all members' lists, and `labels` for single members'.
        """
        params = given(
            kind=kind,
            members=list(members),
            owner=owner,
            retention=None if ttl_ms is None else {"ttl_ms": ttl_ms},
            client_id=client_id or uuid.uuid4().hex,
            key=key,
            managed=managed or None,
            label=label,
            labels=dict(labels) if labels else None,
            **change_fields(None, name, picture, data, terms),
        )
        return str(self._http.request("POST", path("conversations"), params)["conversation"])

    def conversation(self, conversation: str) -> ConversationInfo:
        """A conversation with all of its members."""
        found = self._http.request("GET", path("conversations", conversation))
        return ConversationInfo.parse(found)

    def find_conversation(self, key: str) -> ConversationEntry | None:
        """The conversation that was created with this key, if there is one."""
        return next(map(ConversationEntry.parse, self._all("conversations", key=key)), None)

    def all_conversations(
        self,
        *,
        prefix: str | None = None,
        key_prefix: str | None = None,
        name_prefix: str | None = None,
    ) -> Iterator[ConversationEntry]:
        """All conversations, or those with an ID, key or name prefix, ordered by that field.

        Accepts at most one filter, and fetches pages lazily.
        """
        query = {"prefix": prefix, "key_prefix": key_prefix, "name_prefix": name_prefix}
        return map(ConversationEntry.parse, self._all("conversations", **query))

    def all_users(
        self,
        *,
        prefix: str | None = None,
        name_prefix: str | None = None,
        search: str | None = None,
    ) -> Iterator[UserEntry]:
        """All users, or those with an ID or name prefix, ordered by that field.

        `search` matches words of both. Accepts at most one filter, and fetches pages lazily.
        """
        query = {"prefix": prefix, "name_prefix": name_prefix, "search": search}
        return map(UserEntry.parse, self._all("users", **query))

    def _all(self, name: str, **filters: str | None) -> Iterator[Json]:
        """The entries of all pages of a list. A page may be empty although more follow."""
        after, more = None, True
        while more:
            query = {**filters, "after": after, "limit": PAGE}
            page = self._http.request("GET", path(name), query=query)
            after, more = page["next"], page["more"]
            yield from page[name]

    def presence(self, users: Iterable[str]) -> dict[str, UserPresence]:
        """Whether each of these users is online, and when it was last seen."""
        requested = list(dict.fromkeys(users))
        # Commas separate the IDs of one request.
        found = {
            user: self._http.request("GET", path("users", user, "presence"))
            for user in requested
            if "," in user
        }
        others = [user for user in requested if user not in found]
        for start in range(0, len(others), PAGE):
            query = {"users": ",".join(others[start : start + PAGE])}
            found |= self._http.request("GET", path("presence"), query=query)["users"]
        return {user: UserPresence.parse(found[user]) for user in requested}

    def conversations(
        self,
        user: str,
        *,
        after: str | None = None,
        limit: int | None = None,
        newest_first: bool = False,
        label: str | None = None,
    ) -> Page[Conversation]:
        """A user's conversations, or those with a `label`, as the user sees them."""
        order = "activity" if newest_first else None
        query = {"after": after, "limit": limit, "order": order, "label": label}
        page = self._http.request("GET", path("users", user, "conversations"), query=query)
        found = [Conversation.parse(conversation) for conversation in page["conversations"]]
        return Page(found, page["more"], page["next"])

    def members(
        self, conversation: str, *, after: str | None = None, limit: int | None = None
    ) -> Page[Member]:
        """A conversation's members and their read positions."""
        query = {"after": after, "limit": limit}
        page = self._http.request(
            "GET", path("conversations", conversation, "members"), query=query
        )
        return Page(
            [Member.parse(member) for member in page["members"]], page["more"], page["next"]
        )

    def delete_conversation(self, conversation: str) -> None:
        """Deletes a conversation for all of its members."""
        self._http.request("DELETE", path("conversations", conversation))

    def change_conversation(
        self,
        conversation: str,
        *,
        version: int | None = None,
        name: str | None = None,
        picture: str | Attachment | None = None,
        data: Mapping[str, str] | None = None,
        terms: Terms | None = None,
        label: str | None = None,
        labels: Mapping[str, str] | None = None,
    ) -> Changed:
        """Updates a conversation's details and permissions, if it is still at `version`.

        Omitted fields are unchanged, and an empty string clears a field.
        """
        params = change_fields(version, name, picture, data, terms)
        params |= given(label=label, labels=dict(labels) if labels else None)
        changed = self._http.request("PATCH", path("conversations", conversation), params)
        return Changed.parse(changed)

    def add_member(self, conversation: str, user: str) -> None:
        """Adds a member. An existing member is unchanged."""
        self._http.request("PUT", path("conversations", conversation, "members", user))

    def remove_member(self, conversation: str, user: str) -> None:
        """Removes a member, if they are one."""
        self._http.request("DELETE", path("conversations", conversation, "members", user))

    def set_retention(self, conversation: str, retention: Retention) -> None:
        """Sets a conversation's retention, which also applies to existing messages."""
        route = path("conversations", conversation, "retention")
        self._http.request("PUT", route, {"retention": as_written(retention)})

    def dry_run_retention(self, conversation: str, retention: Retention) -> int:
        """Counts the messages that `set_retention` would delete now, and changes nothing."""
        route = path("conversations", conversation, "retention", "dry-run")
        counted = self._http.request("POST", route, {"retention": as_written(retention)})
        return int(counted["messages"])

    def set_role(self, conversation: str, user: str, role: Role) -> None:
        """Sets a member's role. A new owner replaces the previous one."""
        route = path("conversations", conversation, "members", user, "role")
        self._http.request("PUT", route, {"role": role})

    def mute(
        self, conversation: str, user: str, *, until_ms: int | None = None, on: bool = True
    ) -> None:
        """Stops a member from sending, until a given time or until unmuted."""
        route = path("conversations", conversation, "members", user, "mute")
        if on:
            self._http.request("PUT", route, given(until_ms=until_ms))
        else:
            self._http.request("DELETE", route)

    def ban(self, conversation: str, user: str, *, on: bool = True) -> None:
        """Removes and bans a user, or lifts the ban."""
        route = path("conversations", conversation, "banned", user)
        self._http.request("PUT" if on else "DELETE", route)

    def send(
        self,
        body: str | bytes | None = None,
        *,
        sender: str,
        to: str | None = None,
        conversation: str | None = None,
        client_id: str | None = None,
        content_type: str | None = None,
        ttl_ms: int | None = None,
        reply_to: int | None = None,
        mentions: Iterable[str] = (),
        data: Mapping[str, str] | None = None,
        silent: bool = False,
        system: bool = False,
        files: Iterable[File] = (),
        thread: int | None = None,
        keep_unread: bool = True,
        mention_all: bool = False,
    ) -> Sent:
        """Sends on behalf of a user: `to` another user, or into a `conversation` of the sender.

        Neither `silent` nor `system` messages count as unread; the latter come from the
        application. `files` are the sender's uploads, or files of messages visible to the
        sender. `thread` is the `seq` of the thread's root message. Earlier messages stay unread
        for the sender; `keep_unread` has no effect in an upgraded cluster.

        Once this returns, the message is stored on a majority of the nodes. If it raises
        `Unreachable`, retry with the same `client_id` within a day: it is stored only once.
        """
        if (to is None) == (conversation is None):
            raise TypeError("send takes either `to` or `conversation`")
        params = given(
            sender=sender,
            client_id=client_id or uuid.uuid4().hex,
            content_type=content_type,
            ttl_ms=ttl_ms,
            system=system or None,
            mention_all=mention_all or None,
            **thread_fields(thread, keep_unread),
            **extra_fields(reply_to, mentions, data, silent),
            **content_fields(body, files),
        )
        if to is None:
            return self._send(str(conversation), params)
        cached = self._direct.get((sender, to))
        if cached is not None:
            try:
                return self._send(cached, params)
            except NotFound:
                pass  # it was deleted: make another one
        created = self.create_conversation([to], kind="direct", owner=sender)
        if len(self._direct) >= DIRECT:
            self._direct.clear()
        self._direct[sender, to] = created
        return self._send(created, params)

    def send_system(
        self,
        conversation: str,
        body: str | bytes | None = None,
        *,
        sender: str | None = None,
        notify: bool = False,
        client_id: str | None = None,
        content_type: str | None = None,
        ttl_ms: int | None = None,
        reply_to: int | None = None,
        mentions: Iterable[str] = (),
        data: Mapping[str, str] | None = None,
        files: Iterable[File] = (),
        thread: int | None = None,
        keep_unread: bool = True,
    ) -> Sent:
        """Sends a message of the application. `sender`, `system` by default, need not be a member.

        Only with `notify` does it count as unread and cause a notification.
        """
        params = given(
            sender=sender,
            client_id=client_id or uuid.uuid4().hex,
            content_type=content_type,
            ttl_ms=ttl_ms,
            system=True,
            notify=notify or None,
            **thread_fields(thread, keep_unread),
            **extra_fields(reply_to, mentions, data, silent=False),
            **content_fields(body, files),
        )
        return self._send(conversation, params)

    send_stream = as_blocking(Streams.send_stream)
    restream = as_blocking(Streams.restream)

    def _send(self, conversation: str, params: Json) -> Sent:
        messages = path("conversations", conversation, "messages")
        return Sent.parse(self._http.request("POST", messages, params))

    def history(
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
        query = {"before": before, "after": after, "limit": limit, "thread": thread}
        page = self._http.request(
            "GET", path("conversations", conversation, "messages"), query=query
        )
        messages = [Message.parse(conversation, message) for message in page["messages"]]
        return Page(messages, page["more"])

    def search(
        self,
        text: str,
        *,
        user: str | EllipsisType = ...,
        everything: bool | None = None,
        conversation: str | None = None,
        sender: str | None = None,
        from_ms: int | None = None,
        to_ms: int | None = None,
        after: str | None = None,
        limit: int | None = None,
        local: bool = False,
    ) -> SearchPage:
        """The messages that have all terms, the newest first: of what `user` sees, or `everything`.

        Quotes mark a phrase, and a trailing `*` a prefix. `from_ms` and `to_ms` are both included.
        `after` is the previous page's `next`. Raises `Forbidden` while search is off.
        It reflects all acknowledged writes, unless `local` takes the node's index as it is.
        A `user` that is None, as from a missing session, raises `TypeError`.
        """
        reader = None if user is ... else user
        choice = "search takes either a user or everything=True"
        if user is not ... or everything is not None:
            if not reader and not everything:
                raise TypeError(choice)
        elif not conversation and not self._has_warned:
            self._has_warned = True
            logging.getLogger("roost_im").warning(
                "%s; with neither, it searches everything", choice
            )
        params = given(conversation=conversation, sender=sender, from_ms=from_ms, to_ms=to_ms)
        params |= given(text=text, user=reader, after=after, limit=limit, local=local or None)
        return SearchPage.parse(self._http.request("POST", path("search"), params))

    def edit_message(
        self,
        conversation: str,
        seq: int,
        *,
        body: str | bytes | None = None,
        data: Mapping[str, str] | None = None,
        version: int | None = None,
    ) -> int | None:
        """Replaces the body, the `data` or both of any user's message.

        With `version`, it raises `AlreadyExists` if the message has changed, and returns the new
        version.
        """
        params = given(client_id=uuid.uuid4().hex, version=version, **edit_fields(body, data))
        route = path("conversations", conversation, "messages", str(seq))
        return self._http.request("PATCH", route, params).get("version")

    def stop(self, conversation: str, seq: int, *, body: str | None = None) -> None:
        """Permanently stops a streaming message, with its text so far or with `body`."""
        params = given(client_id=uuid.uuid4().hex, body=body, interrupted=body is None, final=True)
        self._http.request(
            "PATCH", path("conversations", conversation, "messages", str(seq)), params
        )

    def readers(
        self,
        conversation: str,
        seq: int,
        *,
        unread: bool = False,
        user: str | None = None,
        after: str | None = None,
        limit: int | None = None,
    ) -> ReadersPage:
        """A page of the members who have read a message, or with `unread` have not.

        With `user`, it is what that member would get.
        """
        query = {"unread": "true" if unread else None, "user": user, "after": after, "limit": limit}
        target = path("conversations", conversation, "messages", str(seq), "readers")
        return ReadersPage.parse(self._http.request("GET", target, query=query))

    def recall(self, conversation: str, seq: int) -> None:
        """Recalls any user's message."""
        self._http.request("DELETE", path("conversations", conversation, "messages", str(seq)))

    def act(
        self, user: str, operation: Operation, /, *, as_backend: bool = False, **fields: Any
    ) -> Json:
        """Acts as a user: `act("ann", "react", conversation=room, seq=7, reaction="+1")`.

        Takes the fields of the client protocol's operation, and returns its `ok`. `as_backend`
        gives it the backend's permissions.
        """
        # Operations that accept a `client_id` are idempotent across retries.
        request: Json = {operation: {"client_id": uuid.uuid4().hex, **fields}}
        query = {"as_backend": "true"} if as_backend else None
        return self._http.request("POST", path("users", user, "requests"), request, query)

    def queue(
        self, user: str, *, after: int = 0, limit: int | None = None, mark: str | None = None
    ) -> QueuePage:
        """Reads a user's queue after `after`, without moving any cursor."""
        query = {"after": after, "limit": limit, "mark": mark}
        page = self._http.request("GET", path("users", user, "queue"), query=query)
        items = [parse_item(item) for item in page["items"]]
        return QueuePage(items, page["head"], page["tail"], page["more"], page.get("mark"))

    def events(
        self,
        after: str | None = None,
        *,
        wait_s: int = 0,
        limit: int | None = None,
        kinds: Iterable[str] = (),
        conversation: str | None = None,
    ) -> EventsPage:
        """Reads the event feed of all conversations. The first call returns its current end.

        With `wait_s`, up to a minute, it long-polls for the next event.
        """
        query = {
            "after": after,
            "limit": limit,
            "kinds": ",".join(kinds) or None,
            "conversation": conversation,
        }
        page = self._http.request("GET", path("events"), query=query, wait_s=wait_s)
        events = [Event(event["id"], event["kind"], event) for event in page["events"]]
        return EventsPage(events, page["next"], page["more"])

    def set_file_quota(self, user: str, quota_bytes: int | None) -> FileUsage:
        """Sets one user's quota for files; None returns to the default."""
        body = {"quota_bytes": quota_bytes}
        return FileUsage.parse(self._http.request("PUT", path("users", user, "file-quota"), body))

    def reports(self) -> Iterator[Report]:
        """All open reports, the oldest first. It reads pages as they are needed."""
        return map(Report.parse, self._all("reports"))

    def report(self, id: int) -> Report:  # noqa: A002 - the API's name
        """An open report. Raises `NotFound` for one that was closed."""
        return Report.parse(self._http.request("GET", path("reports", str(id))))

    def close_report(self, id: int) -> None:  # noqa: A002 - the API's name
        """Deletes a report, with its copy of the message. The message itself stays."""
        self._http.request("DELETE", path("reports", str(id)))

    def webhooks(self) -> list[Webhook]:
        """Lists all webhooks. Listing and changing them requires an admin token."""
        found = self._http.request("GET", path("webhooks"))
        if found["called_by"] != found["node"]:
            # Only the node that delivers a webhook knows its delivery status.
            others = self._http.each(path("webhooks"))
            found = next((one for one in others if one["called_by"] == one["node"]), found)
        return [Webhook.parse(webhook) for webhook in found["webhooks"]]

    def set_webhook(
        self,
        webhook: str,
        url: str,
        *,
        user: str | None = None,
        kinds: Iterable[str] = (),
        paused: bool = False,
        max_bot_chain: int | None = None,
    ) -> str | None:
        """Creates or updates a webhook that sends events, or what a `user` receives, to `url`.

        Returns the signing secret if the webhook is new. It is returned only once: if the
        response is lost, use `renew_webhook_secret`. `max_bot_chain` limits consecutive bot
        replies; 0 means no limit.
        """
        params = given(url=url, user=user, kinds=list(kinds), paused=paused)
        params |= given(max_bot_chain=max_bot_chain)
        secret = self._http.request("PUT", path("webhooks", webhook), params)["secret"]
        return None if secret is None else str(secret)

    def renew_webhook_secret(self, webhook: str) -> str:
        """Rotates the secret. Calls are also signed with the old one until the next change."""
        return str(self._http.request("POST", path("webhooks", webhook, "secret"))["secret"])

    def replay_webhook(self, webhook: str, *, after: str | None = None) -> None:
        """Redelivers all retained events to a webhook, or those after a feed position."""
        self._http.request("POST", path("webhooks", webhook, "replay"), given(after=after))

    def remove_webhook(self, webhook: str) -> None:
        """Deletes a webhook."""
        self._http.request("DELETE", path("webhooks", webhook))

    def followers(
        self,
        account: str,
        *,
        after: str | None = None,
        limit: int | None = None,
        held: bool = False,
    ) -> Page[Follower]:
        """A WeChat account's followers who have written or were bound, in the order of OpenIDs.

        With `held`, only those whose messages are held. A page may be empty and still have `more`.
        """
        query = {"after": after, "limit": limit, "held": "true" if held else None}
        page = self._http.request("GET", path("wechat", account, "followers"), query=query)
        found = [Follower.parse(follower) for follower in page["followers"]]
        return Page(found, page["more"], page.get("next"))

    def follower(self, account: str, openid: str) -> Follower:
        """One follower. Raises `NotFound` for one who has neither written nor been bound."""
        route = path("wechat", account, "followers", openid)
        return Follower.parse(self._http.request("GET", route))

    def bind_follower(self, account: str, openid: str, user: str) -> Follower:
        """From now on the follower writes as `user`, and is sent what that user receives."""
        route = path("wechat", account, "followers", openid)
        return Follower.parse(self._http.request("PUT", route, {"user": user}))

    def unbind_follower(self, account: str, openid: str) -> None:
        """Makes a follower its own user again."""
        self._http.request("DELETE", path("wechat", account, "followers", openid))

    def policies(self) -> Policies:
        """The cluster's user policies. Reading and changing them requires an admin token."""
        return Policies.parse(self._http.request("GET", path("policies")))

    def set_policies(self, policies: Policies) -> None:
        """Replaces the policies on all nodes at once. A limit that is `None` is removed."""
        self._http.request("PUT", path("policies"), asdict(policies))

    def devices(self, user: str) -> list[Device]:
        """A user's devices and their cursors."""
        found = self._http.request("GET", path("users", user, "devices"))
        return [Device.parse(device) for device in found["devices"]]

    def remove_device(self, user: str, device: str, *, revoke: bool = False) -> None:
        """Removes and disconnects a device. With `revoke`, its tokens stop working."""
        query = {"revoke": "true"} if revoke else None
        self._http.request("DELETE", path("users", user, "devices", device), query=query)

    def sign_out(self, user: str) -> None:
        """Closes a user's connections, removes its push tokens, and revokes its tokens so far."""
        self._http.request("POST", path("users", user, "sign-out"))

    def user_limits(self, user: str) -> UserLimits:
        """A user's own values for the policies' limits."""
        return UserLimits.parse(self._http.request("GET", path("users", user, "limits")))

    def set_user_limits(self, user: str, limits: UserLimits) -> None:
        """Replaces them. One that is None returns to the policy's value."""
        self._http.request("PUT", path("users", user, "limits"), given(**asdict(limits)))

    def revoke_name(self, name: str) -> None:
        """Revokes a name's tokens so far, and all that they have issued. Needs an admin token."""
        self._http.request("POST", path("revocations", "names", name))

    def suspend(self, user: str, *, on: bool = True) -> None:
        """Closes a user's connections and rejects new ones, or lifts the suspension."""
        self._http.request("PUT" if on else "DELETE", path("users", user, "suspension"))

    def suspended_since_ms(self, user: str) -> int | None:
        """When the user was suspended; None if not suspended."""
        since = self._http.request("GET", path("users", user, "suspension"))["since_ms"]
        return None if since is None else int(since)

    def delete_user(self, user: str, *, keep_messages: bool = True) -> Deletion:
        """Deletes a user, and anonymizes or deletes its messages. See `deletion` for progress."""
        fate = {"messages": "keep" if keep_messages else "remove"}
        return Deletion.parse(self._http.request("DELETE", path("users", user), query=fate))

    def deletion(self, user: str) -> Deletion:
        """The progress of a user's deletion. Raises `NotFound` if the user was not deleted."""
        return Deletion.parse(self._http.request("GET", path("users", user, "deletion")))

    def restore_user(self, user: str) -> None:
        """Recreates a deleted user, without any of its previous data."""
        self._http.request("PUT", path("users", user))

    def export_user(self, user: str) -> list[Json]:
        """Exports all of a user's data. Each record has a `kind`."""
        *found, end = self._http.lines(path("users", user, "export"))
        if end.get("kind") != "end":
            raise Unreachable("the node did not come to the end of the export")
        return found


def in_thread(
    call: Callable[Concatenate[Backend, P], R],
) -> Callable[Concatenate[AsyncBackend, P], Coroutine[Any, Any, R]]:
    """Wraps a blocking method for asyncio, keeping its signature and docstring."""

    @functools.wraps(call)
    async def method(self: AsyncBackend, /, *args: P.args, **kwargs: P.kwargs) -> R:
        work = functools.partial(call, self._core, *args, **kwargs)
        return await asyncio.get_running_loop().run_in_executor(self._threads, work)

    return method


def each_in_thread(
    call: Callable[Concatenate[Backend, P], Iterator[R]],
) -> Callable[Concatenate[AsyncBackend, P], AsyncIterator[R]]:
    """Wraps a method that returns a blocking iterator for `async for`."""

    @functools.wraps(call)
    async def method(self: AsyncBackend, /, *args: P.args, **kwargs: P.kwargs) -> AsyncIterator[R]:
        entries, loop = call(self._core, *args, **kwargs), asyncio.get_running_loop()

        def page() -> list[R]:
            return list(itertools.islice(entries, PAGE))

        while found := await loop.run_in_executor(self._threads, page):
            for entry in found:
                yield entry

    return method


class AsyncBackend(AsyncFiles, Streams):
    """The asyncio version of `Backend`. A cancelled call may still take effect."""

    def __init__(
        self,
        nodes: Addresses,
        *,
        token: str | Callable[[], str],
        timeout: float = 30.0,
        tls: ssl.SSLContext | None = None,
        parallel: int = 32,
    ) -> None:
        """Takes the arguments of `Backend`, and the maximum number of concurrent calls."""
        Streams.__init__(self, Backend(nodes, token=token, timeout=timeout, tls=tls))
        self._threads = ThreadPoolExecutor(parallel, thread_name_prefix="roost-http")
        # Long transfers must not keep other calls waiting.
        self._transfer_threads = ThreadPoolExecutor(parallel, thread_name_prefix="roost-files")

    async def __aenter__(self) -> AsyncBackend:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Waits for calls in flight, and closes the connections."""
        await asyncio.to_thread(self._threads.shutdown)
        await asyncio.to_thread(self._transfer_threads.shutdown)
        self._core.close()

    def _transfers(self) -> Transfers:
        return self._core._transfers()

    request = in_thread(Backend.request)
    create_token = in_thread(Backend.create_token)
    create_conversation = in_thread(Backend.create_conversation)
    conversation = in_thread(Backend.conversation)
    find_conversation = in_thread(Backend.find_conversation)
    all_conversations = each_in_thread(Backend.all_conversations)
    all_users = each_in_thread(Backend.all_users)
    presence = in_thread(Backend.presence)
    conversations = in_thread(Backend.conversations)
    members = in_thread(Backend.members)
    delete_conversation = in_thread(Backend.delete_conversation)
    change_conversation = in_thread(Backend.change_conversation)
    add_member = in_thread(Backend.add_member)
    remove_member = in_thread(Backend.remove_member)
    set_retention = in_thread(Backend.set_retention)
    dry_run_retention = in_thread(Backend.dry_run_retention)
    set_role = in_thread(Backend.set_role)
    mute = in_thread(Backend.mute)
    ban = in_thread(Backend.ban)
    send = in_thread(Backend.send)
    send_system = in_thread(Backend.send_system)
    history = in_thread(Backend.history)
    search = in_thread(Backend.search)
    edit_message = in_thread(Backend.edit_message)
    stop = in_thread(Backend.stop)
    readers = in_thread(Backend.readers)
    recall = in_thread(Backend.recall)
    act = in_thread(Backend.act)
    queue = in_thread(Backend.queue)
    events = in_thread(Backend.events)
    reports = each_in_thread(Backend.reports)
    report = in_thread(Backend.report)
    set_file_quota = in_thread(Backend.set_file_quota)
    close_report = in_thread(Backend.close_report)
    webhooks = in_thread(Backend.webhooks)
    set_webhook = in_thread(Backend.set_webhook)
    renew_webhook_secret = in_thread(Backend.renew_webhook_secret)
    replay_webhook = in_thread(Backend.replay_webhook)
    remove_webhook = in_thread(Backend.remove_webhook)
    followers = in_thread(Backend.followers)
    follower = in_thread(Backend.follower)
    bind_follower = in_thread(Backend.bind_follower)
    unbind_follower = in_thread(Backend.unbind_follower)
    policies = in_thread(Backend.policies)
    set_policies = in_thread(Backend.set_policies)
    devices = in_thread(Backend.devices)
    remove_device = in_thread(Backend.remove_device)
    sign_out = in_thread(Backend.sign_out)
    revoke_name = in_thread(Backend.revoke_name)
    suspend = in_thread(Backend.suspend)
    suspended_since_ms = in_thread(Backend.suspended_since_ms)
    delete_user = in_thread(Backend.delete_user)
    deletion = in_thread(Backend.deletion)
    restore_user = in_thread(Backend.restore_user)
    export_user = in_thread(Backend.export_user)
