"""Measures what a message costs three nodes with the usual features on, and what idling costs.

The clients behave as the JavaScript SDK does. `docs/benchmarks.md` has the method. With `--check`,
it fails if a count exceeds its budget.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import json
import os
import random
import resource
import ssl
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable
from contextlib import closing, suppress
from pathlib import Path
from typing import TypeVar

from cryptography.hazmat.primitives.asymmetric import ec
from harness.benchmark import (
    cpu_s,
    figure,
    percentile_ms,
    proc,
    proc_field,
    verdict,
)
from harness.nodes import Cluster, Node
from harness.wire import Json
from launcher import HOST
from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import ConnectionClosed

from loopback import Authority, Request, Response, Server
from push import encode, point

T = TypeVar("T")

#: The most for each message at 20 a second, and for each second of idling. A node that gave each
#: acknowledgement its own entry, or woke for each of its timers, would need about twice as much.
BUDGETS = {"log entries": 2.0, "log syncs": 6.0, "idle wake-ups": 150.0}
POLICIES: Json = {"direct": "shared", "add": "shared", "presence": "shared", "blocks": "strict"}
#: Longer than a node takes to become idle, and than a notification takes to become due.
SETTLE_S = 11
RANDOM = random.Random(1)  # noqa: S311
WORDS = ["".join(RANDOM.choices("etaoinshrdlucmfw", k=2 + n % 7)) for n in range(20_000)]
WEIGHTS = list(itertools.accumulate(1 / rank for rank in range(1, len(WORDS) + 1)))


class Receiver(Server):
    """A webhook's receiver and a push service, which answer after 20 ms."""

    def __init__(self, authority: Authority) -> None:
        super().__init__(authority.context("http/1.1"))
        self.requests: Counter[str] = Counter()

    async def handle(self, request: Request) -> Response:
        """Counts a request."""
        self.requests[request.path.split("/")[1]] += 1
        await asyncio.sleep(0.02)
        return Response(201)


class Phone:
    """A user's device."""

    def __init__(self, user: str, node: Node, tls: ssl.SSLContext) -> None:
        self.user, self.node, self.tls = user, node, tls
        self.token = node.api.call("POST", "/v1/tokens", {"user": user})["token"]
        self.chats: list[str] = []
        self.groups: list[str] = []
        self.socket: ClientConnection | None = None
        self.is_online = self._is_acknowledging = False
        self._ids, self._position, self._heard_at = itertools.count(1), 0, 0.0
        self._pending: dict[int, asyncio.Future[Json]] = {}
        self._tasks: set[asyncio.Future[object]] = set()

    def start(self, work: Awaitable[object]) -> None:
        """Runs work beside the other."""
        self._tasks.add(task := asyncio.ensure_future(work))
        task.add_done_callback(self._tasks.discard)

    async def connect(self) -> None:
        """Opens a new connection."""
        await self.close()
        url = f"wss://localhost:{self.node.port}/v1/ws"
        self.socket = await connect(url, host=HOST, ssl=self.tls, proxy=None, ping_interval=None)
        self.start(self._receive(self.socket))
        device = {"id": "phone", "kind": "app"}
        await self.call("connect", token=self.token, device=device, after=self._position)
        self.is_online = True

    async def close(self) -> None:
        """Closes the connection, if there is one."""
        self.is_online = False
        if self.socket:
            await self.socket.close()

    async def call(self, operation: str, /, **fields: object) -> Json:
        """A request's result. It is empty if the connection was closed meanwhile."""
        assert self.socket
        while True:
            response = self._pending[number := next(self._ids)] = asyncio.Future()
            try:
                await self.socket.send(json.dumps({"id": number, operation: fields}))
            except ConnectionClosed:
                return {}
            if not (error := (envelope := await response).get("error")):
                return dict(envelope["ok"])
            assert error["retry"], error
            await asyncio.sleep(0.2)

    async def _receive(self, socket: ClientConnection) -> None:
        with suppress(ConnectionClosed):
            async for frame in socket:
                self._heard_at, envelope = time.monotonic(), json.loads(frame)
                if response := self._pending.pop(envelope.get("id"), None):
                    response.set_result(envelope)
                for item in envelope.get("items", {}).get("items", []):
                    self._handle(item)
        while self._pending:
            self._pending.popitem()[1].set_result({"ok": {}})

    def _handle(self, item: Json) -> None:
        self._position = item["seq"]
        if not self._is_acknowledging:
            self._is_acknowledging = True
            self.start(self._acknowledge())
        is_received = item["kind"] == "message" and item["message"]["sender"] != self.user
        if is_received and RANDOM.random() < 0.7:
            self.start(self._read(item))

    async def _acknowledge(self) -> None:
        await asyncio.sleep(1)
        self._is_acknowledging = False
        if self.is_online:
            await self.call("ack", seq=self._position, lazy=True)

    async def _read(self, item: Json) -> None:
        await asyncio.sleep(0.5)
        if self.is_online:
            seq = item["message"]["seq"]
            await self.call("read", conversation=item["conversation"], seq=seq, lazy=True)

    def ping_if_silent(self) -> None:
        """Pings after ten seconds without a frame."""
        if self.is_online and time.monotonic() > self._heard_at + 10:
            self._heard_at = time.monotonic()
            self.start(self.call("ping"))

    def upload(self) -> str:
        """Uploads a picture, and returns its ID. Blocks."""
        with closing(self.node.connect()) as api:
            uploaded = api.call("POST", f"/v1/files?user={self.user}", os.urandom(200_000))
            return str(uploaded["file"]["id"])


async def each(work: Callable[[T], Awaitable[object]], things: Iterable[T]) -> None:
    """Does some work for each thing, for 20 at a time."""
    remaining = iter(things)

    async def lane() -> None:
        for thing in remaining:
            await work(thing)

    await asyncio.gather(*(lane() for _ in range(20)))


class App:
    """The users of a cluster. Each is in four direct chats and two groups of eight."""

    def __init__(self, cluster: Cluster, receiver: Receiver, users: int) -> None:
        self.cluster, self.receiver, self.api = cluster, receiver, cluster.nodes[0].api
        tls = ssl.create_default_context(cafile=cluster.keys / "ca.crt")
        self.phones = [Phone(f"user{n}", cluster.nodes[n % 3], tls) for n in range(users)]
        self.online = RANDOM.sample(self.phones, users // 2)
        #: The seconds that each send took.
        self.times: list[float] = []

    async def set_up(self) -> None:
        """Creates the conversations, turns the features on, and connects half of the users."""
        push = {"kind": "web_push", "subject": "mailto:ops@example.org", "allow_private": True}
        self.api.call("PUT", "/v1/push/web", push | {"hosts": [f"{HOST}:{self.receiver.port}"]})
        await each(self._join, range(len(self.phones)))
        self.api.call("PUT", "/v1/policies", POLICIES | {"user_rate": 600})
        self.cluster.set_search(enabled=True)
        self.api.call("PUT", "/v1/webhooks/all", {"url": f"{self.receiver.url}/webhook"})
        backups = {"to": str(self.cluster.folder / "backups"), "every_ms": 86_400_000, "keep": 2}
        self.api.call("PUT", "/v1/backups", backups | {"log_ms": 60_000})
        await each(Phone.connect, self.online)

    async def _join(self, number: int) -> None:
        phone, *others = (self.phones[(number + step) % len(self.phones)] for step in range(8))
        await phone.connect()
        for other in others[0], others[-1]:
            sent = await phone.call("send", to=other.user, client_id=other.user, body="hello")
            for member in phone, other:
                member.chats.append(sent["conversation"])
        if number % 4 == 0:
            fields = {"kind": "group", "members": [it.user for it in others], "client_id": "group"}
            created = await phone.call("create_conversation", **fields)
            for member in phone, *others:
                member.groups.append(created["conversation"])
        keys = {"p256dh": point(ec.generate_private_key(ec.SECP256R1())), "auth": encode(bytes(16))}
        subscription = {"endpoint": f"{self.receiver.url}/push/{phone.user}", "keys": keys}
        await phone.call("set_push", service="web", token=json.dumps(subscription))
        await phone.close()

    async def _send(self, phone: Phone, conversation: str) -> None:
        files = {"files": [await asyncio.to_thread(phone.upload)]} if RANDOM.random() < 0.02 else {}
        body = " ".join(RANDOM.choices(WORDS, cum_weights=WEIGHTS, k=RANDOM.randint(2, 20)))
        started, fields = time.monotonic(), {"client_id": os.urandom(16).hex(), "body": body}
        if phone.is_online and await phone.call(
            "send", conversation=conversation, **fields, **files
        ):
            self.times.append(time.monotonic() - started)

    async def _type(self, phone: Phone, conversation: str) -> None:
        await phone.call("typing", conversation=conversation)

    async def _reconnect(self, phone: Phone, conversation: str) -> None:
        await phone.connect()
        await phone.call("presence", users=[phone.user])
        await phone.call("history", conversation=conversation, limit=50)

    async def live(self, rate: float, seconds: float) -> None:
        """Plays so many messages a second, at random times, with all that comes with them."""
        actions, weights = (self._send, self._type, self._reconnect), (1, 2, 0.1)
        due, turns = time.monotonic(), itertools.cycle(self.online)
        end = due + seconds
        while (due := due + RANDOM.expovariate(rate * sum(weights))) < end:
            await asyncio.sleep(due - time.monotonic())
            for phone in itertools.islice(turns, len(self.online) // 50):
                phone.ping_if_silent()
            if (phone := RANDOM.choice(self.online)).is_online:
                conversation = RANDOM.choice(phone.groups if RANDOM.random() < 0.3 else phone.chats)
                phone.start(RANDOM.choices(actions, weights)[0](phone, conversation))


def totals(cluster: Cluster) -> Counter[str]:
    """The nodes' counters. Each thread's wake-ups have a key of their own, since threads end."""
    found = Counter({"log entries": cluster.nodes[0].status()["applied"]})
    for node in cluster.nodes:
        found["log syncs"] += int(node.api.metric("roost_fsync_seconds_count"))
        found["CPU, ms"] += round(cpu_s(node) * 1_000)
        found["written, kB"] += proc_field(proc(node) / "io", "write_bytes") // 1_000
        for thread in (proc(node) / "task").iterdir():
            with suppress(FileNotFoundError, ProcessLookupError):
                found[thread.name] = proc_field(thread / "status", "voluntary_ctxt_switches")
    return found


async def cost(cluster: Cluster, work: Awaitable[None]) -> dict[str, int]:
    """What the nodes spend until the work is done."""
    before = totals(cluster)
    await work
    spent = {name: count - before[name] for name, count in totals(cluster).items()}
    wake_ups = sum(spent.pop(name) for name in list(spent) if name.isdigit())
    return spent | {"wake-ups": wake_ups}


def report(title: str, figures: dict[str, float], *, checks: bool) -> bool:
    """Prints figures, and returns whether those that are checked are within their budgets."""
    print(title)
    is_met = True
    for name, value in figures.items():
        if checks and (budget := BUDGETS.get(name)):
            is_met &= verdict(f"  {name}", f"{value:.2f}", f"budget {budget}", met=value <= budget)
        else:
            figure(f"  {name}", value)
    return is_met


async def measure(cluster: Cluster, receiver: Receiver, options: argparse.Namespace) -> bool:
    """Measures the idle cluster, and then each rate."""
    await asyncio.sleep(SETTLE_S)
    idle = await cost(cluster, asyncio.sleep(options.seconds))
    figures = {f"idle {name}": count / options.seconds for name, count in idle.items()}
    is_met = report("Each second without clients", figures, checks=options.check)
    await (app := App(cluster, receiver, options.users)).set_up()
    for rate in options.rates:
        await app.live(rate, SETTLE_S)
        app.times.clear()
        receiver.requests.clear()
        spent = await cost(cluster, app.live(rate, options.seconds))
        assert receiver.requests.keys() == {"webhook", "push"}, receiver.requests
        spent |= {f"{name} requests": count for name, count in receiver.requests.items()}
        figures = {name: count / len(app.times) for name, count in spent.items()}
        figures |= {f"p{it} of a send, ms": percentile_ms(app.times, it) for it in (50, 99)}
        is_met &= report(f"Each message at {rate} a second", figures, checks=options.check)
    await each(Phone.close, app.online)
    return is_met


def main() -> int:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--rates", type=int, nargs="+", default=[20, 200], metavar="N")
    parser.add_argument("--users", type=int, default=2_000, help="at least 100; half are online")
    parser.add_argument("--seconds", type=int, default=60, help="of each measurement")
    parser.add_argument("--check", action="store_true", help="fail beyond a budget")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(Path(folder))
        trust = f"--webhook-authorities={authority.file}"
        with (
            closing(Receiver(authority)) as receiver,
            Cluster(options.binary, Path(folder), 3, trust).running() as cluster,
        ):
            cluster.start_upgraded()
            return 0 if asyncio.run(measure(cluster, receiver, options)) else 1


if __name__ == "__main__":
    sys.exit(main())
