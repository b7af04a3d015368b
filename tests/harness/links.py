"""Links that count bytes, throttle and drop connections, and nodes behind them."""

from __future__ import annotations

import shutil

from launcher import Field, Relay, until

from harness.nodes import Cluster, Node


class Link(Relay):
    """A relay to one address."""

    bytes = Field[int]("bytes")
    disconnects = Field[int]("disconnects")
    rate = Field[int]("bytes_per_s")

    def __init__(self, target: str) -> None:
        super().__init__([target])
        [self.address] = self.addresses

    def schedule_disconnects(self, total: int, times: int) -> None:
        """Resets the byte count, and schedules `times` disconnects within `total` bytes."""
        counts = [total * n // (times + 1) for n in range(1, times + 1)]
        self.update(bytes=0, disconnects=0, disconnect_at=counts)


class JoiningReplica(Node):
    """A replica that its peers reach through a `link`."""

    def __init__(self, cluster: Cluster, number: int) -> None:
        self.first, self.number = cluster.nodes[0], number
        super().__init__(self.first.binary, cluster.folder / f"node-{number}")
        self.authorize(self.first.admin_token)
        self.link, self.settings = Link(self.peer), list(self.first.settings)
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
    """Stops a node, and removes its largest table, or sled's large values and its copy."""
    # On sled, that needs space for a snapshot.
    if not (is_sled := (node.engine / "sled").exists()):
        node.checkpoint()
    until("it knows its peers", (node.data / "neighbours.toml").exists)
    node.stop()
    if is_sled:
        shutil.rmtree(node.data / "shards/0/state")
        for blob in (node.engine / "sled/blobs").iterdir():
            blob.unlink()
    else:
        remove_table(node)


def remove_table(node: Node) -> None:
    """Removes the largest table that a stopped node's store uses."""
    # A compaction can leave table files that the store does not use.
    while True:
        tables = node.engine.glob("fjall/keyspaces/*/tables/*")
        max(tables, key=lambda it: it.stat().st_size).unlink()
        done = node.attempt("check", "--stopped")
        if done.returncode != 0:
            assert "corrupt" in done.stderr, done.stderr
            return
