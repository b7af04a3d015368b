"""Extends the launcher's nodes and clusters with an HTTP client and search index helpers."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import launcher

from search.wire import TIMEOUT_S, Api, Json

until = partial(launcher.until, seconds=TIMEOUT_S)


class Node(launcher.Node):
    """One node, with a connection to it."""

    def __init__(self, binary: Path, data: Path, *settings: str) -> None:
        super().__init__(binary, data, *settings)
        self.index, self.api = data / "shards/0/search", Api(self.port, "")

    def kill(self) -> None:
        """Kills the node, and closes the connection."""
        self.api.close()
        super().kill()

    def status(self) -> Json:
        """The state of its search index."""
        return self.api.call("GET", "/v1/search/status")

    def wait_indexed(self) -> None:
        """Waits until its index is built, and has all acknowledged messages."""
        probe = {"text": "probe", "limit": 1}
        until("an index is built", lambda: self.api.call("POST", "/v1/search", probe)["complete"])


class Cluster(launcher.Cluster[Node]):
    """Nodes whose data directories and logs are in one folder."""

    def __init__(self, binary: Path, folder: Path, size: int, *settings: str) -> None:
        nodes = [Node(binary, folder / f"node-{n + 1}", *settings) for n in range(size)]
        super().__init__(folder, nodes)
        self.token = ""

    def bootstrap(self) -> None:
        """Starts all nodes as a new cluster."""
        self.configure()
        self.start()
        self._connect(self.nodes)

    def restore(self, backup: Path, before_start: Callable[[Node], object], *flags: str) -> None:
        """Restores a backup as the first node, and has the others join it."""
        first, *others = self.nodes
        first.run("restore", backup, *first.identity, *flags)
        before_start(first)
        first.start()
        self._connect([first])
        for node in others:
            invitation = first.run("node", "invite").split("roost join ")[1].split()[0]
            node.start("join", invitation)
            node.wait()
            until("it votes", lambda: all(member["voter"] for member in members(first)))
        self._connect(self.nodes)

    def _connect(self, nodes: list[Node]) -> None:
        for node in nodes:
            node.wait()
        self.token = self.nodes[0].token("--admin")
        for node in nodes:
            node.api.close()
            node.api = Api(node.port, self.token)

    def set_search(self, *, enabled: bool) -> None:
        """Turns search on or off."""
        self.nodes[0].api.call("PUT", "/v1/search/settings", {"enabled": enabled})

    @contextmanager
    def running(self) -> Iterator[Cluster]:
        """Kills all nodes at the end, and prints their logs after a failure."""
        try:
            yield self
        except Exception:
            for node in self.nodes:
                print(f"--- {node.log}", node.tail(), sep="\n")
            raise
        finally:
            self.kill()


def members(node: Node) -> list[Json]:
    """The cluster's nodes, as this one knows them."""
    return list(node.api.call("GET", "/v1/cluster")["nodes"].values())
