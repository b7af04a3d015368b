"""Cases for the Swift SDK alone. One with the name of a shared case replaces it."""

from __future__ import annotations

import asyncio
import hashlib
import resource
import shutil
from contextlib import closing
from operator import itemgetter
from pathlib import Path

from cases_cache import expect_timeline
from cases_examples import output
from cases_phone import create_file
from cluster import eventually
from front import Front
from rig import Rig, errors, expect_error
from run import HERE, SDK
from stored import Client, bodies, running_adapter


def locks(rig: Rig) -> list[str]:
    """The file locks of the adapter's process, including SQLite's."""
    return [line for line in Path("/proc/locks").read_text().splitlines() if f" {rig.pid} " in line]


async def case_readme(rig: Rig) -> None:
    """Runs the README's first example."""
    folder = SDK / "swift"
    source = (folder / "Examples/Hello/main.swift").read_text()
    assert (folder / "README.md").read_text().split("```")[1] == f"swift\n{source}"
    hello = [str(folder / "toolchain"), "launch", str(SDK.parent / ".build/current/Hello")]
    token = rig.cluster.token_of("ann")()
    assert "bob: hello\n" in output(rig, *hello, rig.cluster.addresses[0], token)


async def case_tour(rig: Rig) -> None:
    """The typed methods, the JSON parser and cancellation."""
    tokens = {user: rig.cluster.token_of(user)() for user in ("sam", "sue")}
    await rig.call("tour", nodes=rig.cluster.addresses, tokens=tokens, folder=str(rig.store.parent))
    assert "00abff" in str(rig.backend.request("GET", "/v1/users/sam/devices"))
    reports = rig.backend.request("GET", "/v1/reports")["reports"]
    assert [report["user"] for report in reports if report["reporter"] == "sue"] == ["sam"] * 2


async def case_url_session(rig: Rig) -> None:
    """The shipped socket, with the short messages that Linux's implementation can carry."""
    await rig.begin(url_session=True, nodes=rig.cluster.addresses)
    await rig.receive("你好")
    await rig.expect_view(bodies, ["first", "你好"])


async def case_golden_store(rig: Rig) -> None:
    """A store of version 1 opens whole, offline and in another folder. Never write it again."""
    shutil.copytree(HERE / "golden/swift-1", rig.store.parent, dirs_exist_ok=True)
    rig.store = rig.store.with_name("ann.store")
    await rig.open(offline=True, user="ann")
    view = await rig.call("view")
    [row], [copy] = view["conversations"], rig.store.parent.glob("*/*")
    assert (row["with"], row["tail"], row["read"]) == ("bob", 3, 3), row
    assert (view["names"], row["reads"]) == ({"bob": "Bob Lee"}, {"bob": 3}), view
    assert (bodies(view), row["pending"]) == (["edited", "你好 👋", "unread"], ["photo"]), view
    assert errors(view) == ["not_found", None, None], view
    assert (view["outbox"][1]["paths"], copy.read_text()) == ([str(copy)], "pixels"), view


async def case_no_lock_while_suspended(rig: Rig) -> None:
    """A background client holds file locks only while the system grants it time."""
    state = itemgetter("status", "activities")
    wire = rig.use_tcp_proxy()
    await rig.begin()
    await rig.expect_view(state, ("online", 0))
    assert locks(rig)
    await rig.call("background")
    await rig.expect_view(state, ("suspended", 0))
    assert not locks(rig)
    wire.offline()
    sync = asyncio.create_task(rig.call("sync", timeout_ms=600_000))
    await rig.call("accept", to=rig.peer, body="second")
    await rig.expect_view(state, ("connecting", 1))
    assert locks(rig)
    await rig.call("expire")
    assert not locks(rig)
    with expect_error("timeout"):
        await sync
    await rig.call("accept", to=rig.peer, body="third")
    await rig.expect_view(state, ("suspended", 0))
    assert not locks(rig)
    wire.switch_network()
    await rig.call("foreground")
    await rig.expect_view(bodies, ["first", "second", "third"])


async def case_suspended_on_full_disk(rig: Rig) -> None:
    """A failing store is released in time too, and its messages outlast another client's turn."""
    wire = rig.use_tcp_proxy()
    await rig.begin()
    wire.offline()
    hard = resource.prlimit(rig.pid, resource.RLIMIT_FSIZE)[1]
    resource.prlimit(rig.pid, resource.RLIMIT_FSIZE, (1, hard))
    accepted = asyncio.create_task(rig.call("accept", to=rig.peer, body="third"))
    await rig.expect_view(lambda view: [entry["durable"] for entry in view["outbox"]], [False])
    await rig.call("background")
    assert locks(rig)
    await rig.call("expire")
    assert not locks(rig)
    resource.prlimit(rig.pid, resource.RLIMIT_FSIZE, (hard, hard))
    async with running_adapter(rig.adapter) as host:
        other = Client(host, rig.backend, rig.nodes, rig.store)
        await other.open(offline=True)
        await other.call("accept", to=rig.peer, body="second")
    assert not accepted.done()
    await rig.call("foreground")
    await accepted
    await rig.restart()
    await rig.open(nodes=rig.cluster.addresses)
    await rig.expect_view(bodies, ["first", "second", "third"])


async def case_media_of_search_hit(rig: Rig) -> None:
    """The file of a message that is only in a timeline is cached, and leaves with its recall."""
    await rig.open(nodes=rig.cluster.addresses)
    [group] = await rig.groups(1)
    path = rig.store.with_name("photo.jpg")
    path.write_bytes(b"pixels")
    sent = await rig.call("send", conversation=group, paths=[str(path)])
    await rig.fill([group], 100)
    rig.store = rig.store.with_suffix(".new-device")
    await rig.open(nodes=rig.cluster.addresses)
    await rig.call("sync")
    with expect_error("not_found"):
        await rig.call("media", **sent)
    await expect_timeline(rig, "hit", range(1, 26), conversation=group, around=1)
    cached = await rig.call("media", **sent)
    assert cached["sha256"] == hashlib.sha256(b"pixels").hexdigest()
    await rig.act(rig.user, "recall", **sent)
    await rig.until(lambda: not Path(cached["path"]).exists())


async def case_http_retry_after(rig: Rig) -> None:
    """An upload waits as long as a proxy's `Retry-After` says."""
    with closing(Front(rig.cluster.addresses[0])) as front:
        await front.start(0)
        await rig.begin(nodes=front.addresses)
        front.retry_after_s = 1
        await rig.call("accept", to=rig.peer, body="photo", paths=[create_file(rig, 1_000)])
        await rig.until(lambda: len(front.refused_at) >= 2)
        assert front.refused_at[1] - front.refused_at[0] > 0.9
        front.retry_after_s = 0
        await rig.expect_view(bodies, ["first", "photo"])


async def case_stalled_background(rig: Rig) -> None:
    """An offline background client releases its locks by itself, and keeps the message."""
    await rig.open(offline=True, background=True)
    await rig.call("accept", to=rig.peer, body="waiting")
    assert locks(rig)
    await rig.expect_view(lambda view: (view["status"], errors(view)), ("suspended", [None]))
    assert not locks(rig)


async def case_malformed_ids(rig: Rig) -> None:
    """Swift has no lone surrogates, but its `==` equates IDs that the server tells apart."""
    composed, decomposed = f"{rig.user}\u00e9", f"{rig.user}e\u0301"
    rig.user, rig.peer, rig.token = composed, decomposed, rig.cluster.token_of(composed)()
    conversation = await rig.begin()
    await rig.call("send", to=rig.user, body="note")
    await rig.call("sync")
    await rig.receive("unread")
    for user in (composed, decomposed):
        await rig.act(user, "react", conversation=conversation, seq=1, reaction=user)
    await eventually(rig.compare)
    with expect_error("bad_request"):
        await rig.call("read", conversation="x" * 65, seq=1)
    with expect_error("bad_request"):
        await rig.call("watch", users=[""])
    with expect_error("store_wrong_user"):
        await rig.reopen(user=decomposed)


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
    await expect_timeline(rig, "hit", range(25, 105), older=50)
    await rig.act(rig.peer, "recall", conversation=group, seq=104)
    await expect_timeline(rig, "hit", range(24, 104))
    await expect_timeline(rig, "hit", [*range(74, 104), *range(105, 155)], newer=50)
    for end in range(205, 400, 50):
        await expect_timeline(rig, "hit", range(end - 80, end), newer=50)
    assert not (await expect_timeline(rig, "hit", range(321, 401), newer=50))["has_newer"]
    await rig.fill([group], 20)
    await expect_timeline(rig, "hit", range(341, 421))
    await rig.reopen(offline=True)
    await expect_timeline(rig, "newest", range(400, 421), conversation=group, older=100)
    await expect_timeline(
        rig, "stored", range(405, 415), conversation=group, around=410, max_length=10
    )
    await rig.reopen()
    await expect_timeline(rig, "first", range(1, 26), conversation=group, around=1)
    await eventually(rig.compare)


async def case_slow_listener(rig: Rig) -> None:
    """A slow listener gets every item: its backlog stays on the server while the list updates."""
    groups = await rig.groups(1)
    await rig.open()
    await rig.call("sync")
    await rig.call("take_events", count=0)
    for total in range(500, 5_001, 500):
        await rig.fill(groups, 500)
        await rig.expect_view(lambda view: view["conversations"][0]["unread"], total)
    assert rig.backend.devices(rig.user)[0].cursor < 3_000
    assert (await rig.call("take_events", count=5_000))["seqs"] == [*range(1, 5_001)]
