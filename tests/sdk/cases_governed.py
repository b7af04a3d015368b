"""Cases for conversations that a backend governs, message versions and regenerated replies."""

from __future__ import annotations

from device import Json
from rig import Rig, errors, expect_error
from stored import bodies


def rows(view: Json) -> dict[str, Json]:
    """A view's conversations by ID."""
    return {row["id"]: row for row in view["conversations"]}


async def case_governed_pair(rig: Rig) -> None:
    """A pair's keyed conversation has its label and permissions, and is not the pair's own."""
    await rig.act(rig.peer, "set_profile", name="Seller")
    fields: Json = {"kind": "direct", "key": rig.user, "members": [rig.user, rig.peer]}
    fields |= {"terms": {"react": "backend"}, "labels": {rig.user: "buying"}}
    keyed = rig.backend.request("POST", "/v1/conversations", fields)["conversation"]
    await rig.open()
    await rig.call("sync")
    await rig.expect_view(lambda view: view["names"], {rig.peer: "Seller"})
    [row] = (await rig.call("view"))["conversations"]
    assert (row["with"], row["label"], row["terms"]["react"]) == (rig.peer, "buying", "backend")
    assert {"write", "react"} & set(row["may"]) == {"write"}

    await rig.reopen(offline=True)
    await rig.call("accept", to=rig.peer, body="private")
    await rig.call("accept", conversation=keyed, body="offer")
    await rig.expect_view(lambda view: rows(view)[keyed]["pending"], ["offer"])
    await rig.reopen()
    await rig.call("sync")
    own = (await rig.receive("hello"))["conversation"]
    await rig.act(rig.peer, "send", conversation=keyed, body="sold")
    await rig.expect_view(
        lambda view: {key: bodies({"conversations": [row]}) for key, row in rows(view).items()},
        {own: ["private", "hello"], keyed: ["offer", "sold"]},
    )
    assert await rig.call("unread", label="buying") == {"unread": 1}
    rig.backend.request("PATCH", f"/v1/conversations/{keyed}", {"labels": {rig.user: "done"}})
    await rig.expect_view(lambda view: rows(view)[keyed]["label"], "done")


async def case_governed_terms(rig: Rig) -> None:
    """An owner sets the later permissions. A message that waits can be discarded."""
    await rig.open()
    own = await rig.call("create", members=[rig.peer])
    await rig.call("set_terms", **own, slow_ms=5_000)
    await rig.expect_view(
        lambda view: [row["terms"] for row in view["conversations"]],
        [{"react": "admins", "slow_ms": 5_000}],
    )
    [slow] = await rig.groups(1)
    await rig.act(rig.peer, "change_conversation", conversation=slow, terms={"slow_ms": 3_600_000})
    await rig.call("send", conversation=slow, body="first", data={"roost.sources": "s" * 16_384})
    waiting = await rig.call("accept", conversation=slow, body="too soon")
    await rig.expect_view(lambda view: [one.get("limit") for one in view["outbox"]], ["slow_ms"])
    await rig.call("discard", client_id=waiting["client_id"])
    await rig.call("edit", conversation=slow, seq=1, body="edited")
    await rig.expect_view(lambda view: (bodies(view), errors(view)), (["edited"], []))


async def case_governed_badge(rig: Rig) -> None:
    """A send keeps the mark as unread, which the total counts unless it leaves out muted ones."""
    conversation = await rig.begin()
    await rig.act(rig.user, "arrange", conversation=conversation, unread=True)
    await rig.act(rig.user, "set_notifications", conversation=conversation, on=False)
    await rig.call("sync")
    await rig.call("send", conversation=conversation, body="second")
    await rig.expect_view(
        lambda view: [(row["tail"], row["read"], row["unread"]) for row in rows(view).values()],
        [(2, 1, 0)],
    )
    totals = [(await rig.call("unread", muted=muted))["unread"] for muted in (True, False)]
    assert totals == [1, 0], totals


async def case_governed_version(rig: Rig) -> None:
    """An edit depends on the version that its caller saw, or on this device's own later edit."""
    ref = {"conversation": await rig.begin(), "seq": 1}
    for text in ("second", "third"):
        await rig.call("edit", **ref, body=text, version=0)
    await rig.expect_view(bodies, ["third"])
    seen = (await rig.call("view"))["conversations"][0]["messages"][0]["version"]
    await rig.act(rig.user, "edit", **ref, data={"title": "A preview"})
    await rig.call("edit", **ref, body="fourth", version=seen)
    await rig.act(rig.user, "edit", **ref, body="elsewhere")
    await rig.expect_view(bodies, ["elsewhere"])
    with expect_error("already_exists"):
        await rig.call("edit", **ref, body="late", version=seen)
    await rig.expect_view(
        lambda view: (bodies(view), errors(view)), (["elsewhere"], ["already_exists"])
    )


async def case_governed_restart(rig: Rig) -> None:
    """A regenerated reply starts anew, and ignores a late piece of its earlier run."""
    ref = {"conversation": await rig.begin(), "seq": 2}
    await rig.receive("", streaming=True)
    await rig.act(rig.peer, "append", **ref, offset=0, body="Wrong")
    await rig.expect_view(bodies, ["first", "Wrong"])
    late = {"piece": {**ref, "offset": 0, "body": "Wrong, and longer"}}
    rig.rewrite = lambda frame: [late, frame] if "piece" in frame else [frame]
    restart = await rig.act(rig.peer, "edit", **ref, streaming=True)
    await rig.expect_view(bodies, ["first", ""])
    run = ref | {"edited_at_ms": restart["at_ms"]}
    await rig.act(rig.peer, "append", **run, offset=0, body="Ri")
    await rig.expect_view(bodies, ["first", "Ri"])
    await rig.act(rig.peer, "edit", **ref, data={"roost.status": "Searching"})
    await rig.act(rig.peer, "append", **run, offset=2, body="ght")
    await rig.expect_view(bodies, ["first", "Right"])
    await rig.act(rig.peer, "edit", **ref, body="Right")
    await rig.act(rig.peer, "edit", **ref, streaming=True)
    await rig.expect_view(bodies, ["first", ""])
    await rig.act(rig.peer, "edit", **ref, interrupted=True)
    await rig.expect_view(bodies, ["first", "Right"])
