"""Tests push sender configuration, `roost push`, and Web Push endpoint restrictions."""

from __future__ import annotations

import json
from contextlib import closing
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from launcher import HOST, until

from loopback import Authority, Json, Proxy, Response, Server, pem
from nodes import Cluster, secret
from push import Apns, Device, Fcm, Sender, WebPush, encode, rsa_key
from roost_im import BadRequest
from services import Receiver
from wechat import PICTURES, Bridge, Follower

TEST = "This is a test notification"


def test_the_command_line(
    cluster: Cluster, web: WebPush, apns: Apns, fcm: Fcm, tmp_path: Path
) -> None:
    for sender in (web, apns, fcm):
        printed = cluster.command("push", "set", sender.name, *sender.flags(tmp_path))
        assert printed.strip() == (web.public_key if sender is web else "")
        phone = sender.device()
        tablet = sender.device(phone.user, "tablet")
        tablet.response = sender.dead
        tested = cluster.attempt("push", "test", sender.name, "--user", phone.user)
        accepted, refused = tested.stdout.splitlines()
        assert (tested.returncode != 0, accepted) == (True, "phone  accepted")
        assert refused.startswith("tablet  the token is no longer valid")
        assert tablet.stored_token() == sender.token(tablet)
        by_token = cluster.command("push", "test", sender.name, "--push-token", sender.token(phone))
        assert by_token == "accepted\n"
        phone.expect_alerts(TEST, TEST)
    status = cluster.command("push", "status")
    assert all(f"{it.name}  {it.kind}  running" in status for it in (web, apns, fcm))
    listed = json.loads(cluster.command("push", "status", "--json"))
    assert (listed["node"], len(listed["senders"])) == (cluster.leader() + 1, 3)


def test_a_key_in_place_of_its_file_is_not_printed(cluster: Cluster) -> None:
    key = "-----BEGIN PRIVATE KEY-----\nc2VjcmV0\n-----END PRIVATE KEY-----"
    done = cluster.attempt("push", "set", "inline", "--kind", "apns", "--key", key)
    assert "cannot read the file of --key" in done.stderr
    assert "c2VjcmV0" not in done.stdout + done.stderr


def test_a_vapid_key_is_generated_and_kept(cluster: Cluster, web: WebPush) -> None:
    imported, web.public_key = web.public_key, web.set(key=None).json()["public_key"]
    assert web.set(key=None, text="new").json()["public_key"] == web.public_key != imported
    for node in cluster.nodes:
        assert cluster.http(node, "GET", f"{web.path}/key").json() == {"public_key": web.public_key}
    device = web.device()
    cluster.command("push", "test", web.name, "--user", device.user, "--device", device.name)
    device.expect_alerts(TEST)
    scalar = encode(web.key.private_numbers().private_value.to_bytes(32, "big"))
    assert web.set(key=scalar).json()["public_key"] == imported
    cluster.command("push", "remove", web.name)
    assert cluster.http(1, "GET", f"{web.path}/key").status == 404


def test_bad_credentials_are_refused_by_name(
    cluster: Cluster, web: WebPush, apns: Apns, fcm: Fcm
) -> None:
    other_curve, other_rsa = ec.generate_private_key(ec.SECP384R1()), secret(pem(rsa_key("other")))
    keys = [secret(pem(other_curve)), other_rsa, pem(apns.key)[:120], "A" * 5000]
    short = secret(pem(rsa.generate_private_key(65537, 1024)))  # noqa: S505
    accounts: list[tuple[str, object]] = [
        ("", None),
        ("", json.dumps(fcm.account())[:-1]),
        ("", fcm.account(type="authorized_user")),
        ("", fcm.account(padding="x" * 4096)),
        ("", fcm.account(private_key=other_rsa)),
        (".private_key", fcm.account(private_key=None)),
        (".private_key", fcm.account(private_key=short)),
        (".private_key", fcm.account(private_key=pem(apns.key))),
        (".client_email", fcm.account(client_email="push")),
        (".project_id", fcm.account(project_id="a/b")),
        (".token_uri", fcm.account(token_uri=fcm.url.replace("https", "ftp"))),
    ]
    cases: list[tuple[Sender, str, str, object]] = [
        *((sender, "key", "", key) for sender in (web, apns) for key in keys),
        *((fcm, "service_account", part, account) for part, account in accounts),
        *((web, "subject", "", subject) for subject in (None, "ops@shop.example")),
        (web, "hosts", "", [web.url]),
        (web, "topic", "", apns.topic),
        (apns, "key", "", None),
        (apns, "key_id", "", "ABC"),
        (apns, "team_id", "", None),
        (apns, "topic", "", "com shop"),
        (apns, "url", "", apns.url.replace("https", "ftp")),
    ]
    for sender, name, part, value in cases:
        response = sender.set(**{name: value})
        assert response.status in (400, 413), (sender.kind, name, response)
        assert f"`{name}{part}`" in response.body.decode(), (sender.kind, response)
    assert cluster.command("push", "status") == ""


@pytest.mark.nightly
def test_a_service_account_that_cannot_be_checked_is_stored(fcm: Fcm) -> None:
    assert fcm.set(skip_check=True).json()["unchecked"] is None
    assert fcm.connections == 0
    fcm.outage = Response(503)
    assert "503" in fcm.set().json()["unchecked"]
    device = fcm.device()
    device.write("一")
    until("an attempt fails", lambda: fcm.status()["failed"])
    fcm.outage = None
    device.expect_alerts("一")


@pytest.mark.nightly
def test_only_administrators_manage_senders(cluster: Cluster, web: WebPush) -> None:
    assert web.set().status == 200
    calls: list[tuple[str, str, Json | None]] = [
        ("GET", "/v1/push", None),
        ("PUT", web.path, {"kind": web.kind, **web.settings()}),
        ("PUT", f"{web.path}/pause", {"paused": True}),
        ("POST", f"{web.path}/test", {"user": "bob"}),
        ("DELETE", web.path, None),
    ]
    assert [cluster.call(*it, token=cluster.backend_token).status for it in calls] == [403] * 5


def test_set_push_refuses_what_a_sender_cannot_use(
    cluster: Cluster, web: WebPush, apns: Apns
) -> None:
    device = Device(web, "mallory", "browser")
    good = json.loads(web.token(device))

    def assert_rejected(sender: Sender, token: str, why: str) -> None:
        with pytest.raises(BadRequest, match=why):
            app.set_push(token, service=sender.name)
        path, registration = "/v1/users/mallory/devices/browser/push", {"service": sender.name}
        assert cluster.call("PUT", path, registration | {"token": token}, node=2).status == 400
        assert cluster.call("POST", f"{sender.path}/test", {"token": token}).status == 400

    with closing(Server(cluster.authority.context("http/1.1"))) as other, device.connect() as app:
        assert [web.set().status, apns.set().status] == [200, 200]
        for origin in [
            other.url,
            f"http://{HOST}:{web.port}",
            f"https://localhost:{web.port}",
            f"https://{HOST}:{web.port}@{HOST}:{other.port}",
            f"https://{HOST}:{other.port}/{HOST}:{web.port}",
        ]:
            assert_rejected(web, web.token(device, origin), "`endpoint`")
        for name, value in [("p256dh", encode(b"\4" + bytes(64))), ("auth", encode(bytes(15)))]:
            assert_rejected(web, json.dumps(good | {"keys": good["keys"] | {name: value}}), name)
        assert_rejected(web, good["endpoint"], "PushSubscription")
        assert_rejected(apns, "../not-hexadecimal", "hexadecimal")

        assert web.set(allow_private=False).status == 200
        for host in (HOST, "0x7f.1", "2130706433"):
            assert_rejected(web, web.token(device, f"https://{host}:{web.port}"), "private")
        assert web.set(hosts=None).status == 200
        assert_rejected(web, web.token(device), "`hosts`")
    assert (other.connections, web.connections, apns.connections) == (0, 0, 0)
    assert device.stored_token() is None


@pytest.mark.nightly
def test_endpoints_are_checked_again_before_each_request(cluster: Cluster, web: WebPush) -> None:
    with closing(WebPush(cluster)) as other:
        assert web.set(hosts=[HOST]).status == 200
        moved, redirected = Device(web, "moved", "browser"), web.device()
        with moved.connect() as app:
            app.set_push(other.token(moved), service=web.name)
        redirected.script.extend(
            Response(status, headers={"location": f"{other.url}/push/{moved.address}"})
            for status in (302, 307)
        )
        assert web.set().status == 200
        moved.write("一")
        for text in ("302", "307", "一"):
            redirected.write(text)
        redirected.expect_alerts("一")
        web.expect_status(dropped=3, waiting=0)
        assert other.connections == 0


def test_a_name_with_a_private_address_is_not_reached(cluster: Cluster, web: WebPush) -> None:
    device, hosts = Device(web, "named", "browser"), [f"localhost:{web.port}"]
    test = "push", "test", web.name, "--push-token", web.token(device, f"https://{hosts[0]}")
    assert web.set(hosts=hosts, allow_private=False).status == 200
    assert "private addresses" in cluster.attempt(*test).stdout
    assert web.connections == 0
    assert web.set(hosts=hosts).status == 200
    cluster.command(*test)
    device.expect_alerts(TEST)


@pytest.mark.nightly
def test_allow_private_stays_within_webhook_networks(tmp_path: Path, authority: Authority) -> None:
    settings = "--webhook-networks", "127.0.0.2/32"
    with (
        closing(Cluster(tmp_path, authority, *settings, nodes=1)) as node,
        closing(WebPush(node)) as web,
    ):
        assert web.set(hosts=[HOST, "localhost"]).status == 200
        for host in (HOST, "localhost"):
            token = web.token(Device(web, "bob", "browser"), f"https://{host}:{web.port}")
            tested = node.attempt("push", "test", web.name, "--push-token", token)
            assert "private address" in tested.stdout + tested.stderr
        assert web.connections == 0


@pytest.mark.nightly
def test_requests_use_the_proxy_and_the_most_detailed_log_has_no_secret(
    tmp_path: Path, authority: Authority
) -> None:
    with (
        closing(Cluster(tmp_path, authority, nodes=1)) as node,
        closing(WebPush(node)) as web,
        closing(Apns(node)) as apns,
        closing(Fcm(node)) as fcm,
        closing(Bridge(node)) as bridge,
        closing(Receiver(authority)) as local,
        closing(Proxy(web, apns, fcm, bridge.wechat)) as proxy,
    ):
        node.settings = ["--outbound-proxy", proxy.url, "--log", "trace"]
        node.restart()
        assert [it.set().status for it in (web, apns, fcm, bridge)] == [200] * 4
        node.admin.set_webhook("local", local.url)
        for sender in (web, apns, fcm):
            device = sender.device()
            node.command("push", "test", sender.name, "--user", device.user)
            device.expect_alerts(TEST)
        follower, media_id = (
            Follower(bridge),
            bridge.wechat.store_media(PICTURES["png"], "image/png"),
        )
        follower.deliver(follower.build_callback("image", MediaId=media_id))
        follower.phone.script.append(Response(500))
        follower.reply("一")
        follower.expect_replies("一")
        for mock in (web, apns, fcm, bridge.wechat):
            assert proxy.tunnels.count(mock.port) == mock.connections > 0
        until("a webhook on the local network is called directly", lambda: local.bodies)
