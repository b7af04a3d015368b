"""Tests the ARM64 build under QEMU, in one cluster with native nodes.

    PYTHONPATH=tests python3 tests/platforms/arm64.py ARM64_BINARY NATIVE_BINARY

As root, with Debian's qemu-user.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

from launcher import Cluster, Node
from platforms.support import eventually, isolated, run

QEMU = "qemu-aarch64"


def check(work: Path) -> None:
    """Emulated node 1 leads, is killed, and swaps data directories with a native node."""
    arm, native = (Path(path).resolve() for path in sys.argv[1:3])
    first, second, _ = nodes = [Node(native, work / f"node-{number}") for number in (1, 2, 3)]
    cluster = Cluster(work, nodes)
    sent: list[str] = []

    def emulate(chosen: Node) -> None:
        for node in nodes:
            node.binary, node.emulator = (arm, [QEMU]) if node is chosen else (native, [])

    def at(node: Node) -> tuple[str, ...]:
        return f"--data={node.data}", f"--keys={cluster.keys}"

    def states_are_equal() -> bool:
        states = json.loads(run(native, "status", "--json", *at(second)))
        return [it["digest"] for it in states] == [states[0]["digest"]] * len(nodes)

    def send_and_verify() -> None:
        for node in nodes:
            node.wait()
        for node in nodes:
            sent.append(f"message {len(sent)}: 你好")
            run(QEMU, arm, "send", *at(node), "--as", "alice", "--to", "bob", sent[-1])
        for node in nodes:
            queue = run(QEMU, arm, "tail", *at(node), "--as", "bob", "--once", "--after", "0")
            assert all(queue.count(text) == 1 for text in sent), queue
        eventually("all nodes have the same state", states_are_equal)

    emulate(first)
    cluster.configure()
    cluster.start()
    send_and_verify()
    run(native, "node", "lead", "1", *at(second))
    send_and_verify()
    first.kill()
    second.stop()
    emulate(second)
    cluster.start()
    send_and_verify()


if __name__ == "__main__":
    isolated(check)
