"""The ARM64 build under QEMU, in one cluster with native nodes.

    python3 tests/platforms/arm64.py ARM64_BINARY NATIVE_BINARY

As root, with Debian's qemu-user.
"""

from __future__ import annotations

import json
import subprocess
import sys
from functools import partial
from pathlib import Path

from support import eventually, isolated, run, start, succeeds

NODES = (1, 2, 3)
PEERS = ",".join(f"{node}=127.0.0.{node}:7071" for node in NODES)


def check(work: Path) -> None:
    """Node 1 is emulated. It leads, is killed, and trades folders with a native node."""
    arm, native = ("qemu-aarch64", sys.argv[1]), (sys.argv[2],)
    run(*arm, "keys", "init", "--out", work / "keys")
    sent: list[str] = []

    def at(node: int) -> tuple[str, ...]:
        return f"--data={work / str(node)}", f"--keys={work / 'keys'}"

    def serve(program: tuple[str, ...], node: int) -> subprocess.Popen[bytes]:
        listen = (f"--listen=127.0.0.{node}:7070", f"--peer-listen=127.0.0.{node}:7071")
        settings = (*at(node), *listen, f"--node-id={node}", f"--peers={PEERS}")
        return start(work / f"{node}.log", *program, "serve", *settings)

    def states_are_equal() -> bool:
        nodes = json.loads(run(*native, "status", "--json", *at(2)))
        return len(nodes) == len(NODES) and all(it["digest"] == nodes[0]["digest"] for it in nodes)

    def talk() -> None:
        for node in NODES:
            ready = (*native, "health", "--ready", f"--addr=127.0.0.{node}:7070")
            eventually(f"node {node} is ready", partial(succeeds, *ready))
        for node in NODES:
            sent.append(f"message {len(sent)}: 你好")
            run(*arm, "send", *at(node), "--as", "alice", "--to", "bob", sent[-1])
        for node in NODES:
            queue = run(*arm, "tail", *at(node), "--as", "bob", "--once", "--after", "0")
            assert all(queue.count(text) == 1 for text in sent), queue
        eventually("all nodes have the same state", states_are_equal)

    running = [serve(arm if node == 1 else native, node) for node in NODES]
    talk()
    run(*native, "node", "lead", "1", *at(2))
    talk()
    running[0].kill()
    running[1].terminate()
    for process in running[:2]:
        process.wait()
    serve(native, 1)
    serve(arm, 2)
    talk()


if __name__ == "__main__":
    isolated(check)
