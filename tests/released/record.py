#!/usr/bin/env python3
"""Records the fixtures of tests/processes/released_data.rs with a release build of ffa86b3.

    PYTHONPATH=tests tests/released/record.py PROGRAM

ffa86b3 cut message segments without counting `data`. For each engine this keeps, in data/:

    node/      oversized segments in a checkpoint, and a log with more such messages and a reaction
               that stopped the node
    backups/   a backup with oversized segments, and a part of the log after it
    stopped/   three nodes that all stopped at a checkpoint, and take their stores for corrupt
"""

import json
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

import launcher
from launcher import NETWORK_ERRORS, Cluster, request, until


class Node(launcher.Node):
    """A node at the address that the test gives it, with its log outside the archive."""

    def __init__(self, work: Path, name: str, engine: str, number: int) -> None:
        address, peer = (f"127.0.86.{number}:{port}" for port in (7070, 7071))
        data = work / "out" / name
        super().__init__(Path(sys.argv[1]), data, "--engine", engine, address=address, peer=peer)
        self.log, self.keys, self.admin_token = work / self.log.name, work / "keys", ""

    def call(self, path: str, body: object = None) -> Any:
        """The response to an administrator's request."""
        method = "GET" if body is None else "POST"
        status, response = request(self.address, method, path, body, self.admin_token, 20)
        if status >= 300:
            raise OSError(f"{path}: {response!r}")
        return json.loads(response)

    def wait(self) -> None:
        """Also waits for the release's state machine version."""
        super().wait()
        self.admin_token = self.token("--admin", f"--keys={self.keys}")
        until("version 5", lambda: self.call("/v1/cluster")["rules"] == 5)

    def as_ann(self, operation: str, **fields: object) -> Any:
        """Runs an operation as ann."""
        return self.call("/v1/users/ann/requests", {operation: fields})

    def send(self, to: str, count: int) -> str:
        """Sends messages with 2 KiB of `data`, and returns their conversation's ID."""
        for seq in range(1, count + 1):
            data = {"card": str(seq).rjust(2044, "x")}
            sent = self.as_ann(
                "send", to=to, client_id=f"{to}-{seq}", body=f"{to} {seq}", data=data
            )
        return str(sent["conversation"])

    def await_fault(self) -> None:
        """Kills the node once it has met the fault, and has exited or asks its peers for help."""
        process, log = self.process, self.log.read_text
        assert process
        until("the fault", lambda: "bytes, more than" in log())
        until("its end", lambda: process.poll() or "no neighbour helps yet" in log())
        self.kill()


def record(engine: str, work: Path) -> None:
    """Writes an engine's archive."""
    out, node = work / "out", Node(work, "node", engine, 1)
    nodes = [Node(work, f"stopped/node-{number}", engine, number) for number in (1, 2, 3)]
    three, single = Cluster(work, nodes), Cluster(work, [node])
    # Both clusters use the keys of the three-node cluster.
    three.configure()
    single.configure()

    single.start()
    backup = ("backup", out / "backups", "--keys", single.keys, "--addr", node.address)
    with_bob = node.send("bob", 60)
    node.send("cat", 480)
    node.run(*backup)
    node.stop()
    single.start()
    node.send("dan", 600)
    node.run(*backup, "--since-last")
    with suppress(*NETWORK_ERRORS):
        node.as_ann("react", conversation=with_bob, seq=1, reaction="yes")
    node.await_fault()

    three.start()
    nodes[0].send("bob", 600)
    until(
        "all messages",
        lambda: all(it.call("/v1/cluster")["counts"]["messages"] == 600 for it in nodes),
    )
    # A backup begins with a checkpoint. All are asked at once, while they still have a majority.
    with ThreadPoolExecutor() as pool:
        for node in nodes:
            pool.submit(node.call, "/v1/backup")
    for node in nodes:
        node.await_fault()

    archive = Path(__file__).resolve().with_name("data") / f"ffa86b3-{engine}.tar.gz"
    archive.parent.mkdir(exist_ok=True)
    shrink = "find . -type f -size +1M -exec fallocate --dig-holes {} ;"
    for command in (shrink.split(), ["tar", "-czSf", str(archive), "."]):
        subprocess.run(command, cwd=out, check=True)


if __name__ == "__main__":
    for name in ("fjall", "sled"):
        with tempfile.TemporaryDirectory() as folder:
            record(name, Path(folder))
