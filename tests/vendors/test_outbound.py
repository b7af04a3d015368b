"""Injects the same failures into each outbound caller: it must report, recover and lose nothing."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, field, replace
from itertools import pairwise
from pathlib import Path

import pytest
from launcher import default_binary, execute, until

from loopback import Authority, Request, Response, Server
from nodes import Cluster, unique
from push import Apns, Fcm, Sender, WebPush
from services import Acme, Bucket, Provider, Receiver
from wechat import PICTURES, Bridge, Follower

PERSISTENT_FAILURES = "refusing_all", "refusing_half", "stalling", "slow", "throttling"
RETRY_AFTER_S = 7
#: Covers the longest backoff, which is ACME's third.
RECOVERY_S = 300


@dataclass
class Caller:
    """An outbound caller under test, and the failure injected into its service."""

    #: The caller's label in the metric.
    kind: str
    name: str
    mock: Server
    #: Whether all expected deliveries have arrived.
    is_done: Callable[[], object]
    #: Strings that identify each device in a request.
    devices: Sequence[str] = ()
    failure: str = ""
    #: When each device, or the one destination, was tried during the failure.
    attempt_times: dict[int, list[float]] = field(default_factory=dict)
    stalled: set[object] = field(default_factory=set)

    def fail(self, failure: str) -> Caller:
        """Starts injecting a failure."""
        self.failure, self.mock.intercept = failure, self._respond
        return self

    async def _respond(self, request: Request) -> Response:
        text = request.target + request.body.decode(errors="replace")
        device = next((index for index, it in enumerate(self.devices) if it in text), -1)
        if self.failure == "stalling" or request.connection in self.stalled:
            # Only a new connection recovers.
            self.stalled.add(request.connection)
            await asyncio.Future()
        if not self.failure or (self.devices and device < 0):
            return await self.mock.handle(request)
        (times := self.attempt_times.setdefault(device, [])).append(time.monotonic())
        if self.failure == "slow":
            await asyncio.sleep(1)
            return replace(await self.mock.handle(request), seconds=12)
        if self.failure == "throttling":
            return Response(429, headers={"retry-after": str(RETRY_AFTER_S)})
        if self.failure == "refusing_half" and (device if self.devices else len(times)) % 2 == 0:
            return await self.mock.handle(request)
        if self.failure == "brief" and len(times) > 1:
            return await self.mock.handle(request)
        return Response(503)


def notifications(sender: Sender, failure: str) -> Caller:
    assert sender.set().status == 200
    devices = [sender.device() for _ in range(6)]
    caller = Caller(
        "push",
        sender.name,
        sender,
        lambda: all(it.bodies() == ["一"] for it in devices),
        [it.address for it in devices],
    ).fail(failure)
    for device in devices:
        device.write("一")
    return caller


def replies(bridge: Bridge, failure: str) -> Caller:
    assert bridge.set().status == 200
    followers = [Follower(bridge) for _ in range(6)]
    caller = Caller(
        "wechat",
        bridge.name,
        bridge.wechat,
        lambda: (
            bridge.status()["delivered"] == 6 and all(it.phone.shown == ["一"] for it in followers)
        ),
        [it.openid for it in followers],
    ).fail(failure)
    for follower in followers:
        follower.send_text("你好")
        follower.reply("一")
    return caller


def downloads(bridge: Bridge, failure: str) -> Caller:
    assert bridge.set().status == 200
    media = [bridge.wechat.store_media(PICTURES["png"] * 9, "image/png") for _ in range(6)]
    caller = Caller(
        "wechat",
        bridge.name,
        bridge.wechat,
        lambda: [len(it.files) for it in bridge.inbox()] == [1] * 6,
        media,
    ).fail(failure)
    for media_id in media:
        follower = Follower(bridge)
        follower.deliver(follower.build_callback("image", MediaId=media_id))
    return caller


def run_through_failure(
    node: Cluster, table: list[Caller], failure: str, sent: list[bytes]
) -> None:
    """Keeps messages flowing while the services fail, and then while they work."""

    def wait_for_all(
        what: str, callers: list[Caller], predicate: Callable[[Caller], object], seconds: int
    ) -> None:
        deadline = time.monotonic() + seconds
        while callers := [it for it in callers if not predicate(it)]:
            late = [(it.kind, it.name) for it in callers]
            assert time.monotonic() < deadline, f"not {what}: {late}; {node.warnings()}"
            text = unique("text") + "."
            node.backend.send(text, sender="ann", to="bot")
            sent.append(text.encode())
            time.sleep(2)

    def is_failing(caller: Caller) -> float:
        return node.metric("outbound_failing", caller=caller.kind, name=caller.name)

    def is_reported(caller: Caller) -> bool:
        code = {"acme": "certificate_missing", "jwks": "provider_unavailable"}.get(caller.kind)
        warning = f"`{caller.name}`" if caller.name else code or f"{caller.kind}_failing"
        line = f'caller="{caller.kind}" name="{caller.name}"'
        return bool(is_failing(caller)) and warning in node.warnings() and line in node.log()

    if failure == "slow":
        wait_for_all("done", table, lambda it: sent and it.is_done(), RECOVERY_S)
        assert "keep failing" not in node.log()
        return
    if failure == "brief":
        wait_for_all(
            "recovered", table, lambda it: sent and it.attempt_times and it.is_done(), RECOVERY_S
        )
        return
    # A JWKS fetch that succeeds at the second attempt is not a persistent failure.
    persistent = [it for it in table if (it.kind, failure) != ("jwks", "refusing_half")]
    wait_for_all("reported", persistent, is_reported, 120)
    for caller in table:
        caller.failure = ""
    wait_for_all("recovered", table, lambda it: it.is_done() and not is_failing(it), RECOVERY_S)
    # The filter is asked once about each message.
    for caller in (it for it in table if failure == "throttling" and it.kind != "filter"):
        pauses = [b - a for times in caller.attempt_times.values() for a, b in pairwise(times)]
        assert min(pauses) >= RETRY_AFTER_S, caller.kind


@pytest.mark.parametrize(
    "failure",
    ["brief", *(pytest.param(it, marks=pytest.mark.nightly) for it in PERSISTENT_FAILURES)],
)
def test_every_caller_through_a_failure(
    tmp_path: Path, authority: Authority, monkeypatch: pytest.MonkeyPatch, failure: str
) -> None:
    with ExitStack() as stack:
        enter = stack.enter_context
        hook, bot, moderator, collector = (enter(closing(Receiver(authority))) for _ in range(4))
        bucket, acme = enter(closing(Bucket(authority))), enter(closing(Acme(authority)))
        provider = enter(closing(Provider(authority)))
        aws = {"ENDPOINT": bucket.url, "ACCESS_KEY_ID": "id", "SECRET_ACCESS_KEY": "key"}
        for name, value in aws.items():
            monkeypatch.setenv(f"AWS_{name}", value)
        monkeypatch.setenv("NO_PROXY", "*")

        def knows_key() -> bool:
            return node.call("GET", "/v1/cluster", token=provider.token).status == 403

        table = [
            Caller("acme", "", acme, lambda: "certificate_" not in node.warnings()).fail(failure),
            Caller("jwks", "", provider, knows_key).fail(failure),
            Caller("traces", "", collector, lambda: collector.bodies).fail(failure),
        ]
        settings = ["--acme-domains=chat.example", f"--acme-directory={acme.url}"]
        settings += [f"--token-jwks={provider.url}", f"--token-issuers={provider.url}"]
        settings += ["--token-audiences=roost", f"--otlp-endpoint={collector.url}"]
        node = enter(closing(Cluster(tmp_path, authority, *settings, nodes=1)))
        node.command("backup", "schedule", "to=s3://chat/p", "log=10s")
        until("the first backup", lambda: "created the backup" in node.log())
        table += [notifications(enter(closing(it(node))), failure) for it in (WebPush, Apns, Fcm)]
        table += [it(enter(closing(Bridge(node))), failure) for it in (replies, downloads)]
        node.admin.set_webhook("feed", hook.url)
        node.admin.set_webhook("bot", bot.url, user="bot")
        node.admin.request(
            "PUT", "/v1/filter", {"url": moderator.url, "back_ends": True, "timeout_ms": 3000}
        )
        sent: list[bytes] = []
        saved = len(bucket.objects)
        rest = [
            Caller("webhook", "feed", hook, lambda: all(it in hook.bodies for it in sent)),
            Caller("webhook", "bot", bot, lambda: all(it in bot.bodies for it in sent)),
            Caller("filter", "", moderator, lambda: sent[-1] in moderator.bodies),
            Caller("bucket", "", bucket, lambda: len(bucket.objects) > saved + 1),
        ]
        run_through_failure(node, table + [it.fail(failure) for it in rest], failure, sent)


def test_a_bucket_follows_the_client_variables(tmp_path: Path, authority: Authority) -> None:
    seen: list[Request] = []

    async def listing(request: Request) -> Response:
        seen.append(request)
        return Response(200, b"<ListBucketResult></ListBucketResult>")

    def run(**variables: str) -> str:
        variables |= {"ENDPOINT": bucket.url, "ACCESS_KEY_ID": "id", "SECRET_ACCESS_KEY": "key"}
        env = {f"AWS_{name}": value for name, value in variables.items()}
        env |= {"NO_PROXY": "*", "ROOST_WEBHOOK_AUTHORITIES": str(authority.file)}
        seen.clear()
        return execute(tmp_path, default_binary(), "backup", "list", "s3://chat/p", env=env).stderr

    with closing(Server(authority.context("h2", "http/1.1"))) as bucket:
        bucket.intercept = listing
        for more in ({}, {"HTTP1_ONLY": "false"}, {"HTTP2_ONLY": "true"}):
            output = run(USER_AGENT="shop/1", **more)
            found = {(it.headers["user-agent"], ":path" in it.headers) for it in seen}
            assert found == {("shop/1", bool(more))}, output
        for name in ("CONNECT_TIMEOUT", "POOL_IDLE_TIMEOUT", "POOL_MAX_IDLE_PER_HOST"):
            assert f"AWS_{name}" in run(**{name: "some"})


@pytest.mark.nightly
def test_a_proxy_that_refuses_is_named(tmp_path: Path, authority: Authority) -> None:
    async def refuse(_: Request) -> Response:
        return Response(403)

    with (
        closing(Server()) as proxy,
        closing(Cluster(tmp_path, authority, f"--outbound-proxy={proxy.url}", nodes=1)) as node,
        closing(Apns(node)) as sender,
    ):
        proxy.intercept = refuse
        assert sender.set().status == 200
        sender.device().write("一")
        until("it is reported", lambda: "Allow this host at the proxy" in node.warnings(), 120)
