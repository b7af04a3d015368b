"""A TCP relay that counts bytes, throttles and drops connections, and nodes behind it."""

from __future__ import annotations

import socket
import threading
import time
from contextlib import suppress

from launcher import HOST, execute, free_port, until

from size.nodes import Cluster, Connection, Node


class Link:
    """Relays connections to a port on loopback."""

    def __init__(self, target: str) -> None:
        self.bytes, self.breaks = 0, 0
        #: Bytes a second on each connection.
        self.rate = float("inf")
        #: The counts of `bytes` at which the busy connection is dropped.
        self.break_at: list[int] = []
        self._target = (HOST, int(target.rpartition(":")[2]))
        self._listener = socket.create_server((HOST, port := free_port()))
        self.address = f"{HOST}:{port}"
        threading.Thread(target=self._accept, daemon=True).start()

    def break_often(self, total: int, times: int) -> None:
        """Resets the byte count, and schedules `times` disconnects within `total` bytes."""
        self.bytes, self.breaks = 0, 0
        self.break_at = [total * n // (times + 1) for n in range(1, times + 1)]

    def _accept(self) -> None:
        while True:
            threading.Thread(
                target=self._relay, args=self._listener.accept()[:1], daemon=True
            ).start()

    def _relay(self, near: socket.socket) -> None:
        with near, suppress(OSError), socket.create_connection(self._target) as far:
            threading.Thread(target=self._copy, args=(near, far), daemon=True).start()
            self._copy(far, near)

    def _copy(self, source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                self.bytes += len(data)
                if self.break_at and self.bytes > self.break_at[0] and len(data) > 4_096:
                    del self.break_at[0]
                    self.breaks += 1
                    break
                time.sleep(len(data) / self.rate)
                sink.sendall(data)
        for end in source, sink:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class Newcomer(Node):
    """A replica that its peers reach through a `link`."""

    def __init__(self, cluster: Cluster, number: int) -> None:
        self.first, self.number = cluster.nodes[0], number
        super().__init__(self.first.binary, cluster.folder / f"node-{number}")
        self.link, self.admin_token = Link(self.peer), self.first.admin_token
        self.api, self.settings = Connection(self), list(self.first.settings)
        founders = self.first.identity[self.first.identity.index("--peers") + 1]
        peers = f"{founders},{number}={self.link.address}"
        self.identity += ["--node-id", str(number), "--peers", peers, "--keys", cluster.keys]

    def join(self) -> None:
        """Starts the node and adds it to the cluster, without waiting for it to catch up."""
        self.start()
        self.status()
        member = {"node": self.number, "peer_addr": self.link.address, "replica": True}
        self.first.api.call("POST", "/v1/cluster/nodes", member)

    def leave(self) -> None:
        """Removes the node from the cluster, and ends its process."""
        self.first.api.call("DELETE", f"/v1/cluster/nodes/{self.number}")
        self.kill()


def damage(node: Node) -> None:
    """Stops a node, and removes the largest table that its store uses."""
    node.checkpoint()
    until("it knows its peers", (node.data / "neighbours.toml").exists)
    node.stop()
    # A compaction can leave table files that the store does not use.
    while True:
        tables = node.engine.glob("fjall/keyspaces/*/tables/*")
        max(tables, key=lambda it: it.stat().st_size).unlink()
        done = execute(node.data.parent, node.binary, "check", "--stopped", "--data", node.data)
        if done.returncode != 0:
            assert "corrupt" in done.stderr, done.stderr
            return
