"""Tests presence when a push and a response arrive together."""

from __future__ import annotations

import asyncio
from typing import cast

import pytest
from fake_node import Json

from roost_im import Presence
from roost_im.link import Link
from roost_im.notices import Notices


class RacingLink:
    """Takes in a newer push before the caller gets its response, as after one read of a socket."""

    def __init__(self) -> None:
        self.notices = Notices(cast(Link, self))
        self.answered = False
        self.pushed: bool | None = None

    async def call(self, _operation: str, _fields: Json) -> Json:
        phone = {"user": "ben", "device": "phone", "kind": "app", "since_ms": 1}
        if self.pushed is not None:
            self.notices.pushed({"presence": {**phone, "online": self.pushed}})
        return {"ben": [phone] if self.answered else []}

    async def reported(self) -> list[bool]:
        self.notices.waiting.stop()
        return [it.online async for it in self.notices.waiting.read() if isinstance(it, Presence)]


@pytest.mark.parametrize("online", [True, False])
def test_the_response_after_a_reconnect_does_not_undo_a_push(online: bool) -> None:
    async def run() -> None:
        link = RacingLink()
        link.answered = not online
        await link.notices.watch(["ben"])
        link.pushed = online
        await link.notices.watch_again()
        assert await link.reported() == [online]

    asyncio.run(run())


def test_the_first_response_does_not_hide_a_return_between_connections() -> None:
    async def run() -> None:
        link = RacingLink()
        link.answered, link.pushed = True, False
        await link.notices.watch(["ben"])
        link.pushed = None
        await link.notices.watch_again()
        assert await link.reported() == [False, True]

    asyncio.run(run())
