"""Cases about `receive`, the mark of cached rows, and the limits of the store and the media."""

from __future__ import annotations

import asyncio
import resource
from collections.abc import Callable
from operator import itemgetter
from pathlib import Path

from cases_phone import create_file
from cases_store import reuse_name
from device import Json
from rig import Rig, errors, expect_error
from stored import bodies

Rewrite = Callable[[Json], list[Json]]


async def case_receive(rig: Rig) -> None:
    """A handler stores new messages for offline use, and leaves all else to the application."""
    with expect_error("signed_out"):
        await rig.handle_push()
    assert not list(rig.store.parent.iterdir())
    await rig.begin()
    with expect_error("store_locked"):
        await rig.handle_push()
    await rig.reopen(offline=True)
    video = await rig.call("accept", to=rig.peer, paths=[create_file(rig, 1_000_000)])
    await rig.call("close")
    rig.requests.clear()
    for text in ("second", "third"):
        await rig.receive(text)
        assert await rig.handle_push() == [text]
    assert await rig.handle_push() == []
    assert rig.requests.keys() == {"id", "connect", "pull"}, rig.requests
    await rig.open(offline=True)
    view = await rig.call("view")
    assert (bodies(view), errors(view)) == (["first", "second", "third"], [None]), view
    await rig.call("discard", **video)
    await rig.reopen(listen=True)
    await rig.receive("fourth")
    await rig.until(lambda: any(event.get("body") == "fourth" for event in rig.host.seen))
    assert [event["body"] for event in rig.host.seen] == ["second", "third", "fourth"]


async def case_receive_beside_app(rig: Rig) -> None:
    """A suspended client takes over what a handler has stored, without a network."""
    await rig.begin()
    await rig.call("background")
    await rig.expect_view(itemgetter("status"), "suspended")
    await rig.receive("second")
    assert await rig.handle_push() == ["second"]
    rig.rewrite = lambda _: []
    await rig.call("foreground")
    await rig.expect_view(bodies, ["first", "second"])


async def case_receive_limits(rig: Rig) -> None:
    """A handler gives up in time, and stores nothing of a long backlog or of another owner."""
    conversation = await rig.begin()
    await rig.call("close")
    answer, rig.rewrite = rig.rewrite, lambda _: []
    with expect_error("timeout"):
        await rig.handle_push(timeout_ms=300)
    rig.rewrite = answer
    await rig.fill([conversation], 250)
    assert [len(await rig.handle_push()) for _ in range(2)] == [200, 50]
    await rig.fill([conversation], 800)
    assert await rig.handle_push() == []
    await reuse_name(rig)
    await rig.receive("for the next owner")
    assert await rig.handle_push() == []
    await rig.open()
    await rig.expect_view(bodies, ["for the next owner"])


async def case_return_reads_nothing(rig: Rig) -> None:
    """Rows that were read after others' writes stay current, unless the node cannot vouch."""

    async def reads_on_return() -> int:
        rig.requests.clear()
        await rig.reopen()
        await rig.call("sync")
        return rig.requests["conversations"] + rig.requests["conversation"]

    def without_cache_valid(frame: Json) -> list[Json]:
        frame.get("ok", {}).pop("cache_valid", None)
        return [frame]

    [group] = await rig.groups(1)
    await rig.open()
    await rig.call("sync")
    for rewrite, expected in ((rig.rewrite, 0), (without_cache_valid, 1)):
        await rig.call("close")

        def write_before_row(frame: Json, rewrite: Rewrite = rewrite) -> list[Json]:
            if "items" in frame:
                rig.backend.act(rig.peer, "send", to=f"{rig.peer}-2", body="unrelated")
            return rewrite(frame)

        rig.rewrite = write_before_row
        await rig.act(rig.peer, "change_conversation", conversation=group, name=f"Name {expected}")
        await rig.open()
        await rig.call("sync")
        assert await reads_on_return() == expected, rig.requests


async def case_media_limit(rig: Rig) -> None:
    """The media cache drops the least recently used file, and all at a logout."""
    wire = rig.use_tcp_proxy()
    await rig.open(media_bytes=25_000)

    async def path_of(sent: Json) -> Path:
        return Path((await rig.call("media", **sent))["path"])

    async def send() -> Json:
        sent = await rig.call("send", to=rig.peer, paths=[create_file(rig, 10_000)])
        await rig.call("sync")
        return sent

    first, second = await send(), await send()
    paths = [await path_of(second)]
    # Some file systems record whole seconds.
    await asyncio.sleep(1.1)
    paths += [await path_of(first), await path_of(await send())]
    assert [path.exists() for path in paths] == [False, True, True]
    assert (await path_of(second)).exists()
    wire.offline()
    await rig.call("logout")
    assert not any(path.exists() for path in paths)


async def case_small_disk(rig: Rig) -> None:
    """With room for a part of the messages, the store evicts, and is durable again."""
    await rig.begin()
    groups = await rig.groups(1)
    hard = resource.prlimit(rig.pid, resource.RLIMIT_FSIZE)[1]
    resource.prlimit(rig.pid, resource.RLIMIT_FSIZE, (1_500_000, hard))
    for _ in range(10):
        await rig.fill(groups, 150, 2_000)
        await rig.call("sync")
    await rig.act(rig.peer, "send", conversation=groups[0], body="newest")
    await rig.call("sync")
    await rig.expect_view(itemgetter("durable"), expected=True)
    await rig.restart()
    await rig.open(offline=True)
    assert "newest" in bodies(await rig.call("view"))


async def case_store_opens_late(rig: Rig) -> None:
    """A client works without its store, and moves its outbox there once that opens."""
    obstacle = rig.store.parent / "folder"
    obstacle.touch()
    rig.store = obstacle / rig.store.name
    await rig.begin()
    await rig.expect_view(lambda view: (view["durable"], bodies(view)), (False, ["first"]))
    assert not rig.requests["ack"]
    rig.rewrite = lambda _: []
    accepted = asyncio.create_task(rig.call("accept", to=f"{rig.peer}-2", body="second"))
    await rig.expect_view(lambda view: [entry["durable"] for entry in view["outbox"]], [False])
    obstacle.unlink()
    obstacle.mkdir(exist_ok=True)
    await accepted
    await rig.restart()
    await rig.open(offline=True)
    await rig.expect_view(lambda view: [entry["body"] for entry in view["outbox"]], ["second"])
