"""Cases about skipping ahead, eviction and timelines."""

from __future__ import annotations

import json
from operator import itemgetter
from typing import Any

from cluster import eventually
from device import Json
from rig import Rig, errors
from stored import bodies


async def seqs(rig: Rig, name: str, expected: range | list[int], **fields: Any) -> Json:
    """Opens or extends a timeline, and waits until it has these messages."""
    shown = await rig.ask("timeline", name=name, **fields)

    async def check() -> None:
        shown.update(await rig.ask("timeline", name=name))
        found = [one["seq"] for one in shown["messages"]]
        assert found == list(expected), f"{found} instead of {expected}"

    await eventually(check)
    return shown


async def case_timeline_around(rig: Rig) -> None:
    """A timeline around a message costs two pages, is live, pages both ways, and leaves no gap."""
    [group] = await rig.groups(1)
    await rig.fill([group], 400)
    await rig.open()
    await rig.ask("sync")
    shown = await seqs(rig, "hit", range(75, 125), conversation=group, around=100, max_length=80)
    assert (shown["has_older"], shown["has_newer"], rig.requests["history"]) == (True, True, 2)
    await rig.reopen(offline=True)
    await seqs(rig, "newest", [400], conversation=group, older=100)
    await rig.reopen()
    await seqs(rig, "hit", range(75, 125), conversation=group, around=100, max_length=80)
    await seqs(rig, "hit", range(25, 105), older=50)
    await rig.act(rig.peer, "recall", conversation=group, seq=104)
    await seqs(rig, "hit", [*range(25, 104), 105])
    await rig.ask("timeline", name="hit", newer=50)
    for end in range(206, 400, 50):
        await seqs(rig, "hit", range(end - 80, end), newer=50)
    assert not (await seqs(rig, "hit", range(326, 401), newer=50))["has_newer"]
    await rig.fill([group], 20)
    await seqs(rig, "hit", range(341, 421))
    await eventually(rig.compare)


async def case_live_thread(rig: Rig) -> None:
    """A thread's timeline fetches only its replies, and follows new and recalled ones."""
    [group] = await rig.groups(1)
    for _ in range(3):
        await rig.fill([group], 99)
        await rig.act(rig.peer, "send", conversation=group, body="reply", thread=1)
    await rig.open()
    await seqs(rig, "thread", [100, 200, 300], conversation=group, thread=1)
    assert rig.requests["history"] == 1
    await seqs(rig, "missing", [], conversation=group, thread=999)
    await seqs(rig, "nested", [], conversation=group, thread=100)
    await rig.ask("send", conversation=group, body="outside")
    await rig.ask("send", conversation=group, body="inside", thread=1)
    await rig.act(rig.peer, "recall", conversation=group, seq=200)
    await seqs(rig, "thread", [100, 300, 302])
    await rig.ask("sync")
    await eventually(rig.compare)


async def case_receipts_and_names(rig: Rig) -> None:
    """Read receipts and names load without a watch, follow changes, and are available offline."""
    conversation = (await rig.receive("one"))["conversation"]
    await rig.act(rig.peer, "set_profile", name="Bob")
    await rig.begin()

    def look(view: Json) -> object:
        return view["names"].get(rig.peer), view["conversations"][0]["reads"]

    await rig.shows(look, ("Bob", {rig.peer: 1}))
    await rig.act(rig.peer, "read", conversation=conversation, seq=2)
    await rig.shows(look, ("Bob", {rig.peer: 2}))
    await rig.act(rig.peer, "set_profile", name="Bob Lee")
    for offline in (False, True):
        await rig.reopen(offline=offline)
        await rig.shows(look, ("Bob Lee", {rig.peer: 2}))


async def case_first_page(rig: Rig) -> None:
    """The list's first page shows early. No history is fetched, and a join fetches no list."""
    await rig.fill(await rig.groups(120), 3)
    rig.rewrite = lambda frame: (
        [] if len(frame.get("ok", {}).get("conversations", [])) == 70 else [frame]
    )
    await rig.open()

    async def first_page() -> None:
        view = await rig.ask("view", timelines=False)
        assert (len(view["conversations"]), view["catching_up"]) == (50, True)

    await eventually(first_page)
    await rig.ask("close")
    rig.rewrite = lambda frame: [frame]
    await rig.open()
    await rig.ask("sync")
    lists = rig.requests["conversations"]
    await rig.groups(1)
    await rig.ask("sync")
    assert (rig.requests["conversations"], rig.requests["history"]) == (lists, 0)
    await rig.shows(lambda view: (len(view["conversations"]), view["catching_up"]), (121, False))


async def case_skipped_changes(rig: Rig) -> None:
    """Skipping ahead hides no recall or removal, and releases no message that the device lacks."""
    conversation = await rig.begin()
    [noise] = await rig.groups(1)
    secret = await rig.ask("create", members=[])
    await rig.act(rig.user, "set_retention", **secret, retention="until_delivered")
    await rig.ask("sync")
    await rig.reopen(background=True)
    for text in ("kept", "recalled"):
        await rig.ask("send", **secret, body=text)
    await rig.ask("sync")
    await rig.ask("close")
    await rig.act(rig.user, "recall", **secret, seq=2)
    await rig.act(rig.user, "recall", conversation=conversation, seq=1)
    await rig.receive("second")
    texts = [str(n) for n in range(120)]
    for text in texts:
        await rig.act(rig.user, "send", **secret, body=text)
    await rig.fill([noise], 1_100)
    await rig.act(rig.peer, "remove_members", conversation=noise, members=[rig.user])
    await rig.open(cache_bytes=1)

    async def released() -> None:
        assert not await rig.history(secret["conversation"])

    await eventually(released)
    await rig.ask("sync")
    await rig.reopen(offline=True)
    assert bodies(await rig.ask("view", older=500)) == ["kept", *texts, "second"]


async def case_eviction(rig: Rig) -> None:
    """Six megabytes pass through a small cache, and what was evicted is read again."""
    await rig.begin(cache_bytes=200_000)
    groups = await rig.groups(2)
    for _ in range(10):
        await rig.fill(groups, 150, 2_000)
        await rig.ask("sync")
    await rig.reopen(offline=True)
    assert rig.store.stat().st_size < 3_000_000
    assert 3 <= len(bodies(await rig.ask("view", older=5_000))) <= 100
    await rig.reopen(cache_bytes=200_000)
    await rig.ask("sync")
    await seqs(rig, "long", range(1_451, 1_501), conversation=groups[0])
    await seqs(rig, "long", range(1_201, 1_501), older=250)
    assert rig.requests["history"] <= 10, rig.requests


async def case_late_corruption(rig: Rig) -> None:
    """A corrupt old message is detected when shown, not at opening, and the outbox survives."""
    conversation = await rig.begin()
    await rig.fill([conversation], 200)
    await rig.receive("damaged")
    await rig.fill([conversation], 200)
    await rig.ask("sync")
    await rig.reopen(offline=True)
    await rig.ask("accept", to=rig.peer, body="waiting")
    await rig.ask("close")
    rig.store.write_bytes(rig.store.read_bytes().replace(b"damaged", b"DAMAGED"))
    await rig.open(offline=True)
    assert not (await rig.ask("view")).get("loss")
    await rig.ask("view", older=500)
    await rig.shows(lambda view: (bool(view.get("loss")), errors(view)), (True, [None]))
    await rig.reopen()
    await eventually(rig.compare)
    assert (await rig.history(conversation))[-1]["body"] == "waiting"


async def case_older_node(rig: Rig) -> None:
    """Without activity times and logout keys, the list has its order, and the token is removed."""

    def older(one: Json) -> Json:
        return {key: one[key] for key in one.keys() - {"active_at_ms", "stale_at_ms", "logout_key"}}

    rig.rewrite = lambda frame: [json.loads(json.dumps(frame), object_hook=older)]
    await rig.fill((await rig.groups(5))[:2], 2)
    await rig.begin()
    await eventually(rig.compare)
    await rig.groups(1)
    await eventually(rig.compare)
    await rig.ask("set_push", token=rig.user, service="fcm")
    assert (await rig.ask("logout"))["done"]
    assert not rig.backend.request("GET", f"/v1/users/{rig.user}/devices")["devices"][0].get("push")


async def case_deleted_while_away(rig: Rig) -> None:
    """Deletions by a temporary retention are noticed, and refused writes do not block reads."""
    conversation = await rig.begin()
    await rig.receive("second")
    await rig.ask("sync")
    await rig.reopen(offline=True)
    await rig.ask("read", conversation=conversation, seq=2)
    await rig.act(rig.user, "arrange", conversation=conversation, pinned=True)

    def emptied(frame: Json) -> list[Json]:
        ok = frame.get("ok", {})
        if ok.keys() == {"seq", "applied"}:
            return [
                {"id": frame["id"], "error": {"code": "overloaded", "message": "", "retry": True}}
            ]
        ok.get("conversation", {})["last"] = None
        return [frame]

    async def refreshed() -> None:
        assert (await rig.ask("view", timelines=False))["conversations"][0]["pinned"]

    rig.rewrite = emptied
    await rig.reopen()
    await eventually(refreshed)
    await rig.reopen(offline=True)
    await rig.shows(bodies, [])


async def case_rejoined_in_one_commit(rig: Rig) -> None:
    """An open timeline reads its history again, although it never saw its row missing."""
    [group] = await rig.groups(1)
    await rig.act(rig.peer, "send", conversation=group, body="before")
    await rig.open()
    await rig.ask("sync")
    await rig.shows(bodies, ["before"])
    await rig.ask("background")
    await rig.shows(itemgetter("status"), "suspended")
    for operation in ("remove_members", "add_members"):
        await rig.act(rig.peer, operation, conversation=group, members=[rig.user])
    await rig.act(rig.peer, "send", conversation=group, body="after")
    await rig.ask("sync")
    assert bodies(await rig.ask("view")) == ["before", "after"]
