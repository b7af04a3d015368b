"""Cases about local files, the background, logouts and network changes."""

from __future__ import annotations

import asyncio
import os
import resource
from operator import itemgetter
from pathlib import Path
from urllib.parse import urlsplit

from cluster import eventually
from device import Json
from launcher import request
from rig import Rig, errors, expect_error
from stored import Client, bodies, running_adapter


def create_file(rig: Rig, size: int, name: str = "照片.jpg") -> str:
    """The path of a new file."""
    rig.store.with_name(name).write_bytes(os.urandom(size))
    return str(rig.store.with_name(name))


def staged_files(rig: Rig) -> list[Path]:
    """The copies of attachments that the outbox keeps until they are sent."""
    return list(rig.store.parent.glob(f"{rig.store.name}.files/*"))


async def case_local_file_limits(rig: Rig) -> None:
    """A refused, discarded or erased message leaves no copy, and a slow copy keeps its place."""
    await rig.open(offline=True)
    path = create_file(rig, 1)
    with expect_error("too_large"):
        await rig.call("accept", to=rig.peer, paths=[path] * 11)
    with expect_error("storage"):
        await rig.call("accept", to=rig.peer, paths=[path, f"{path}.missing"])
    os.truncate(path, (100 << 20) + 1)
    with expect_error("too_large"):
        await rig.call("accept", to=rig.peer, paths=[path])
    os.truncate(path, 100 << 20)
    limits = resource.prlimit(rig.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(rig.pid, resource.RLIMIT_FSIZE, (1 << 20, limits[1]))
    with expect_error("storage"):
        await rig.call("accept", to=rig.peer, paths=[path])
    resource.prlimit(rig.pid, resource.RLIMIT_FSIZE, limits)
    assert not staged_files(rig)
    video, _ = await asyncio.gather(
        rig.call("accept", to=rig.peer, body="video", paths=[path]),
        rig.call("accept", to=rig.peer, body="text"),
    )
    await rig.expect_view(
        lambda view: [message["body"] for message in view["outbox"]], ["video", "text"]
    )
    with expect_error("outbox_full"):
        await rig.call("accept", to=rig.peer, paths=[path] * 2)
    [copy] = staged_files(rig)
    copy.with_name("interrupted").touch()
    await rig.reopen(offline=True)
    assert staged_files(rig) == [copy]
    assert (await rig.call("discard", **video))["done"]
    assert not staged_files(rig)
    await rig.call("accept", to=rig.peer, paths=[create_file(rig, 1)])
    await rig.call("logout")
    assert not staged_files(rig)


async def case_expired_upload(rig: Rig) -> None:
    """A retry uploads again what the server has deleted. Its URL then needs no token."""
    conversation, path = await rig.begin(nodes=rig.cluster.addresses), create_file(rig, 50_000)
    await rig.act(rig.peer, "set_relation", user=rig.user, blocked=True)
    entry = await rig.call(
        "accept", to=rig.peer, paths=[path], thumbnail=create_file(rig, 9, "small")
    )
    await rig.expect_view(errors, ["blocked"])
    for file in rig.backend.request("GET", f"/v1/files?user={rig.user}")["files"]:
        request(
            rig.cluster.addresses[0], "DELETE", f"/v1/uploads/{file['file']['id']}", token=rig.token
        )
    await rig.act(rig.peer, "set_relation", user=rig.user, blocked=False)
    await rig.call("retry", **entry)
    [file] = (await rig.history(conversation))[1]["files"]
    assert (file["name"], file["thumbnail"]) == ("照片.jpg", True)
    url = urlsplit(
        (await rig.call("file_url", file=file["id"], conversation=conversation, seq=2))["url"]
    )
    assert (
        request(url.netloc, "GET", f"{url.path}?{url.query}")[1]
        == rig.store.with_name(file["name"]).read_bytes()
    )
    with expect_error("not_found"):
        await rig.call("file_url", file=file["id"], conversation=conversation, seq=1)
    await rig.until(lambda: not staged_files(rig))


async def case_discard_during_upload(rig: Rig) -> None:
    """Discarding a message during its upload unblocks the next message."""
    wire = rig.use_tcp_proxy()
    await rig.begin()
    wire.bytes_per_s, wire.attempts = 100_000, []
    entry = await rig.call("accept", to=rig.peer, paths=[create_file(rig, 30_000_000)])
    await rig.call("accept", to=rig.peer, body="next")
    await rig.until(lambda: wire.attempts)
    assert (await rig.call("discard", **entry))["done"]
    await rig.expect_view(bodies, ["first", "next"])


async def case_failed_change(rig: Rig) -> None:
    """A failed change is undone. Its error goes to the caller, or else stays in the outbox."""
    ref = {"conversation": await rig.begin(), "seq": 1}
    await rig.act(rig.peer, "set_relation", user=rig.user, blocked=True)
    with expect_error("blocked"):
        await rig.call("edit", **ref, body="refused")
    await rig.expect_view(lambda view: (bodies(view), errors(view)), (["first"], []))
    await rig.reopen(offline=True)
    edit = asyncio.create_task(rig.call("edit", **ref, body="offline"))
    await rig.expect_view(lambda view: view["conversations"][0]["last"]["body"], "offline")
    await rig.reopen()
    with expect_error("closed"):
        await edit
    await rig.expect_view(lambda view: (bodies(view), errors(view)), (["first"], ["blocked"]))
    await rig.act(rig.peer, "set_relation", user=rig.user, blocked=False)
    await rig.call("retry", client_id=(await rig.call("view"))["outbox"][0]["client_id"])
    await rig.expect_view(lambda view: (bodies(view), errors(view)), (["offline"], []))


async def case_repeated_leave(rig: Rig) -> None:
    """A retried `leave` succeeds when the first attempt's response was lost."""
    await rig.open()
    group = await rig.call("create", members=[rig.peer])
    await rig.call("sync")
    connects = rig.requests["connect"]
    rig.rewrite = lambda frame: [frame] if rig.requests["connect"] > connects else []
    await rig.call("leave", **group)
    await rig.expect_view(itemgetter("conversations", "outbox"), ([], []))


async def case_killed_download(rig: Rig) -> None:
    """A download resumes after a kill and a network change, and leaves no partial file."""
    wire, target = rig.use_tcp_proxy(), rig.store.with_name("copy")
    await rig.open()
    sent = await rig.call("send", to=rig.peer, paths=[create_file(rig, 3_000_000, "video")])
    [file] = (await rig.history(sent["conversation"]))[0]["files"]

    async def download_until(size: int) -> asyncio.Task[Json]:
        wire.receive_limit = size + 200_000
        task = asyncio.create_task(rig.call("download", **sent, file=file["id"], path=str(target)))
        await rig.until(
            lambda: any(part.stat().st_size > size for part in target.parent.glob("*.part"))
        )
        return task

    first = await download_until(1_000_000)
    await rig.restart()
    await asyncio.gather(first, return_exceptions=True)
    wire.switch_network()
    await rig.open()
    second = await download_until(2_000_000)
    wire.switch_network()
    wire.receive_limit = 3_500_000
    await rig.call("foreground")
    # The stalled request would time out after 30 s.
    await asyncio.wait_for(second, 20)
    assert target.read_bytes() == target.with_name("video").read_bytes()
    assert not list(target.parent.glob("*.part"))


async def case_network_changes(rig: Rig) -> None:
    """Network changes are not mistaken for a slow link, which would raise timeouts to 400 s."""
    wire = rig.use_tcp_proxy()
    await rig.begin()
    await rig.call("close")
    await rig.fill(await rig.groups(1), 900, 1_000)
    wire.bytes_per_s = 30_000
    await rig.open()
    for _ in range(5):
        wire.received = 0
        await rig.until(lambda: wire.received > 20_000)
        wire.switch_network()
        await rig.call("foreground")


async def case_turns(rig: Rig) -> None:
    """A push handler in another process and the application never lock each other out."""
    wire = rig.use_tcp_proxy()
    await rig.begin()
    await rig.expect_view(bodies, ["first"])
    async with running_adapter(rig.adapter) as other:
        handler = Client(other, rig.backend, rig.cluster.addresses, rig.store)
        wire.offline()
        pending_send = asyncio.create_task(
            rig.call("send", to=rig.peer, body="second", paths=[create_file(rig, 9_000)])
        )
        await rig.expect_view(errors, [None])
        await rig.call("background")
        await handler.open(background=True)
        await handler.call("sync")
        await handler.reopen(offline=True, background=True)
        await handler.call("accept", to=rig.peer, body="third")
        blocked_sync = asyncio.create_task(handler.call("sync", timeout_ms=600_000))
        await handler.call("view")
        await rig.call("foreground")
        await rig.expect_view(
            lambda view: (bodies(view), errors(view)), (["first", "second"], [None])
        )
        assert (await pending_send)["seq"] == 2
        with expect_error("store_locked"):
            await blocked_sync
        wire.switch_network()
        await rig.call("foreground")
        await rig.expect_view(bodies, ["first", "second", "third"])
        await rig.call("logout")
        with expect_error("closed"):
            await handler.call("accept", to=rig.peer, body="too late")
    await rig.open(offline=True, user="next")
    assert not (await rig.call("view")).get("loss")


async def case_turns_in_a_race(rig: Rig) -> None:
    """Two clients in the background write to one store, and each message is sent once."""
    conversation = await rig.begin(background=True)
    texts = [str(n) for n in range(40)]

    async def write(client: Client, batch: list[str]) -> None:
        for text in batch:
            await client.call("accept", to=rig.peer, body=text)
            await asyncio.sleep(0.05)

    async with running_adapter(rig.adapter) as other:
        handler = Client(other, rig.backend, rig.nodes, rig.store)
        await handler.open(background=True)
        await asyncio.gather(write(rig, texts[::2]), write(handler, texts[1::2]))
    await rig.call("foreground")
    await rig.call("sync")
    await eventually(rig.compare)
    assert (
        sorted((message["body"] for message in (await rig.history(conversation))[1:]), key=int)
        == texts
    )


async def case_background_acknowledges_nothing(rig: Rig) -> None:
    """A background client sends no `ack`, even when more than a window of items arrives."""
    await rig.begin(background=True)
    groups = await rig.groups(1)
    for count in (700, 700, 1_500):
        await rig.fill(groups, count)
        await rig.call("sync")
    await rig.expect_view(lambda view: view["conversations"][0]["unread"], 2_900)
    await rig.reopen(background=True)
    assert not rig.requests["ack"]
    await rig.call("foreground")
    await rig.until(lambda: rig.backend.devices(rig.user)[0].cursor > 2_900)


async def case_login_after_logout(rig: Rig) -> None:
    """An offline logout ends its device, but not a new login with the same device ID."""
    rig.use_tcp_proxy()
    await rig.begin(device="old")
    for device in ("old", "new"):
        await rig.reopen(offline=True)
        assert not (await rig.call("logout"))["done"]
        await rig.open(device=device)
        await rig.call("set_push", token=device, service="fcm")
        await rig.reopen()
        await rig.call("sync")
        [known] = rig.backend.request("GET", f"/v1/users/{rig.user}/devices")["devices"]
        assert (known["id"], bool(known.get("push"))) == (device, True)
        assert not list(rig.store.parent.glob("roost-logouts/*"))
