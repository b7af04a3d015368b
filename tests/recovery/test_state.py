"""Catch-up, repair and backup transfer only missing data, resume, and need no second copy."""

from __future__ import annotations

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness.disks import MIB, allocated, resize
from harness.ledger import Ledger, create_group, send
from harness.links import Link, corrupt_store
from harness.nodes import SMALL_MEMORY, Cluster
from launcher import default_binary, until

#: Large enough for several snapshot chunks.
STORE = 24 * MIB
STORE_DELETED_LOG = "deleting this node's store"


class Rig:
    """Three voters behind relays. The first is the leader."""

    def __init__(self, folder: Path) -> None:
        self.links: list[Link] = []
        self.cluster = Cluster(default_binary(), folder, 3, SMALL_MEMORY, "--peer-latency=200ms")
        self.cluster.configure(self._relay)
        self.leader, self.other, self.lagging = self.cluster.nodes
        self.ledger, self.group = Ledger(), ""

    def _relay(self, target: str) -> str:
        self.links.append(Link(target))
        return self.links[-1].address

    def start(self, size: int, *settings: str) -> None:
        """Starts the nodes, and fills their stores."""
        for node in self.cluster.nodes:
            node.settings += [*settings, *(["--avoid-leading"] if node != self.leader else [])]
        self.cluster.start_upgraded()
        until("it leads", lambda: self.leader.status()["role"] == "leader")
        self.group = create_group(self.leader.api, ["ann"])
        self.ledger.create(self.leader.api)
        while self.ledger.live_bytes() < size:
            self.ledger.send_to_all(self.leader.api)

    def fall_behind_log(self) -> None:
        """Stops a node, and makes the others purge the log entries that it is missing."""
        self.lagging.wait()
        last = self.lagging.status()["applied"]
        self.lagging.stop()
        for _ in range(5):
            send(self.leader.api, self.group, "ann", "missed")
        self.leader.api.call("POST", "/v1/erasure")
        until("a purge", lambda: (self.leader.status()["purged"] or 0) > last + 3, 180)

    def restart_halfway(self, link: Link) -> None:
        """Starts the node, breaks its link five times, and kills it once."""
        link.rate = 8 * MIB
        link.schedule_disconnects(STORE, 5)
        self.lagging.start()
        until("half has arrived", lambda: link.bytes > STORE / 2)
        self.lagging.kill()
        assert "sending its state to node 3" in str(self.leader.attempt("status"))
        self.cluster.start()
        assert link.disconnects == 5
        assert link.bytes < 1.35 * STORE


@pytest.fixture
def rig(tmp_path: Path) -> Iterator[Rig]:
    """A cluster. Teardown checks that all nodes have all messages."""
    rig = Rig(tmp_path)
    with rig.cluster.running(1_024 * MIB):
        yield rig
        rig.cluster.assert_equal_states()
        rig.ledger.verify(rig.lagging.api)


def test_catching_up_a_repair_and_a_backup_resume(rig: Rig, tmp_path: Path) -> None:
    rig.start(STORE)
    rig.fall_behind_log()
    rig.restart_halfway(rig.links[2])
    corrupt_store(rig.lagging)
    rig.restart_halfway(rig.links[0])
    assert STORE_DELETED_LOG not in rig.lagging.log.read_text()

    (link := Link(rig.leader.address)).schedule_disconnects(STORE, 5)
    rig.leader.run("backup", tmp_path / "backup", "--addr", link.address)
    assert link.disconnects == 5
    assert link.bytes < 1.35 * STORE
    rig.leader.run("backup", "verify", tmp_path / "backup")


def test_a_killed_node_replays_a_log_that_exceeds_its_memory_limit(rig: Rig) -> None:
    limited = rig.lagging.settings
    rig.lagging.settings = [it for it in limited if not str(it).startswith("--memory=")]
    rig.start(2 * STORE)
    rig.cluster.assert_equal_states()
    rig.lagging.kill()
    rig.lagging.settings = limited
    rig.cluster.start()


def test_a_nearly_full_voter_catches_up_and_stops_no_send(rig: Rig) -> None:
    rig.start(5 * STORE)
    rig.fall_behind_log()
    resize(rig.lagging.data, 0.85)
    rig.lagging.start()
    with ThreadPoolExecutor(1) as pool:
        ready = pool.submit(rig.lagging.wait)
        while not ready.done():
            body = b'{"sender": "ann", "body": "hi", "client_id": "%d"}' % time.time_ns()
            code, text = rig.leader.api.request_once(
                "POST", f"/v1/conversations/{rig.group}/messages", body
            )
            assert code < 300, text
            time.sleep(0.1)
        ready.result()
    assert STORE_DELETED_LOG in rig.lagging.output()
    assert rig.lagging.status()["node"] == 3


def test_a_voter_keeps_its_store_while_the_majority_needs_it(rig: Rig) -> None:
    rig.start(2 * STORE)
    corrupt_store(rig.lagging)
    rig.other.stop()
    resize(rig.lagging.data, 0.8)
    before = allocated(rig.lagging.engine)
    rig.lagging.start()
    until("its disk is full", lambda: "not enough disk space" in rig.lagging.output())
    assert allocated(rig.lagging.engine) >= before - MIB
    rig.cluster.start()
    assert STORE_DELETED_LOG in rig.lagging.output()


@pytest.mark.nightly
def test_catch_up_transfers_only_missed_entries(rig: Rig) -> None:
    rig.start(STORE)
    rig.lagging.wait()
    rig.lagging.stop()
    for _ in range(21_000):
        send(rig.leader.api, rig.group, "ann", "hi")
    # The next scheduled checkpoint may be an hour away. After a restart, any one allows a purge.
    rig.leader.checkpoint()
    rig.leader.stop()
    rig.leader.start()
    until("it leads", lambda: rig.leader.status()["role"] == "leader")
    assert rig.leader.status()["checkpoint"] > 21_000
    # Time for a wrong purge: the leader decides once a second.
    time.sleep(3)
    rig.links[2].bytes = 0
    rig.cluster.start()
    assert rig.links[2].bytes < STORE / 3
