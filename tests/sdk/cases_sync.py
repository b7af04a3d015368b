"""Cases about the connection, live values and files."""

from __future__ import annotations

import asyncio
import json
import os
from contextlib import suppress
from operator import itemgetter

from cluster import eventually
from device import AdapterExited, Json
from launcher import Relay, request
from rig import Rig, errors, expect_error
from run import SDK
from stored import bodies

status = itemgetter("status")


async def case_unknown_input(rig: Rig) -> None:
    """Unknown items, pushes, fields and values are skipped, on the same connection."""

    def add_unknown_input(frame: Json) -> list[Json]:
        for item in frame.get("items", {}).get("items", []):
            if item.get("message", {}).get("body") == "hologram":
                item.update(kind="hologram", message=[1], conversation=7)
        text = json.dumps(frame).replace('"role": "member"', '"role": "guest"')
        return [
            {"weather": [1]},
            json.loads(text, object_hook=lambda fields: fields | {"new": [None]}),
        ]

    rig.rewrite = add_unknown_input
    await rig.begin()
    connects = rig.requests["connect"]
    await rig.receive("hologram")
    await rig.receive("third")
    await rig.expect_view(bodies, ["first", "third"])
    await rig.expect_view(lambda view: view["conversations"][0]["role"], "unknown")
    await rig.until(
        lambda: rig.backend.devices(rig.user)[0].cursor == rig.backend.queue(rig.user).tail
    )
    assert rig.requests["connect"] == connects


async def case_golden_frames(rig: Rig) -> None:
    """The protocol's examples of pushes and of typed responses are decoded."""
    conversation = await rig.begin()
    frames = {
        path.stem: json.loads(path.read_text().splitlines()[0].removeprefix("json "))
        for path in sorted((SDK.parent / "protocol/tests/golden").glob("*.txt"))
    }
    connects, seq = rig.requests["connect"], rig.backend.queue(rig.user).tail
    pushes = [
        golden
        for name, golden in frames.items()
        if name.startswith("push") and "closing" not in golden
    ]
    for item in (item for push in pushes for item in push.get("items", {}).get("items", [])):
        item["seq"] = seq = seq + 1
    example: Json = {}

    def replace(frame: Json) -> list[Json]:
        is_target = frame.get("error", {}).get("code") in ("bad_request", "too_large")
        extra, pushes[:] = pushes[:], []
        return [*extra, example | {"id": frame["id"]} if is_target else frame]

    rig.rewrite = replace
    for operation in ("history", "members", "search"):
        for name in filter(lambda name: name.startswith(f"reply_{operation}"), frames):
            example = frames[name]
            assert await rig.call(operation, conversation=conversation * 9, text="x" * 9_999)
    await rig.expect_view(
        itemgetter("typing"), {"g-0-1": [frames["push_typing"]["typing"]["user"]]}
    )
    assert rig.requests["connect"] == connects


async def case_bad_frames(rig: Rig) -> None:
    """A huge frame, a gap or a malformed item ends the connection, and nothing is lost."""
    await rig.begin()
    to_inject: list[Json] = []
    rig.rewrite = lambda frame: [to_inject.pop(), frame] if to_inject else [frame]
    bad: list[Json] = [
        {"huge": "x" * (5 << 20)},
        {"items": {"items": [{"seq": 999}]}},
        {"items": {"items": [{}]}},
    ]
    for frame in bad:
        connects = rig.requests["connect"]
        to_inject.append(frame)
        await rig.receive("more")
        await rig.call("sync")
        await eventually(rig.compare)
        assert rig.requests["connect"] > connects


async def case_few_reads(rig: Rig) -> None:
    """Plain messages cause no reads, and a mixed backlog a few."""
    conversation = await rig.begin()
    await rig.expect_view(bodies, ["first"])
    rig.requests.clear()

    def reads() -> int:
        return sum(rig.requests[name] for name in ("conversation", "conversations", "history"))

    for n in range(150):
        await rig.receive(str(n))
    await rig.call("sync")
    assert reads() == 0, rig.requests
    await rig.call("close")
    for seq in range(2, 150):
        await rig.act(
            rig.peer,
            ("edit", "recall", "react")[seq % 3],
            conversation=conversation,
            seq=seq,
            body="new",
            reaction="+",
        )
    await rig.open()
    await rig.call("sync")
    assert reads() <= 10, rig.requests
    await rig.compare()


async def case_many_conversations(rig: Rig) -> None:
    """The list has several pages, and a deleted conversation leaves it."""
    await rig.begin()
    for _ in range(210):
        group = await rig.act(rig.peer, "create_conversation", kind="group", members=[rig.user])
    await eventually(rig.compare)
    rig.backend.request("DELETE", f"/v1/conversations/{group['conversation']}")
    await rig.expect_view(lambda view: len(view["conversations"]), 210)


async def case_restore(rig: Rig) -> None:
    """After a restore, pending writes that refer to a message fail, and a plain send succeeds."""
    conversation = await rig.begin()
    await rig.reopen(offline=True)
    await rig.call("accept", conversation=conversation, body="quote", reply_to=1)
    await rig.call("accept", conversation=conversation, body="plain")
    rig.rewrite = lambda _: []
    await rig.reopen()
    recall = asyncio.create_task(rig.call("recall", conversation=conversation, seq=1))
    await rig.call("view")
    restore_flags = [{"resumed": False, "restored": True}]

    def report_restore(frame: Json) -> list[Json]:
        if restore_flags and "resumed" in frame.get("ok", {}):
            frame["ok"] |= restore_flags.pop()
        return [frame]

    await rig.call("view")
    rig.rewrite = report_restore
    with expect_error("restored"):
        await recall
    await rig.expect_view(
        lambda view: (bodies(view), errors(view)), (["first", "plain"], ["restored"])
    )


async def case_expiry_offline(rig: Rig) -> None:
    """An expired message disappears while offline."""
    await rig.begin()
    await rig.receive("brief", ttl_ms=3_000)
    await rig.call("sync")
    await rig.reopen(offline=True)
    await rig.expect_view(lambda view: "brief" in json.dumps(view), expected=False)


async def case_wrong_clock(rig: Rig) -> None:
    """Messages hidden by a fast clock reappear once a node reports the time."""

    def advance_two_days(frame: Json) -> list[Json]:
        if "resumed" not in frame.get("ok", {}):
            return []
        frame["ok"]["server_time_ms"] += 2 * 86_400_000
        return [frame]

    await rig.begin()
    await rig.receive("for a day", ttl_ms=86_400_000)
    await rig.call("sync")
    await rig.call("close")
    rig.rewrite = advance_two_days
    await rig.open()
    await rig.expect_view(status, "online")
    await rig.reopen(background=True)
    await rig.expect_view(bodies, ["first"])
    rig.rewrite = lambda frame: [frame]
    await rig.call("foreground")
    await eventually(rig.compare)


async def case_background(rig: Rig) -> None:
    """A background client connects only to send, to mark as read and to sync."""
    conversation = await rig.begin(background=True)
    await rig.expect_view(status, "suspended")
    await rig.until(
        lambda: not rig.backend.request("GET", f"/v1/users/{rig.user}/presence")["online"]
    )
    await rig.receive("second")
    assert bodies(await rig.call("view")) == ["first"]
    await rig.call("sync")
    await rig.call("read", conversation=conversation, seq=2)
    await rig.expect_view(status, "suspended")
    await eventually(rig.compare)
    await rig.call("foreground")
    await rig.expect_view(status, "online")


async def case_tokens(rig: Rig) -> None:
    """An invalid token, another user's and an expiring one are each replaced."""
    expiring_token = rig.backend.create_token(rig.user, ttl_s=2).token
    tokens = [rig.token, expiring_token, rig.cluster.token_of(rig.peer)(), "invalid"]
    rig.host.token = tokens.pop
    conversation = await rig.begin(token=None)
    await rig.until(lambda: not tokens)
    await rig.call("send", to=rig.peer, body="second")
    assert [message["sender"] for message in await rig.history(conversation)] == [rig.user] * 2


async def case_replaced(rig: Rig) -> None:
    """A client replaced by another with its device ID reconnects only on `foreground`."""
    await rig.begin(device="same")
    twin = rig.other(f"{rig.user}.twin")
    await twin.open(device="same")
    await twin.call("sync")
    await rig.expect_view(status, "replaced")
    with expect_error("replaced"):
        await rig.call("sync")
    await rig.call("foreground")
    await twin.expect_view(status, "replaced")


async def case_people(rig: Rig) -> None:
    """Typing, presence and profiles are live, also on the next connection."""
    conversation = await rig.begin()
    await rig.receive("a reply shows the peer's presence")
    await rig.call("watch", users=[rig.peer])
    await rig.call("background")
    await rig.expect_view(status, "suspended")
    await rig.call("foreground")
    peer = rig.other(f"{rig.peer}.store")
    await peer.open(device="tablet")
    await rig.expect_view(itemgetter("presence"), {rig.peer: ["tablet"]})
    await peer.call("set_profile", name="李雷")
    await rig.expect_view(itemgetter("names"), {rig.peer: "李雷"})
    await peer.call("typing", conversation=conversation)
    await rig.expect_view(itemgetter("typing"), {conversation: [rig.peer]})
    await peer.call("close")
    await rig.expect_view(itemgetter("typing", "presence"), ({}, {rig.peer: []}))


async def case_operations(rig: Rig) -> None:
    """Groups, threads, reactions and search."""
    request(
        rig.cluster.addresses[0],
        "PUT",
        "/v1/search/settings",
        {"enabled": True},
        rig.cluster.admin_token,
    )
    await rig.open()
    group = await rig.call("create", members=["a"])
    await rig.call("add_members", **group, members=["b"])
    await rig.call("remove_members", **group, members=["a"])
    assert (await rig.call("members", **group))["users"] == ["b", rig.user]
    root = await rig.act("b", "send", **group, body="lunch?")
    reply = await rig.call("send", **group, body="noodles", thread=root["seq"])
    await rig.call("react", **reply, reaction="👍")
    [found] = (await rig.call("thread", **group, seq=root["seq"]))["messages"]
    assert found["reactions"] == [{"text": "👍", "count": 1, "mine": True}]
    await rig.expect_view(lambda view: [row["unread"] for row in view["conversations"]], [1])

    async def assert_indexed() -> None:
        assert (await rig.call("search", text="noodles"))["messages"] == [found]

    await eventually(assert_indexed)
    await rig.call("leave", **group)
    await rig.expect_view(itemgetter("conversations"), [])


async def case_streamed_reply(rig: Rig) -> None:
    """Offsets count bytes, a lost chunk is fetched, and the reader can stop it."""
    ref = {"conversation": await rig.begin(), "seq": 2}
    rig.rewrite = lambda frame: [] if frame.get("piece", {}).get("body") == "丢" else [frame]
    await rig.receive(text := "你", streaming=True)
    for chunk in ("好😀", "é", "丢", "!"):
        await rig.act(rig.peer, "append", **ref, offset=len(text.encode()), body=chunk)
        text += chunk
        if chunk != "丢":
            await rig.expect_view(bodies, ["first", text])
    await rig.call("stop", **ref)
    await rig.expect_view(lambda view: view["conversations"][0]["last"]["body"], text)


async def case_files(rig: Rig) -> None:
    """An upload resumes after a kill, and both directions after their node was killed."""
    source, target = rig.store.with_name("照片 1.bin"), rig.store.with_name("copy")
    source.write_bytes(content := os.urandom(3_000_000))
    relay = Relay([rig.cluster.addresses[2]] * 3, bytes_per_s=1_000_000, buffer_bytes=8_192)
    rig.nodes = relay.addresses
    await rig.open()
    upload = asyncio.create_task(rig.call("upload", path=str(source), client_id="photo"))
    await rig.host.until_seen("progress", lambda seen: len(seen) >= 2, 60)
    await rig.host.crash()
    with suppress(AdapterExited):
        await upload
    uploaded_bytes = rig.host.seen[-1]["sent"]
    rig.host.seen.clear()
    await rig.host.launch()
    await rig.open()
    upload = asyncio.create_task(rig.call("upload", path=str(source), client_id="photo"))
    await rig.host.until_seen("progress", bool, 60)
    assert rig.host.seen[0]["sent"] >= uploaded_bytes
    rig.cluster.kill(2)
    file = await upload
    sent = await rig.call("send", to=rig.peer, files=[file])
    assert (await rig.history(sent["conversation"]))[0]["files"] == [file]
    download = asyncio.create_task(rig.call("download", **sent, file=file["id"], path=str(target)))
    await rig.until(
        lambda: download.done() or any(part.stat().st_size for part in target.parent.glob("*.part"))
    )
    rig.cluster.kill(2)
    await download
    assert target.read_bytes() == content
    await rig.call("recall", **sent)
    with expect_error("not_found"):
        await rig.call("download", **sent, file=file["id"], path=str(target))
    with expect_error("storage"):
        await rig.call("upload", path=f"{source}.missing", client_id="missing")
    os.truncate(source, 200 << 20)
    with expect_error("too_large"):
        await rig.call("upload", path=str(source), client_id="large")
    os.truncate(source, 0)
    assert (await rig.call("upload", path=str(source), client_id="empty"))["size"] == 0
    relay.close()
    rig.cluster.wait_ready()


async def case_deleted_peer(rig: Rig) -> None:
    """A history that was opened by the user's name stays, and shows a refused message."""
    await rig.begin()
    await rig.expect_view(bodies, ["first"])
    await rig.delete(rig.peer)
    await rig.expect_view(lambda view: view["conversations"][0]["with"][:8], "deleted-")
    await rig.call("accept", to=rig.peer, body="hello?")
    await eventually(rig.compare)
    await rig.expect_view(lambda view: view["conversations"][0]["pending"], ["hello?"])
