"""Cases about skipping ahead (a resync instead of a long replay), eviction and timelines."""

from __future__ import annotations

import asyncio
import hashlib
from operator import itemgetter
from typing import Any

from cluster import eventually
from device import Json
from rig import Rig, errors
from stored import bodies


async def expect_timeline(rig: Rig, name: str, expected: range | list[int], **fields: Any) -> Json:
    """Opens or extends a timeline, and waits until it has these messages."""
    snapshot = await rig.call("timeline", name=name, **fields)

    async def check() -> None:
        snapshot.update(await rig.call("timeline", name=name))
        found = [message["seq"] for message in snapshot["messages"]]
        assert found == list(expected), f"{found} instead of {expected}"

    await eventually(check)
    return snapshot


async def case_timeline_around(rig: Rig) -> None:
    """A timeline around a message costs two pages, is live, pages both ways, and leaves no gap."""
    [group] = await rig.groups(1)
    await rig.fill([group], 400)
    await rig.open()
    await rig.call("sync")
    timeline = await expect_timeline(
        rig, "hit", range(75, 125), conversation=group, around=100, max_length=80
    )
    assert (timeline["has_older"], timeline["has_newer"], rig.requests["history"]) == (
        True,
        True,
        2,
    )
    await rig.reopen(offline=True)
    await expect_timeline(rig, "newest", [400], conversation=group, older=100)
    await rig.reopen()
    await expect_timeline(rig, "hit", range(75, 125), conversation=group, around=100, max_length=80)
    await expect_timeline(rig, "hit", range(25, 105), older=50)
    await rig.act(rig.peer, "recall", conversation=group, seq=104)
    await expect_timeline(rig, "hit", [*range(25, 104), 105])
    await rig.call("timeline", name="hit", newer=50)
    for end in range(206, 400, 50):
        await expect_timeline(rig, "hit", range(end - 80, end), newer=50)
    assert not (await expect_timeline(rig, "hit", range(326, 401), newer=50))["has_newer"]
    await rig.fill([group], 20)
    await expect_timeline(rig, "hit", range(341, 421))
    await eventually(rig.compare)


async def case_extended_retention(rig: Rig) -> None:
    """A timeline keeps refetched messages when their stored copies reach an outdated expiry."""
    [group] = await rig.groups(1)
    await rig.open()
    await rig.call("sync")
    await rig.act(rig.peer, "set_retention", conversation=group, retention={"ttl_ms": 6_000})
    await rig.fill([group], 20)
    await rig.call("sync")
    await rig.act(rig.peer, "set_retention", conversation=group, retention="forever")
    await rig.call("sync")
    await expect_timeline(rig, "hit", range(2, 8), conversation=group, around=5, max_length=6)
    await asyncio.sleep(7)
    await rig.call("sync")
    await expect_timeline(rig, "hit", range(2, 8))
    await eventually(rig.compare)


async def case_live_thread(rig: Rig) -> None:
    """A thread's timeline fetches only its replies, and follows new and recalled ones."""
    [group] = await rig.groups(1)
    for _ in range(3):
        await rig.fill([group], 99)
        await rig.act(rig.peer, "send", conversation=group, body="reply", thread=1)
    await rig.open()
    await expect_timeline(rig, "thread", [100, 200, 300], conversation=group, thread=1)
    assert rig.requests["history"] == 1
    await expect_timeline(rig, "missing", [], conversation=group, thread=999)
    await expect_timeline(rig, "nested", [], conversation=group, thread=100)
    await rig.call("send", conversation=group, body="outside")
    await rig.call("send", conversation=group, body="inside", thread=1)
    await rig.act(rig.peer, "recall", conversation=group, seq=200)
    await expect_timeline(rig, "thread", [100, 300, 302])
    await rig.call("sync")
    await eventually(rig.compare)


async def case_receipts_and_names(rig: Rig) -> None:
    """Read receipts and names load without a watch, follow changes, and are available offline."""
    conversation = (await rig.receive("one"))["conversation"]
    await rig.act(rig.peer, "set_profile", name="Bob")
    await rig.begin()

    def select(view: Json) -> object:
        return view["names"].get(rig.peer), view["conversations"][0]["reads"]

    await rig.expect_view(select, ("Bob", {rig.peer: 1}))
    await rig.act(rig.peer, "read", conversation=conversation, seq=2)
    await rig.expect_view(select, ("Bob", {rig.peer: 2}))
    await rig.act(rig.peer, "set_profile", name="Bob Lee")
    for offline in (False, True):
        await rig.reopen(offline=offline)
        await rig.expect_view(select, ("Bob Lee", {rig.peer: 2}))


async def case_first_page(rig: Rig) -> None:
    """The list's first page shows early. No history is fetched, and a join fetches no list."""
    await rig.fill(await rig.groups(120), 3)
    rig.rewrite = lambda frame: (
        [] if len(frame.get("ok", {}).get("conversations", [])) == 70 else [frame]
    )
    await rig.open()

    async def assert_first_page() -> None:
        view = await rig.call("view", timelines=False)
        assert (len(view["conversations"]), view["catching_up"]) == (50, True)

    await eventually(assert_first_page)
    await rig.call("close")
    rig.rewrite = lambda frame: [frame]
    await rig.open()
    await rig.call("sync")
    lists = rig.requests["conversations"]
    await rig.groups(1)
    await rig.call("sync")
    assert (rig.requests["conversations"], rig.requests["history"]) == (lists, 0)
    await rig.expect_view(
        lambda view: (len(view["conversations"]), view["catching_up"]), (121, False)
    )


async def case_skipped_changes(rig: Rig) -> None:
    """Skipping ahead hides no recall or removal, and loses no message that the device lacks."""
    conversation = await rig.begin()
    [noise] = await rig.groups(1)
    secret = await rig.call("create", members=[])
    await rig.act(rig.user, "set_retention", **secret, retention="until_delivered")
    await rig.call("sync")
    await rig.reopen(background=True)
    for text in ("kept", "recalled"):
        await rig.call("send", **secret, body=text)
    await rig.call("sync")
    await rig.call("close")
    await rig.act(rig.user, "recall", **secret, seq=2)
    await rig.act(rig.user, "recall", conversation=conversation, seq=1)
    await rig.receive("second")
    texts = [str(n) for n in range(120)]
    for text in texts:
        await rig.act(rig.user, "send", **secret, body=text)
    await rig.fill([noise], 1_100)
    await rig.act(rig.peer, "remove_members", conversation=noise, members=[rig.user])
    await rig.open(cache_bytes=1)

    async def assert_purged() -> None:
        assert not await rig.history(secret["conversation"])

    await eventually(assert_purged)
    await rig.call("sync")
    await rig.reopen(offline=True)
    assert bodies(await rig.call("view", older=500)) == ["kept", *texts, "second"]


async def case_eviction(rig: Rig) -> None:
    """Six megabytes pass through a small cache, and what was evicted is read again."""
    await rig.begin(cache_bytes=200_000)
    groups = await rig.groups(2)
    for _ in range(10):
        await rig.fill(groups, 150, 2_000)
        await rig.call("sync")
    await rig.reopen(offline=True)
    assert rig.store.stat().st_size < 3_000_000
    assert 3 <= len(bodies(await rig.call("view", older=5_000))) <= 100
    await rig.reopen(cache_bytes=200_000)
    await rig.call("sync")
    await expect_timeline(rig, "long", range(1_451, 1_501), conversation=groups[0])
    await expect_timeline(rig, "long", range(1_201, 1_501), older=250)
    assert rig.requests["history"] <= 10, rig.requests


async def case_late_corruption(rig: Rig) -> None:
    """A corrupt old message is detected when shown, not at opening, and the outbox survives."""
    conversation = await rig.begin()
    await rig.fill([conversation], 200)
    await rig.receive("damaged")
    await rig.fill([conversation], 200)
    await rig.call("sync")
    await rig.reopen(offline=True)
    await rig.call("accept", to=rig.peer, body="waiting")
    await rig.call("close")
    rig.store.write_bytes(rig.store.read_bytes().replace(b"damaged", b"DAMAGED"))
    await rig.open(offline=True)
    assert not (await rig.call("view")).get("loss")
    await rig.call("view", older=500)
    await rig.expect_view(lambda view: (bool(view.get("loss")), errors(view)), (True, [None]))
    await rig.reopen()
    await eventually(rig.compare)
    assert (await rig.history(conversation))[-1]["body"] == "waiting"


async def case_logout_without_key(rig: Rig) -> None:
    """A logout removes the push token also if no node has issued a logout key."""

    def without_key(frame: Json) -> list[Json]:
        frame.get("ok", {}).pop("logout_key", None)
        return [frame]

    rig.rewrite = without_key
    await rig.begin()
    await rig.call("set_push", token=rig.user, service="fcm")
    assert (await rig.call("logout"))["done"]
    assert not rig.backend.request("GET", f"/v1/users/{rig.user}/devices")["devices"][0].get("push")


async def case_deleted_while_away(rig: Rig) -> None:
    """Deletions by a temporary retention are noticed, and refused writes do not block reads."""
    conversation = await rig.begin()
    await rig.receive("second")
    await rig.call("sync")
    await rig.reopen(offline=True)
    await rig.call("read", conversation=conversation, seq=2)
    await rig.act(rig.user, "arrange", conversation=conversation, pinned=True)

    def refuse_writes_and_drop_last(frame: Json) -> list[Json]:
        ok = frame.get("ok", {})
        if ok.keys() == {"seq", "applied"}:
            return [
                {"id": frame["id"], "error": {"code": "overloaded", "message": "", "retry": True}}
            ]
        ok.get("conversation", {})["last"] = None
        return [frame]

    async def assert_refreshed() -> None:
        assert (await rig.call("view", timelines=False))["conversations"][0]["pinned"]

    rig.rewrite = refuse_writes_and_drop_last
    await rig.reopen()
    await eventually(assert_refreshed)
    await rig.reopen(offline=True)
    await rig.expect_view(bodies, [])


async def case_rejoined_in_one_commit(rig: Rig) -> None:
    """An open timeline reads its history again, although it never saw the conversation removed."""
    [group] = await rig.groups(1)
    await rig.act(rig.peer, "send", conversation=group, body="before")
    await rig.open()
    await rig.call("sync")
    await rig.expect_view(bodies, ["before"])
    await rig.call("background")
    await rig.expect_view(itemgetter("status"), "suspended")
    for operation in ("remove_members", "add_members"):
        await rig.act(rig.peer, operation, conversation=group, members=[rig.user])
    await rig.act(rig.peer, "send", conversation=group, body="after")
    await rig.call("sync")
    assert bodies(await rig.call("view")) == ["before", "after"]


async def case_own_media_before_its_item(rig: Rig) -> None:
    """A sent file is cached also if its conversation's summary arrives before its item."""
    [group] = await rig.groups(1)
    photo = rig.store.with_name("photo.jpg")
    photo.write_bytes(b"pixels")
    # The proxy takes no uploads, so slow mode holds the message until the client uses it.
    await rig.act(rig.peer, "change_conversation", conversation=group, terms={"slow_ms": 3_600_000})
    await rig.open(nodes=rig.cluster.addresses)
    await rig.call("send", conversation=group, body="first")
    await rig.call("accept", conversation=group, paths=[str(photo)])
    await rig.expect_view(lambda view: [one.get("limit") for one in view["outbox"]], ["slow_ms"])
    await rig.call("close")
    await rig.act(rig.peer, "change_conversation", conversation=group, terms={"slow_ms": 0})
    held: list[Json] = []

    def hold_back(frame: Json) -> list[Json]:
        if "items" in frame and (held or "photo.jpg" in str(frame)):
            held.append(frame)
            return []
        return [frame]

    rig.rewrite = hold_back
    await rig.open()
    await rig.until(lambda: held)
    sent = {"conversation": group, "seq": 2}
    # This makes the client read the summary.
    await rig.call("read", **sent)
    await rig.expect_view(errors, [])
    await rig.reopen(offline=True)
    assert (await rig.call("media", **sent))["sha256"] == hashlib.sha256(b"pixels").hexdigest()
