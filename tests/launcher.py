"""Starts real nodes on loopback for all Python tests, with the standard library alone.

A `Cluster` is made of `roost serve` processes, which stay down until a test starts them. A
`RestartingCluster` restarts a killed node. All end with this program.

Each program reserves a block of 100 ports, as sdk/js/test/ports.js does. Run as a script, this
prints the first port of a block, and holds the block until standard input is closed.

ROOST_TEST_LAG_MS keeps followers that far behind, so that a test fails if it reads there without
waiting.
"""

from __future__ import annotations

import asyncio
import atexit
import functools
import http.client
import itertools
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from pathlib import Path
from typing import Generic, TypeVar

T = TypeVar("T")

HOST = "127.0.0.1"
NETWORK_ERRORS = (OSError, http.client.HTTPException)
#: The default timeout of waits, long enough for a slow machine.
DEADLINE_S = float(os.environ.get("ROOST_TEST_PATIENCE", "60"))
#: How long a node may take to start or stop, with much data or under emulation.
START_STOP_S = 3 * DEADLINE_S
LAG_MS = int(os.environ.get("ROOST_TEST_LAG_MS", "0"))
#: For tests that are not about timers. With the default, a busy machine causes elections.
LONG_TIMEOUTS = {"ROOST_PEER_LATENCY": f"{200 + LAG_MS}ms"}

#: Below the ephemeral port range, since a restarted node must bind the same ports again.
BLOCKS = range(30_000, 32_700, 100)
#: Offsets in a block: for nodes, for the socket that reserves the block, and for other servers.
NODE_PORTS, RESERVATION, OTHER_PORTS = range(29), 29, range(30, 100)


def until(what: str, probe: Callable[[], T | None], seconds: float = DEADLINE_S) -> T:
    """Polls `probe` and returns its first truthy result. Fails after `seconds`."""
    deadline, interval = time.monotonic() + seconds, 0.01
    while not (found := probe()):
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(interval := min(interval * 1.5, 0.1))
    return found


async def eventually(
    check: Callable[[], Awaitable[None] | None], seconds: float = DEADLINE_S
) -> None:
    """Retries a check until its assertions hold, without blocking the event loop."""
    deadline, interval = time.monotonic() + seconds, 0.001
    while True:
        started = time.monotonic()
        try:
            if (pending := check()) is not None:
                await pending
        except AssertionError:
            if time.monotonic() > deadline:
                raise
        else:
            return
        interval = min(interval * 1.5, 0.1)
        # Poll an expensive check less often, so that it does not starve the work under test.
        await asyncio.sleep(max(interval, min(5 * (time.monotonic() - started), 2)))


def suspend(pid: int) -> None:
    """Sends SIGSTOP, and waits until all threads have stopped, which happens asynchronously."""

    def is_stopped() -> bool:
        # A thread may end meanwhile.
        with suppress(FileNotFoundError, ProcessLookupError):
            threads = Path(f"/proc/{pid}/task").iterdir()
            return all(b"\nState:\tT" in (thread / "status").read_bytes() for thread in threads)
        return False

    os.kill(pid, signal.SIGSTOP)
    until(f"process {pid} has stopped", is_stopped)


def resume(pid: int) -> None:
    """Continues a suspended process."""
    os.kill(pid, signal.SIGCONT)


@contextmanager
def suspended(*pids: int) -> Iterator[None]:
    """Suspends processes, which keep their sockets open."""
    try:
        for pid in pids:
            suspend(pid)
        yield
    finally:
        for pid in pids:
            with suppress(ProcessLookupError):
                resume(pid)


def _is_free(port: int) -> bool:
    with (
        suppress(OSError),
        socket.create_server((HOST, port)),
        socket.socket(type=socket.SOCK_DGRAM) as quic,
    ):
        quic.bind((HOST, port))
        return True
    return False


@functools.cache
def _block() -> int:
    for first in BLOCKS:
        with suppress(OSError):
            reservation = socket.create_server((HOST, first + RESERVATION))
            if all(_is_free(first + offset) for offset in NODE_PORTS):
                atexit.register(reservation.close)
                return first
            reservation.close()
    raise AssertionError(f"no free block of ports from {BLOCKS.start}")


@functools.cache
def _ports(offsets: range) -> Iterator[int]:
    return itertools.cycle([_block() + offset for offset in offsets])


def free_port(offsets: range = OTHER_PORTS) -> int:
    """The next port of this program's block on which nothing listens."""
    port = next(filter(_is_free, itertools.islice(_ports(offsets), len(offsets))), None)
    assert port, "no free port"
    return port


def default_binary() -> Path:
    """The program that ROOST_BINARY names."""
    binary = Path(os.environ.get("ROOST_BINARY", ""))
    assert binary.is_file(), "ROOST_BINARY must name the server, such as target/release/roost"
    return binary.resolve()


def _environment() -> dict[str, str]:
    """The environment without `ROOST_*` variables, which may point to another cluster."""
    return {name: value for name, value in os.environ.items() if not name.startswith("ROOST_")}


def execute(
    folder: Path,
    *command: str | Path,
    env: Mapping[str, str] | None = None,
    timeout: float | None = None,
) -> subprocess.CompletedProcess[str]:
    """Runs a command in `folder`, without checking its exit status."""
    return subprocess.run(
        command,
        cwd=folder,
        env={**_environment(), **(env or {})},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        timeout=timeout,
    )


def request(
    address: str,
    method: str,
    path: str,
    body: object = None,
    token: str | None = None,
    timeout: float = DEADLINE_S,
) -> tuple[int, bytes]:
    """Sends JSON once, on a new connection, and returns the response's status and body."""
    headers = {} if token is None else {"Authorization": f"Bearer {token}"}
    if body is not None:
        headers["Content-Type"] = "application/json"
    with closing(http.client.HTTPConnection(address, timeout=timeout)) as connection:
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        with connection.getresponse() as response:
            return response.status, response.read()


def _probe(address: str, path: str, token: str | None = None) -> bytes | None:
    """The body of a successful GET, or `None`, also if the node is down or suspended."""
    with suppress(*NETWORK_ERRORS):
        status, body = request(address, "GET", path, token=token, timeout=3)
        return body if status == 200 else None
    return None


def _delay(peers: list[str]) -> list[str]:
    """Starts a delaying relay for each peer address, and returns the relays' addresses."""
    ports = [free_port() for _ in peers]
    routes = [f"{port}:{peer.split(':')[1]}" for port, peer in zip(ports, peers, strict=True)]
    script = Path(__file__).with_name("lag.py")
    relays = subprocess.Popen([sys.executable, script, str(LAG_MS), *routes], stdin=subprocess.PIPE)
    atexit.register(relays.communicate)
    return [f"{HOST}:{port}" for port in ports]


class Server:
    """A process that serves clients at some addresses. Its log is beside its data directory."""

    def __init__(self, binary: Path, data: Path, addresses: list[str]) -> None:
        self.binary, self.data, self.addresses = binary.resolve(), data.resolve(), addresses
        self.log = self.data.with_suffix(".log")
        #: A wrapper command for the binary, such as QEMU, strace or Valgrind.
        self.emulator: Sequence[str] = ()
        #: Variables for its next start. Flags take precedence.
        self.env: dict[str, str] = {}
        self.process: subprocess.Popen[bytes] | None = None
        self.data.parent.mkdir(parents=True, exist_ok=True)
        atexit.register(self.kill)

    def run(self, *arguments: str | Path, binary: Path | None = None) -> str:
        """Runs a `roost` command on this server's data directory, and returns its stdout."""
        program = (binary or self.binary).resolve()
        done = execute(self.data.parent, *self.emulator, program, *arguments, "--data", self.data)
        assert done.returncode == 0, f"roost {arguments}: {done.stdout}{done.stderr}"
        return done.stdout

    def token(self, *arguments: str) -> str:
        """A token from `roost token`."""
        return self.run("token", *arguments).split()[-1]

    def spawn(self, *arguments: str | Path) -> None:
        """Starts the process."""
        assert not self.process, f"{self.data.name} was started already"
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [*self.emulator, self.binary, *arguments, "--data", self.data],
                cwd=self.data.parent,
                env=_environment() | self.env,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def wait(self) -> None:
        """Waits until the server is ready and has applied all acknowledged writes."""

        def is_ready() -> bool:
            assert self.process, f"{self.data.name} was not started"
            assert self.process.poll() is None, f"{self.data.name} has exited:\n{self.tail()}"
            return all(_probe(address, "/readyz") is not None for address in self.addresses)

        until(f"{self.data.name} is ready", is_ready, START_STOP_S)

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        """Shuts the process down if it is running, and asserts a clean exit."""
        # Cleared first, so that a watching thread does not take this exit for a crash.
        process, self.process = self.process, None
        try:
            if process:
                process.send_signal(how)
                code = process.wait(START_STOP_S)
                assert code == 0, f"{self.data.name} exited with {code}:\n{self.tail()}"
        finally:
            if process and process.poll() is None:
                self.process = process
            self.kill()

    def kill(self) -> None:
        """Kills the process if it is running."""
        process, self.process = self.process, None
        if process:
            process.kill()
            process.wait()

    def tail(self) -> str:
        """The last 30 lines of the server's log."""
        text = self.log.read_text(errors="replace") if self.log.exists() else ""
        return "\n".join(text.splitlines()[-30:])


class Node(Server):
    """One node, by default on free ports. `settings` are flags for its next start."""

    def __init__(
        self, binary: Path, data: Path, *settings: str | Path, address: str = "", peer: str = ""
    ) -> None:
        self.address = address or f"{HOST}:{free_port(NODE_PORTS)}"
        self.peer = peer or f"{HOST}:{free_port(NODE_PORTS)}"
        self.port = int(self.address.rpartition(":")[2])
        #: Flags for the node's addresses and cluster membership.
        self.identity: list[str | Path] = ["--listen", self.address, "--peer-listen", self.peer]
        self.settings = list(settings)
        super().__init__(binary, data, [self.address])

    def start(self, *command: str) -> None:
        """Starts `roost serve`, or another command that runs a node."""
        self.spawn(*(command or ["serve"]), *self.identity, *self.settings)


N = TypeVar("N", bound=Node)


class Cluster(Generic[N]):
    """A cluster of nodes that share the keys in `folder`."""

    def __init__(self, folder: Path, nodes: list[N]) -> None:
        self.folder, self.nodes = folder.resolve(), nodes
        self.keys = self.folder / "keys"

    def configure(self, relay: Callable[[str], str] = str) -> None:
        """Makes the nodes the members of a new cluster, and creates its keys if there are none."""
        peer_addresses = [relay(node.peer) for node in self.nodes]
        if LAG_MS and len(peer_addresses) > 1:
            peer_addresses = _delay(peer_addresses)
            for node in self.nodes:
                node.env |= LONG_TIMEOUTS
            # Most tests read at the first node.
            self.nodes[0].env["ROOST_AVOID_LEADING"] = "true"
        peers = ",".join(f"{number}={peer}" for number, peer in enumerate(peer_addresses, 1))
        if not self.keys.exists():
            self.nodes[0].run("keys", "init", "--out", self.keys, "--nodes", peers)
        for number, node in enumerate(self.nodes, 1):
            node.identity += ["--node-id", str(number), "--peers", peers, "--keys", self.keys]

    def start(self) -> None:
        """Starts the nodes that are down, if any, and waits until all serve."""
        down = [node for node in self.nodes if not node.process]
        for node in down:
            node.start()
        for node in self.nodes if down else ():
            node.wait()

    def leader(self, admin_token: str) -> int:
        """Waits for a leader, and returns its index."""

        def is_leader(node: N) -> bool:
            body = _probe(node.address, "/v1/cluster", admin_token)
            return body is not None and json.loads(body)["role"] == "leader"

        return self.nodes.index(
            until("a leader", lambda: next(filter(is_leader, self.nodes), None))
        )

    def wait_upgraded(self, admin_token: str) -> None:
        """Waits until the newest state machine version is active on all nodes."""

        def is_upgraded(node: N) -> bool:
            state = json.loads(_probe(node.address, "/v1/cluster", admin_token) or "{}")
            return "rules" in state and state["rules"] == state["knows_rules"]

        until("the newest version is active", lambda: all(map(is_upgraded, self.nodes)))

    def kill(self) -> None:
        """Kills all nodes."""
        for node in self.nodes:
            node.kill()


class RestartingCluster:
    """Three nodes with search, numbered from 0. A killed one restarts after a second."""

    def __init__(self, binary: Path, folder: Path, *, long_timeouts: bool = True) -> None:
        self.folder = folder / "nodes"
        self._nodes = [Node(binary, self.folder / f"node-{number}") for number in (1, 2, 3)]
        for node in self._nodes if long_timeouts else ():
            node.env |= LONG_TIMEOUTS
        self._cluster = Cluster(self.folder, self._nodes)
        self._cluster.configure()
        self._restarts: dict[int, threading.Timer] = {}
        self._killing = threading.Lock()
        self.ports = [node.port for node in self._nodes]
        self.addresses = [node.address for node in self._nodes]
        #: The node on whose data directory commands run.
        self.server = self._nodes[0]
        self.admin_token = ""

    def start(self) -> None:
        """Starts all nodes, and waits until they serve."""
        self._cluster.start()
        token = self.admin_token = self.server.token("ops", "--admin")
        call = (self.server.address, "PUT", "/v1/search/settings", {"enabled": True}, token)
        until("search is on", lambda: request(*call)[0] == 200)
        self.wait_ready()

    def wait_ready(self) -> None:
        """Waits until all nodes serve, and have all acknowledged writes."""
        for number in range(len(self._nodes)):
            self._started(number).wait()

    def stop(self) -> None:
        """Shuts all nodes down, which must succeed."""
        nodes = [self._started(number) for number in range(len(self._nodes))]
        with ThreadPoolExecutor() as pool:
            list(pool.map(Node.stop, nodes))

    def leader(self) -> int:
        """Waits for a leader, and returns its number."""
        return self._cluster.leader(self.admin_token)

    def kill(self, node: int) -> None:
        """Kills a node once it listens, and waits until it has exited."""
        victim = self._started(node)
        with self._killing:
            victim.kill()
            self._restarts[node] = threading.Timer(1, self._restart, [victim])
            self._restarts[node].start()

    def frozen(self, node: int) -> AbstractContextManager[None]:
        """Suspends a node once it listens."""
        process = self._started(node).process
        assert process, "the cluster was not started"
        return suspended(process.pid)

    @staticmethod
    def _restart(node: Node) -> None:
        node.start()
        until(f"{node.data.name} listens", lambda: _probe(node.address, "/healthz"), START_STOP_S)

    def _started(self, node: int) -> Node:
        with self._killing:
            restart = self._restarts.get(node)
        if restart:
            restart.join()
        return self._nodes[node]


if __name__ == "__main__":
    print(_block(), flush=True)
    sys.stdin.read()
