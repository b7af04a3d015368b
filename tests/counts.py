"""Counts instructions, allocations and system calls for each delivery, with Valgrind's Callgrind.

Fails if allocations or system calls exceed their budget. The nodes are suspended while a round of
requests is written, so batches have the same size on a fast machine and on a slow one. The
cheapest round counts, since timers and checkpoints fall into most of them. They only add to a
count, so further rounds are played while it is over its budget. No round hides a real increase.
"""

from __future__ import annotations

import argparse
import re
import secrets
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from harness.benchmark import table_header, table_row
from harness.disks import scratch
from harness.nodes import Cluster, Node
from harness.wire import Device
from launcher import START_STOP_S, suspended

USERS = 240
GROUP_SENDERS = 4
BODY_BYTES = 200
#: On a slow machine, only one round in ten of a lone node is free of timers.
MAX_ROUNDS = 64
#: Allocations and system calls for each delivery. Raise one only for a reason worth that cost.
#: They also fit a debug build on a busy machine, where more heartbeats fall into a round.
BUDGETS = {
    ("direct", "lone node"): (33.5, 7.5),
    ("direct", "leader"): (31.0, 5.0),
    ("direct", "follower"): (25.0, 3.0),
    ("group", "lone node"): (3.7, 0.6),
    ("group", "leader"): (5.0, 1.0),
    ("group", "follower"): (4.2, 0.55),
}
CALLGRIND = [
    *("valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no", "--collect-systime=yes"),
    *("--compress-strings=no", "--compress-pos=no", "--vgdb=yes"),
]
VGDB = shutil.which("vgdb") or ""
ALLOCATION = re.compile(r"_?mi_(malloc|zalloc|realloc)(_aligned)?")


class Counts(NamedTuple):
    """A node's event counts in a profile."""

    instructions: float
    allocations: float
    system_calls: float


def read_profile(path: Path) -> Counts:
    """Adds up a profile. A cost line has a position, instructions, and perhaps system calls."""
    instructions = allocations = system_calls = 0
    function = callee = ""
    lines = iter(path.read_text(errors="replace").splitlines())
    for line in lines:
        key, _, value = line.partition("=")
        if key == "fn":
            function = value
        elif key == "cfn":
            callee = value
        elif key == "calls":
            if ALLOCATION.fullmatch(callee) and not function.startswith(("mi_", "_mi_")):
                allocations += int(value.split()[0])
            # The inclusive cost of these calls.
            next(lines)
        elif line[:1].isdigit():
            costs = [*line.split()[1:], "0", "0"]
            instructions += int(costs[0])
            # Reading the clock is a system call only under Valgrind.
            if "clock_gettime" not in function:
                system_calls += int(costs[1])
    assert allocations, "no allocations were found; the binary needs its symbols"
    assert system_calls, "no system calls were found"
    return Counts(instructions, allocations, system_calls)


def callgrind_command(nodes: list[Node], *command: str) -> None:
    """Gives Callgrind a command, on these nodes at the same time."""
    pids = [f"--pid={node.process.pid}" for node in nodes if node.process]
    calls = [subprocess.Popen([VGDB, pid, *command], stderr=subprocess.PIPE) for pid in pids]
    for call in calls:
        errors = call.communicate(timeout=START_STOP_S)[1]
        assert call.returncode == 0, errors.decode()


def log_in(cluster: Cluster, user: int) -> Device:
    """Connects a user, choosing the node round-robin."""
    node = cluster.nodes[user % len(cluster.nodes)]
    with closing(node.connect()) as api:
        token = api.call("POST", "/v1/tokens", {"user": f"u{user}"})["token"]
    return Device(node.port, token, "phone", window=1000)


def deliver(cluster: Cluster, devices: list[Device], group: str | None) -> int:
    """Plays one round, and returns its deliveries: arrivals at users other than the sender."""
    senders, messages = (GROUP_SENDERS, GROUP_SENDERS) if group else (USERS // 2, 1)
    with suspended(*(node.process.pid for node in cluster.nodes if node.process)):
        for user, device in enumerate(devices[:senders]):
            target = {"conversation": group} if group else {"to": f"u{USERS - 1 - user}"}
            body = secrets.token_hex(BODY_BYTES // 2)
            device.write("send", [target | {"client_id": secrets.token_hex(16), "body": body}])
    for user, device in enumerate(devices):
        device.messages = 0
        if user < senders:
            assert "ok" in (response := device.read()), response
        while device.messages < messages:
            device.receive()
    return USERS * messages - senders


def measure(cluster: Cluster, rounds: int, keep: Path | None) -> bool:
    """Prints the counts of both workloads, and returns whether they are within their budgets."""
    with ThreadPoolExecutor(20) as pool:
        devices = list(pool.map(lambda user: log_in(cluster, user), range(USERS)))
    members = [f"u{user}" for user in range(1, USERS)]
    fields = {"kind": "group", "members": members, "client_id": "g"}
    group = devices[0].call("create_conversation", fields)["conversation"]
    deliver(cluster, devices, group)
    deliver(cluster, devices, None)

    leader = cluster.leader(cluster.token)
    roles = {"lone node": cluster.nodes[0]}
    if len(cluster.nodes) > 1:
        roles = {"leader": cluster.nodes[leader], "follower": cluster.nodes[leader - 1]}
    nodes, within_budget = list(roles.values()), True
    callgrind_command(nodes, "instrumentation", "on")
    for workload, conversation in (("direct", None), ("group", group)):
        samples: dict[str, list[Counts]] = {role: [] for role in roles}
        for played in range(max(rounds, MAX_ROUNDS)):
            if played >= rounds and all(fits(workload, r, cheapest(samples[r])) for r in roles):
                break
            callgrind_command(nodes, "zero")
            deliveries = deliver(cluster, devices, conversation)
            callgrind_command(nodes, "dump")
            for role, node in roles.items():
                [profile] = cluster.folder.glob(f"{node.data.name}.profile.*")
                samples[role].append(Counts(*(n / deliveries for n in read_profile(profile))))
                if keep and samples[role][-1] == min(samples[role]):
                    shutil.copy(profile, keep / f"{workload}-{role.split()[0]}.callgrind")
                profile.unlink()
        for role, counts in samples.items():
            within_budget &= report(workload, role, cheapest(counts))
    return within_budget


def cheapest(samples: list[Counts]) -> Counts:
    """The minimum of each count."""
    return Counts(*map(min, zip(*samples, strict=True)))


def fits(workload: str, role: str, counts: Counts) -> bool:
    """Whether the counts are within their budgets."""
    allocations, system_calls = BUDGETS[workload, role]
    return counts.allocations <= allocations and counts.system_calls <= system_calls


def report(workload: str, role: str, counts: Counts) -> bool:
    """Prints a table row, and returns whether it is within its budget."""
    allocations, system_calls = BUDGETS[workload, role]
    within_budget = fits(workload, role, counts)
    table_row(
        workload,
        role,
        f"{counts.instructions:,.0f}",
        f"{counts.allocations:.1f} (budget {allocations:.1f})",
        f"{counts.system_calls:.2f} (budget {system_calls:.2f})",
        "ok" if within_budget else "OVER BUDGET",
    )
    return within_budget


def main() -> int:
    """Measures each cluster."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--nodes", type=int, choices=(1, 3), help="measure only this cluster")
    parser.add_argument("--rounds", type=int, default=8, choices=range(2, 100), metavar="N")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the profiles there")
    arguments = parser.parse_args()
    if not VGDB:
        parser.error("valgrind is not installed")
    if arguments.keep:
        arguments.keep.mkdir(parents=True, exist_ok=True)
    table_header("Workload", "Node", "Instructions", "Allocations", "System calls", "Result")
    within_budget = True
    for size in [arguments.nodes] if arguments.nodes else [1, 3]:
        with scratch() as folder, Cluster(arguments.binary, folder, size).running() as cluster:
            cluster.configure()
            for node in cluster.nodes:
                # The longest timers, so that few heartbeats fall into a round on a busy machine.
                node.settings = ["--peer-latency=2s"]
                node.emulator = [*CALLGRIND, f"--callgrind-out-file={node.data}.profile"]
            cluster.start_upgraded()
            within_budget &= measure(cluster, arguments.rounds, arguments.keep)
    return 0 if within_budget else 1


if __name__ == "__main__":
    sys.exit(main())
