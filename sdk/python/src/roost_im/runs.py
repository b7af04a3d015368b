"""A run is one attempt to stream a message's text: the first, or one after a restart in place."""

from __future__ import annotations

import uuid
from collections.abc import Mapping
from dataclasses import dataclass

from roost_im.errors import NotFound
from roost_im.link import Requests
from roost_im.operations import read_message
from roost_im.replies import REGENERABLE, SOURCES, STATUS, without
from roost_im.values import Json
from roost_im.wire import Sent


@dataclass(frozen=True, slots=True)
class Run:
    """A message that has begun to stream."""

    sent: Sent
    data: Mapping[str, str]
    # What its edits depend on, if the message may be restarted meanwhile.
    version: int | None = None
    # Tells the runs after the first apart.
    edited_at_ms: int | None = None

    @classmethod
    def first(cls, sent: Sent, fields: Json) -> Run:
        """The run that a `send` with these fields began."""
        data = fields.get("data", {})
        return cls(sent, data, 0 if REGENERABLE in data else None)


async def restart(link: Requests, conversation: str, seq: int, client_id: str | None) -> Run:
    """Makes a message stream again, without its text, status and sources.

    The cluster restores them if the run ends without text.
    """
    message = await read_message(link, conversation, seq)
    if message is None:
        raise NotFound("not_found", "there is no such message")
    data = without(message.data, STATUS, SOURCES)
    fields = {"conversation": conversation, "seq": seq, "client_id": client_id or uuid.uuid4().hex}
    ok = await link.call("edit", {**fields, "streaming": True, "data": data}, sequences=True)
    is_repeated = ok["version"] <= message.version
    sent = Sent(conversation, seq, message.at_ms, duplicate=is_repeated)
    return Run(sent, data, ok["version"], ok["at_ms"])
