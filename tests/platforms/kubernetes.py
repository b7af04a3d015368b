"""Tests docker/kubernetes.yml on a real control plane, running its pods as local processes.

    PYTHONPATH=tests python3 tests/platforms/kubernetes.py BINARY

As root, with etcd, kube-apiserver, kube-controller-manager and kubectl on the PATH. Everything runs
in namespaces of its own and ends with this program.
"""

from __future__ import annotations

import json
import sys
from functools import partial
from pathlib import Path

from launcher import resume, suspend
from platforms.control_plane import NAMESPACE, ControlPlane
from platforms.kubelet import Kubelet, Pod
from platforms.support import eventually, isolated, run

MANIFESTS = Path(__file__).resolve().parents[2] / "docker/kubernetes.yml"
NAMES = ("roost-1", "roost-2", "roost-3")


class Scenario:
    """Failure and maintenance scenarios, in which no acknowledged message may be lost."""

    def __init__(self, binary: Path, work: Path) -> None:
        self.work = work
        self.cluster = ControlPlane(work)
        self.kubelet = Kubelet(self.cluster, binary, work)
        self.sent: list[str] = []
        run(binary, "keys", "init", "--out", work / "keys")
        self.cluster.kubectl(
            "create", "secret", "generic", "roost-keys", f"--from-file={work}/keys"
        )
        self.cluster.kubectl("apply", "--validate=strict", "--warnings-as-errors", "-f", MANIFESTS)
        self.pods: dict[str, Pod] = {name: self.kubelet.start(name) for name in NAMES}

    def settle(self, step: str) -> None:
        """Waits for three ready voters, sends a message through each, and reads all at each."""
        for name, pod in self.pods.items():
            eventually(f"{step}: {name} is ready", partial(is_live_and_ready, pod))
            self.kubelet.report_ready(name)
        eventually(f"{step}: the cluster has three voters", self.has_three_voters)
        for name, pod in self.pods.items():
            self.sent.append(f"{step} through {name}")
            pod.exec("/roost", "send", "--as", "alice", "--to", "bob", self.sent[-1])
        for name, pod in self.pods.items():
            device = f"{name}-{len(self.sent)}"
            queue = pod.exec("/roost", "tail", "--as", "bob", "--once", "--device", device)
            assert all(queue.count(text) == 1 for text in self.sent), (name, queue)

    def has_three_voters(self) -> bool:
        """Whether `roost status` succeeds and lists one leader and two followers."""
        try:
            nodes = json.loads(self.pods[NAMES[1]].exec("/roost", "status", "--json"))
        except RuntimeError:
            return False
        return sorted(node["role"] for node in nodes) == ["follower", "follower", "leader"]

    def delete(self, name: str) -> None:
        """Ends a pod's process as the kubelet does."""
        process = self.pods[name].process
        process.terminate()
        assert process.wait() == 0, f"{name} did not stop cleanly"

    def evict(self, name: str) -> bool:
        """Asks for an eviction, as `kubectl drain` does."""
        body = self.work / "eviction.json"
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        body.write_text(json.dumps(eviction))
        path = f"/api/v1/namespaces/{NAMESPACE}/pods/{name}/eviction"
        return self.cluster.accepts("create", "--raw", path, "-f", body)

    def drain(self) -> None:
        """One pod may be evicted, a second may not; it comes back at another address."""
        eventually("the budget allows one eviction", lambda: self.evict(NAMES[0]))
        assert not self.evict(NAMES[1]), "the budget allowed a second eviction"
        self.delete(NAMES[0])
        self.pods[NAMES[0]] = self.kubelet.start(NAMES[0])
        self.settle("drained")

    def lose_volume(self, name: str) -> None:
        """A machine dies with its disk; the operator deletes the claim and the pod."""
        self.pods[name].process.kill()
        self.pods[name].process.wait()
        lost = self.kubelet.volume(name)
        self.cluster.kubectl("delete", "pvc", f"data-{name}", "--wait=false")
        self.cluster.kubectl("delete", "pod", name)
        eventually("there is a new volume", lambda: self.kubelet.volume(name) != lost)
        self.pods[name] = self.kubelet.start(name)
        self.settle(f"lost volume {len(self.sent)}")

    def repair(self) -> None:
        """A node that waits for a peer to repair it is live; one that hangs is not."""
        name, others = NAMES[2], [self.pods[other] for other in NAMES[:2]]
        self.delete(name)
        tables = list(self.kubelet.volume(name).glob("roost/shards/0/engine/**/tables/*"))
        assert tables, "the store has no tables to damage"
        for table in tables:
            table.write_bytes(bytes(table.stat().st_size))
        for other in others:
            suspend(other.process.pid)
        self.cluster.kubectl("delete", "pod", name)
        self.pods[name] = pod = self.kubelet.start(name)
        marker = self.kubelet.volume(name) / "roost/damaged"
        eventually(f"{name} has found the damage", marker.exists)
        assert not others[0].is_live(), "a node that hangs passed the liveness probe"
        assert pod.is_live(), "a node that repairs itself failed the liveness probe"
        assert not pod.is_ready(), "a node that repairs itself passed the readiness probe"
        for other in others:
            resume(other.process.pid)
        self.settle("repaired")


def is_live_and_ready(pod: Pod) -> bool:
    """Whether a pod is ready. Fails if it exits before that."""
    assert pod.process.poll() is None, "the pod's process has ended"
    return pod.is_live() and pod.is_ready()


def check(work: Path) -> None:
    """Runs the scenario, on a bridge that connects the pods."""
    for command in (
        "mount -t tmpfs tmpfs /run",
        "ip link add pods type bridge",
        "ip address add 10.78.0.1/24 dev pods",
        "ip link set pods up",
    ):
        run(*command.split())
    scenario = Scenario(Path(sys.argv[1]).resolve(), work)
    scenario.settle("installed")
    scenario.drain()
    for name in (NAMES[0], NAMES[1], NAMES[0]):
        scenario.lose_volume(name)
    scenario.repair()


if __name__ == "__main__":
    isolated(check)
