"""Tests conversation details, membership, and relations between users."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from fake_node import FakeNode, Json

from roost_im import (
    AsyncClient,
    Blocked,
    Changed,
    Conversation,
    ConversationItem,
    Page,
    Profile,
    Reacting,
    Relation,
    RelationItem,
    Terms,
)

SUMMARY: Json = {
    "id": "g",
    "kind": "group",
    "name": "Dinner",
    "role": "owner",
    "tail": 9,
    "read": 7,
    "unread": 2,
    "last": None,
    "member_count": 3,
}
DETAILS: Json = {
    "picture": "https://shop.example/dinner.png",
    "data": {"color": "red"},
    "version": 4,
    "terms": {"write": "admins", "history": "joined"},
    "pins": [7],
    "muted_until_ms": 2**64 - 1,
    "pinned": True,
    "hidden": True,
    "marked_unread": True,
    "cleared_to": 5,
}
RESPONSES: dict[str, Json] = {
    "change_conversation": {"version": 4, "done": False},
    "conversation": {"conversation": {**SUMMARY, **DETAILS}, "banned": ["mallory"]},
    "unread": {"unread": 12},
    "reactions": {"reactions": [{"user": "ben", "texts": ["+1"]}], "more": True, "next": "ben"},
    "profiles": {"ben": {"name": "Ben"}},
    "relations": {"relations": [{"user": "ben", "contact": "yes"}], "more": False, "next": None},
}
TERMS = Terms(write="admins", history="joined")


def test_each_call_sends_its_request_and_parses_the_response() -> None:
    people = [f"user-{number}" for number in range(101)]

    def calls(client: AsyncClient) -> list[tuple[Awaitable[Any], Any, str, Json]]:
        """Each call, with its expected result and request."""
        bens = {"conversation": "g", "user": "ben"}
        message_ref = {"conversation": "g", "seq": 7}
        shown = Conversation(
            **{name: SUMMARY[name] for name in SUMMARY if name != "last"},
            last=None,
            **{**DETAILS, "terms": TERMS, "pins": (7,)},
            banned=("mallory",),
        )
        return [
            (
                client.change_conversation("g", version=3, name="", terms=TERMS),
                Changed(4, done=False),
                "change_conversation",
                {"conversation": "g", "version": 3, "name": "", "terms": DETAILS["terms"]},
            ),
            (client.conversation("g"), shown, "conversation", {"conversation": "g"}),
            (client.unread(), 12, "unread", {}),
            (
                client.arrange("g", pinned=True, unread=False),
                None,
                "arrange",
                {"conversation": "g", "pinned": True, "unread": False},
            ),
            (client.set_role("g", "ben", "owner"), None, "set_role", {**bens, "role": "owner"}),
            (
                client.mute("g", "ben", until_ms=5),
                None,
                "mute",
                {**bens, "until_ms": 5, "on": True},
            ),
            (client.ban("g", "ben", on=False), None, "ban", {**bens, "on": False}),
            (client.pin("g", 7), None, "pin", {**message_ref, "on": True}),
            (
                client.reactions("g", 7, limit=1),
                Page([Reacting("ben", ("+1",))], more=True, next="ben"),
                "reactions",
                {**message_ref, "limit": 1},
            ),
            (client.set_profile(name="Ann"), None, "set_profile", {"name": "Ann"}),
            (
                client.profiles(people),
                {"ben": Profile("Ben")},
                "profiles",
                {"users": ["user-100"]},
            ),
            (
                client.set_relation("ben", contact=True, text="It's me"),
                None,
                "set_relation",
                {"user": "ben", "contact": True, "text": "It's me"},
            ),
            (
                client.relations(after="al"),
                Page([Relation("ben", "yes")], more=False),
                "relations",
                {"after": "al"},
            ),
        ]

    async def run() -> None:
        async with (
            FakeNode(lambda operation, _: RESPONSES.get(operation)) as node,
            AsyncClient(node.address, token="t") as client,
        ):
            for call, answer, operation, fields in calls(client):
                assert await call == answer
                assert node.asked[-1] == (operation, fields)

    asyncio.run(run())


def test_changed_conversations_and_relations_are_items() -> None:
    async def run() -> None:
        async with (
            FakeNode(lambda *_: None) as node,
            AsyncClient(node.address, token="t") as client,
        ):
            await client.user()
            relation = {"user": "ben", "contact": "asks", "text": "It's me", "remark": "B"}
            items = [
                {"seq": 1, "kind": "conversation", "conversation": "g"},
                {"seq": 2, "kind": "relation", "relation": relation},
                {"seq": 3, "kind": "relation", "relation": {"user": "cleo", "blocked": True}},
            ]
            await node.push(items={"items": items, "tail": 3, "applied": 6, "mark": "m2"})
            assert [await client.next() for _ in items] == [
                ConversationItem(1, "g"),
                RelationItem(2, Relation("ben", "asks", "It's me", "B")),
                RelationItem(3, Relation("cleo", blocked=True)),
            ]

    asyncio.run(run())


def test_a_rate_limited_client_backs_off_without_failing_over() -> None:
    slower: Json = {"code": "rate_limited", "message": "", "retry": True, "retry_after_ms": 100}
    refusals = [slower] * 5
    script: dict[str, Callable[[], Json | None]] = {
        "react": lambda: refusals.pop() if refusals else None,
        "send": lambda: {"code": "blocked", "message": "", "retry": False},
    }

    async def run() -> None:
        async with (
            FakeNode(lambda operation, _: script.get(operation, lambda: None)()) as node,
            AsyncClient(node.address, token="t") as client,
        ):
            began = time.monotonic()
            await client.react("g", 7, "+1")
            assert time.monotonic() - began >= 0.5
            assert [name for name, _ in node.asked].count("connect") == 1
            with pytest.raises(Blocked):
                await client.send("hi", to="ben")

    asyncio.run(run())
