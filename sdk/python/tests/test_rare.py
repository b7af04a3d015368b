"""Rare events, on a fake node: a restore, summarized items, and an expired `client_id`."""

from __future__ import annotations

import asyncio
import itertools
import signal
import subprocess
import sys
import time

import pytest
from fake_node import FakeNode, Json, connected, message

from roost_im import (
    AsyncClient,
    ExpiredItem,
    MemoryStore,
    MessageItem,
    NotAMember,
    OtherItem,
    Outgoing,
    Position,
    Restored,
    Skipped,
    Unauthorized,
)

DAY_MS = 86_400_000


STORED: Json = {"conversation": "d-1", "seq": 1, "at_ms": 1, "duplicate": False, "applied": 6}


def test_an_item_may_stand_for_many_sequences() -> None:
    async def run() -> None:
        async with (
            FakeNode(lambda *_: None) as node,
            AsyncClient(node.address, token="t") as client,
        ):
            assert (await node.wait_for_request("connect"))["count"] is True
            summed = {"seq": 50, "kind": "expired", "count": 49}
            new = {"seq": 150, "kind": "message", "count": 100, "conversation": "c-1"}
            items = [message(1, "one"), summed, new, message(151, "last")]
            await node.push(items={"items": items, "tail": 151, "applied": 6, "mark": "m2"})
            assert isinstance(await client.next(), MessageItem)
            assert await client.next() == ExpiredItem(50, 49)
            assert await client.next() == OtherItem(150, new, 100)
            assert isinstance(await client.next(), MessageItem)

            # A gap, however, ends the connection. The next one resumes after the last item.
            skipped = [message(153, "after a hole")]
            await node.push(items={"items": skipped, "tail": 153, "applied": 6, "mark": "m3"})
            again = await node.wait_for_request("connect", 2)
            assert (again["after"], again["mark"], again["applied"]) == (151, "m2", 6)

    asyncio.run(run())


def test_a_restore_redelivers_the_queue_and_resets_the_position() -> None:
    def script(operation: str, _: Json) -> Json | None:
        if operation == "connect":
            return connected(resumed=False, restored=True, head=3, tail=3, mark="new", applied=2)
        return None

    async def run() -> None:
        store = MemoryStore()
        store.save(Position(900, "old", 70))
        async with (
            FakeNode(script) as node,
            AsyncClient(node.address, token="t", store=store) as client,
        ):
            first = await node.wait_for_request("connect")
            assert (first["after"], first["mark"], first["applied"]) == (900, "old", 70)
            assert await client.next() == Skipped(3, restored=True)
            items = [message(3, "from the backup")]
            await node.push(items={"items": items, "tail": 3, "applied": 3, "mark": "new"})
            assert isinstance(await client.next(), MessageItem)
            await node.push(closing={"code": "too_slow", "message": "", "reconnect": True})
            again = await node.wait_for_request("connect", 2)
            assert (again["after"], again["mark"], again["applied"]) == (3, "new", 3)
            assert await client.next() == Skipped(3, restored=True)
        assert store.position() == Position(2, "new", 2)

    asyncio.run(run())


def test_after_a_restore_no_pending_request_targets_a_reused_seq() -> None:
    def script(operation: str, _: Json) -> Json | None:
        if operation == "connect":
            return connected(resumed=False, restored=True, mark="new")
        return {"conversation": "d-1", "seq": 1, "at_ms": 1, "duplicate": False}

    async def run() -> None:
        store = MemoryStore()
        store.save(Position(900, "old", 70))
        store.put(Outgoing("stored", {"conversation": "d-1", "body": "old", "reply_to": 7}))
        async with (
            FakeNode(script) as node,
            AsyncClient(node.address, token="t", store=store) as client,
        ):
            outcomes = await asyncio.gather(
                client.send("reply", conversation="d-1", reply_to=7),
                client.edit("d-1", 7, "other"),
                client.recall("d-1", 7),
                client.react("d-1", 7, "yes"),
                client.pin("d-1", 7),
                client.read("d-1", 7),
                client.arrange("d-1", cleared_to=7),
                client.send("plain", conversation="d-1"),
                return_exceptions=True,
            )
            assert [isinstance(outcome, Restored) for outcome in outcomes] == [True] * 7 + [False]
            await client.send("new reply", conversation="d-1", reply_to=1)
            asked = [(name, fields.get("body")) for name, fields in node.asked[1:]]
            assert asked == [("send", "plain"), ("send", "new reply")]
        assert store.outbox() == []

    asyncio.run(run())


def test_past_the_dedup_window_a_message_is_looked_for_before_it_is_sent_again() -> None:
    days_ago = int(time.time() * 1000) - 3 * DAY_MS

    def script(operation: str, fields: Json) -> Json | None:
        if operation == "connect":
            return connected()
        if operation == "conversations":
            found = {"id": "d-1", "kind": "direct", "with": "ben"}
            return {"conversations": [found], "more": False, "next": None, "applied": 6}
        if operation == "history":
            # One message per page, an hour apart: the search must stop once they are too old.
            seq = fields.get("before", 43) - 1
            assert seq > 35
            at_ms = days_ago + (seq - 40) * 3_600_000
            said = message(seq, f"old-{seq}", sender="ann", at_ms=at_ms)["message"]
            return {"messages": [said], "more": True, "applied": 6}
        return STORED if operation == "send" else None

    async def run() -> None:
        store = MemoryStore()
        for client_id in ("old-40", "lost"):
            store.put(Outgoing(client_id, {"to": "ben", "body": "hi"}, days_ago))
        async with (
            FakeNode(script) as node,
            AsyncClient(node.address, token="t", store=store) as client,
        ):
            await client.flush()
            sent = [fields["client_id"] for name, fields in node.asked if name == "send"]
            assert sent == ["lost"]
        assert store.outbox() == []

    asyncio.run(run())


def test_transient_errors_are_retried_in_order_and_permanent_ones_raised() -> None:
    answers = itertools.chain(
        [{"code": "overloaded", "message": "", "retry": True, "retry_after_ms": 200}],
        [{"code": "deadline_exceeded", "message": "", "retry": True}],
        itertools.repeat(None),
    )

    def script(operation: str, fields: Json) -> Json | None:
        if operation != "send":
            return None
        if fields["body"] == "no":
            return {"code": "not_a_member", "message": "no member", "retry": False}
        return next(answers) or STORED

    async def run() -> None:
        async with (
            FakeNode(script) as node,
            AsyncClient(node.address, token="t") as client,
        ):
            began = time.monotonic()
            refused = asyncio.gather(
                *(client.send(text, to="ben") for text in ("1", "2", "no", "3")),
                return_exceptions=True,
            )
            results = await refused
            assert time.monotonic() - began > 0.2
            assert isinstance(results[2], NotAMember)
            assert (results[2].code, results[2].retry) == ("not_a_member", False)
            bodies = [fields["body"] for name, fields in node.asked if name == "send"]
            assert bodies == ["1", "1", "1", "2", "no", "3"]
            names = {fields["client_id"] for name, fields in node.asked if name == "send"}
            assert len(names) == 4

    asyncio.run(run())


def test_a_request_right_after_the_cut_of_its_connection_goes_to_the_next_one() -> None:
    def hangs(*_: object) -> None:
        raise AssertionError("nothing else runs any more")

    async def run() -> None:
        async with (
            FakeNode(lambda *_: None) as node,
            AsyncClient(node.address, token="t") as client,
        ):
            connection = await client._link.connection()
            connection._socket.transport.abort()
            await asyncio.sleep(0)
            await client.typing("d-1")
            await node.wait_for_request("connect", 2)

    before = signal.signal(signal.SIGALRM, hangs)
    signal.alarm(20)
    try:
        asyncio.run(run())
    finally:
        signal.alarm(0)
        signal.signal(signal.SIGALRM, before)


END_WHILE_ASKING = """
import asyncio, time
from roost_im import AsyncClient

def slow():
    time.sleep(0.1)  # a thread that begins late
    return asyncio.sleep(3600, "token")

async def main():
    async with AsyncClient("127.0.0.1:1", token=slow):
        await asyncio.sleep(0.01)

asyncio.run(main())
"""


def test_a_program_ends_though_its_client_waits_for_a_token() -> None:
    subprocess.run([sys.executable, "-c", END_WHILE_ASKING], timeout=30, check=True)


def test_an_expired_token_is_renewed_or_closes_the_client() -> None:
    ends = {"code": "unauthorized", "message": "the token has ended", "reconnect": False}
    tokens = iter(["", "first", "second"])

    async def fresh() -> str:
        # The application's own server may be down as well.
        return next(tokens) or str(1 / 0)

    async def run() -> None:
        async with FakeNode(lambda *_: None) as node:
            async with AsyncClient(node.address, token=fresh) as client:
                await client.user()
                await node.push(closing=ends)
                assert (await node.wait_for_request("connect", 2))["token"] == "second"
            async with AsyncClient(node.address, token="fixed") as client:
                await client.user()
                await node.push(closing=ends)
                with pytest.raises(Unauthorized):
                    await client.next()

    asyncio.run(run())


def test_closing_at_any_moment_of_connecting_leaves_no_connection() -> None:
    async def run() -> None:
        async with FakeNode(lambda *_: None) as node:
            for turns in itertools.count():
                async with AsyncClient(node.address, token="t") as client:
                    for _ in range(turns):
                        await asyncio.sleep(0)
                    was_connected = client._link.up
                await node.wait_for_disconnect()
                if was_connected:
                    return

    asyncio.run(run())
