"""Tests WeChat bridge configuration and the `roost wechat` command."""

from __future__ import annotations

import json
import time

import pytest

from nodes import Cluster, secret
from wechat import Bridge, Follower, random_string, xml


def test_bad_credentials_are_refused_by_name(cluster: Cluster, unconfigured_bridge: Bridge) -> None:
    bridge = unconfigured_bridge
    cases = [
        ("app_id", ""),
        ("app_id", "gh_97417a04a28d"),
        ("app_id", "wx0000000000000000"),
        ("secret", ""),
        ("secret", secret(random_string(32))),
        ("secret", secret(f"{random_string(16)} {random_string(16)}")),
        ("secret", secret(random_string(5000))),
        ("token", "ab"),
        ("token", secret(random_string(33))),
        ("aes_key", None),
        ("aes_key", secret(random_string(42))),
        ("aes_key", secret(random_string(44))),
        ("aes_key", secret(random_string(42) + "!")),
        ("user", ""),
        ("url", bridge.wechat.url.replace("https", "ftp")),
    ]
    for name, value in cases:
        response = bridge.set(**{name: value})
        assert (response.status, f"`{name}`" in response.body.decode()) == (400, True), (
            name,
            response,
        )
    assert bridge.name not in cluster.command("wechat", "status")


def test_the_command_line(cluster: Cluster, unconfigured_bridge: Bridge) -> None:
    bridge, wechat, name = unconfigured_bridge, unconfigured_bridge.wechat, unconfigured_bridge.name
    setting = "wechat", "set", name, "--user", bridge.shop, "--app-id", wechat.app_id
    env = {"ROOST_WECHAT_TOKEN": wechat.token, "ROOST_WECHAT_AES_KEY": wechat.aes_key}
    wrong = cluster.attempt(*setting, "--url", wechat.url, ROOST_WECHAT_SECRET="0" * 32, **env)
    assert (wrong.returncode != 0, "`secret`" in wrong.stderr) == (True, True)
    env["ROOST_WECHAT_SECRET"] = wechat.secret
    assert cluster.command(*setting, "--url", wechat.url, **env).strip() == bridge.path

    held, other = Follower(bridge), Follower(bridge)
    held.exhaust_allowance()
    held.reply("六")
    other.send_text("你好")
    assert cluster.command("wechat", "followers", name, "--held").split("  ") == [
        held.openid,
        held.user,
        "1 waiting",
        "held: the allowance is spent\n",
    ]
    listed = cluster.command("wechat", "followers", name, "--json").splitlines()
    states = sorted((held.state(), other.state()), key=lambda state: state["openid"])
    assert [json.loads(line) for line in listed] == states
    status = cluster.command("wechat", "status")
    assert f"{name}  {wechat.app_id}  {bridge.shop}  running\n  5 replies delivered" in status


@pytest.mark.nightly
def test_pausing_and_removing(cluster: Cluster, bridge: Bridge, follower: Follower) -> None:
    cluster.command("wechat", "bind", bridge.name, follower.openid, follower.openid)
    cluster.command("wechat", "pause", bridge.name)
    follower.send_text("一")
    cluster.backend.send("waits", sender=bridge.shop, to=follower.openid)
    time.sleep(1)
    assert follower.phone.shown == []
    cluster.command("wechat", "resume", bridge.name)
    follower.expect_replies("waits")

    cluster.command("wechat", "remove", bridge.name)
    callback = follower.build_callback("text", Content="二")
    for node in cluster.nodes:
        cluster.call("GET", "/v1/wechat", node=node)
        assert bridge.post(*bridge.wechat.encrypt(xml(callback)), node).status == 404
    assert bridge.set().status == 200
    follower.deliver(callback, 2)
    assert bridge.texts() == [(follower.openid, "一"), (follower.openid, "二")]


@pytest.mark.nightly
def test_new_credentials_apply_immediately_on_every_node(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    wechat = bridge.wechat
    for node in cluster.nodes:
        old = wechat.encrypt(xml(follower.build_callback("text", Content="old")))
        wechat.token, wechat.aes_key = secret(random_string(24)), secret(random_string(43))
        assert bridge.set().status == 200
        assert bridge.post(*old, node).status == 403
        follower.send_text("new", node)
    assert [text for _, text in bridge.texts()] == ["new"] * 3


@pytest.mark.nightly
def test_credentials_that_cannot_be_checked_are_stored(unconfigured_bridge: Bridge) -> None:
    bridge = unconfigured_bridge
    assert bridge.set(skip_check=True).json()["unchecked"] is None
    assert bridge.wechat.connections == 0
    bridge.wechat.failure = 40164
    assert "allow-list" in bridge.set().json()["unchecked"]
    Follower(bridge).send_text("你好")


@pytest.mark.nightly
def test_routes_require_the_right_role(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    follower.send_text("你好")
    user = cluster.backend.create_token("eve").token
    for method, path, body in [
        ("GET", "/v1/wechat", None),
        ("PUT", f"{bridge.path}/pause", {"paused": True}),
        ("DELETE", bridge.path, None),
    ]:
        assert cluster.call(method, path, body, token=cluster.backend_token).status == 403
    assert cluster.call("PUT", follower.path, {"user": "eve"}, token=user).status == 403
    assert cluster.call("GET", f"{bridge.path}/followers", token=user).status == 403
    assert cluster.http(0, "GET", follower.path).status == 401
