"""Starts real nodes on loopback for all Python tests, with the standard library alone.

A `Cluster` is made of `roost serve` processes, which stay down until a test starts them. A
`DevCluster` is one `roost dev`, which restarts a killed node. All end with this program.

Each program reserves a block of 100 ports, among the 700 from ROOST_TEST_PORT.
"""

from __future__ import annotations

import atexit
import functools
import http.client
import itertools
import json
import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Generic, TypeVar

T = TypeVar("T")

HOST = "127.0.0.1"
NETWORK_ERRORS = (OSError, http.client.HTTPException)
#: How long a condition may take. A slow machine must pass.
DEADLINE_S = float(os.environ.get("ROOST_TEST_PATIENCE", "60"))
#: How long a node may take to start or stop, with much data or under emulation.
START_STOP_S = 3 * DEADLINE_S

#: Below the ports of outgoing connections, since a killed node needs its own again.
FIRST_PORT = int(os.environ.get("ROOST_TEST_PORT", "30100"))
BLOCKS = range(FIRST_PORT, FIRST_PORT + 700, 100)
#: Offsets in a block: for nodes, for the socket that reserves the block, and for other servers.
NODE_PORTS, RESERVATION, OTHER_PORTS = range(29), 29, range(30, 100)


def until(what: str, look: Callable[[], T | None], seconds: float = DEADLINE_S) -> T:
    """The first result that is true."""
    ends, pause = time.monotonic() + seconds, 0.01
    while not (found := look()):
        assert time.monotonic() < ends, f"not within {seconds} s: {what}"
        time.sleep(pause := min(pause * 1.5, 0.1))
    return found


def suspend(pid: int) -> None:
    """Stops a process. Its threads go on for a while after the signal, so this waits for all."""

    def is_stopped() -> bool:
        # A thread may end meanwhile.
        with suppress(FileNotFoundError, ProcessLookupError):
            threads = Path(f"/proc/{pid}/task").iterdir()
            return all(b"\nState:\tT" in (thread / "status").read_bytes() for thread in threads)
        return False

    os.kill(pid, signal.SIGSTOP)
    until(f"process {pid} has stopped", is_stopped)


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
    raise AssertionError(f"no free block of ports from {FIRST_PORT}")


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
    """The environment, without settings that it may have for another cluster."""
    return {name: value for name, value in os.environ.items() if not name.startswith("ROOST_")}


def execute(
    folder: Path,
    *command: str | Path,
    env: Mapping[str, str] | None = None,
    timeout: float | None = None,
) -> subprocess.CompletedProcess[str]:
    """Runs a command in a folder. It may fail."""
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
    """The body of a successful response. The node may be down or frozen."""
    with suppress(*NETWORK_ERRORS):
        status, body = request(address, "GET", path, token=token, timeout=3)
        return body if status == 200 else None
    return None


def _leader(addresses: Sequence[str], token: str) -> int:
    def leads(address: str) -> bool:
        body = _probe(address, "/v1/cluster", token)
        return body is not None and json.loads(body)["role"] == "leader"

    return addresses.index(until("a leader", lambda: next(filter(leads, addresses), None)))


class Server:
    """A process that serves clients at some addresses. Its log is beside its data directory."""

    def __init__(self, binary: Path, data: Path, addresses: list[str]) -> None:
        self.binary, self.data, self.addresses = binary.resolve(), data.resolve(), addresses
        self.log = self.data.with_suffix(".log")
        #: The command that runs a binary of another architecture.
        self.emulator: Sequence[str] = ()
        self.process: subprocess.Popen[bytes] | None = None
        self.data.parent.mkdir(parents=True, exist_ok=True)
        atexit.register(self.kill)

    def run(self, *arguments: str | Path, binary: Path | None = None) -> str:
        """Runs a command on its data directory, and returns what it printed."""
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
                env=_environment(),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def wait(self) -> None:
        """Waits until it serves."""

        def is_ready() -> bool:
            assert self.process, f"{self.data.name} was not started"
            assert self.process.poll() is None, f"{self.data.name} has exited:\n{self.tail()}"
            return all(_probe(address, "/readyz") is not None for address in self.addresses)

        until(f"{self.data.name} is ready", is_ready, START_STOP_S)

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        """Shuts it down if it runs, which must succeed."""
        try:
            if self.process:
                self.process.send_signal(how)
                code = self.process.wait(START_STOP_S)
                assert code == 0, f"{self.data.name} exited with {code}:\n{self.tail()}"
        finally:
            self.kill()

    def kill(self) -> None:
        """Kills it if it runs."""
        process, self.process = self.process, None
        if process:
            process.kill()
            process.wait()

    def tail(self) -> str:
        """The end of its log."""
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
        #: The flags that place it in its cluster.
        self.identity: list[str | Path] = ["--listen", self.address, "--peer-listen", self.peer]
        self.settings = list(settings)
        super().__init__(binary, data, [self.address])

    def start(self, *command: str) -> None:
        """Starts `roost serve`, or another command that runs a node."""
        self.spawn(*(command or ["serve"]), *self.identity, *self.settings)


N = TypeVar("N", bound=Node)


class Cluster(Generic[N]):
    """Nodes whose keys are in a folder."""

    def __init__(self, folder: Path, nodes: list[N]) -> None:
        self.folder, self.nodes = folder.resolve(), nodes
        self.keys = self.folder / "keys"

    def configure(self) -> None:
        """Makes the nodes the members of a new cluster, and creates its keys if there are none."""
        peers = ",".join(f"{number}={node.peer}" for number, node in enumerate(self.nodes, 1))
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
        return _leader([node.address for node in self.nodes], admin_token)

    def kill(self) -> None:
        """Kills all nodes."""
        for node in self.nodes:
            node.kill()


class DevCluster:
    """Three nodes, numbered from 0. A program runs one at a time, and no `Cluster` beside it."""

    def __init__(self, binary: Path, folder: Path) -> None:
        self.ports = [_block() + 10 * node for node in range(3)]
        self.addresses = [f"{HOST}:{port}" for port in self.ports]
        self.server = Server(binary, folder / "nodes", self.addresses)
        self.admin_token = ""

    def start(self) -> None:
        """Starts all nodes, and waits until they serve."""
        self.server.spawn("dev", "--nodes", str(len(self.ports)), "--port", str(self.ports[0]))
        self.wait_ready()
        self.admin_token = self.server.token("ops", "--admin")

    def wait_ready(self) -> None:
        """Waits until all nodes serve."""
        self.server.wait()

    def stop(self) -> None:
        """Ends it as Ctrl-C does, which must succeed."""
        self.server.stop(signal.SIGINT)

    def leader(self) -> int:
        """Waits for a leader, and returns its number."""
        return _leader(self.addresses, self.admin_token)

    def kill(self, node: int) -> None:
        """Kills a node, once it listens."""
        os.kill(self._pid(node), signal.SIGKILL)

    @contextmanager
    def frozen(self, node: int) -> Iterator[None]:
        """Suspends a node, which keeps its sockets open."""
        pid = self._pid(node)
        suspend(pid)
        try:
            yield
        finally:
            os.kill(pid, signal.SIGCONT)

    def _pid(self, node: int) -> int:
        assert self.server.process, "the cluster was not started"
        parent = self.server.process.pid
        return until(f"node {node + 1} listens", lambda: _listener(parent, self.ports[node]))


def _listener(parent: int, port: int) -> int | None:
    """The child of a process that listens on a TCP port."""
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    sockets = {
        f"socket:[{row[9]}]" for row in rows if (row[1][-4:], row[3]) == (f"{port:04X}", "0A")
    }
    for process in Path("/proc").glob("[0-9]*"):
        # The process may have ended, or closed a file.
        with suppress(OSError):
            is_child = f"\nPPid:\t{parent}\n".encode() in (process / "status").read_bytes()
            if is_child and any(str(fd.readlink()) in sockets for fd in (process / "fd").iterdir()):
                return int(process.name)
    return None
