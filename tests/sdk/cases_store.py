"""Cases about the store and the outbox."""

from __future__ import annotations

import asyncio
import resource
import shutil
import sqlite3
import zlib
from contextlib import closing
from itertools import product

from cluster import eventually
from device import Json
from launcher import request
from rig import Rig, errors, expect_error
from run import HERE
from stored import Client, bodies, running_adapter


async def case_golden_store_released(rig: Rig) -> None:
    """The store of release 0.1.5 opens whole. `record_store.py` says what it has."""
    shutil.copytree(HERE / "golden" / f"{rig.adapter}-0.1.5", rig.store.parent, dirs_exist_ok=True)
    rig.store = rig.store.with_name("ann.store")
    await rig.open(offline=True, user="ann")
    view = await rig.call("view")
    [row] = view["conversations"]
    assert (bodies(view), row["pending"]) == (["edited", "你好 👋", "notified"], ["photo"]), view
    assert (view["names"]["bob"], row["draft"]["body"]) == ("Bob Lee", "half a thought"), view
    outbox = {entry["body"]: entry for entry in view["outbox"]}
    cached = await rig.call("media", conversation=row["id"], seq=1)
    paths = (cached["path"], *outbox["photo"]["paths"])
    copies = [(rig.store.parent / path).read_text() for path in paths]
    assert (outbox["late"]["conflict"], copies) == (True, ["pixels", "pixels"]), view


async def case_golden_store(rig: Rig) -> None:
    """A store of version 1 opens whole, and is converted. Never write these files again."""
    shutil.copy(HERE / "golden" / f"{rig.adapter}-1.store", rig.store)
    for added in range(2):
        await rig.open(offline=True, user="ann")
        view = await rig.call("view")
        [row] = view["conversations"]
        assert (row["with"], row["tail"], row["read"]) == ("bob", 3, 3), row
        assert (bodies(view), row["pending"]) == (["你好 👋", "unread"], ["waiting"]), view
        assert errors(view) == ["not_found", None] + [None] * added, view
        await rig.call("accept", to="cleo", body="new")
        await rig.call("close")
    await rig.open(user="ann", token=rig.cluster.token_of("ann")())
    await rig.expect_view(errors, ["not_found"])
    await rig.expect_view(lambda view: "waiting" in bodies(view), expected=True)


async def case_refused_stores(rig: Rig) -> None:
    """A locked, foreign or newer store is refused with its own error code, and left unchanged."""
    await rig.open(offline=True)
    with expect_error("store_locked"):
        await rig.open()
    async with running_adapter(rig.adapter) as other:
        with expect_error("store_locked"):
            await Client(other, rig.backend, rig.nodes, rig.store).open()
    with expect_error(f"store_wrong_user: the store belongs to {rig.user}, not eve"):
        await rig.reopen(user="eve")
    if rig.adapter == "dart":
        frame = b"\0\0\0\x09roost 3 0"
        rig.store.write_bytes(zlib.crc32(frame).to_bytes(4, "big") + frame)
    else:
        meta = '{"version":3}'
        checksum = zlib.crc32(f"0 0 {meta}".encode())
        with closing(sqlite3.connect(rig.store)) as database, database:
            database.execute("REPLACE INTO records VALUES (0, 0, ?, ?)", (meta, checksum))
    before = rig.store.read_bytes()
    with expect_error("store_too_new: the store has version 3"):
        await rig.open()
    assert rig.store.read_bytes() == before


async def case_corrupt_store(rig: Rig) -> None:
    """A corrupt store is moved aside and reported, and the client syncs again."""
    await rig.begin()
    await rig.receive("second")
    await rig.expect_view(bodies, ["first", "second"])
    await rig.call("close")
    good = rig.store.read_bytes()
    flipped = [good.replace(word, word.title()) for word in (b"first", b"second", b"version")]
    if rig.adapter == "kotlin":
        # The count of records in the table's only page.
        flipped.append(good[:4_100] + bytes([good[4_100] - 1]) + good[4_101:])
    for bad in [*flipped, b"garbage" * 999, good[: len(good) // 2], good[:200] + bytes(9_000), b""]:
        rig.store.write_bytes(bad)
        await rig.open()
        await rig.expect_view(bodies, ["first", "second"])
        assert "may be lost" in (await rig.call("view"))["loss"]
        await rig.call("close")
        rig.store.with_suffix(".store.corrupt").unlink()
    # This is what an interrupted write leaves.
    rig.store.write_bytes(good + b"\0\0\0\1\0\0\1\0torn")
    await rig.open(offline=True)
    await rig.call("accept", to=rig.peer, body="after")
    await rig.reopen(offline=True)
    await rig.expect_view(lambda view: (view.get("loss"), errors(view)), (None, [None]))


async def case_full_store(rig: Rig) -> None:
    """On a full disk more than a window arrives, nothing is acknowledged, and a logout works."""
    rig.use_tcp_proxy()
    conversation = await rig.begin()
    tail = rig.backend.queue(rig.user).tail
    limits = resource.prlimit(rig.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(rig.pid, resource.RLIMIT_FSIZE, (1, limits[1]))
    for total in (700, 1_400):
        await rig.fill([conversation], 700, 1)
        await rig.expect_view(lambda view: view["conversations"][0]["unread"], total)
    assert rig.backend.devices(rig.user)[0].cursor <= tail
    assert (await rig.call("logout"))["done"]
    assert not rig.backend.devices(rig.user)
    assert not rig.store.exists()


async def case_store_reuses_space(rig: Rig) -> None:
    """The store reuses its space while six megabytes pass through it."""
    await rig.begin()
    await rig.reopen(offline=True)
    for _ in range(100):
        entry = await rig.call("accept", to=rig.peer, body="x" * 60_000)
        assert (await rig.call("discard", **entry))["done"]
    await rig.reopen(offline=True)
    assert rig.store.stat().st_size < 1 << 20
    await rig.compare()


async def case_limits(rig: Rig) -> None:
    """A message over any limit never enters the outbox, and one exactly at the limits is stored."""
    await rig.open(offline=True)
    large: list[Json] = [{"body": "汉" * 21_846}, {"body_base64": "////" * 21_846}]
    large += [{"content_type": "x" * 129}, {"mentions": ["a"] * 51}, {"data": {"k": "v" * 2_048}}]
    invalid: list[Json] = [{"to": ""}, {"to": "x" * 65}, {"ttl_ms": 10**12}]
    for fields in large + invalid:
        with expect_error("too_large" if fields in large else "bad_request"):
            await rig.call("accept", **{"to": rig.peer} | fields)
    with expect_error("too_large"):
        await rig.call("call", name="ping", fields={"x": "x" * 2**20})
    await rig.expect_view(errors, [])
    await rig.call(
        "accept",
        to=rig.peer,
        body="\0" * 65_536,
        content_type="x" * 128,
        mentions=[f"{n:064}" for n in range(50)],
        data={"k": "v" * 2_047},
    )
    await rig.call("accept", to=rig.peer, body="half \ud83d")
    await rig.call("accept", to=rig.peer, body_base64="/wD+")
    await rig.reopen()
    await rig.expect_view(bodies, ["\0" * 65_536, "half \ufffd", None])
    await rig.expect_view(lambda view: view["conversations"][0]["last"]["body_base64"], "/wD+")


async def case_full_outbox(rig: Rig) -> None:
    """The outbox holds at most 1,000 messages."""
    await rig.open(offline=True)
    await asyncio.gather(*(rig.call("accept", to=rig.peer, body=str(n)) for n in range(1_000)))
    with expect_error("outbox_full"):
        await rig.call("accept", to=rig.peer, body="one more")


async def case_refused_send(rig: Rig) -> None:
    """A refused send survives a restart, blocks no other message, and can be retried."""
    await rig.begin()
    await rig.act(rig.peer, "set_relation", user=rig.user, blocked=True)
    with expect_error("blocked"):
        await rig.call("send", to=rig.peer, body="late")
    await rig.act(rig.peer, "set_relation", user=rig.user, blocked=False)
    await rig.reopen()
    await rig.call("send", to=rig.peer, body="second")
    await rig.expect_view(errors, ["blocked"])
    await rig.call("retry", client_id=(await rig.call("view"))["outbox"][0]["client_id"])
    await rig.expect_view(bodies, ["first", "second", "late"])


async def case_unknown_outcome(rig: Rig) -> None:
    """Past the deduplication window, a send is found or unconfirmed, and never repeated."""
    conversation = await rig.begin()
    rig.rewrite = lambda _: []
    await rig.call("accept", to=rig.peer, body="stored")
    await rig.call("accept", to=f"{rig.peer}-2", body="expired", ttl_ms=1)
    await rig.until(lambda: rig.requests["send"] == 3)
    await rig.reopen(offline=True)
    await rig.call("accept", to=rig.peer, body="never tried")

    def advance_two_days(frame: Json) -> list[Json]:
        if "server_time_ms" in frame.get("ok", {}):
            frame["ok"]["server_time_ms"] += 2 * 86_400_000
        for item in frame.get("items", {}).get("items", []):
            item["kind"] = "expired"
        return [frame]

    rig.rewrite = advance_two_days
    await rig.reopen()
    await rig.expect_view(errors, ["unconfirmed"])
    assert rig.requests["send"] == 4
    assert [message["body"] for message in await rig.history(conversation)] == [
        "first",
        "stored",
        "never tried",
    ]


async def case_logout(rig: Rig) -> None:
    """A logout removes the device and the store. Offline, it reports that the device remains."""
    rig.use_tcp_proxy()
    await rig.begin()
    await rig.call("set_push", token="push-token", service="fcm")  # noqa: S106 - made up
    route = f"/v1/users/{rig.user}/devices"
    assert rig.backend.request("GET", route)["devices"][0].get("push")
    assert (await rig.call("logout"))["done"]
    assert not rig.backend.devices(rig.user)
    await rig.expect_view(bodies, [])
    with expect_error("closed"):
        await rig.call("send", to=rig.peer, body="too late")
    await rig.open(offline=True, user="next")
    assert not (await rig.call("logout"))["done"]
    assert not any(path.stat().st_size for path in rig.store.parent.rglob("*") if path.is_file())


async def trim_queue(rig: Rig) -> None:
    """Trims the user's queue to its newest item."""
    admin = rig.cluster.admin_token
    await asyncio.to_thread(
        request, rig.cluster.addresses[0], "PUT", f"/v1/users/{rig.user}/queue", {"items": 1}, admin
    )
    await rig.until(lambda: len(rig.backend.queue(rig.user).items) == 1)


async def case_until_delivered(rig: Rig) -> None:
    """A new device keeps and counts messages deleted on delivery, even after a queue trim."""
    group = await rig.act(
        rig.user, "create_conversation", kind="group", members=[], retention="until_delivered"
    )
    conversation, texts = group["conversation"], [str(n) for n in range(170)]
    for text in texts:
        message = {"client_id": f"{rig.user}-{text}", "body": text, "system": True, "notify": True}
        rig.backend.request("POST", f"/v1/conversations/{conversation}/messages", message)
    await rig.open()
    await wait_until_purged(rig, {"conversation": conversation})
    await rig.call("close")
    for text in "abc":
        await rig.receive(text)
    await trim_queue(rig)
    await rig.open()
    await rig.call("sync")
    view = await rig.call("view", older=500)
    assert bodies(view) == [*"abc", *texts], view
    assert [(row["unread"], row["last"]["body"]) for row in view["conversations"]] == [
        (3, "c"),
        (170, "169"),
    ]


async def case_until_delivered_later(rig: Rig) -> None:
    """A device keeps its copy if `until_delivered` was set while it was offline."""
    await rig.open()
    texts: list[str] = []
    for text in ("resumed", "trimmed"):
        group = await rig.call("create", members=[])
        await rig.call("send", **group, body=text)
        texts.insert(0, text)
        await rig.expect_view(bodies, texts)
        await rig.call("sync")
        await rig.call("background")
        await rig.expect_view(lambda view: view["status"], "suspended")
        await rig.act(rig.user, "set_retention", **group, retention="until_delivered")
        if text == "trimmed":
            await rig.act(rig.user, "arrange", **group, pinned=True)
            await trim_queue(rig)
        await wait_until_purged(rig, group)
        await rig.call("foreground")
        await rig.call("sync")
        assert bodies(await rig.call("view", older=50)) == texts


async def wait_until_purged(rig: Rig, group: Json) -> None:
    """Waits until the server has none of a group's messages."""

    async def check() -> None:
        assert not (await rig.act(rig.user, "history", **group, limit=1))["messages"]

    await eventually(check)


async def case_until_delivered_meanwhile(rig: Rig) -> None:
    """A device keeps its copy if `until_delivered` was set and unset while it was offline."""
    await rig.open(cache_bytes=1)
    texts: list[str] = []
    for text in ("resumed", "skipped", "trimmed"):
        group = await rig.call("create", members=[])
        await rig.call("send", **group, body=text)
        await rig.call("sync")
        await rig.expect_view(bodies, [text, *texts])
        await rig.call("background")
        await rig.expect_view(lambda view: view["status"], "suspended")
        await rig.act(rig.user, "set_retention", **group, retention="until_delivered")
        await wait_until_purged(rig, group)
        await rig.act(rig.user, "set_retention", **group, retention="forever")
        await rig.act(rig.user, "send", **group, body="later")
        if text == "skipped":
            [noise] = await rig.groups(1)
            await rig.fill([noise], 1_001, 1)
            await rig.act(rig.user, "leave", conversation=noise)
        if text == "trimmed":
            await trim_queue(rig)
        await rig.call("foreground")
        await rig.call("sync")
        texts = [text, "later", *texts]
        await rig.expect_view(bodies, texts)
    await rig.reopen(offline=True)
    await rig.expect_view(bodies, texts)


async def case_until_delivered_unread(rig: Rig) -> None:
    """Messages that the server deleted on delivery still count as unread, however many."""
    await rig.open()
    await rig.call("sync")
    [conversation] = await rig.groups(1)
    group = {"conversation": conversation}
    await rig.act(rig.peer, "set_retention", **group, retention="until_delivered")
    await rig.fill([conversation], 1_250, 1)
    await rig.act(rig.peer, "leave", **group)
    await wait_until_purged(rig, group)
    await rig.act(rig.user, "read", **group, seq=10)
    await rig.expect_view(lambda view: [row["unread"] for row in view["conversations"]], [1_240])


async def case_send_then_leave(rig: Rig) -> None:
    """Leaving waits for the accepted messages, but not for a refused one."""
    await rig.open()
    group = await rig.call("create", members=[rig.peer])
    await rig.reopen(offline=True)
    await rig.call("accept", **group, body="refused", thread=99)
    for text in "bye":
        await rig.call("accept", **group, body=text)
    await rig.reopen()
    await rig.call("leave", **group)
    page = await rig.act(rig.peer, "history", **group)
    assert [message["body"] for message in page["messages"]] == [*"bye"]
    await rig.expect_view(lambda view: [message["body"] for message in view["outbox"]], ["refused"])


async def case_reused_name(rig: Rig) -> None:
    """A deleted user's outbox is not sent as the name's next owner, unless that user retries."""
    await rig.begin()
    await rig.reopen(offline=True)
    entry = await rig.call("accept", to=rig.peer, body="unsent")
    await reuse_name(rig)
    await rig.reopen()
    await rig.expect_view(lambda view: (bodies(view), errors(view)), ([], ["unknown_device"]))
    await rig.call("retry", **entry)
    await rig.expect_view(bodies, ["unsent"])


async def reuse_name(rig: Rig) -> None:
    """Deletes the user, and logs in as the name's next owner."""
    await rig.delete(rig.user)
    rig.backend.request("PUT", f"/v1/users/{rig.user}")
    rig.token = rig.backend.create_token(rig.user).token


async def case_reused_name_copies(rig: Rig) -> None:
    """Device-only messages survive the device's removal, but not the user's deletion.

    This also holds for a store that recorded no owner.
    """

    def without_owner(frame: Json) -> list[Json]:
        for field in ("logout_key", "previous_owner_deleted_at_ms"):
            frame.get("ok", {}).pop(field, None)
        return [frame]

    await rig.receive("for the first owner")
    unchanged = rig.rewrite
    for number, (rewrite, is_reused) in enumerate(
        product([unchanged, without_owner], [True, False])
    ):
        await reuse_name(rig)
        rig.rewrite, rig.store = rewrite, rig.store.with_suffix(f".{number}")
        await rig.open()
        group = await rig.call("create", members=[])
        await rig.act(rig.user, "set_retention", **group, retention="until_delivered")
        await rig.call("send", **group, body="secret")
        await wait_until_purged(rig, group)
        await rig.call("close")
        await rig.act(rig.user, "add_members", **group, members=[rig.peer])
        if is_reused:
            await reuse_name(rig)
            await rig.act(rig.peer, "add_members", **group, members=[rig.user])
        else:
            path = f"/v1/users/{rig.user}/devices"
            [device] = rig.backend.request("GET", path)["devices"]
            rig.backend.request("DELETE", f"{path}/{device['id']}")
            rig.token = rig.backend.create_token(rig.user).token
        await rig.act(rig.peer, "send", **group, body="hello")
        rig.rewrite = unchanged
        await rig.open()
        await rig.call("view")
        await rig.call("sync")
        await rig.expect_view(bodies, ["hello"] if is_reused else ["secret", "hello"])
        await rig.call("close")


async def case_malformed_ids(rig: Rig) -> None:
    """An ID with a lone surrogate reaches neither another user nor an endlessly retried request."""
    await rig.begin()
    with expect_error("bad_request"):
        await rig.call("accept", to="x\ud83d")
    with expect_error("bad_request"):
        await rig.call("create", members=["x\ud83d"])
    with expect_error("Invalid argument"):
        await rig.call("read", conversation="x\ud83d", seq=1)
    with expect_error("Invalid argument"):
        await rig.call("watch", users=["x\ud83d"])
    await rig.call("send", to="x😀", body="whole")
    await eventually(rig.compare)
