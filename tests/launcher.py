"""Drives the program of `tests/launcher` for all Python tests, with the standard library alone.

A `Cluster` is made of `roost serve` processes, which stay down until a test starts them. A
`RestartingCluster` restarts a killed node. Nodes, relays and reserved ports end with this program.
"""

from __future__ import annotations

import asyncio
import atexit
import functools
import http.client
import json
import os
import signal
import subprocess
import threading
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from pathlib import Path
from typing import Any, Generic, TypeVar

T = TypeVar("T")

HOST = "127.0.0.1"
NETWORK_ERRORS = (OSError, http.client.HTTPException)
#: The default timeout of waits, long enough for a slow machine.
DEADLINE_S = float(os.environ.get("ROOST_TEST_PATIENCE", "60"))
#: How long a node may take to start or stop, with much data or under emulation.
START_STOP_S = 3 * DEADLINE_S

_CALLING = threading.Lock()


@functools.cache
def _launcher() -> subprocess.Popen[bytes]:
    """The program that ROOST_TEST_LAUNCHER names, or else this checkout's."""
    path = os.environ.get("ROOST_TEST_LAUNCHER")
    command = [path] if path else ["cargo", "run", "--quiet", "-p", "roost-launcher"]
    folder = None if path else Path(__file__).parent
    process = subprocess.Popen(command, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    atexit.register(process.communicate)
    return process


def _call(op: str, **fields: object) -> Any:
    """The result of a request of `tests/launcher/src/program.rs`."""
    with _CALLING:
        process = _launcher()
        assert process.stdin
        line = json.dumps({"id": (number := time.monotonic_ns()), "op": op, **fields}, default=str)
        process.stdin.write(f"{line}\n".encode())
        process.stdin.flush()
        # An interrupted call leaves its response behind.
        for response in map(json.loads, process.stdout or ()):
            if response["id"] == number:
                assert "ok" in response, response["error"]
                return response["ok"]
    raise AssertionError("the launcher has exited")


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
    _call("signal", pid=pid, signal=signal.SIGSTOP)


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


def reserve_ports(count: int) -> int:
    """The first of `count` consecutive ports, at most 199, which no other test gets."""
    return int(_call("ports", count=count))


def free_port() -> int:
    """A port on which nothing listens, unless the caller does."""
    return reserve_ports(1)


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


class Field(Generic[T]):
    """An attribute of a relay that is a field of its `Link`, in `tests/launcher/src/relay.rs`."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __get__(self, relay: Relay, _: type) -> T:
        value: T = relay.update()[self._name]
        return value

    def __set__(self, relay: Relay, value: T) -> None:
        relay.update(**{self._name: value})


class Relay:
    """A simulated link for TCP and UDP, with an address for each target. `Link` explains it."""

    targets = Field[list[str]]("targets")
    bytes_per_s = Field[int]("bytes_per_s")
    is_offline = Field[bool]("offline")
    received = Field[int]("received")
    receive_limit = Field[int | None]("receive_limit")
    attempts = Field[list[int]]("attempts")
    newest = Field[int]("newest")

    def __init__(self, targets: Sequence[str] = (), **link: object) -> None:
        started = _call("relay", targets=targets, link=link)
        self._number: int = started["relay"]
        self.addresses: list[str] = started["addresses"]

    def update(self, **fields: object) -> Any:
        """Sets some fields of the link at once, and returns all."""
        return _call("link", relay=self._number, set=fields)

    def offline(self) -> None:
        """Holds back all traffic, and forgets the attempts so far."""
        self.update(offline=True, attempts=[])

    def online(self) -> None:
        """Resumes forwarding, including the data that was held back."""
        self.update(offline=False)

    def switch_network(self) -> None:
        """Changes to another network: the earlier sockets stay silent for good."""
        self.update(network=self.update()["network"] + 1, offline=False, attempts=[])

    def cut(self) -> None:
        """Closes the current connections. New ones still work."""
        self.update(cuts=self.update()["cuts"] + 1)

    def close(self) -> None:
        """Stops listening, and closes all connections."""
        self.update(closed=True)


class Process:
    """A process that the launcher has started. The methods are those of `subprocess.Popen`."""

    def __init__(self, pid: int) -> None:
        self.pid = pid

    def poll(self) -> int | None:
        """Its exit code, or `None` while it runs."""
        code: int | None = _call("poll", pid=self.pid)
        return code

    def wait(self, timeout: float | None = None) -> int:
        """Waits until it has exited, and returns its exit code."""
        until("the process exits", lambda: self.poll() is not None, timeout or START_STOP_S)
        return self.poll() or 0

    def send_signal(self, how: signal.Signals) -> None:
        """Sends a signal, unless it has exited."""
        _call("signal", pid=self.pid, signal=how)

    def kill(self) -> None:
        """Kills it, and waits until it has exited."""
        self.send_signal(signal.SIGKILL)
        self.wait()


class Node:
    """One node, by default on free ports. Its log is beside its data directory."""

    def __init__(
        self, binary: Path, data: Path, *settings: str | Path, address: str = "", peer: str = ""
    ) -> None:
        self.binary, self.data = binary.resolve(), data.resolve()
        self.address = address or f"{HOST}:{free_port()}"
        self.peer = peer or f"{HOST}:{free_port()}"
        self.port = int(self.address.rpartition(":")[2])
        #: Flags for the node's addresses and cluster membership.
        self.identity: list[str | Path] = ["--listen", self.address, "--peer-listen", self.peer]
        #: Flags for its next start.
        self.settings = list(settings)
        self.log = self.data.with_suffix(".log")
        #: A wrapper command for the binary, such as QEMU, strace or Valgrind.
        self.emulator: Sequence[str] = ()
        #: Variables for its next start. Flags take precedence.
        self.env: dict[str, str] = {}
        #: For tests that are not about timers. With the default, a busy machine causes elections.
        self.long_timeouts = False
        self.process: Process | None = None
        self.data.parent.mkdir(parents=True, exist_ok=True)

    def attempt(self, *arguments: str | Path) -> subprocess.CompletedProcess[str]:
        """Runs a `roost` command on this server's data directory."""
        command: list[str | Path] = [*self.emulator, self.binary, *arguments, "--data", self.data]
        return execute(self.data.parent, *command)

    def run(self, *arguments: str | Path) -> str:
        """Runs a command that must succeed, and returns its stdout."""
        done = self.attempt(*arguments)
        assert done.returncode == 0, f"roost {arguments}: {done.stdout}{done.stderr}"
        return done.stdout

    def token(self, *arguments: str) -> str:
        """A token from `roost token`."""
        return self.run("token", *arguments).split()[-1]

    def start(self, *command: str) -> None:
        """Starts `roost serve`, or another command that runs a node."""
        arguments = [*(command or ["serve"]), *self.identity, *self.settings]
        assert not self.process, f"{self.data.name} was started already"
        pid = _call(
            "start",
            command=[*self.emulator, self.binary, *arguments, "--data", self.data],
            folder=self.data.parent,
            env=_environment() | self.env,
            log=self.log.resolve(),
            long_timeouts=self.long_timeouts,
        )
        self.process = Process(pid)

    def wait(self) -> None:
        """Waits until the server is ready and has applied all acknowledged writes."""
        assert self.process, f"{self.data.name} was not started"
        probe = functools.partial(_call, "ready", pid=self.process.pid, addresses=[self.address])
        until(f"{self.data.name} is ready", probe, START_STOP_S)

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        """Shuts the process down if it is running, and asserts a clean exit."""
        # Cleared first, so that a watching thread does not take this exit for a crash.
        process, self.process = self.process, None
        try:
            if process:
                process.send_signal(how)
                code = process.wait()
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

    def tail(self) -> str:
        """The last 30 lines of the server's log."""
        text = self.log.read_text(errors="replace") if self.log.exists() else ""
        return "\n".join(text.splitlines()[-30:])


N = TypeVar("N", bound=Node)


class Cluster(Generic[N]):
    """A cluster of nodes that share the keys in `folder`."""

    def __init__(self, folder: Path, nodes: list[N]) -> None:
        self.folder, self.nodes = folder.resolve(), nodes
        self.keys = self.folder / "keys"

    def configure(self, relay: Callable[[str], str] = str) -> None:
        """Makes the nodes the members of a new cluster, and creates its keys if there are none."""
        roost = [*self.nodes[0].emulator, self.nodes[0].binary]
        peers = [relay(node.peer) for node in self.nodes]
        members = _call("form", roost=roost, keys=self.keys, peers=peers)
        for node, member in zip(self.nodes, members, strict=True):
            node.identity += member["flags"]
            node.env |= member["env"]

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
        for node in self._nodes:
            node.long_timeouts = long_timeouts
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
