#!/usr/bin/env python3
"""Has a release build of ffa86b3 write what tests/processes/released_data.rs opens.

    tests/released/record.py PROGRAM

ffa86b3 cut message segments without counting `data`. For each engine this keeps, in data/:

    node/      oversized segments in a checkpoint, and a log with more such messages and a reaction
               that stopped the node
    backups/   a backup with oversized segments, and a part of the log after it
    stopped/   three nodes that all stopped at a checkpoint, and take their stores for corrupt
"""

import json
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

PROGRAM = str(Path(sys.argv[1]).resolve())
HOSTS = {number: f"127.0.86.{number}" for number in (1, 2, 3)}
PORT, PEER_PORT = 7070, 7071


def roost(*arguments):
    done = subprocess.run([PROGRAM, *map(str, arguments)], check=True, stdout=subprocess.PIPE)
    return done.stdout.decode().strip()


def until(what, look):
    deadline = time.monotonic() + 120
    while True:
        try:
            if found := look():
                return found
        except OSError:
            pass
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.05)


class Node:
    def __init__(self, data, keys, engine, number=1, of=1):
        self.address = f"{HOSTS[number]}:{PORT}"
        self.log = keys.with_name(f"{data.name}.log")
        peers = ",".join(f"{n}={HOSTS[n]}:{PEER_PORT}" for n in range(1, of + 1))
        self.token = roost("token", "--admin", "--keys", keys).splitlines()[-1]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [PROGRAM, "serve", "--stop-on-stdin-eof", "--data", data, "--keys", keys,
                 "--engine", engine, "--node-id", str(number), "--listen", self.address,
                 "--peer-listen", f"{HOSTS[number]}:{PEER_PORT}", "--peers", peers],
                stdin=subprocess.PIPE, stdout=log, stderr=log,
            )

    def ask(self, path, body=None):
        request = urllib.request.Request(
            f"http://{self.address}{path}",
            None if body is None else json.dumps(body).encode(),
            {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"},
        )
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(request, timeout=20) as answer:
            return answer.read()

    def ready(self):
        until("rules 5", lambda: self.ask("/readyz") and json.loads(self.ask("/v1/cluster"))["rules"] == 5)
        return self

    def as_ann(self, operation, **fields):
        return json.loads(self.ask("/v1/users/ann/requests", {operation: fields}))

    def send(self, to, count):
        """Sends messages with 2 KiB of `data`; gives their conversation."""
        for seq in range(1, count + 1):
            data = {"card": str(seq).rjust(2044, "x")}
            sent = self.as_ann("send", to=to, client_id=f"{to}-{seq}", body=f"{to} {seq}", data=data)
        return sent["conversation"]

    def await_fault(self):
        """Kills the node once it has met the fault, and has ended or begun to ask its peers for help."""
        until("the fault", lambda: "bytes, more than" in self.log.read_text())
        until("its end", lambda: self.process.poll() or "no neighbour helps yet" in self.log.read_text())
        self.process.kill()
        self.process.wait()


def record(engine, work):
    out, keys = work / "out", work / "keys"
    roost("keys", "init", "--out", keys, "--nodes", ",".join(f"{n}={HOSTS[n]}:{PEER_PORT}" for n in HOSTS))

    node = Node(out / "node", keys, engine).ready()
    backup = ["backup", out / "backups", "--keys", keys, "--addr", node.address]
    with_bob = node.send("bob", 60)
    node.send("cat", 480)
    roost(*backup)
    node.process.terminate()
    node.process.wait()
    node = Node(out / "node", keys, engine).ready()
    node.send("dan", 600)
    roost(*backup, "--since-last")
    with suppress(OSError):
        node.as_ann("react", conversation=with_bob, seq=1, reaction="yes")
    node.await_fault()

    nodes = [Node(out / f"stopped/node-{n}", keys, engine, n, 3) for n in HOSTS]
    for node in nodes:
        node.ready()
    nodes[0].send("bob", 600)
    for node in nodes:
        until("all messages", lambda: json.loads(node.ask("/v1/cluster"))["counts"]["messages"] == 600)
    # A backup begins with a checkpoint. All are asked at once, while they still have a majority.
    with ThreadPoolExecutor() as pool:
        for node in nodes:
            pool.submit(node.ask, "/v1/backup")
    for node in nodes:
        node.await_fault()

    for file in out.rglob("*"):
        if file.is_file() and file.stat().st_size > 1 << 20:
            subprocess.run(["fallocate", "--dig-holes", file], check=True)
    archive = Path(__file__).with_name("data") / f"ffa86b3-{engine}.tar.gz"
    archive.parent.mkdir(exist_ok=True)
    subprocess.run(["tar", "--create", "--gzip", "--sparse", "--file", archive, "--directory", out, "."], check=True)


for name in ("fjall", "sled"):
    folder = Path(tempfile.mkdtemp())
    record(name, folder)
    shutil.rmtree(folder)
