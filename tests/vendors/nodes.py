"""The cluster for the vendor tests. It checks that no secret leaks into logs or responses."""

from __future__ import annotations

import itertools
import json
import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Protocol

import launcher
import urllib3
from launcher import DEADLINE_S, Node, default_binary, execute

from loopback import Authority, Json, Response
from roost_im import Backend

#: The mocks' credentials and tokens. None may appear in a log or a response.
SECRETS: set[str] = set()

_numbers = itertools.count(1)


def unique(name: str) -> str:
    """A name that no other test has."""
    return f"{name}{next(_numbers)}"


def secret(text: str) -> str:
    """Registers a secret for the leak check. For PEM text, registers each full line."""
    SECRETS.update(re.findall("^[^-]{64}$", text, re.MULTILINE) if "-----" in text else [text])
    return text


class Integration(Protocol):
    """A WeChat bridge or a push sender."""

    cluster: Cluster


class Cluster:
    """Nodes that trust the mocks' CA; numbered from 0. With `backup`, one restored node."""

    def __init__(
        self,
        folder: Path,
        authority: Authority,
        *settings: str,
        nodes: int = 3,
        backup: Path | None = None,
    ) -> None:
        self.folder, self.authority, self.settings = folder, authority, list(settings)
        self.nodes = range(1 if backup else nodes)
        self._nodes = [Node(default_binary(), folder / f"node{node}") for node in self.nodes]
        for node in self._nodes:
            node.long_timeouts = True
        self._cluster = launcher.Cluster(folder, self._nodes)
        self.ports = [node.port for node in self._nodes]
        self.addresses = [node.address for node in self._nodes]
        self._keys = ["--keys", str(self._cluster.keys)]
        self._http = urllib3.PoolManager(retries=False, maxsize=8, timeout=DEADLINE_S)
        self._captured: list[str] = []
        self._checked = dict.fromkeys(self.nodes, 0)
        if backup:
            first = self._nodes[0]
            first.identity += ["--node-id", "1", *self._keys]
            self._run("restore", backup, "--data", first.data, *first.identity)
        else:
            self._cluster.configure()
        try:
            self.start()
            self.admin_token = self._run("token", "ops", "--admin", *self._keys).split()[-1]
            self.backend_token = self._run("token", "app", "--backend", *self._keys).split()[-1]
        except BaseException:
            self._cluster.kill()
            raise
        self.backend = Backend(self.addresses, token=self.backend_token, timeout=DEADLINE_S)
        self.admin = Backend(self.addresses, token=self.admin_token, timeout=DEADLINE_S)

    @property
    def _running(self) -> list[int]:
        return [node for node in self.nodes if self._nodes[node].process]

    def _execute(self, *arguments: str | Path, **env: str) -> subprocess.CompletedProcess[str]:
        done = execute(self.folder, default_binary(), *arguments, env=env, timeout=5 * DEADLINE_S)
        self._captured.append(done.stdout + done.stderr)
        return done

    def _run(self, *arguments: str | Path) -> str:
        done = self._execute(*arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def attempt(self, *arguments: str | Path, **env: str) -> subprocess.CompletedProcess[str]:
        """Runs a command as the administrator. It may fail."""
        running = ",".join(self.addresses[node] for node in self._running)
        return self._execute(*arguments, "--addr", running, *self._keys, **env)

    def command(self, *arguments: str | Path, **env: str) -> str:
        """Runs a command that must succeed, and returns its output."""
        done = self.attempt(*arguments, **env)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def at(self, node: int, *arguments: str) -> str:
        """Runs a command against one node only, and returns its output."""
        return self._run(*arguments, "--addr", self.addresses[node], *self._keys)

    def start(self) -> None:
        """Starts the nodes that are down, and waits until they can serve."""
        for node in self._nodes:
            node.settings = ["--webhook-authorities", self.authority.file, *self.settings]
        self._cluster.start()

    def kill(self, *nodes: int) -> None:
        """Kills nodes as a power cut would."""
        for node in nodes:
            self._nodes[node].kill()

    def restart(self) -> None:
        """Kills all nodes, and starts them again."""
        self._cluster.kill()
        self.start()

    def leader(self) -> int:
        """The leader's index. Its status is checked for secrets too."""
        leader = self._cluster.leader(self.admin_token)
        self.call("GET", "/v1/cluster", node=leader)
        return leader

    def close(self) -> None:
        """Shuts the cluster down permanently."""
        self.backend.close()
        self.admin.close()
        self._cluster.kill()
        self.check_secrets()

    @contextmanager
    def restored(self, backup: Path, *parts: Integration) -> Iterator[Cluster]:
        """A cluster restored from a backup. The given bridges or senders use it until exit."""
        other = Cluster(self.folder / unique("restored"), self.authority, backup=backup)
        try:
            for part in parts:
                part.cluster = other
            yield other
        finally:
            for part in parts:
                part.cluster = self
            other.close()

    def http(
        self,
        node: int,
        method: str,
        target: str,
        body: bytes | None = None,
        headers: dict[str, str] | None = None,
    ) -> Response:
        """Makes an HTTP request without retries."""
        url = f"http://{self.addresses[node]}{target}"
        # A keep-alive connection would break when its node is killed.
        headers = {"connection": "close", **(headers or {})}
        response = self._http.request(method, url, body=body, headers=headers)
        self._captured.append(f"{response.headers} {response.data.decode(errors='replace')}")
        return Response(response.status, response.data, dict(response.headers))

    def call(
        self, method: str, target: str, body: Json | None = None, *, node: int = -1, token: str = ""
    ) -> Response:
        """Makes a JSON request, by default as the administrator and at any running node."""
        headers = {"authorization": f"Bearer {token or self.admin_token}"}
        if body is not None:
            headers["content-type"] = "application/json"
        data = None if body is None else json.dumps(body).encode()
        return self.http(min(self._running) if node < 0 else node, method, target, data, headers)

    def metric(self, metric: str, **labels: str) -> float:
        """The sum of all running nodes' series that have these labels."""
        pages = [self.call("GET", "/metrics", node=node) for node in self._running]
        assert all(page.status == 200 for page in pages), pages
        wanted = [f'{name}="{value}"' for name, value in labels.items()]
        return sum(
            float(line.split()[-1])
            for page in pages
            for line in page.body.decode().splitlines()
            if line.startswith(f"roost_{metric}{{") and all(label in line for label in wanted)
        )

    def warnings(self) -> str:
        """The warnings of all running nodes."""
        views = (self.call("GET", "/v1/cluster", node=node).json() for node in self._running)
        return json.dumps([it for view in views for it in view["warnings"]])

    def log(self, node: int = 0) -> str:
        """All that a node has logged."""
        return self._nodes[node].log.read_text()

    def check_secrets(self) -> None:
        """Fails if a secret or panic appeared in logs, output or responses since the last call."""
        for node in self.nodes:
            new = self._nodes[node].log.read_bytes()[self._checked[node] :]
            self._checked[node] += len(new)
            self._captured.append(new.decode(errors="replace"))
        text, self._captured = "\n".join(self._captured), []
        for word in filter(text.__contains__, ["panicked at", *SECRETS]):
            raise AssertionError(next(line for line in text.splitlines() if word in line))
