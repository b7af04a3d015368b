"""Tests replies to WeChat followers: content, reply quotas, and WeChat or node failures."""

from __future__ import annotations

import os
import time
from pathlib import Path

import pytest
from launcher import until

from loopback import Request, Response
from nodes import Cluster, unique
from wechat import PICTURES, Bridge, Follower


def test_replies_past_the_allowance_wait_and_are_joined(bridge: Bridge, follower: Follower) -> None:
    follower.exhaust_allowance()
    for text in ("六", "七", "八"):
        follower.reply(text)
    assert follower.state() == {
        "openid": follower.openid,
        "user": follower.user,
        "device": follower.user,
        "bound": False,
        "allowance": 0,
        "window_ends_at_ms": None,
        "held": "allowance_spent",
        "waiting": 3,
    }
    follower.send_text("还有吗", 1)
    follower.expect_replies("六\n七\n八")
    follower.expect_status(allowance=4, held=None, waiting=0)
    assert follower.state()["window_ends_at_ms"] / 1000 == pytest.approx(
        time.time() + 48 * 3600, abs=120
    )
    assert bridge.wechat.errors == []
    assert bridge.wechat.token_requests == 2, "one to check the credentials, and the leader's"


def test_the_case_of_a_media_type_does_not_matter(bridge: Bridge, follower: Follower) -> None:
    follower.send_text("你好")
    backend = bridge.cluster.backend
    backend.send("一", sender=bridge.shop, to=follower.user, content_type="TEXT/PLAIN")
    follower.expect_replies("一")


def test_a_long_text_is_split_and_each_piece_counts(bridge: Bridge, follower: Follower) -> None:
    follower.send_text("讲个故事")
    chunks = ["a" * 2048, "汉" * 682, "字" * 682, "😀" * 512, "文" * 682, "完" * 682, "了"]
    follower.reply("".join(chunks))
    follower.expect_replies(*chunks[:5])
    follower.expect_status(held="allowance_spent", waiting=1)
    follower.send_text("然后呢")
    follower.expect_replies(*chunks[5:])
    assert bridge.wechat.errors == []


@pytest.mark.nightly
def test_an_event_allows_three_replies_in_a_minute(bridge: Bridge, follower: Follower) -> None:
    for name in ("subscribe", "SCAN", "CLICK"):
        follower.event(name, EventKey="7")
        for text in "123":
            follower.reply(text)
            follower.expect_replies(text)
        follower.expect_status(held="allowance_spent")
    follower.event("VIEW", EventKey="https://shop.example/")
    assert follower.state()["allowance"] == 0

    follower.event("CLICK", EventKey="7")
    time.sleep(follower.state()["window_ends_at_ms"] / 1000 - time.time() + 0.1)
    follower.reply("late")
    follower.expect_status(held="window_closed", waiting=1)
    follower.send_text("在吗")
    follower.expect_replies("late")
    assert bridge.wechat.errors == []


@pytest.mark.nightly
def test_a_reply_before_the_first_message_waits_for_it(follower: Follower) -> None:
    follower.reply("欢迎")
    follower.event("subscribe")
    follower.expect_replies("欢迎")


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("code", "held"),
    [
        (45015, "window_closed"),
        (45047, "allowance_spent"),
        (48002, "unreachable"),
        (43019, "unreachable"),
    ],
)
def test_a_rejected_reply_is_held_until_the_follower_writes(
    bridge: Bridge, follower: Follower, code: int, held: str
) -> None:
    follower.send_text("你好")
    follower.phone.script.append(code)
    follower.reply("一")
    follower.expect_status(held=held, allowance=0, waiting=1)
    follower.reply("二")
    follower.send_text("在吗")
    follower.expect_replies("一\n二")
    assert bridge.wechat.errors == [code]


def test_what_is_recalled_expired_or_hidden_while_it_waits_is_not_sent(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    backend = cluster.backend
    follower.exhaust_allowance()
    hidden = follower.reply("hidden")
    backend.act(follower.user, "arrange", conversation=hidden.conversation, cleared_to=hidden.seq)
    expiring = backend.send("expired", sender=bridge.shop, to=follower.user, ttl_ms=300)
    follower.reply("kept")
    recalled, edited = follower.reply("recalled"), follower.reply("draft")
    backend.recall(recalled.conversation, recalled.seq)
    backend.edit_message(edited.conversation, edited.seq, body="edited")
    time.sleep(max(0, expiring.at_ms / 1000 + 0.4 - time.time()))
    follower.send_text("在吗")
    follower.expect_replies("kept\nedited")


@pytest.mark.nightly
def test_message_filtering_and_formatting(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    backend, ann, user = cluster.backend, unique("ann"), follower.user
    backend.act(ann, "set_profile", name="Ann")
    lunch, quiet, left = (
        backend.create_conversation([ann, user], name=name) for name in ("Lunch", "Quiet", "Left")
    )
    backend.act(user, "set_notifications", conversation=quiet, on=False)
    follower.exhaust_allowance()
    backend.send("own", sender=user, to=bridge.shop)
    backend.send("silent", sender=bridge.shop, to=user, silent=True)
    backend.send("off", sender=ann, conversation=quiet)
    backend.send("left", sender=ann, conversation=left)
    backend.remove_member(left, user)
    backend.send("{}", sender=bridge.shop, to=user, content_type="application/json")
    backend.send(b"\xff\xfe", sender=bridge.shop, to=user)
    backend.send("noodles?", sender=ann, conversation=lunch)
    backend.send("hi", sender=ann, to=user)
    follower.reply('a\x07b\\u4e00"')
    follower.send_text("在吗")
    follower.expect_lines("[Lunch] Ann: noodles?", "Ann: hi", 'ab\\u4e00"')
    assert bridge.wechat.errors == []


@pytest.mark.nightly
def test_a_streamed_reply_is_sent_when_it_ends(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    def begin() -> tuple[str, int]:
        sent = cluster.backend.act(
            bridge.shop, "send", to=follower.user, body="让我", streaming=True
        )
        return sent["conversation"], sent["seq"]

    follower.send_text("你好")
    message = begin()
    cluster.backend.edit_message(*message, data={"step": "1"})
    time.sleep(0.5)
    cluster.backend.edit_message(*message, body="让我想想")
    follower.expect_replies("让我想想")
    cluster.backend.edit_message(*message, body="an edit is not sent")
    follower.reply("一")
    follower.expect_replies("一")
    follower.expect_status(waiting=0)

    follower.exhaust_allowance()
    message = begin()
    cluster.backend.edit_message(*message, body="让我再想想")
    cluster.backend.edit_message(*message, body="想好了")
    follower.reply("二")
    follower.send_text("在吗")
    follower.expect_replies("想好了\n二")


def test_pictures_are_uploaded_and_other_files_named(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    def send(text: str | None, *files: tuple[str, bytes]) -> None:
        uploads = [
            cluster.backend.upload(data, name=name, user=bridge.shop) for name, data in files
        ]
        cluster.backend.send(text, sender=bridge.shop, to=follower.user, files=uploads)

    pictures = [(f"图.{kind}", start + os.urandom(40_000)) for kind, start in PICTURES.items()]
    follower.send_text("有图吗")
    send("看", *pictures, ("价格.pdf", b"%PDF-1.7"))
    follower.expect_replies("看\n[价格.pdf]", *(data for _, data in pictures))
    assert bridge.wechat.errors == []
    send(None, ("broken.png", b"not a picture"))
    follower.expect_replies("[broken.png]")


@pytest.mark.nightly
def test_a_picture_has_at_most_ten_mebibytes(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    follower.send_text("有图吗")
    largest = PICTURES["png"].ljust(10 << 20, b".")
    for data in (largest, largest + b"."):
        file = cluster.backend.upload(data, name="large.png", user=bridge.shop)
        cluster.backend.send(sender=bridge.shop, to=follower.user, files=[file])
    follower.expect_replies(largest, "[large.png]")


@pytest.mark.nightly
def test_a_rejected_text_does_not_drop_other_replies(bridge: Bridge, follower: Follower) -> None:
    follower.exhaust_allowance()
    for text in ("一", "<risky>", "二", "三"):
        follower.reply(text)
    follower.send_text("在吗")
    follower.expect_lines("一", "二", "三")
    status = bridge.status()
    assert (status["dropped"], "87014" in status["last_error"]) == (1, True)


@pytest.mark.nightly
def test_failures_are_retried_and_delay_no_other_follower(
    bridge: Bridge, follower: Follower
) -> None:
    hanging, other = Follower(bridge), Follower(bridge)
    follower.phone.script.extend([-1, Response(502, b"<html>")])
    hanging.phone.gate.is_closed = True
    for it in (hanging, follower, other):
        it.send_text("你好")
        it.reply("一")
    hanging.expect_replies("一")
    other.expect_replies("一")
    assert hanging.state()["waiting"] == 1
    hanging.phone.gate.is_closed = False
    follower.reply("二")
    follower.expect_lines("一", "二")

    requests_before = bridge.wechat.token_requests
    bridge.wechat.expire_token()
    other.reply("二")
    other.expect_replies("二")
    assert (bridge.wechat.errors, bridge.wechat.token_requests) == (
        [-1, 42001],
        requests_before + 1,
    )


@pytest.mark.nightly
@pytest.mark.parametrize("code", [48001, 40164, 40001, 40243])
def test_a_rejected_account_is_reported_and_loses_nothing(
    cluster: Cluster, bridge: Bridge, follower: Follower, code: int
) -> None:
    bridge.wechat.failure = code
    follower.send_text("你好")
    follower.reply("一")
    until("it is rejected", lambda: bridge.status()["credentials_rejected"])
    assert str(code) in cluster.command("wechat", "status")
    assert f"`{bridge.name}` are rejected" in cluster.attempt("status").stderr
    assert cluster.metric("wechat_credentials_rejected", name=bridge.name) == 1
    bridge.wechat.failure = 0
    follower.expect_replies("一")
    until("it is accepted", lambda: not bridge.status()["credentials_rejected"])


@pytest.mark.nightly
def test_a_new_leader_resends_only_the_in_flight_reply(
    cluster: Cluster, follower: Follower
) -> None:
    follower.send_text("你好")
    follower.reply("一")
    follower.expect_replies("一")
    follower.phone.gate.is_closed = True
    follower.reply("二")
    follower.expect_replies("二")
    cluster.kill(cluster.leader())
    follower.phone.gate.is_closed = False
    follower.reply("三")
    follower.expect_lines("二", "三")


@pytest.mark.nightly
def test_a_restart_keeps_windows_and_held_replies(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    other = Follower(bridge)
    callback = other.send_text("你好")
    follower.exhaust_allowance()
    follower.reply("六")
    cluster.restart()
    other.deliver(callback)
    other.reply("一")
    other.expect_replies("一")
    follower.expect_status(held="allowance_spent", waiting=1)
    follower.send_text("在吗")
    follower.expect_replies("六")
    assert (len(bridge.texts()), bridge.wechat.errors) == (3, [])


@pytest.mark.nightly
def test_a_restore_pauses_the_replies(
    cluster: Cluster, bridge: Bridge, follower: Follower, tmp_path: Path
) -> None:
    follower.exhaust_allowance()
    follower.reply("六")
    callback = Follower(bridge).send_text("你好")
    cluster.command("backup", tmp_path)
    cluster.command("wechat", "remove", bridge.name)
    with cluster.restored(tmp_path, bridge):
        assert "paused" in bridge.cluster.command("wechat", "status")
        follower.deliver(callback)
        follower.send_text("在吗")
        assert [text for _, text in bridge.texts()] == ["你好", "你好", "在吗"]
        time.sleep(1.5)
        assert (follower.phone.shown, follower.state()["waiting"]) == ([], 1)
        bridge.cluster.command("wechat", "resume", bridge.name)
        follower.expect_replies("六")


def test_only_the_accounts_user_writes_markup(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    backend, ann, link = cluster.backend, unique("ann"), '<a href="x">'
    backend.act(ann, "set_profile", name=link)
    group = backend.create_conversation([ann, follower.user], name=link)
    follower.send_text("你好")
    file = backend.upload(b"1", name=link, user=ann)
    backend.send(link, sender=ann, conversation=group, files=[file])
    follower.expect_replies(f"[{link}] {link}: {link}\n[{link}]".replace("<", "＜"))
    follower.reply(link)
    follower.expect_replies(link)
    assert bridge.wechat.errors == []


@pytest.mark.nightly
def test_an_unknown_error_holds_a_reply_once_and_then_drops_it(
    bridge: Bridge, follower: Follower
) -> None:
    follower.send_text("你好")
    follower.phone.script.extend([99999] * 12)
    follower.reply("一")
    follower.expect_status(held="unreachable", waiting=1)
    assert len(bridge.wechat.errors) == 6
    follower.send_text("在吗")
    follower.expect_status(held=None, waiting=0)
    follower.reply("二")
    follower.expect_replies("二")


@pytest.mark.nightly
def test_a_picture_that_cannot_be_uploaded_is_named(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    async def refuse(request: Request) -> Response:
        return Response(502) if "upload" in request.path else await bridge.wechat.handle(request)

    bridge.wechat.intercept = refuse
    follower.send_text("有图吗")
    file = cluster.backend.upload(PICTURES["png"], name="a.png", user=bridge.shop)
    cluster.backend.send(sender=bridge.shop, to=follower.user, files=[file])
    follower.reply("一")
    follower.expect_replies("[a.png]", "一")
