"""Detects whether a message was stored by an attempt whose response was lost.

Nodes deduplicate by `client_id` for a day. After that, the client searches the sender's own
messages in the conversation, which remain however long the device was offline.
"""

from __future__ import annotations

import asyncio

from roost_im.connection import Connection
from roost_im.errors import Refused
from roost_im.link import Link
from roost_im.model import given
from roost_im.values import Json
from roost_im.wire import Sent

PAGE = 500
# Maximum clock skew between nodes.
SKEW_MS = 3_600_000


class OwnMessages:
    """A cache of one user's messages, as far back as they have been searched."""

    def __init__(self, link: Link) -> None:
        self._link = link
        # The cache is valid for one connection. Nodes deduplicate newer attempts by `client_id`.
        self._connection: Connection | None = None
        self._cache: dict[str, tuple[int, dict[str, Sent]]] = {}
        self._lock = asyncio.Lock()

    async def find(self, user: str, client_id: str, fields: Json, since_ms: int) -> Sent | None:
        """The user's message with this `client_id`, if it was stored after the given time."""
        async with self._lock:
            connection = await self._link.connection()
            if connection is not self._connection:
                self._connection = connection
                self._cache.clear()
            since_ms -= SKEW_MS
            target = str(fields.get("to") or fields["conversation"])
            if target not in self._cache or since_ms < self._cache[target][0]:
                try:
                    found = await self._scan_history(user, fields, since_ms)
                except Refused:
                    return None  # the send will report the error
                self._cache[target] = (since_ms, found)
            return self._cache[target][1].get(client_id)

    async def _scan_history(self, user: str, fields: Json, since_ms: int) -> dict[str, Sent]:
        found: dict[str, Sent] = {}
        conversation = fields.get("conversation") or await self._find_direct(fields["to"])
        if conversation is None:
            return found
        before, more = None, True
        while more:
            params = given(conversation=conversation, before=before, limit=PAGE)
            page = await self._link.call("history", params)
            for message in page["messages"]:
                if message["sender"] == user:
                    stored = Sent(conversation, message["seq"], message["at_ms"], duplicate=True)
                    found[message.get("client_id", "")] = stored
            oldest = next(iter(page["messages"]), None)
            more = page["more"] and oldest is not None and oldest["at_ms"] >= since_ms
            before = oldest and oldest["seq"]
        return found

    async def _find_direct(self, other: str) -> str | None:
        """The direct conversation with a user, if there is one."""
        after, more = None, True
        while more:
            params = given(order="activity", after=after, limit=PAGE)
            page = await self._link.call("conversations", params)
            for summary in page["conversations"]:
                # A managed one has a backend's key, and `to` does not address it.
                is_managed = summary.get("terms", {}).get("managed")
                if summary["kind"] == "direct" and summary.get("with") == other and not is_managed:
                    return str(summary["id"])
            after, more = page["next"], page["more"]
        return None
