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
        self.bytes, self.disconnects = 0, 0
        #: Bytes a second on each connection.
        self.rate = float("inf")
        #: The counts of `bytes` at which the busy connection is dropped.
        self.disconnect_at: list[int] = []
        self._target = (HOST, int(target.rpartition(":")[2]))
        self._listener = socket.create_server((HOST, port := free_port()))
        self.address = f"{HOST}:{port}"
        threading.Thread(target=self._accept, daemon=True).start()

    def schedule_disconnects(self, total: int, times: int) -> None:
        """Resets the byte count, and schedules `times` disconnects within `total` bytes."""
        self.bytes, self.disconnects = 0, 0
        self.disconnect_at = [total * n // (times + 1) for n in range(1, times + 1)]

    def _accept(self) -> None:
        while True:
            threading.Thread(
                target=self._relay, args=self._listener.accept()[:1], daemon=True
            ).start()

    def _relay(self, client: socket.socket) -> None:
        with client, suppress(OSError), socket.create_connection(self._target) as upstream:
            threading.Thread(target=self._copy, args=(client, upstream), daemon=True).start()
            self._copy(upstream, client)

    def _copy(self, source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                self.bytes += len(data)
                if self.disconnect_at and self.bytes > self.disconnect_at[0] and len(data) > 4_096:
                    del self.disconnect_at[0]
                    self.disconnects += 1
                    break
                time.sleep(len(data) / self.rate)
                sink.sendall(data)
        for end in source, sink:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class JoiningReplica(Node):
    """A replica that its peers reach through a `link`."""

    def __init__(self, cluster: Cluster, number: int) -> None:
        self.first, self.number = cluster.nodes[0], number
        super().__init__(self.first.binary, cluster.folder / f"node-{number}")
        self.link, self.admin_token = Link(self.peer), self.first.admin_token
        self.api, self.settings = Connection(self), list(self.first.settings)
        initial_peers = self.first.identity[self.first.identity.index("--peers") + 1]
        peers = f"{initial_peers},{number}={self.link.address}"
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


def corrupt_store(node: Node) -> None:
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
