"""Floods one node in a cgroup of 256 MiB and on a disk of 600 MiB. Needs root.

Every operation and route is flooded in turn, without a token and as one user whose rates are
lifted, while two people chat. Then a backend fills the disk. The node must never stop, its
anonymous memory must stay within 1.25 times its budget, and the two people's messages must arrive.
"""

from __future__ import annotations

import argparse
import itertools
import json
import re
import resource
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from random import Random

from harness.disks import MIB, disk_usage_ratio, scratch
from harness.nodes import Node, until
from harness.wire import Device, Json, frame

from floods import box
from floods.samples import Samples, compressed_frames, head, http2, request_frame, websocket
from floods.sockets import Streams, after, flood

DISK_MIB = 600
#: A user's devices, and the connections of other floods.
DEVICES, CONNECTIONS, MANY_CONNECTIONS = 64, 100, 1_500
#: A daily limit that no flood reaches. Without any, a user would have no share of the disk.
BYTES_PER_DAY = 1 << 50
#: The longest time from a send to its arrival, in seconds.
MAX_DELAY_S = 60
#: A long response, a body without a token, and an upload.
HTTP2_ROUTES = ("GET", "/openapi.json"), ("POST", "/v1/sign-in"), ("POST", "/v1/files")


class Floods:
    """The steps of a run."""

    def __init__(self, node: Node, options: argparse.Namespace) -> None:
        self.node, self.options = node, options
        description = json.loads(node.api.request_once("GET", "/openapi.json")[1])
        self.samples = Samples(description, Random(options.seed))  # noqa: S311
        self.backend = node.token("shop", "--backend")
        self.numbers = itertools.count()
        self.is_over = threading.Event()
        self.is_chat_over = threading.Event()
        self.peak_mib = self.highest_mib = self.count = 0
        self.delays: list[float] = []

    def watch_memory(self, pid: int) -> None:
        """Records the node's peak."""
        while not self.is_over.wait(0.02):
            self.peak_mib = max(self.peak_mib, box.anonymous_mib(pid))

    def chat(self, ann: Device, bob: Device) -> None:
        """Ann writes to Bob. Neither may lose the connection."""
        for number in itertools.count(1):
            began = time.monotonic()
            ann.call("send", {"to": "bob", "client_id": str(number), "body": "still there?"})
            while bob.messages < number:
                if items := bob.receive().get("items"):
                    bob.write("ack", [{"seq": items["items"][-1]["seq"]}])
            self.delays.append(time.monotonic() - began)
            if self.is_chat_over.wait(0.1):
                return

    def new_user(self) -> str:
        """The token of a user who owns a conversation with long messages, which samples name."""
        user = f"eve{next(self.numbers)}"
        group = {"kind": "group", "members": ["zoe"], "client_id": "group"}
        conversation = self.node.api.act(user, "create_conversation", **group)["conversation"]
        for number in range(6):
            message: Json = {"client_id": str(number), "body": "x " * 30_000}
            self.node.api.act(user, "send", conversation=conversation, **message)
        self.samples.conversation = conversation
        return self.node.token(user)

    def run(
        self,
        name: str,
        count: int,
        streams: Streams,
        is_over: Callable[[], bool] | None = None,
        *,
        is_http2: bool = False,
    ) -> None:
        """One flood, after which the node must still run within its budget."""
        if not is_over and not re.search(self.options.only, name):
            return
        is_over = is_over or after(self.options.seconds)
        successes = flood(self.node.port, count, streams, is_over, is_http2)
        peak, self.peak_mib = self.peak_mib, 0
        disk = f"{disk_usage_ratio(self.node.data):.0%} of the disk"
        print(f"{name}: {successes} successes, {peak} MiB, {disk}", flush=True)
        self.node.assert_running()
        assert peak <= box.TOLERANCE * self.options.budget, f"{name} took {peak} MiB"
        self.highest_mib, self.count = max(self.highest_mib, peak), self.count + 1

    def session(self, token: str | None, frames: Callable[[], Iterator[bytes]]) -> Streams:
        """WebSockets that send these frames."""
        return lambda number: itertools.chain([websocket(token, number)], frames())

    def unfinished(self, who: str, token: str | None) -> None:
        """Requests of the largest size that lack their last byte."""
        content = bytes(MIB - 100)
        unfinished = frame(0x81, content)[:-1]
        count = DEVICES if token else MANY_CONNECTIONS
        self.run(f"unfinished frames {who}", count, self.session(token, lambda: iter([unfinished])))
        path = "/v1/file-urls" if token else "/v1/sign-in"
        starts = {
            "heads": b"GET /" + b"x" * 60_000,
            "bodies": head("POST", path, token, len(content)) + content[:-1],
            "uploads": head("POST", "/v1/files", token, len(content)) + content[:-1],
        }
        for name, start in starts.items():
            streams = partial(lambda start, _: iter([start]), start)
            self.run(f"unfinished {name} {who}", MANY_CONNECTIONS, streams)

    def everything(self, who: str, new_token: Callable[[], str | None]) -> None:
        """Floods each route and each operation."""
        self.unfinished(who, token := new_token())
        self.run(f"compressed frames {who}", DEVICES, self.session(token, compressed_frames))
        for method, path in HTTP2_ROUTES:
            streams = partial(lambda start, _: start(), partial(http2, method, path, token))
            self.run(f"HTTP/2 {method} {path} {who}", 2 * CONNECTIONS, streams, is_http2=True)
        for method, path, route in self.samples.routes():
            requests = partial(self.samples.requests, method, path, route, token)
            streams = partial(lambda requests, _: requests(), requests)
            self.run(f"{method} {path} {who}", CONNECTIONS, streams)
        for operation in self.samples.operations():
            if re.search(self.options.only, name := f"{operation} {who}"):
                frames = partial(self.samples.frames, operation)
                self.run(name, DEVICES, self.session(new_token(), frames))

    def fill_disk(self, ann: Device) -> None:
        """Sends and uploads until the disk is full. Reads, sign-ins and deletions must go on."""
        self.new_user()
        api, conversation = self.node.api, self.samples.conversation

        def stream(number: int) -> Iterator[bytes]:
            if number % 8 == 0:
                route: Json = {"requestBody": {"content": {"application/octet-stream": {}}}}
                yield from self.samples.requests("POST", "/v1/files?user=zoe&", route, self.backend)
            yield websocket(self.backend, number)
            while True:
                send = {"to": "zoe", "client_id": str(next(self.numbers))}
                yield request_frame("send", send | {"body": self.samples.text()})

        def is_full() -> bool:
            if time.monotonic() % 1 > 0.1:
                return False
            ann.call("history", {"conversation": chat})
            space = self.node.status().get("room")
            return bool(space and space["used"] >= space["most"])

        chat = next(api.conversations("ann"))
        timeout = after(300)
        self.run("a backend's burst", DEVICES // 2, stream, lambda: is_full() or timeout())
        assert not timeout(), "the disk does not become full"
        self.run("the burst on a full disk", DEVICES // 2, stream, after(10))
        with closing(Device(self.node.port, self.node.token("ann"), "laptop")) as laptop:
            laptop.call("history", {"conversation": chat})
        for deleted in [conversation, *api.conversations("zoe")]:
            api.request_once("DELETE", f"/v1/conversations/{deleted}")
        api.call("DELETE", "/v1/users/shop?messages=remove")
        ann.call("send", {"to": "bob", "client_id": "last", "body": "there is space again"})


def check(node: Node, options: argparse.Namespace) -> None:
    """Runs all floods against a node."""
    node.run("policy", "preset", "unlimited")
    node.api.call("PUT", "/v1/policies", {"user_bytes_per_day": BYTES_PER_DAY})
    node.api.call("PUT", "/v1/search/settings", {"enabled": True})
    floods = Floods(node, options)
    ann = Device(node.port, node.token("ann"), "phone")
    bob = Device(node.port, node.token("bob"), "phone", window=100)
    assert node.process
    with ThreadPoolExecutor() as pool, ExitStack() as stack:
        stack.callback(floods.is_over.set)
        stack.callback(floods.is_chat_over.set)
        watching = pool.submit(floods.watch_memory, node.process.pid)
        chatting = pool.submit(floods.chat, ann, bob)
        floods.everything("without a token", lambda: None)
        floods.everything("as a user", floods.new_user)
        floods.is_chat_over.set()
        chatting.result()
        assert max(floods.delays) < MAX_DELAY_S, f"a message took {max(floods.delays):.0f} s"
        if re.search(options.only, "the disk"):
            floods.fill_disk(ann)
        until("the node is ready", lambda: node.api.request_once("GET", "/readyz")[0] == 200)
    watching.result()
    node.assert_running()
    print(
        f"the node outlasted {floods.count} floods with at most {floods.highest_mib} MiB, and "
        f"{len(floods.delays)} messages arrived within {max(floods.delays):.1f} s"
    )


def main() -> None:
    """Starts the node in its box."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--engine", default="fjall")
    parser.add_argument("--budget", type=int, default=192, help="in MiB: 3/4 of the cgroup's limit")
    parser.add_argument("--seconds", type=float, default=3, help="of each flood")
    parser.add_argument("--only", default="", help="a pattern for the names of floods")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    with scratch() as folder, ExitStack() as stack:
        node = Node(options.binary, folder / "node", f"--engine={options.engine}")
        stack.enter_context(box.disk(node.data, DISK_MIB * MIB))
        if group := stack.enter_context(box.cgroup(options.budget * MIB // 3 * 4)):
            node.emulator = ["sh", "-c", f'echo $$ >{group}/cgroup.procs && exec "$@"', "sh"]
        else:
            print("no cgroup can be made here, so only the node's peak is watched")
            node.settings.append(f"--memory={options.budget}MiB")
        stack.callback(node.kill)
        try:
            node.serve().emulator = []
            assert node.api.metric("roost_memory_budget_bytes") >= (options.budget - 1) * MIB
            check(node, options)
        except Exception:
            print(node.tail())
            raise


if __name__ == "__main__":
    main()
