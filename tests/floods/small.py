"""Runs a node with the smallest memory budget, 128 MiB, for 1,000 users who are all online.

They write, search, and exchange files, under the default limits. Then as many QUIC sessions as the
node takes send long messages. Its anonymous memory must stay within 1.25 times the budget.
"""

from __future__ import annotations

import argparse
import os
import resource
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

from harness.disks import MIB, scratch
from harness.nodes import Node, until
from harness.wire import Device, Json

from floods import box

BUDGET_MIB, USERS, ROUNDS, THREADS = 128, 1_000, 10, 64
#: One message in so many has a file of 2 MiB.
MESSAGES_PER_FILE = 50
INDEX_LAG_S = 0.25
QUIC_FLOOD = ["--users=500", "--connections=250", "--concurrency=500", "--body=60000"]


def exchange(node: Node, devices: list[Device], number: int) -> None:
    """One of two neighbours sends a message. The other receives it, finds it and reads its file."""
    turn, pair = divmod(number, USERS // 2)
    sender, recipient = 2 * pair + turn % 2, 2 * pair + 1 - turn % 2
    word, content = f"word{number}x", os.urandom(2 * MIB * (number % MESSAGES_PER_FILE == 0))
    message: Json = {"to": f"u{recipient}", "client_id": word, "body": f"about the {word} " * 10}
    with closing(node.connect()) as api:
        if content:
            message["files"] = [
                api.call("POST", f"/v1/files?user=u{sender}", content)["file"]["id"]
            ]
        devices[sender].call("send", message)
        while devices[recipient].messages <= turn:
            devices[recipient].receive()
        # The index may lack what others wrote in the last quarter of a second.
        time.sleep(INDEX_LAG_S)
        search = partial(devices[recipient].call, "search", {"text": word})
        until(f"{word} is found", lambda: len(search()["hits"]) == 1)
        for file in message.get("files", []):
            assert api.request_once("GET", f"/v1/files/{file}")[1] == content


def serve_users(node: Node) -> None:
    """Connects all users, and lets each pair exchange messages."""
    with ThreadPoolExecutor(THREADS) as pool, ExitStack() as stack:
        devices = [
            stack.enter_context(closing(Device(node.port, token, "phone", window=100)))
            for token in list(pool.map(node.token, (f"u{number}" for number in range(USERS))))
        ]
        for turn in range(ROUNDS):
            numbers = range(turn * USERS // 2, (turn + 1) * USERS // 2)
            list(pool.map(partial(exchange, node, devices), numbers))


def flood_over_quic(node: Node) -> None:
    """Sends as fast as the node allows, for ten seconds."""
    node.run("policy", "preset", "unlimited")
    node.run("bench", *QUIC_FLOOD)


def main() -> None:
    """Watches the node's memory during each load."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--engine", default="fjall")
    options = parser.parse_args()
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    settings = (f"--engine={options.engine}", f"--memory={BUDGET_MIB}MiB")
    with scratch() as folder, ExitStack() as stack, ThreadPoolExecutor() as pool:
        node = Node(options.binary, folder / "node", *settings)
        stack.callback(node.kill)
        node.serve().api.call("PUT", "/v1/search/settings", {"enabled": True})
        node.wait_indexed()
        assert node.process
        for load in (serve_users, flood_over_quic):
            running, peak = pool.submit(load, node), 0
            while not wait([running], 0.02).done:
                peak = max(peak, box.anonymous_mib(node.process.pid))
            print(f"{load.__name__}: {peak} MiB", flush=True)
            running.result()
            node.assert_running()
            assert peak <= box.TOLERANCE * BUDGET_MIB
    print(f"the node served {USERS} users")


if __name__ == "__main__":
    main()
