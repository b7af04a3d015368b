"""Tests binding WeChat followers to users, unsubscribing, deletion and export."""

from __future__ import annotations

import json

import pytest
from launcher import until

from nodes import Cluster, unique
from roost_im import Client, MessageItem
from wechat import Bridge, Follower


def bind(follower: Follower) -> str:
    """Binds a follower to a new user."""
    user = unique("alice")
    bound = follower.bridge.cluster.backend.request("PUT", follower.path, {"user": user})
    assert (bound["user"], bound["device"], bound["bound"]) == (user, follower.user, True)
    return user


def devices(cluster: Cluster, user: str) -> dict[str, str]:
    return {device.id: device.kind for device in cluster.backend.devices(user)}


def delete(cluster: Cluster, user: str) -> None:
    cluster.backend.delete_user(user, keep_messages=False)
    until("the user is deleted", lambda: cluster.backend.deletion(user).done)


def test_a_bound_follower_is_one_of_a_users_devices(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    backend, alice = cluster.backend, unique("alice")
    backend.send("earlier", sender=bridge.shop, to=alice)
    follower.exhaust_allowance()
    follower.reply("waiting")
    retried = follower.deliver(follower.build_callback("event", Event="VIEW", EventKey="login"))
    cluster.command("wechat", "bind", bridge.name, follower.openid, alice)
    follower.deliver(retried, 1)
    follower.send_text("是我", 2)
    backend.send("for alice", sender=bridge.shop, to=alice)
    follower.expect_replies("for alice")
    assert [it.sender for it in bridge.inbox()] == [follower.user, follower.user, alice]

    with Client(cluster.addresses, token=backend.create_token(alice).token, device="app") as app:
        bodies: list[object] = []
        while "for alice" not in bodies:
            if isinstance(item := app.next(60), MessageItem):
                bodies.append(item.message.body)
    assert bodies == ["earlier", "是我", "for alice"]
    assert devices(cluster, alice) == {"app": "app", follower.user: "official_account"}
    assert devices(cluster, follower.user) == {}

    cluster.command("wechat", "unbind", bridge.name, follower.openid)
    backend.send("not for WeChat", sender=bridge.shop, to=alice)
    follower.send_text("又是我")
    follower.reply("for the follower")
    follower.expect_replies("for the follower")
    assert bridge.texts()[-1] == (follower.user, "又是我")
    assert devices(cluster, alice) == {"app": "app"}


@pytest.mark.nightly
def test_a_follower_is_bound_before_it_writes_and_bound_again(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    first = bind(follower)
    cluster.backend.send("一", sender=bridge.shop, to=first)
    follower.expect_status(held="window_closed", waiting=1)
    follower.send_text("你好")
    follower.expect_replies("一")
    second = bind(follower)
    for user in (first, second):
        cluster.backend.send(f"for {user}", sender=bridge.shop, to=user)
    follower.expect_replies(f"for {second}")
    assert devices(cluster, first) == {}
    assert cluster.call("PUT", follower.path, {"user": bridge.shop}).status == 400


@pytest.mark.nightly
@pytest.mark.parametrize("signs_out", [False, True])
def test_removing_the_device_or_a_sign_out_ends_a_binding(
    cluster: Cluster, bridge: Bridge, follower: Follower, *, signs_out: bool
) -> None:
    follower.event("subscribe")
    follower.reply("欢迎")
    follower.expect_replies("欢迎")
    alice = bind(follower)
    follower.send_text("一")
    cluster.backend.send("still here", sender=bridge.shop, to=alice)
    follower.expect_replies("still here")
    if signs_out:
        cluster.backend.sign_out(alice)
    else:
        cluster.backend.remove_device(alice, follower.user)
    cluster.backend.send("not for WeChat", sender=bridge.shop, to=alice)
    follower.send_text("二", 1)
    follower.reply("for the follower")
    follower.expect_replies("for the follower")
    assert bridge.texts() == [(alice, "一"), (follower.user, "二")]


def test_unsubscribing_and_deletion(cluster: Cluster, bridge: Bridge, follower: Follower) -> None:
    subscribed = follower.event("subscribe")
    follower.send_text("你好")
    follower.reply("一")
    follower.expect_replies("一")
    unsubscribed = follower.event("unsubscribe")
    follower.deliver(subscribed, 1)
    assert (devices(cluster, follower.user), cluster.call("GET", follower.path).status) == ({}, 404)
    notification = bridge.inbox()[-1]
    assert (notification.sender, json.loads(notification.body or "")["Event"]) == (
        follower.user,
        "unsubscribe",
    )

    follower.reply("for nobody")
    delete(cluster, follower.user)
    follower.deliver(unsubscribed, 2)
    follower.send_text("ignored")
    assert cluster.call("GET", follower.path).status == 404

    follower.event("subscribe")
    follower.send_text("回来了")
    follower.reply("二")
    follower.expect_replies("二")
    assert [it for it in bridge.texts() if it[1]] == [(follower.user, "回来了")]
    assert bridge.wechat.errors == []


@pytest.mark.nightly
def test_unsubscribing_ends_a_binding(cluster: Cluster, bridge: Bridge, follower: Follower) -> None:
    follower.send_text("你好")
    follower.reply("一")
    follower.expect_replies("一")
    alice = bind(follower)
    follower.event("unsubscribe")
    notification = bridge.inbox()[-1]
    assert (notification.sender, json.loads(notification.body or "")["FromUserName"]) == (
        alice,
        follower.openid,
    )
    assert devices(cluster, alice) == {}
    follower.event("subscribe")
    follower.expect_status(user=follower.user, bound=False)
    follower.reply("二")
    follower.expect_replies("二")


@pytest.mark.parametrize("state", ["suspended", "blocked"])
def test_the_unsubscription_of_a_follower_who_may_not_write_counts(
    cluster: Cluster, bridge: Bridge, follower: Follower, state: str
) -> None:
    alice = bind(follower)
    follower.send_text("你好")
    if state == "suspended":
        cluster.backend.suspend(alice)
    else:
        cluster.backend.act(bridge.shop, "set_relation", user=alice, blocked=True)
    unsubscribed = follower.event("unsubscribe")
    for node in cluster.nodes:
        follower.deliver(unsubscribed, node)
    _, notification = bridge.inbox(own=True)
    assert notification.sender == (alice if state == "suspended" else bridge.shop)
    assert json.loads(notification.body or "")["FromUserName"] == follower.openid
    assert devices(cluster, alice) == {}
    follower.event("subscribe")
    follower.expect_status(user=follower.user, bound=False)


@pytest.mark.nightly
def test_a_late_unsubscription_does_not_undo_a_subscription(follower: Follower) -> None:
    follower.event("subscribe")
    late = follower.build_callback("event", Event="unsubscribe")
    follower.event("subscribe")
    follower.deliver(late)
    follower.reply("一")
    follower.expect_replies("一")


@pytest.mark.nightly
@pytest.mark.parametrize("is_bound", [False, True])
def test_a_deleted_users_follower_is_ignored_until_it_subscribes(
    cluster: Cluster, bridge: Bridge, follower: Follower, is_bound: bool
) -> None:
    user = bind(follower) if is_bound else follower.user
    follower.send_text("你好")
    delete(cluster, user)
    follower.send_text("ignored", 1)
    follower.event("CLICK", EventKey="menu")
    assert (cluster.call("GET", follower.path).status, bridge.callbacks("ignored")) == (404, 2)
    follower.event("subscribe")
    follower.send_text("回来了", 2)
    assert [it for it in bridge.texts() if it[1]] == [(follower.user, "回来了")]
    follower.expect_status(user=follower.user, bound=False, waiting=0)


@pytest.mark.nightly
def test_an_export_has_the_followers_state(cluster: Cluster, follower: Follower) -> None:
    follower.send_text("你好")
    for user in (follower.user, None):
        lines = cluster.backend.export_user(user or bind(follower))
        (device,) = (line for line in lines if line["kind"] == "device")
        assert device["follower"] == follower.state()
