"""Tests the validation and exactly-once storage of WeChat callbacks."""

from __future__ import annotations

import asyncio
import base64
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from urllib.parse import urlencode

import pytest
from launcher import until
from wechatpy.crypto.base import WeChatCipher

from loopback import Authority, Json, Request, Response, Server
from nodes import Cluster, unique
from roost_im import Client
from wechat import PICTURES, Bridge, Follower, random_string, sign, xml

JSON = "application/vnd.wechat+json"


def deliver_to_all(follower: Follower, callback: Json) -> None:
    """Posts the same callback to all three nodes concurrently."""
    with ThreadPoolExecutor() as threads:
        list(threads.map(lambda node: follower.deliver(callback, node), range(3)))


def test_every_node_answers_the_check_of_the_url(cluster: Cluster, bridge: Bridge) -> None:
    def check(node: int, query: dict[str, str], path: str = bridge.path) -> Response:
        return cluster.http(node, "GET", f"{path}?{urlencode(query | {'echostr': '4711'})}")

    for node in cluster.nodes:
        response = check(node, bridge.wechat.query())
        assert (response.status, response.body) == (200, b"4711")
    for query in [{}, bridge.wechat.query("wrong"), bridge.wechat.query(skew_s=-310)]:
        response = check(0, query)
        assert (response.status, b"4711" in response.body) == (403, False)
    assert check(0, bridge.wechat.query(), "/v1/wechat/unknown").status == 404


def test_a_text_is_stored_once_whichever_nodes_it_reaches(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    texts = ["你好", "你好", " <b>&amp;]]>\n😀 ", "汉" * 600, '{"a": 1}']
    callbacks = [follower.build_callback("text", Content=text) for text in texts]
    for callback in callbacks:
        deliver_to_all(follower, callback)
    follower.deliver(callbacks[0], 2)
    # Another follower's message may have the same `MsgId`.
    other = Follower(bridge)
    other.deliver(other.build_callback("text", Content="我也是", MsgId=callbacks[0]["MsgId"]))

    assert bridge.texts() == [*((follower.user, text) for text in texts), (other.user, "我也是")]
    assert (bridge.callbacks("stored"), bridge.callbacks("repeated")) == (6, 11)
    devices = cluster.backend.devices(follower.user)
    assert [(it.id, it.kind) for it in devices] == [(follower.user, "official_account")]


@pytest.mark.nightly
def test_a_late_retry_is_deduplicated(bridge: Bridge, follower: Follower) -> None:
    first = follower.send_text("0")
    for number in range(1, 40):
        follower.send_text(str(number), number % 3)
    deliver_to_all(follower, first)
    assert [text for _, text in bridge.texts()] == [str(number) for number in range(40)]


def test_bad_callbacks_are_refused(cluster: Cluster, bridge: Bridge, follower: Follower) -> None:
    wechat, fields = bridge.wechat, follower.build_callback("text", Content="你好")
    good, encrypt = xml(fields), bridge.wechat.encrypt
    query, body = encrypt(good)

    def signed(ciphertext: str) -> tuple[dict[str, str], bytes]:
        signature = sign(wechat.token, query["timestamp"], query["nonce"], ciphertext)
        return query | {"msg_signature": signature}, xml({"Encrypt": ciphertext}).encode()

    def encrypted(length: int, padding: bytes = b"") -> tuple[dict[str, str], bytes]:
        plain = os.urandom(16) + length.to_bytes(4, "big") + (good + wechat.app_id).encode()
        missing = 32 - len(plain) % 32
        plain += (bytes([missing]) * missing + padding)[-missing:]
        cipher = WeChatCipher(base64.b64decode(wechat.aes_key + "="))
        return signed(base64.b64encode(cipher.encrypt(plain)).decode())

    def without(name: str) -> tuple[dict[str, str], bytes]:
        return encrypt(xml({key: value for key, value in fields.items() if key != name}))

    dtd, length = '<!DOCTYPE xml [<!ENTITY a "b">]>', len(good.encode())
    cases = {
        "another token": (403, encrypt(good, token="another")),
        "no signature": (403, ({}, body)),
        "wrong signature": (403, (query | {"signature": "0" * 40}, body)),
        "wrong msg_signature": (403, (query | {"msg_signature": "0" * 40}, body)),
        "another callback's body": (403, (query, encrypt(good)[1])),
        "another AppID": (403, encrypt(good, app_id="wx0000000000000000")),
        "too old": (403, encrypt(good, skew_s=-301)),
        "too new": (403, encrypt(good, skew_s=360)),
        "not encrypted": (403, (wechat.query(), good.encode())),
        "over 64 KiB": (413, (query, body.ljust(64 * 1024 + 1))),
        "a DTD outside": (400, (query, dtd.encode() + body)),
        "a DTD inside": (400, encrypt(dtd + good)),
        "empty": (400, (query, b"")),
        "malformed outside": (400, (query, body[:-3])),
        "malformed inside": (400, encrypt(good[:-3])),
        "malformed JSON": (400, encrypt(json.dumps(fields)[:-1])),
        "not UTF-8": (400, (query, body.replace(b"<Nonce>", b"<Nonce>\xff"))),
        "not base64": (400, signed("***")),
        "not whole blocks": (400, signed(base64.b64encode(bytes(40)).decode())),
        "another key": (400, encrypt(good, key=random_string(43))),
        "padding of 0": (400, encrypted(length, b"\0")),
        "padding of 33": (400, encrypted(length, b"\x21")),
        "length too large": (400, encrypted(2**32 - 1)),
        "length too small": (400, encrypted(length - 3)),
        "no sender": (400, without("FromUserName")),
        "no type": (400, without("MsgType")),
        "not an OpenID": (400, encrypt(xml(fields | {"FromUserName": "a/b"}))),
    }
    statuses = {
        name: bridge.post(*request, node=index % 3).status
        for index, (name, (_, request)) in enumerate(cases.items())
    }
    assert statuses == {name: status for name, (status, _) in cases.items()}
    assert bridge.inbox() == []
    assert cluster.call("GET", follower.path).status == 404

    for request in [encrypted(length), encrypt(good, skew_s=-240), (query, body.ljust(64 * 1024))]:
        assert bridge.post(*request).status == 200
    assert bridge.texts() == [(follower.user, "你好")]


@pytest.mark.nightly
def test_plain_and_json_callbacks(bridge: Bridge, follower: Follower) -> None:
    wechat = bridge.wechat
    query, body = wechat.encrypt(json.dumps(follower.build_callback("text", Content="JSON")))
    ciphertext = body.split(b"CDATA[")[1].split(b"]")[0].decode()
    assert bridge.post(query, json.dumps({"Encrypt": ciphertext}).encode()).status == 200

    # In the compatible mode a callback has both forms. Only the encrypted one is signed.
    fields = follower.build_callback("text", Content="signed")
    query, body = wechat.encrypt(xml(fields))
    both = xml(fields | {"Content": "altered"}).encode()[:-6] + body[5:]
    assert bridge.post(query, both).status == 200

    assert bridge.set(aes_key=None, allow_plain=True).status == 200
    plain = xml(follower.build_callback("text", Content="plain")).encode()
    statuses = [bridge.post(wechat.query(token), plain, 1).status for token in ("wrong", "", "")]
    assert statuses == [403, 200, 200]
    assert [text for _, text in bridge.texts()] == ["JSON", "signed", "plain"]


def test_other_messages_and_events_keep_their_fields(bridge: Bridge, follower: Follower) -> None:
    click = follower.build_callback("event", Event="CLICK", EventKey="menu")
    scan = {"ScanType": "qrcode", "ScanResult": "1"}
    callbacks = [
        follower.build_callback(
            "location", Location_X=23.134521, Location_Y=113.358803, Label="广州"
        ),
        follower.build_callback("link", Title="标题", Url="https://shop.example/?a=1&b=2"),
        follower.build_callback("event", Event="subscribe", EventKey="qrscene_7"),
        follower.build_callback("event", Event="scancode_push", EventKey="6", ScanCodeInfo=scan),
        click,
        click | {"EventKey": "another in the same second"},
        click | {"OpenID": "one"},
        click | {"OpenID": "another"},
        click | {"CreateTime": click["CreateTime"] + 1},
    ]
    for callback in callbacks:
        deliver_to_all(follower, callback)
    stored = [(it.content_type, it.silent, json.loads(it.body or "")) for it in bridge.inbox()]
    assert stored == [
        (JSON, "Event" in it, {name: v if v is scan else str(v) for name, v in it.items()})
        for it in callbacks
    ]


def test_media_become_files(cluster: Cluster, bridge: Bridge, follower: Follower) -> None:
    media = [
        ("image", "image/jpeg", PICTURES["jpg"] + os.urandom(200_000)),
        ("voice", "audio/amr", b"#!AMR\n" + os.urandom(3_000)),
        ("video", "video/mp4", os.urandom(50_000)),
    ]
    for kind, content_type, content in media:
        media_id = bridge.wechat.store_media(content, content_type)
        deliver_to_all(follower, follower.build_callback(kind, MediaId=media_id))
    follower.deliver(follower.build_callback("image", MediaId="expired"))

    until("the media are attached", lambda: all(it.files for it in bridge.inbox()[:-1]))
    *fetched, missing = bridge.inbox()
    assert len(fetched) == len(media)
    for message, (kind, content_type, content) in zip(fetched, media, strict=True):
        (file,) = message.files
        assert (json.loads(message.body or "")["MsgType"], file.content_type) == (
            kind,
            content_type,
        )
        assert b"".join(cluster.backend.stream(file, user=bridge.shop)) == content
    assert (json.loads(missing.body or "")["MediaId"], list(missing.files)) == ("expired", [])


@pytest.mark.nightly
def test_a_message_is_stored_while_its_media_download_hangs(
    bridge: Bridge, follower: Follower
) -> None:
    bridge.wechat.media_gate.is_closed = True
    media_id = bridge.wechat.store_media(PICTURES["png"], "image/png")
    deliver_to_all(follower, follower.build_callback("image", MediaId=media_id))
    (message,) = bridge.inbox()
    assert (json.loads(message.body or "")["MediaId"], list(message.files)) == (media_id, [])


def test_media_follow_through_a_change_of_leader(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    wechat, backend = bridge.wechat, cluster.backend
    wechat.media_gate.is_closed = True
    for kind in ("png", "gif"):
        deliver_to_all(
            follower,
            follower.build_callback(
                "image", MediaId=wechat.store_media(PICTURES[kind], f"image/{kind}")
            ),
        )
    follower.send_text("看到了吗")
    picture, recalled, text = bridge.inbox()
    assert (list(picture.files), text.body) == ([], "看到了吗")
    backend.recall(recalled.conversation, recalled.seq)
    cluster.kill(cluster.leader())
    token = backend.create_token(bridge.shop).token
    with Client(cluster.addresses, token=token, device="desk", timeout=60) as desk:
        assert not getattr(desk.next(60), "files", None)
        wechat.media_gate.is_closed = False
        until("the device receives the file", lambda: "image.png" in repr(desk.next(60)))
    (file,) = (file for it in bridge.inbox() for file in it.files)
    assert b"".join(backend.stream(file, user=bridge.shop)) == PICTURES["png"]


@pytest.mark.nightly
def test_a_deleted_followers_media_is_not_fetched(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    wechat, other = bridge.wechat, Follower(bridge)
    wechat.media_gate.is_closed = True
    follower.deliver(follower.build_callback("image", MediaId="unwanted"))
    cluster.backend.delete_user(follower.user)
    until("the sender is anonymized", lambda: bridge.inbox()[0].sender != follower.user)
    other.deliver(other.build_callback("image", MediaId="wanted"))
    cluster.kill(*cluster.nodes)
    requested: list[str | None] = []

    async def busy(request: Request) -> Response:
        requested.append(request.query.get("media_id"))
        return Response(503) if requested[-1] else await wechat.handle(request)

    wechat.intercept = busy
    cluster.start()
    until("the other one is retried", lambda: requested.count("wanted") > 1)
    assert "unwanted" not in requested


def test_the_filter_refuses_media_unless_it_was_removed_meanwhile(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    refused: list[Json] = []

    async def refuse_files(request: Request) -> Response:
        for file in json.loads(request.body).get("files", []):
            if file["name"] == "image.png":
                await asyncio.to_thread(cluster.call, "DELETE", "/v1/filter")
            refused.append(file)
            return Response.of(200, {"refuse": "no"})
        return Response.of(200, {})

    def send(kind: str) -> None:
        media_id = bridge.wechat.store_media(PICTURES[kind], f"image/{kind}")
        follower.deliver(follower.build_callback("image", MediaId=media_id))

    with closing(Server()) as moderator:
        moderator.intercept = refuse_files
        settings = {"url": moderator.url, "timeout_ms": 3000, "otherwise": "refuse"}
        cluster.admin.request("PUT", "/v1/filter", settings)
        try:
            send("gif")
            path = f"/v1/files/{until('the filter sees the file', lambda: refused)[0]['id']}"
            until("the file is removed", lambda: cluster.call("GET", path).status == 404)
            send("png")
            until("the other file follows", lambda: bridge.inbox()[1].files)
        finally:
            cluster.call("DELETE", "/v1/filter")
    assert (refused[-1]["name"], list(bridge.inbox()[0].files)) == ("image.png", [])


def test_a_wrong_key_is_reported_and_the_previous_one_works(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    document, leader = xml(follower.build_callback("text", Content="lost")), cluster.leader()
    assert bridge.post(*bridge.wechat.encrypt(document, token="stranger"), leader).status == 403
    assert bridge.status()["last_error"] is None
    assert (
        bridge.post(*bridge.wechat.encrypt(document, key=random_string(43)), leader - 1).status
        == 400
    )
    until("a warning appears", lambda: f"`{bridge.name}` is failing" in cluster.warnings())
    status = cluster.command("wechat", "status").partition(f"{bridge.name}  ")[2].splitlines()
    assert status[0].endswith("  failing"), status
    assert "check the EncodingAESKey" in status[2], status
    key = random_string(43)
    assert [bridge.set(aes_key=key).status for _ in range(2)] == [200, 200]
    until("the warning clears", lambda: f"`{bridge.name}`" not in cluster.warnings())
    follower.send_text("old key")
    bridge.wechat.aes_key = key
    follower.send_text("new key")
    assert len(bridge.texts()) == 2


class Filter(Server):
    """Refuses all but two texts, and changes one of those."""

    async def handle(self, request: Request) -> Response:
        """Responds to a filter request."""
        responses: dict[str, Json] = {"fine": {}, "rude": {"body": "****"}}
        return Response.of(200, responses.get(json.loads(request.body)["body"], {"refuse": "no"}))


@pytest.mark.nightly
def test_messages_pass_the_filter_and_events_do_not(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    with closing(Filter()) as moderator:
        settings = {"url": moderator.url, "timeout_ms": 3000, "otherwise": "refuse"}
        cluster.admin.request("PUT", "/v1/filter", settings)
        try:
            for text in ("fine", "spam", "rude"):
                deliver_to_all(follower, follower.build_callback("text", Content=text))
            follower.event("unsubscribe")
        finally:
            cluster.admin.request("DELETE", "/v1/filter")
    *texts, event = bridge.inbox()
    assert [it.body for it in texts] == ["fine", "****"]
    assert json.loads(event.body or "")["Event"] == "unsubscribe"


@pytest.mark.nightly
def test_policies_and_rate_limits_do_not_apply(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    cluster.admin.request("PUT", "/v1/policies", {"direct": "back_end", "user_rate": 6})
    try:
        for number in range(12):
            follower.send_text(str(number))
    finally:
        cluster.admin.request("PUT", "/v1/policies", {})
    assert len(bridge.texts()) == 12


@pytest.mark.nightly
def test_a_blocked_or_suspended_follower_is_not_stored(
    cluster: Cluster, bridge: Bridge, follower: Follower
) -> None:
    backend = cluster.backend
    follower.send_text("before")
    backend.act(bridge.shop, "set_relation", user=follower.user, blocked=True)
    deliver_to_all(follower, follower.build_callback("text", Content="blocked"))
    backend.act(bridge.shop, "set_relation", user=follower.user, blocked=False)
    follower.send_text("between", 1)
    backend.suspend(follower.user)
    deliver_to_all(follower, follower.build_callback("text", Content="suspended"))
    follower.reply("for later")
    follower.expect_status(waiting=1)
    time.sleep(1)
    assert follower.phone.shown == []
    backend.suspend(follower.user, on=False)
    follower.send_text("after", 2)
    assert [text for _, text in bridge.texts()] == ["before", "between", "after"]
    follower.expect_replies("for later")


def assert_no_timely_response(bridge: Bridge, callback: Json, node: int) -> None:
    started = time.monotonic()
    response = bridge.post(*bridge.wechat.encrypt(xml(callback)), node)
    assert response.status >= 500 or response.status == 429
    assert time.monotonic() - started > 5, "WeChat does not retry after an answer"
    until("it is counted for the alert", lambda: bridge.callbacks("uncommitted") == 1)


@pytest.mark.nightly
@pytest.mark.parametrize("survivor", ["leader", "follower"])
def test_without_a_majority_wechat_gets_no_answer_in_time(
    cluster: Cluster, bridge: Bridge, follower: Follower, survivor: str
) -> None:
    deliver_to_all(follower, follower.build_callback("text", Content="before"))
    node = (cluster.leader() + (survivor == "follower")) % 3
    cluster.kill(*(other for other in cluster.nodes if other != node))
    callback = follower.build_callback("text", Content="retried")
    assert_no_timely_response(bridge, callback, node)
    cluster.start()
    deliver_to_all(follower, callback)
    assert [text for _, text in bridge.texts()] == ["before", "retried"]


@pytest.mark.nightly
def test_on_a_full_disk_wechat_gets_no_answer_in_time(tmp_path: Path, authority: Authority) -> None:
    with closing(Cluster(tmp_path, authority, nodes=1)) as node, closing(Bridge(node)) as bridge:
        assert bridge.set().status == 200
        follower = Follower(bridge)
        follower.send_text("before")
        node.settings = ["--min-free", "1000TB"]
        node.restart()

        def is_full() -> bool:
            group = {"kind": "group", "members": ["a"], "owner": "a", "client_id": unique("c")}
            return b"overloaded" in node.call("POST", "/v1/conversations", group).body

        until("writes are refused", is_full)
        callback = follower.build_callback("text", Content="retried")
        assert_no_timely_response(bridge, callback, 0)
        node.settings = []
        node.restart()
        until("writes are accepted", lambda: not is_full())
        follower.deliver(callback)
        assert [text for _, text in bridge.texts()] == ["before", "retried"]
