"""Tests push notification delivery when devices, push services and nodes fail."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from email.utils import formatdate
from itertools import pairwise
from pathlib import Path

import pytest
from launcher import until

from loopback import Response
from nodes import Cluster, unique
from push import GRACE_S, Apns, Device, Fcm, Sender, WebPush, fcm_error, point

FAILURE = Response(503)


def send_to_group(cluster: Cluster, devices: list[Device], *texts: str) -> str:
    """Sends texts into a new group of their users."""
    group = cluster.backend.create_conversation(["ann", *(device.user for device in devices)])
    for text in texts:
        cluster.backend.send(text, sender="ann", conversation=group)
    return group


def test_device_failures_are_isolated(cluster: Cluster, senders: list[Sender]) -> None:
    hanging, failing, dead, healthy = ([it.device() for it in senders] for _ in range(4))
    for device in hanging:
        device.gate.is_closed = True
    for device in failing:
        device.script.append(Response(429, headers={"retry-after": "2"}))
    for device in dead:
        device.response = device.sender.dead
    send_to_group(cluster, [*hanging, *failing, *dead, *healthy], "一", "二")

    for device in healthy:
        device.expect_alerts("一", "二")
    for device in hanging:
        device.expect_attempts()
        assert len(device.attempts) == 1, "the others have waited for its timeout"
        device.gate.is_closed = False
    for device in [*hanging, *failing]:
        device.expect_alerts("一", "二")
    assert all(it.attempts[1].at - it.attempts[0].at >= 2 for it in failing)
    assert [(it.stored_token(), len(it.attempts)) for it in dead] == [(None, 1)] * 3
    for sender in senders:
        sender.expect_status(delivered=6, failed=2, removed=1, dropped=0, waiting=0)


class Http1WebPush(WebPush):
    """A service whose responses can be slow."""

    protocols = ("http/1.1",)


@pytest.mark.nightly
def test_more_hanging_devices_than_requests_at_a_time(cluster: Cluster) -> None:
    with closing(Http1WebPush(cluster)) as web:
        assert web.set().status == 200
        users = [unique("bob") for _ in range(3)]
        with ThreadPoolExecutor(10) as threads:
            hanging = list(threads.map(web.device, users * 50, map(str, range(150))))
        for device in hanging:
            # At a byte a second the request never times out, so it keeps its concurrency slot.
            device.response = Response(201, bytes(3600), seconds=3600)
        healthy = web.device()
        send_to_group(cluster, hanging[:3], "一")
        healthy.write("二")
        healthy.expect_alerts("二")
        for device in hanging:
            device.expect_attempts()
        web.expect_status(delivered=1, waiting=150)


@pytest.mark.nightly
def test_backoff_between_attempts(cluster: Cluster, senders: list[Sender]) -> None:
    silent, failing, retry_at_date = ([it.device() for it in senders] for _ in range(3))
    for device in silent:
        device.gate.is_closed = True
    for device in failing:
        device.script.extend([Response(500), Response(429), Response(502, b"<html>")])
    later_s = int(time.time()) + 20
    for device in retry_at_date:
        device.script.append(Response(503, b"", {"retry-after": formatdate(later_s, usegmt=True)}))
    send_to_group(cluster, [*silent, *failing, *retry_at_date], "一")

    for device in silent:
        device.expect_attempts()
    for device in silent:
        device.expect_attempts(2)
        assert device.attempts[1].at - device.attempts[0].at >= 10
    for device in failing:
        until("the notification is accepted", device.alerts, 150)
        device.expect_alerts("一")
        pauses = [second.at - first.at for first, second in pairwise(device.attempts)]
        assert all(pause >= least for pause, least in zip(pauses, (1, 2, 4), strict=True))
        assert pauses[1] >= 60 or device.sender.kind != "fcm"
    for device in retry_at_date:
        assert device.expect_alerts("一")[0].at - time.monotonic() + time.time() >= later_s - 0.1


@pytest.mark.nightly
def test_a_dead_token_that_was_replaced_meanwhile_stays(
    cluster: Cluster, senders: list[Sender]
) -> None:
    devices = [sender.device() for sender in senders]
    for device in devices:
        device.gate.is_closed, device.response = True, device.sender.dead
    send_to_group(cluster, devices, "一")
    renewed = []
    for old in devices:
        old.expect_attempts()
        new = Device(old.sender, old.user, old.name)
        registration = {"token": old.sender.token(new), "service": old.sender.name}
        cluster.backend.request("PUT", f"/v1/users/{old.user}/devices/phone/push", registration)
        old.gate.is_closed = False
        renewed.append(new)
    send_to_group(cluster, renewed, "二")
    for new in renewed:
        until("the new token is notified", lambda: "二" in new.bodies())  # noqa: B023
        assert new.stored_token() == new.sender.token(new)


@pytest.mark.nightly
def test_only_a_dead_token_is_removed(
    cluster: Cluster, senders: list[Sender], web: WebPush, apns: Apns, fcm: Fcm
) -> None:
    rejections = [
        (web, Response(400)),
        (web, Response(413)),
        (apns, Response.of(400, {"reason": "BadDeviceToken"})),
        (apns, Response.of(404, {"reason": "BadPath"})),
        (fcm, fcm_error(400, "INVALID_ARGUMENT", "INVALID_ARGUMENT")),
        (fcm, fcm_error(403, "PERMISSION_DENIED", "SENDER_ID_MISMATCH")),
        (fcm, fcm_error(404, "NOT_FOUND")),
    ]
    devices, unsubscribed = [sender.device() for sender, _ in rejections], web.device()
    for device, (_, response) in zip(devices, rejections, strict=True):
        device.script.append(response)
    unsubscribed.response = Response(404)
    send_to_group(cluster, [*devices, unsubscribed], "dropped", "next")
    for device in devices:
        device.expect_alerts("next")
        assert device.stored_token() == device.sender.token(device)
    until("the token is removed", lambda: unsubscribed.stored_token() is None)
    assert [sender.status()["dropped"] for sender in senders] == [2, 2, 3]


@pytest.mark.nightly
def test_rejected_credentials_are_reported_and_remove_nothing(
    cluster: Cluster, senders: list[Sender]
) -> None:
    # Use several devices, since one failure could be a stale subscription.
    devices = [sender.device() for sender in senders * 2]
    for device in devices:
        device.response = device.sender.rejected
    send_to_group(cluster, devices, "一")
    for device in devices:
        sender = device.sender
        sender.expect_status(credentials_rejected=True, waiting=2, removed=0, dropped=0)
        assert f"`{sender.name}` are rejected" in cluster.attempt("status").stderr
        assert cluster.metric("push_credentials_rejected", name=sender.name) == 1
        assert device.stored_token() == sender.token(device)
    for device in devices:
        device.response = None
    for device in devices:
        device.expect_alerts("一")
        device.sender.expect_status(credentials_rejected=False)


@pytest.mark.nightly
def test_pending_notifications_are_sent_with_corrected_credentials(
    web: WebPush, apns: Apns
) -> None:
    web.key, apns.key = apns.key, web.key
    assert [web.set().status, apns.set().status] == [200, 200]
    web.key, apns.key = apns.key, web.key
    assert web.public_key == point(web.key)
    devices = [web.device(), web.device(), apns.device()]
    for device in devices:
        device.write("一")
    for sender in (web, apns):
        sender.expect_status(credentials_rejected=True)
        assert sender.set().status == 200
    for device in devices:
        device.expect_alerts("一")


@pytest.mark.nightly
def test_expired_tokens_of_the_sender_are_renewed(apns: Apns, fcm: Fcm) -> None:
    assert [apns.set().status, fcm.set().status] == [200, 200]
    iphone, android = apns.device(), fcm.device()
    for device in (iphone, android):
        device.write("一")
    iphone.expect_alerts("一")
    android.expect_alerts("一")
    iphone.script.append(Response.of(403, {"reason": "ExpiredProviderToken"}))
    fcm.access_tokens.clear()
    for device in (iphone, android):
        device.write("二")
    for device in (iphone, android):
        first, second = device.expect_alerts("一", "二")
        assert first.headers["authorization"] != second.headers["authorization"]
    assert (fcm.status()["failed"], len(fcm.access_tokens)) == (0, 1)


@pytest.mark.nightly
def test_the_message_is_read_again_before_a_retry(cluster: Cluster, web: WebPush) -> None:
    assert web.set().status == 200
    backend, devices = cluster.backend, [web.device() for _ in range(4)]
    recalled, read, edited, expired = devices
    for device in devices:
        device.gate.is_closed = True
    sent = [it.write("一", 12_000 if it is expired else None) for it in devices]
    for device in devices:
        device.expect_attempts()
    backend.recall(sent[0].conversation, sent[0].seq)
    backend.act(read.user, "read", conversation=sent[1].conversation, seq=sent[1].seq)
    backend.edit_message(sent[2].conversation, sent[2].seq, body="edited")
    for device in devices:
        device.write("二")
    time.sleep(max(0, sent[3].at_ms / 1000 + 12 - time.time()))
    for device in devices:
        device.gate.is_closed = False
    edited.expect_alerts("edited", "二")
    for device in (recalled, read, expired):
        device.expect_alerts("二")


@pytest.mark.nightly
def test_a_failing_device_gets_only_the_newest_of_a_burst(cluster: Cluster, web: WebPush) -> None:
    assert web.set().status == 200
    device = web.device()
    device.response = FAILURE
    group = send_to_group(cluster, [device], "0")
    device.expect_attempts()
    for number in range(1, 31):
        cluster.backend.send(str(number), sender="ann", conversation=group)
    until("the newest is tried", lambda: device.attempts[-1].alert["body"] == "30")
    device.response = None
    web.expect_status(waiting=0)
    device.expect_alerts("30")
    assert cluster.metric("push_notifications_total", name=web.name, outcome="collapsed") == 30


def test_a_killed_leader_loses_no_notification(cluster: Cluster, senders: list[Sender]) -> None:
    delivered, failing, hanging, due = ([it.device() for it in senders] for _ in range(4))
    for device in failing:
        device.response = FAILURE
    # What the leader delivered in its last half second would be repeated.
    for device in [*hanging, *due]:
        device.gate.is_closed = True
    send_to_group(cluster, [*delivered, *failing, *hanging], "一", "二")
    for device in delivered:
        device.expect_alerts("一", "二")
    for device in failing:
        # By the third attempt, the leader has committed its progress.
        device.expect_attempts(3)
    send_to_group(cluster, due, "一", "二")

    cluster.kill(cluster.leader())
    for device in [*failing, *hanging, *due]:
        device.response, device.gate.is_closed = None, False
    for device in [*failing, *hanging, *due, *delivered]:
        device.expect_alerts("一", "二")


@pytest.mark.nightly
def test_a_stream_of_notifications_through_kills_and_a_restart(
    cluster: Cluster, senders: list[Sender]
) -> None:
    devices = [sender.device() for sender in senders for _ in range(4)]
    # Each in its own conversation, so that none is merged.
    texts = [str(number) for number in range(100)]
    for number, text in enumerate(texts):
        send_to_group(cluster, devices, text)
        time.sleep(0.2)
        if number in (35, 70):
            cluster.start()
            cluster.kill(cluster.leader())
    cluster.restart()
    for device in devices:
        until("the last one arrives", lambda: texts[-1] in device.bodies())  # noqa: B023
        assert list(dict.fromkeys(device.bodies())) == texts


@pytest.mark.nightly
def test_a_message_kept_until_delivered_waits_for_its_notification(
    cluster: Cluster, web: WebPush
) -> None:
    assert web.set().status == 200
    device = web.device()
    device.response = FAILURE
    group = send_to_group(cluster, [device])
    cluster.backend.set_retention(group, "until_delivered")
    cluster.backend.send("一", sender="ann", conversation=group)
    device.expect_attempts(3)
    device.response = None
    device.expect_alerts("一")


@pytest.mark.nightly
def test_a_paused_sender_catches_up(cluster: Cluster, web: WebPush) -> None:
    assert web.set().status == 200
    device = web.device()
    cluster.command("push", "pause", web.name)
    device.write("一")
    time.sleep(GRACE_S + 2)
    assert web.connections == 0
    cluster.command("push", "resume", web.name)
    device.expect_alerts("一")


@pytest.mark.nightly
def test_a_restore_pauses_the_senders(
    cluster: Cluster, senders: list[Sender], tmp_path: Path
) -> None:
    devices = [sender.device() for sender in senders]
    for device in devices:
        device.response = FAILURE
    send_to_group(cluster, devices, "before")
    cluster.command("backup", tmp_path)
    for sender in senders:
        cluster.command("push", "remove", sender.name)
    with cluster.restored(tmp_path, *senders) as restored:
        for device in devices:
            device.response = None
        send_to_group(restored, devices, "after")
        # A node that has just started gives clients ten seconds to come back.
        time.sleep(12)
        assert restored.command("push", "status").count("paused") == 3
        assert [device.accepted for device in devices] == [[]] * 3
        for sender in senders:
            restored.command("push", "resume", sender.name)
        for device in devices:
            device.expect_alerts("before", "after")


@pytest.mark.nightly
def test_vendor_specific_error_handling(cluster: Cluster, web: WebPush, apns: Apns) -> None:
    assert [web.set().status, apns.set().status] == [200, 200]
    edge, stale, reregistered, unavailable, token_expired = (
        it.device() for it in (web, web, apns, apns, apns)
    )
    edge.script.append(Response(406, headers={"retry-after": "3"}))
    stale.response = web.rejected
    before_ms = int(time.time() - 3600) * 1000
    reregistered.script.append(Response.of(410, {"reason": "Unregistered", "timestamp": before_ms}))
    unavailable.script.append(Response.of(503, {"reason": "ServiceUnavailable"}))
    token_expired.response = Response.of(403, {"reason": "ExpiredProviderToken"})
    for device in (edge, stale, reregistered, unavailable, token_expired):
        device.write("一")
    assert edge.expect_alerts("一")[0].at - edge.attempts[0].at >= 3
    stale.expect_attempts(6)
    assert f"`{web.name}`" not in cluster.warnings()
    assert (len(apns.authorizations), len(unavailable.attempts)) == (2, 1)
    for device in (reregistered, unavailable):
        device.write("二")
        device.expect_alerts("二")


@pytest.mark.nightly
def test_a_warning_names_the_remedy(cluster: Cluster, apns: Apns, fcm: Fcm) -> None:
    assert [apns.set().status, fcm.set().status] == [200, 200]
    sandboxed, (iphone, *androids) = ([it.device() for _ in range(4)] for it in (apns, fcm))
    for device in sandboxed:
        device.response = Response.of(400, {"reason": "BadDeviceToken"})
    iphone.response = fcm_error(401, "UNAUTHENTICATED", "THIRD_PARTY_AUTH_ERROR")
    send_to_group(cluster, [*sandboxed, iphone, *androids], "一")
    words = "4 of 4 recent devices", "--sandbox", "1 of 4 recent devices", "APNs or Web Push key"
    until("both are reported", lambda: all(map(cluster.warnings().__contains__, words)))
    # Given only a follower, the command finds the leader.
    status = cluster.at(cluster.leader() - 1, "push", "status")
    assert (
        f"{apns.name}  apns  failing\n  0 delivered, 0 waiting, 0 failed attempts, 4 dropped"
        in status
    )
    assert "--sandbox" in status
