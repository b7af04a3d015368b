"""Benchmarks of the push senders and the WeChat bridge, each against its alternative.

Every part starts three nodes, and measures in the order A B B A, so that drift cancels out.
Needs Node with npm.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Iterable, Iterator
from contextlib import closing
from pathlib import Path
from urllib.parse import urlencode

from harness.benchmark import alternate, compare, percentile_ms
from launcher import until

from loopback import Authority, Connections, Request, Response, run, wait_until
from nodes import Cluster, unique
from push import GRACE_S, WebPush, encode
from wechat import Bridge, Follower, xml

#: A target, a body and headers.
Post = tuple[str, bytes, dict[str, str]]

ROUNDS = 2
WEB_PUSH = "web-push@4.0.0"
#: Requests a second, and as many users.
RATE = 200
#: Requests that a sender has in flight.
CONCURRENCY = 128
TEXT = "知道呀，是一部改编于美国小说家尼古拉斯·斯帕克斯的同名小说的电影。"
#: The production default, which overrides the longer timers of test nodes.
DEFAULT_TIMERS = ("--peer-latency", "70ms")


class Counter(WebPush):
    """A push service that only counts, so that it is no bottleneck."""

    protocols = ("http/1.1",)

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        #: When each notification came, and the size of the last one.
        self.times: list[float] = []
        self.size = 0

    async def handle(self, request: Request) -> Response:
        """Counts and accepts every notification."""
        self.times.append(time.monotonic())
        self.size = len(request.body)
        return self.accepted


async def post_open_loop(cluster: Cluster, posts: Iterable[Post]) -> list[float]:
    """Posts round-robin, open-loop. Returns latencies from the scheduled start times."""
    connections, started = Connections(), time.monotonic()

    async def post(port: int, request: Post, due: float) -> float:
        response = await connections.post(port, *request, seconds=60)
        assert 200 <= response.status < 300, response
        return time.monotonic() - due

    tasks = []
    for number, request in enumerate(posts):
        await wait_until(due := started + number / RATE)
        tasks.append(asyncio.create_task(post(cluster.ports[number % 3], request, due)))
    with closing(connections):
        return await asyncio.gather(*tasks)


def sends(cluster: Cluster, pairs: list[tuple[str, str]]) -> Iterator[Post]:
    """A backend's sends between these senders and recipients, without end."""
    backend = cluster.backend
    paths = [
        f"/v1/conversations/{backend.create_conversation([to], kind='direct', owner=by)}/messages"
        for by, to in pairs
    ]
    headers = {"authorization": f"Bearer {cluster.backend_token}"}
    headers["content-type"] = "application/json"

    def post(index: int) -> Post:
        message = {"sender": pairs[index][0], "client_id": unique("c"), "body": TEXT}
        return paths[index], json.dumps(message, ensure_ascii=False).encode(), headers

    return map(post, itertools.cycle(range(len(pairs))))


def web_push_rate(cluster: Cluster, seconds: int) -> None:
    """How fast a backlog is sent, from its first request to its last."""
    installed = cluster.folder / "node"
    npm = ["npm", "install", "--silent", "--no-audit", "--prefix", str(installed), WEB_PUSH]
    subprocess.run(npm, check=True)
    per_device = min(4 * seconds, 45)
    with closing(Counter(cluster)) as mock:
        assert mock.set().status == 200
        devices = [mock.device() for _ in range(RATE)]
        # Notifications of one conversation would be merged.
        members = ["ann", *(it.user for it in devices)]
        groups = [cluster.backend.create_conversation(members) for _ in range(per_device)]

        def rate() -> float:
            until("all are sent", lambda: len(mock.times) >= per_device * RATE, 300)
            times, mock.times = mock.times, []
            assert len(times) == per_device * RATE, "some were repeated: has the leader changed?"
            return (len(times) - 1) / (times[-1] - times[0])

        def built_in() -> float:
            cluster.command("push", "pause", mock.name)
            for group in groups:
                cluster.backend.send(TEXT, sender="ann", conversation=group)
            time.sleep(GRACE_S)
            cluster.command("push", "resume", mock.name)
            return rate()

        def node() -> float:
            scalar = encode(mock.key.private_numbers().private_value.to_bytes(32, "big"))
            job = {
                "installed": str(installed),
                "ca": str(cluster.authority.file),
                "vapid": {
                    "subject": mock.subject,
                    "publicKey": mock.public_key,
                    "privateKey": scalar,
                },
                "subscriptions": [json.loads(mock.token(device)) for device in devices],
                "each": per_device,
                # As long as Roost's, to which the encryption has added 103 bytes.
                "payload": "x" * (mock.size - 103),
                "atOnce": CONCURRENCY,
            }
            script = ["node", str(Path(__file__).with_name("web-push.mjs"))]
            subprocess.run(script, input=json.dumps(job), text=True, check=True)
            return rate()

        runs = alternate(ROUNDS, {"Roost": built_in, WEB_PUSH: node})
        compare("Web Push notifications/s", runs, WEB_PUSH)


def callback_latency(cluster: Cluster, seconds: int) -> None:
    """The p99 of followers' messages, and of as many users' messages sent over HTTP."""
    with closing(Bridge(cluster)) as bridge:
        assert bridge.set().status == 200
        followers = [Follower(bridge) for _ in range(RATE)]
        load = sends(cluster, [(unique("user"), "desk") for _ in range(RATE)])

        def callback(follower: Follower) -> Post:
            query, body = bridge.wechat.encrypt(xml(follower.build_callback("text", Content=TEXT)))
            return f"{bridge.path}?{urlencode(query)}", body, {"content-type": "text/xml"}

        def p99_ms(posts: list[Post]) -> float:
            # The first second is a warm-up.
            return percentile_ms(run(post_open_loop(cluster, posts))[RATE:], 99)

        variants = {
            "callback": lambda: p99_ms([callback(it) for it in followers * (seconds + 1)]),
            "HTTP send": lambda: p99_ms(list(itertools.islice(load, (seconds + 1) * RATE))),
        }
        compare(f"p99 in ms at {RATE}/s", alternate(ROUNDS, variants), "HTTP send")
        senders = sorted(sender for sender, _ in bridge.texts())
        assert senders == sorted(it.user for it in followers * ROUNDS * (seconds + 1))
        print(f"each of {len(senders)} callbacks is stored once")


PARTS = {"web-push": web_push_rate, "callbacks": callback_latency}


def main() -> None:
    """Runs the parts that are named."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("parts", nargs="*", help=f"of {', '.join(PARTS)}; by default all")
    parser.add_argument("--seconds", type=int, default=10, help="the length of one run")
    options = parser.parse_args()
    os.environ["ROOST_BINARY"] = options.binary
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"unknown part: {', '.join(unknown)}")
    for name in options.parts or PARTS:
        with (
            tempfile.TemporaryDirectory() as folder,
            closing(Cluster(Path(folder), Authority(Path(folder)), *DEFAULT_TIMERS)) as cluster,
        ):
            PARTS[name](cluster, options.seconds)


if __name__ == "__main__":
    main()
