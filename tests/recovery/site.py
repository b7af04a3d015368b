"""Three joined nodes with recorded traffic, and an operator who only obeys the verdict."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from harness.disks import MIB
from harness.ledger import create_group, send
from harness.nodes import SMALL_MEMORY, Cluster, Node, until
from harness.wire import Api, Json
from launcher import NETWORK_ERRORS, default_binary, execute, request

USERS = ["cat", "dora", "eve", "finn"]
#: How long the operator keeps following verdicts. A node waits a minute for its peers.
PATIENCE_S = 240


@dataclass(frozen=True)
class Sent:
    """An acknowledged message, and its log entry."""

    group: str
    body: str
    entry: int


def verdict(node: Node) -> Json:
    """What `roost status` concludes on this node's machine. Its text and its JSON agree."""
    done = node.attempt("status", "--json")
    found: Json = json.loads(done.stdout)[0]["verdict"]
    first, *rest = done.stderr.splitlines()
    assert first.startswith(f"verdict: sends {'work' if found['sends'] else 'do not'}"), first
    assert not found["next"] or rest[0] == f"next: {found['next']}", rest
    assert found["sends"] or done.returncode != 0
    assert found["code"] == "stopped" or not re.search(
        "recover|replace", str(found["next"]).split(" --")[0]
    )
    return found


def await_verdict(node: Node, code: str) -> Json:
    """Waits for a verdict of this kind."""
    return until(
        f"the verdict {code}", lambda: it if (it := verdict(node))["code"] == code else None
    )


def await_log_saved(node: Node) -> None:
    """Waits until the schedule has saved all writes so far."""
    applied = node.status()["applied"]

    def saved() -> int:
        last = node.api.call("GET", "/v1/backups")["last_log"]
        return int(last["upto"]["index"]) if last and last["upto"] else 0

    until("the log is saved", lambda: saved() >= applied)


class Site:
    """The nodes `a`, `b` and `c`. `a` leads, and no node has `peers`."""

    def __init__(self, cluster: Cluster) -> None:
        self.folder, self.nodes = cluster.folder, cluster.nodes
        self.a, self.b, self.c = self.nodes
        self.saved = self.folder / "saved"
        self.lost: list[Node] = []
        self.members: dict[str, list[str]] = {}
        self.sent: list[Sent] = []
        #: The entry after which a command has announced that messages may be missing.
        self.announced: int | None = None
        self.transcript = ""
        self.a.serve()
        for node in self.b, self.c:
            node.settings.append("--avoid-leading")
            self.a.invite(node)
        until("three voters", lambda: self.a.voters() == len(self.nodes))

    def schedule_backups(self, *, encrypts: bool = True) -> None:
        """Saves backups to a directory that all nodes see."""
        encrypt = f"encrypt={'yes' if encrypts else 'no'}"
        self.a.run("backup", "schedule", f"to={self.saved}", "log=10s", encrypt)
        until("a backup", lambda: self.a.status()["backups"]["state"] == "ok")
        for node in self.nodes if encrypts else []:
            until("it has the key", (node.data / "keys/backup.key").exists)

    def chat(self, count: int = 5, at: Node | None = None) -> str:
        """Sends to a new group of two, and by default to all others. Returns its ID."""
        api, first = (at or self.a).api, len(self.members)
        members = [USERS[first % len(USERS)], USERS[(first + 1) % len(USERS)]]
        group = create_group(api, members)
        assert group not in self.members, f"{group} is used again"
        self.members[group] = members
        for to in [group] * count + ([] if at else list(self.members)):
            body = uuid.uuid4().hex
            self.sent.append(Sent(to, body, send(api, to, self.members[to][0], body)["applied"]))
        return group

    def leave_behind(self, node: Node) -> None:
        """Stops a node once all are up to date, and chats without it."""
        self.start()
        for other in self.nodes:
            other.wait()
        node.stop()
        self.chat()

    def lose(self, *nodes: Node) -> None:
        """Destroys machines."""
        for node in nodes:
            node.kill()
            empty(node.data)
            self.lost.append(node)

    def survivors(self) -> list[Node]:
        """The nodes whose machines exist."""
        return [node for node in self.nodes if node not in self.lost]

    def start(self) -> None:
        """Starts the survivors that are down."""
        for node in self.survivors():
            if not node.process:
                node.start()

    def serving(self) -> Node | None:
        """A node that acknowledges a send."""
        for node in self.survivors():
            fields = {"send": {"to": "probe", "body": "probe", "client_id": uuid.uuid4().hex}}
            with suppress(*NETWORK_ERRORS):
                path = "/v1/users/probe/requests"
                if request(node.address, "POST", path, fields, node.admin_token, 3)[0] == 200:
                    return node
        return None

    def follow(self, at: Node) -> Node:
        """Runs the verdict's commands until sends work. Returns a node that serves."""
        deadline = time.monotonic() + PATIENCE_S
        while not ((found := verdict(at))["sends"] and (node := self.serving())):
            self.transcript += f"{found['code']}: {found['reason']} -> {found['next']}\n"
            assert time.monotonic() < deadline, self.transcript
            if found["last_resort"] and not found["sends"]:
                # Whatever could be started runs already.
                self.obey(found["last_resort"]["command"])
            elif found["next"] == "roost status" and found["code"] == "stopped":
                at = self.nodes[found["node"] - 1]
            elif not found["sends"] and "--data" in found["next"]:
                self.obey(found["next"])
            time.sleep(1)
        return node

    def obey(self, command: str) -> str:
        """Runs a command on the machine of its data directory, and confirms its question."""
        _, name, *arguments = shlex.split(command)
        [node] = [node for node in self.survivors() if str(node.data) in arguments]
        if name == "serve":
            node.kill()
            node.start()
            return ""
        arguments += ["--yes"] * (name == "recover")
        done = execute(self.folder, *node.emulator, node.binary, name, *arguments)
        said = done.stdout + done.stderr
        if name == "recover":
            self.transcript += said
            warning, is_done, _ = said.partition("done: ")
            assert is_done, self.transcript
            assert "may be missing" in warning
            entries = re.findall(r"entry ([\d,]+) of term", warning)
            self.announced = max(int(it.replace(",", "")) for it in entries)
        return said

    def assert_history(self, node: Node) -> int:
        """Compares each user's history with what was acknowledged. Returns how much is missing."""
        api = Api(node.port, node.admin_token, lambda: None)
        missing: set[Sent] = set()
        for user in USERS:
            visible = set(api.conversations(user))
            queue = queued_bodies(api, user)
            expected = [it for it in self.sent if user in self.members[it.group]]
            assert queue == [it.body for it in expected if it.body in queue], f"{user}'s queue"
            for group in {it.group for it in expected}:
                stored = [it["body"] for it in api.history(group, user)] if group in visible else []
                assert stored == [
                    it.body for it in expected if it.group == group and it.body in queue
                ]
            missing |= {it for it in expected if it.body not in queue}
        for it in missing:
            assert self.announced is not None, f"{it} is lost without a word:\n{self.transcript}"
            assert it.entry > self.announced, f"{it} is lost:\n{self.transcript}"
        return len(missing)


def queued_bodies(api: Api, user: str) -> list[str]:
    """The texts in a user's queue, in their order."""
    page = api.call("GET", f"/v1/users/{user}/queue?after=0&limit=500")
    assert not page["more"]
    return [it["message"]["body"] for it in page["items"] if it.get("message")]


def empty(folder: Path) -> None:
    """Deletes the contents of a folder, which may be a mount point."""
    for path in folder.iterdir():
        shutil.rmtree(path) if path.is_dir() else path.unlink()


@contextmanager
def new_site(folder: Path) -> Iterator[Site]:
    """A running site, on file systems of its own."""
    with Cluster(default_binary(), folder, 3, SMALL_MEMORY).running(1_024 * MIB) as cluster:
        for node in cluster.nodes:
            node.emulator = ()
        yield Site(cluster)
