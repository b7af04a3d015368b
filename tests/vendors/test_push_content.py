"""Tests push notification payloads, as each service and its libraries decode them."""

from __future__ import annotations

import json
import time
from contextlib import closing
from pathlib import Path

import pytest
from firebase_admin import _messaging_encoder as encoder, _messaging_utils as parts
from launcher import until

from loopback import Json, Request, Response, Server
from nodes import Cluster, unique
from push import MAX_PAYLOAD_BYTES, Apns, Device, Fcm, Notification, Sender, WebPush

WEEK_S = 7 * 24 * 3600


def firebase_admin_payload(device: Device, sent: Notification, badge: int) -> Json:
    """The payload that firebase-admin builds for the same notification or badge update."""
    expiration = sent.payload["apns"]["headers"]["apns-expiration"]
    assert int(expiration) == pytest.approx(time.time() + WEEK_S, abs=120)
    headers = {"apns-push-type": "alert", "apns-expiration": expiration, "apns-priority": "5"}
    android, aps = parts.AndroidConfig(priority="normal", ttl=WEEK_S), parts.Aps(badge=badge)
    if sent.alert:
        key, thread = sent.collapse, sent.fields["conversation"]
        headers |= {"apns-priority": "10", "apns-collapse-id": key}
        shown = parts.AndroidNotification(tag=key)
        android = parts.AndroidConfig(key, "high", WEEK_S, notification=shown)
        aps = parts.Aps(badge=badge, sound="default", thread_id=thread, mutable_content=True)
    message = encoder.Message(
        token=device.address,
        data=sent.fields,
        notification=parts.Notification(**sent.alert) if sent.alert else None,
        android=android,
        apns=parts.APNSConfig(headers, parts.APNSPayload(aps)),
    )
    return dict(json.loads(json.dumps(message, cls=encoder.MessageEncoder)))


def check_sdk_recipes(apns: Json, fcm: Json, fcm_update: Json) -> None:
    """Checks the SDK guides' claims about notification handlers against real payloads."""
    wakes_ios = "content-available" in apns["aps"] | fcm["apns"]["payload"]["aps"]
    has_message_ref = {"conversation", "seq"} <= fcm["data"].keys()
    claims = [
        ("kotlin/README.md", "does not call `onMessageReceived`", "notification" in fcm),
        ("kotlin/README.md", "only badge updates reach it", "notification" not in fcm_update),
        ("kotlin/README.md", "`conversation` and `seq` as string extras", has_message_ref),
        ("dart/README.md", "`data` has `conversation` and `seq`", has_message_ref),
        ("dart/README.md", "no `content-available`", not wakes_ios),
        ("js/platforms.md", "no `content-available`", not wakes_ios),
        ("swift/README.md", "UNNotificationServiceExtension", "mutable-content" in apns["aps"]),
        (
            "swift/README.md",
            '`userInfo["roost"]` has its `user`, `conversation` and `seq`',
            {"user", "conversation", "seq"} <= apns["roost"].keys(),
        ),
    ]
    for guide, claim, holds in claims:
        assert claim in (Path(__file__).parents[2] / "sdk" / guide).read_text(), guide
        assert holds, f"{guide}: {claim}"


def test_each_service_gets_notifications_and_badges(
    cluster: Cluster, senders: list[Sender]
) -> None:
    backend, ann, bob = cluster.backend, unique("ann"), unique("bob")
    browser, iphone, android = devices = [it.device(bob, it.kind) for it in senders]
    backend.act(ann, "set_profile", name="安娜")
    lunch = backend.create_conversation([ann, bob], name="Lunch")
    sent = backend.send("吃面吗？😀", sender=ann, conversation=lunch)
    backend.send("汉" * 200, sender=ann, conversation=lunch)
    backend.send("hi", sender=ann, to=bob)

    for device in devices:
        device.expect_attempts(3)
        # A notification of another conversation may overtake the second one.
        first, second, direct = sorted(device.alerts(), key=lambda it: it.alert["body"] == "hi")
        bodies = [it.alert["body"] for it in (first, second, direct)]
        assert bodies == ["安娜: 吃面吗？😀", f"安娜: {'汉' * 120}", "hi"]
        assert [it.alert["title"] for it in (first, direct)] == ["Lunch", "安娜"]
        event = {"user": bob, "device": device.name, "conversation": lunch, "sender": ann}
        event |= {"seq": str(sent.seq), "at_ms": str(sent.at_ms), "badge": "3"}
        assert event.items() <= first.fields.items()
        assert "token" not in first.fields
        assert first.collapse == second.collapse != direct.collapse
        assert first.ttl_s == pytest.approx(WEEK_S, abs=60)
        assert len(device.sender.authorizations) == 1, "a signed token is used again"
    assert iphone.accepted[0].payload["aps"] == {
        "alert": {"title": "Lunch", "body": "安娜: 吃面吗？😀"},
        "badge": 3,
        "sound": "default",
        "thread-id": lunch,
        "mutable-content": 1,
    }
    assert all(it.payload == firebase_admin_payload(android, it, 3) for it in android.accepted)

    backend.act(bob, "read", conversation=lunch, seq=sent.seq + 1)
    until("the badges fall", lambda: len(iphone.accepted) == len(android.accepted) == 4)
    assert iphone.accepted[3].payload["aps"] == {"badge": 1}
    update = android.accepted[3]
    assert (update.alert, update.fields["badge"]) == ({}, "1")
    assert update.fields["withdrawn"] == str(sent.seq + 1)
    assert update.payload == firebase_admin_payload(android, update, 1)
    assert len(browser.attempts) == 3
    check_sdk_recipes(iphone.accepted[0].payload, android.accepted[0].payload, update.payload)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("settings", "alert"),
    [
        ({}, {"body": "New message"}),
        ({"context": True, "text": "新消息"}, {"title": "ann", "body": "新消息"}),
    ],
)
def test_previews_and_names_are_opt_in(senders: list[Sender], settings: Json, alert: Json) -> None:
    for sender in senders:
        assert sender.set(preview=False, **settings).status == 200
    devices = [sender.device() for sender in senders]
    for device in devices:
        device.write("confidential")
    for device in devices:
        (notification,) = device.expect_alerts(alert["body"])
        assert notification.alert == alert
        assert "confidential" not in json.dumps(notification.payload)


@pytest.mark.nightly
def test_a_preview_that_does_not_fit_is_shortened(cluster: Cluster, senders: list[Sender]) -> None:
    backend, ann, bob = cluster.backend, unique("ann"), unique("bob")
    devices = [sender.device(bob, sender.kind) for sender in senders]
    # JSON takes six bytes for this character.
    name, text = "\x01" * 256, "\x01\x01\x01\x01\x01😀" * 20
    backend.act(ann, "set_profile", name=name)
    group, kind = backend.create_conversation([ann, bob], name=name), "text/" + "x" * 120
    backend.send(text, sender=ann, conversation=group, content_type=kind)
    for device in devices:
        (notification,) = until("a notification", device.alerts)
        preview = notification.alert["body"].partition(": ")[2]
        assert preview == "New message" or (text.startswith(preview) and preview != text)
        compact = json.dumps(notification.payload, ensure_ascii=False, separators=(",", ":"))
        assert len(compact.encode()) > MAX_PAYLOAD_BYTES * 3 / 4


@pytest.mark.nightly
def test_a_notification_does_not_outlive_its_message(senders: list[Sender]) -> None:
    devices = [sender.device() for sender in senders]
    for device in devices:
        device.write("expired", ttl_ms=1_000)
        device.write("short-lived", ttl_ms=600_000)
    for device in devices:
        assert 500 < device.expect_alerts("short-lived")[0].ttl_s <= 595


@pytest.mark.nightly
def test_who_is_not_notified(cluster: Cluster, apns: Apns) -> None:
    assert apns.set().status == 200
    backend, (away, online, *others) = cluster.backend, [apns.device() for _ in range(7)]
    read, quiet, suspended, signed_out, deleted = (device.user for device in others)
    group = backend.create_conversation(
        ["ann", away.user, online.user, *(it.user for it in others)]
    )
    backend.act(quiet, "set_notifications", conversation=group, on=False)
    backend.suspend(suspended)
    backend.sign_out(signed_out)
    backend.delete_user(deleted)
    with online.connect() as app:
        sent = backend.send("hi", sender="ann", conversation=group)
        backend.act(read, "read", conversation=group, seq=sent.seq)
        backend.send("silent", sender="ann", conversation=group, silent=True)
        backend.send("own", sender=away.user, to="ann")
        away.write("last")
        while len(away.alerts()) < 2 and time.time() < sent.at_ms / 1000 + 60:
            try:
                app.next(0.2)
            except TimeoutError:
                continue
    away.expect_alerts("hi", "last")
    assert away.accepted[0].at - time.monotonic() + time.time() > sent.at_ms / 1000 + 4.9
    apns.expect_status(waiting=0)
    assert [device.attempts for device in (online, *others)] == [[]] * 6


class Gateway(Server):
    """A push webhook."""

    def __init__(self) -> None:
        super().__init__()
        self.devices: list[str] = []

    async def handle(self, request: Request) -> Response:
        """Records the events' recipients."""
        self.devices += [event["device"] for event in json.loads(request.body)["events"]]
        return Response(200)


@pytest.mark.nightly
def test_webhooks_get_only_the_other_devices(cluster: Cluster, web: WebPush, fcm: Fcm) -> None:
    assert web.set().status == 200
    with closing(Gateway()) as gateway:
        cluster.admin.set_webhook("gateway", gateway.url, kinds=["push"])
        browser = web.device(name="browser")
        # No sender has this service's name.
        fcm.device(browser.user, "huawei")
        for text in ("一", "二"):
            browser.write(text)
        browser.expect_alerts("一", "二")
        until("the webhook is called", lambda: gateway.devices.count("huawei") == 2)
        assert [it.id for it in cluster.admin.webhooks()] == ["gateway"]
        cluster.admin.remove_webhook("gateway")
    assert (gateway.devices, fcm.connections) == (["huawei"] * 2, 0)


@pytest.mark.nightly
def test_an_export_has_the_token(cluster: Cluster, apns: Apns) -> None:
    assert apns.set().status == 200
    device = apns.device()
    (line,) = (it for it in cluster.backend.export_user(device.user) if it["kind"] == "device")
    assert line["push"] == {"token": device.address, "service": apns.name}
