"""Test nodes that detect unexpected exits and restarts."""

from __future__ import annotations

import http.client
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

import launcher
from search.nodes import until
from search.wire import TIMEOUT_S, Api, Json

from size.disks import mounted

OPEN_FILES = 256
#: What a node logs when it stops serving, even if its process goes on.
STOP_MESSAGES = ("the store is stopping", "the node stopped", "The node restarts")
#: Printed after each start, including in-process restarts.
READY = " is ready: node "


class Stopped(AssertionError):
    """A node has stopped unexpectedly."""


class Connection(Api):
    """An API connection that stops retrying if the node has stopped unexpectedly."""

    def __init__(self, node: Node) -> None:
        super().__init__(node.port, node.admin_token)
        self._node = node

    def request_once(self, method: str, path: str, body: bytes | None = None) -> tuple[int, bytes]:
        """The status and body of one attempt."""
        try:
            return super().request_once(method, path, body)
        except launcher.NETWORK_ERRORS:
            self._node.assert_running()
            raise


class Node(launcher.Node):
    """A node with a small memory budget."""

    def __init__(self, binary: Path, data: Path, *settings: str) -> None:
        super().__init__(binary, data, "--memory=256MiB", *settings)
        self.engine, self.admin_token, self._log_start = self.data / "shards/0/engine", "", 0
        self.api = Connection(self)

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
            with suppress(*launcher.NETWORK_ERRORS):
                return self.api.request_once("GET", "/readyz")[0] == 200
            return False

        until(f"{self.data.name} is ready", is_ready)

    def crash(self) -> None:
        """Kills the node, after asserting that it has not stopped by itself."""
        self.assert_running()
        self.kill()

    def status(self) -> Json:
        """The node's view of the cluster."""
        return self.api.call("GET", "/v1/cluster")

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

    def __init__(
        self,
        binary: Path,
        folder: Path,
        size: int,
        *settings: str,
        relay: Callable[[str], str] = str,
    ) -> None:
        nodes = [Node(binary, folder / f"node-{n + 1}", *settings) for n in range(size)]
        super().__init__(folder, nodes)
        self.configure(relay)
        token = nodes[0].token("--admin", f"--keys={self.keys}")
        for node in nodes:
            node.admin_token = token
            node.api = Connection(node)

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
        self.wait_upgraded(self.nodes[0].admin_token)

    def assert_equal_states(self) -> None:
        """Compares the nodes' digests, once they are at the same log position."""

        def digests() -> set[str] | None:
            found = [node.status()["digest"] for node in self.nodes]
            is_same_index = len({it["applied"] for it in found}) == 1
            return {it["value"] for it in found} if is_same_index else None

        assert len(until("all nodes are at one position", digests)) == 1, "the digests differ"
