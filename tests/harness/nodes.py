"""Nodes and clusters with HTTP connections, which detect unexpected exits and restarts."""

from __future__ import annotations

import http.client
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import TypeVar

import launcher

from harness.disks import mounted, scratch
from harness.wire import TIMEOUT_S, Api, Json

N = TypeVar("N", bound="Node")
until = partial(launcher.until, seconds=TIMEOUT_S)

SMALL_MEMORY = "--memory=256MiB"
OPEN_FILES = 256
#: What a node logs when it stops serving, even if its process goes on.
STOP_MESSAGES = ("the store is stopping", "the node stopped", "The node restarts")
#: Printed after each start, including in-process restarts.
READY = " is ready: node "


class Stopped(AssertionError):
    """A node has stopped unexpectedly."""


class Node(launcher.Node):
    """A node. Its connection `api` is for one thread."""

    def __init__(self, binary: Path, data: Path, *settings: str) -> None:
        super().__init__(binary, data, *settings)
        self.engine = self.data / "shards/0/engine"
        self.index = self.data / "shards/0/search"
        self._log_start = 0
        self.authorize("")

    def authorize(self, admin_token: str) -> None:
        """Sets the token of its connections."""
        self.admin_token = admin_token
        self.api = self.connect()

    def connect(self) -> Api:
        """Another connection, which stops retrying if the node has stopped unexpectedly."""
        return Api(self.port, self.admin_token, self.assert_running)

    def serve(self: N) -> N:
        """Starts it as a cluster of one, and waits for its newest state machine version."""
        self.start()
        self.wait()
        until("it is described", (self.data / "node.toml").exists)
        self.authorize(self.token("--admin"))
        launcher.Cluster(self.data, [self]).wait_upgraded(self.admin_token)
        return self

    def invite(self, other: Node, *flags: str) -> None:
        """Starts another node with an invitation, and waits until that serves."""
        other.authorize(self.admin_token)
        other.start("join", self.run("node", "invite").split("roost join ")[1].split()[0], *flags)
        other.wait()

    def run_failing(self, *arguments: str | Path) -> str:
        """Runs a command that must fail, and returns its output."""
        done = self.attempt(*arguments)
        assert done.returncode != 0, done
        return done.stdout + done.stderr

    def start(self, *command: str) -> None:
        """Starts the node, and records the log offset at which its output begins."""
        self._log_start = self.log.stat().st_size if self.log.exists() else 0
        super().start(*command)

    def output(self) -> str:
        """The log output since the node's last start."""
        with self.log.open("rb") as log:
            log.seek(self._log_start)
            return log.read().decode(errors="replace")

    def assert_running(self) -> None:
        """Raises `Stopped` if it has exited or restarted. Another thread may kill it meanwhile."""
        if not (process := self.process):
            return
        code, output = process.poll(), self.output()
        reasons = [line for line in output.splitlines() if any(it in line for it in STOP_MESSAGES)]
        if (code is not None or reasons or output.count(READY) > 1) and process is self.process:
            raise Stopped(f"{self.data.name}: {reasons[0] if reasons else self.tail()}")

    def wait(self) -> None:
        """Waits until the node is ready."""

        def is_ready() -> bool:
            with closing(self.connect()) as api, suppress(*launcher.NETWORK_ERRORS):
                return api.request_once("GET", "/readyz")[0] == 200
            return False

        until(f"{self.data.name} is ready", is_ready)

    def crash(self) -> None:
        """Kills the node, after asserting that it has not stopped by itself."""
        self.assert_running()
        self.kill()

    def status(self) -> Json:
        """The node's view of the cluster."""
        return self.api.call("GET", "/v1/cluster")

    def voters(self) -> int:
        """The number of voters that it knows of."""
        return sum(member["voter"] for member in self.status()["nodes"].values())

    def index_status(self) -> Json:
        """The state of its search index."""
        return self.api.call("GET", "/v1/search/status")

    def wait_indexed(self) -> None:
        """Waits until its index is built, and has all acknowledged messages."""
        probe = {"text": "probe", "limit": 1}
        until("an index is built", lambda: self.api.call("POST", "/v1/search", probe)["complete"])

    def checkpoint(self) -> None:
        """Forces an ordinary checkpoint by starting and abandoning a backup."""

        def has_started() -> bool:
            self.assert_running()
            headers = {"Authorization": f"Bearer {self.admin_token}"}
            connection = http.client.HTTPConnection(self.address, timeout=TIMEOUT_S)
            with closing(connection), suppress(*launcher.NETWORK_ERRORS):
                connection.request("GET", "/v1/backup", headers=headers)
                with connection.getresponse() as response:
                    return response.status == 200 and bool(response.read(1))
            return False

        until("a checkpoint", has_started)

    def assert_consistent(self) -> None:
        """Runs the consistency check on the node's whole store."""

        def finished() -> Json | None:
            report = self.api.call("GET", "/v1/check")
            return report if report["done"] else None

        violations = until("the store is checked", finished).get("wrong")
        assert not violations, f"{self.data.name}: {violations}"
        assert not (self.data / "quarantine").exists(), f"{self.data.name} has replaced its store"
        self.assert_running()


class Cluster(launcher.Cluster[Node]):
    """Nodes whose data directories and logs are in one folder."""

    def __init__(self, binary: Path, folder: Path, size: int, *settings: str) -> None:
        nodes = [Node(binary, folder / f"node-{n + 1}", *settings) for n in range(size)]
        super().__init__(folder, nodes)
        self.token = ""

    def configure(self, relay: Callable[[str], str] = str) -> None:
        """Also gives the nodes an administrator's token."""
        super().configure(relay)
        self.token = self.nodes[0].token("--admin", f"--keys={self.keys}")
        for node in self.nodes:
            node.authorize(self.token)

    def start(self) -> None:
        """Starts the nodes that are down, as a new cluster unless it was configured or restored."""
        if not self.token:
            self.configure()
        super().start()

    def restore(self, backup: Path, before_start: Callable[[Node], object], *flags: str) -> None:
        """Restores a backup as the first node, and has the others join it."""
        first, *others = self.nodes
        first.run("restore", backup, *first.identity, *flags)
        before_start(first)
        self.token = first.serve().admin_token
        for node in others:
            first.invite(node)
            until("it votes", lambda: first.voters() == len(first.status()["nodes"]))

    def set_search(self, *, enabled: bool) -> None:
        """Turns search on or off."""
        self.nodes[0].api.call("PUT", "/v1/search/settings", {"enabled": enabled})

    @contextmanager
    def running(self, disk_bytes: int | None = None) -> Iterator[Cluster]:
        """Kills all nodes at the end, and prints their logs after a failure.

        With `disk_bytes`, each node has a file system of that size, and few open files.
        """
        with ExitStack() as stack:
            if disk_bytes:
                for node in self.nodes:
                    stack.enter_context(mounted(node.data, disk_bytes))
                    node.emulator = ["prlimit", f"--nofile={OPEN_FILES}"]
            stack.callback(self.kill)
            try:
                yield self
            except Exception:
                for node in self.nodes:
                    print(f"--- {node.log}", node.tail(), sep="\n")
                raise

    def start_upgraded(self) -> None:
        """Starts the nodes, and waits for their newest state machine version."""
        self.start()
        self.wait_upgraded(self.token)

    def assert_equal_states(self) -> None:
        """Compares the nodes' digests, once they are at the same log position."""

        def digests() -> set[str] | None:
            found = [node.status()["digest"] for node in self.nodes]
            is_same_index = len({it["applied"] for it in found}) == 1
            return {it["value"] for it in found} if is_same_index else None

        assert len(until("all nodes are at one position", digests)) == 1, "the digests differ"


@contextmanager
def new_cluster(binary: Path, size: int, *settings: str) -> Iterator[Cluster]:
    """Running nodes in a temporary folder."""
    with scratch() as folder, Cluster(binary, folder, size, *settings).running() as cluster:
        cluster.start_upgraded()
        yield cluster
