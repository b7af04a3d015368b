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
    follower.spends_allowance()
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
    follower.says("还有吗", 1)
    follower.sees("六\n七\n八")
    follower.reaches(allowance=4, held=None, waiting=0)
    assert follower.state()["window_ends_at_ms"] / 1000 == pytest.approx(
        time.time() + 48 * 3600, abs=120
    )
    assert bridge.wechat.errors == []
    assert bridge.wechat.token_requests == 2, "one to check the credentials, and the leader's"


def test_the_case_of_a_media_type_does_not_matter(bridge: Bridge, follower: Follower) -> None:
    follower.says("你好")
    backend = bridge.cluster.backend
    backend.send("一", sender=bridge.shop, to=follower.user, content_type="TEXT/PLAIN")
    follower.sees("一")


def test_a_long_text_is_split_and_each_piece_counts(bridge: Bridge, follower: Follower) -> None:
    follower.says("讲个故事")
    pieces = ["a" * 2048, "汉" * 682, "字" * 682, "😀" * 512, "文" * 682, "完" * 682, "了"]
    follower.reply("".join(pieces))
    follower.sees(*pieces[:5])
    follower.reaches(held="allowance_spent", waiting=1)
    follower.says("然后呢")
    follower.sees(*pieces[5:])
    assert bridge.wechat.errors == []


@pytest.mark.nightly
def test_an_event_allows_three_replies_in_a_minute(bridge: Bridge, follower: Follower) -> None:
    for name in ("subscribe", "SCAN", "CLICK"):
        follower.event(name, EventKey="7")
        for text in "123":
            follower.reply(text)
            follower.sees(text)
        follower.reaches(held="allowance_spent")
    follower.event("VIEW", EventKey="https://shop.example/")
    assert follower.state()["allowance"] == 0

    follower.event("CLICK", EventKey="7")
    time.sleep(follower.state()["window_ends_at_ms"] / 1000 - time.time() + 0.1)
    follower.reply("late")
    follower.reaches(held="window_closed", waiting=1)
    follower.says("在吗")
    follower.sees("late")
    assert bridge.wechat.errors == []


@pytest.mark.nightly
def test_a_reply_before_the_first_message_waits_for_it(follower: Follower) -> None:
    follower.reply("欢迎")
    follower.event("subscribe")
    follower.sees("欢迎")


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
def test_what_wechat_refuses_waits_for_the_follower(
    bridge: Bridge, follower: Follower, code: int, held: str
) -> None:
    follower.says("你好")
    follower.phone.script.append(code)
    follower.reply("一")
    follower.reaches(held=held, allowance=0, waiting=1)
    follower.reply("二")
    follower.says("在吗")
    follower.sees("一\n二")
    assert bridge.wechat.errors == [code]


def test_what_is_recalled_expired_or_hidden_while_it_waits_is_not_sent(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    backend = cluster.backend
    follower.spends_allowance()
    hidden = follower.reply("hidden")
    backend.act(follower.user, "arrange", conversation=hidden.conversation, cleared_to=hidden.seq)
    expiring = backend.send("expired", sender=bridge.shop, to=follower.user, ttl_ms=300)
    follower.reply("kept")
    recalled, edited = follower.reply("recalled"), follower.reply("draft")
    backend.recall(recalled.conversation, recalled.seq)
    backend.edit_message(edited.conversation, edited.seq, body="edited")
    time.sleep(max(0, expiring.at_ms / 1000 + 0.4 - time.time()))
    follower.says("在吗")
    follower.sees("kept\nedited")


@pytest.mark.nightly
def test_what_is_sent_of_which_messages(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    backend, ann, user = cluster.backend, unique("ann"), follower.user
    backend.act(ann, "set_profile", name="Ann")
    lunch, quiet, left = (
        backend.create_conversation([ann, user], name=name) for name in ("Lunch", "Quiet", "Left")
    )
    backend.act(user, "set_notifications", conversation=quiet, on=False)
    follower.spends_allowance()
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
    follower.says("在吗")
    follower.reads("[Lunch] Ann: noodles?", "Ann: hi", 'ab\\u4e00"')
    assert bridge.wechat.errors == []


@pytest.mark.nightly
def test_a_streamed_reply_is_sent_when_it_ends(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    def begin() -> tuple[str, int]:
        start = {"to": follower.user, "body": "让我", "client_id": unique("c"), "streaming": True}
        sent = cluster.backend.act(bridge.shop, "send", **start)
        return sent["conversation"], sent["seq"]

    follower.says("你好")
    message = begin()
    cluster.backend.edit_message(*message, data={"step": "1"})
    time.sleep(0.5)
    cluster.backend.edit_message(*message, body="让我想想")
    follower.sees("让我想想")
    cluster.backend.edit_message(*message, body="an edit is not sent")
    follower.reply("一")
    follower.sees("一")
    follower.reaches(waiting=0)

    follower.spends_allowance()
    message = begin()
    cluster.backend.edit_message(*message, body="让我再想想")
    cluster.backend.edit_message(*message, body="想好了")
    follower.reply("二")
    follower.says("在吗")
    follower.sees("想好了\n二")


def test_pictures_are_uploaded_and_other_files_named(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    def send(text: str | None, *files: tuple[str, bytes]) -> None:
        uploads = [
            cluster.backend.upload(data, name=name, user=bridge.shop) for name, data in files
        ]
        cluster.backend.send(text, sender=bridge.shop, to=follower.user, files=uploads)

    pictures = [(f"图.{kind}", start + os.urandom(40_000)) for kind, start in PICTURES.items()]
    follower.says("有图吗")
    send("看", *pictures, ("价格.pdf", b"%PDF-1.7"))
    follower.sees("看\n[价格.pdf]", *(data for _, data in pictures))
    assert bridge.wechat.errors == []
    send(None, ("broken.png", b"not a picture"))
    follower.sees("[broken.png]")


@pytest.mark.nightly
def test_a_picture_has_at_most_ten_mebibytes(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    follower.says("有图吗")
    largest = PICTURES["png"].ljust(10 << 20, b".")
    for data in (largest, largest + b"."):
        file = cluster.backend.upload(data, name="large.png", user=bridge.shop)
        cluster.backend.send(sender=bridge.shop, to=follower.user, files=[file])
    follower.sees(largest, "[large.png]")


@pytest.mark.nightly
def test_a_refused_text_takes_no_other_with_it(bridge: Bridge, follower: Follower) -> None:
    follower.spends_allowance()
    for text in ("一", "<risky>", "二", "三"):
        follower.reply(text)
    follower.says("在吗")
    follower.reads("一", "二", "三")
    status = bridge.status()
    assert (status["dropped"], "87014" in status["last_error"]) == (1, True)


@pytest.mark.nightly
def test_failures_are_retried_and_delay_no_other_follower(
    bridge: Bridge, follower: Follower
) -> None:
    hanging, other = Follower(bridge), Follower(bridge)
    follower.phone.script.extend([-1, Response(502, b"<html>")])
    hanging.phone.gate.is_shut = True
    for it in (hanging, follower, other):
        it.says("你好")
        it.reply("一")
    hanging.sees("一")
    other.sees("一")
    assert hanging.state()["waiting"] == 1
    hanging.phone.gate.is_shut = False
    follower.reply("二")
    follower.reads("一", "二")

    asked = bridge.wechat.token_requests
    bridge.wechat.expire_token()
    other.reply("二")
    other.sees("二")
    assert (bridge.wechat.errors, bridge.wechat.token_requests) == ([-1, 42001], asked + 1)


@pytest.mark.nightly
@pytest.mark.parametrize("code", [48001, 40164, 40001, 40243])
def test_a_rejected_account_is_reported_and_loses_nothing(
    cluster: Cluster, bridge: Bridge, follower: Follower, code: int
) -> None:
    bridge.wechat.failure = code
    follower.says("你好")
    follower.reply("一")
    until("it is rejected", lambda: bridge.status()["credentials_rejected"])
    assert str(code) in cluster.command("wechat", "status")
    assert f"`{bridge.name}` are rejected" in cluster.attempt("status").stderr
    assert cluster.metric("wechat_credentials_rejected", name=bridge.name) == 1
    bridge.wechat.failure = 0
    follower.sees("一")
    until("it is accepted", lambda: not bridge.status()["credentials_rejected"])


@pytest.mark.nightly
def test_a_new_leader_repeats_only_the_reply_that_was_under_way(
    cluster: Cluster, follower: Follower
) -> None:
    follower.says("你好")
    follower.reply("一")
    follower.sees("一")
    follower.phone.gate.is_shut = True
    follower.reply("二")
    follower.sees("二")
    cluster.kill(cluster.leader())
    follower.phone.gate.is_shut = False
    follower.reply("三")
    follower.reads("二", "三")


@pytest.mark.nightly
def test_a_restart_keeps_windows_and_what_waits(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    other = Follower(bridge)
    callback = other.says("你好")
    follower.spends_allowance()
    follower.reply("六")
    cluster.restart()
    other.deliver(callback)
    other.reply("一")
    other.sees("一")
    follower.reaches(held="allowance_spent", waiting=1)
    follower.says("在吗")
    follower.sees("六")
    assert (len(bridge.texts()), bridge.wechat.errors) == (3, [])


@pytest.mark.nightly
def test_a_restore_pauses_the_replies(
    cluster: Cluster, bridge: Bridge, follower: Follower, tmp_path: Path
) -> None:
    follower.spends_allowance()
    follower.reply("六")
    callback = Follower(bridge).says("你好")
    cluster.command("backup", tmp_path)
    cluster.command("wechat", "remove", bridge.name)
    with cluster.restored(tmp_path, bridge):
        assert "paused" in bridge.cluster.command("wechat", "status")
        follower.deliver(callback)
        follower.says("在吗")
        assert [text for _, text in bridge.texts()] == ["你好", "你好", "在吗"]
        time.sleep(1.5)
        assert (follower.phone.shown, follower.state()["waiting"]) == ([], 1)
        bridge.cluster.command("wechat", "resume", bridge.name)
        follower.sees("六")


def test_only_the_accounts_user_writes_markup(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    backend, ann, link = cluster.backend, unique("ann"), '<a href="x">'
    backend.act(ann, "set_profile", name=link)
    group = backend.create_conversation([ann, follower.user], name=link)
    follower.says("你好")
    file = backend.upload(b"1", name=link, user=ann)
    backend.send(link, sender=ann, conversation=group, files=[file])
    follower.sees(f"[{link}] {link}: {link}\n[{link}]".replace("<", "＜"))
    follower.reply(link)
    follower.sees(link)
    assert bridge.wechat.errors == []


@pytest.mark.nightly
def test_an_unknown_error_holds_a_reply_once_and_then_drops_it(
    bridge: Bridge, follower: Follower
) -> None:
    follower.says("你好")
    follower.phone.script.extend([99999] * 12)
    follower.reply("一")
    follower.reaches(held="unreachable", waiting=1)
    assert len(bridge.wechat.errors) == 6
    follower.says("在吗")
    follower.reaches(held=None, waiting=0)
    follower.reply("二")
    follower.sees("二")


@pytest.mark.nightly
def test_a_picture_that_cannot_be_uploaded_is_named(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    async def refuse(request: Request) -> Response:
        return Response(502) if "upload" in request.path else await bridge.wechat.handle(request)

    bridge.wechat.intercept = refuse
    follower.says("有图吗")
    file = cluster.backend.upload(PICTURES["png"], name="a.png", user=bridge.shop)
    cluster.backend.send(sender=bridge.shop, to=follower.user, files=[file])
    follower.reply("一")
    follower.sees("[a.png]", "一")
