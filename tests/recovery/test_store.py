"""Damaged data directories, sled on small disks, and encryption. Needs root."""

from __future__ import annotations

import os
import re
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random
from uuid import uuid4

import launcher
import pytest
from harness.disks import MIB, copy, files, mounted, run
from harness.files import send as send_file, upload
from harness.ledger import Ledger, create_group, send
from harness.nodes import SMALL_MEMORY, Cluster, Node, until
from launcher import default_binary, execute, request

GUIDE = Path(__file__).parents[2] / "docs/operations/encryption.md"
WAYS = ("removed", "emptied", "older")


class Damage:
    """A cluster whose last node is stopped, and two copies of that node's directory."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.node = cluster, cluster.nodes[-1]
        cluster.start_upgraded()
        cluster.set_search(enabled=True)
        self.group = create_group(self.node.api, ["ann", "bob"])
        self.file = upload(self.node, b"attachment")
        send_file(self.node, self.file)
        self.write("recalled")
        self.older = self.stop_and_copy("older")
        cluster.start()
        self.node.api.call("DELETE", f"/v1/conversations/{self.group}/messages/1")
        self.write("before")
        # The log then no longer has all that the store has.
        self.node.run("erasure", "now", "--wait")
        self.write("after")
        self.write("newest")
        self.newest = self.stop_and_copy("newest")

    def write(self, text: str) -> None:
        """Sends a message, and has it reach the store and the index."""
        send(self.node.api, self.group, "ann", f"word {text}")
        self.node.checkpoint()
        self.node.wait_indexed()

    def stop_and_copy(self, name: str) -> Path:
        """Stops all nodes, and copies their directories."""
        for node in self.cluster.nodes:
            node.stop()
        for node in self.cluster.nodes:
            copy(node.data, self.cluster.folder / name / node.data.name)
        return self.cluster.folder / name

    def cases(self) -> list[tuple[Path, str]]:
        """Each file, with each way in which it can differ."""
        older, newest = (it / self.node.data.name for it in (self.older, self.newest))
        names = sorted(path.relative_to(newest) for path in files(newest))
        if len(self.cluster.nodes) == 1:
            names.remove(max(name for name in names if name.suffix == ".log"))

        def differs(name: Path, way: str) -> bool:
            if way == "older":
                old = older / name
                return old.exists() and old.read_bytes() != (newest / name).read_bytes()
            return way == "removed" or (newest / name).stat().st_size > 0

        return [(name, way) for name in names for way in WAYS if differs(name, way)]

    def start(self, name: Path, way: str) -> None:
        """Starts the cluster from the newest copy, with one file of one node damaged."""
        self.cluster.kill()
        for node in self.cluster.nodes:
            shutil.rmtree(node.data)
            copy(self.newest / node.data.name, node.data)
        (path := self.node.data / name).unlink()
        if way == "emptied":
            path.touch()
        elif way == "older":
            shutil.copy(self.older / self.node.data.name / name, path)
        for node in self.cluster.nodes:
            node.start()

    def get(self, path: str, body: dict[str, str] | None = None) -> bytes | None:
        """A successful response of the node, without retries."""
        with suppress(*launcher.NETWORK_ERRORS):
            method = "POST" if body else "GET"
            status, text = request(self.node.address, method, path, body, self.cluster.token)
            return text if status == 200 else None
        return None

    def outcome(self) -> str | None:
        """How the node has dealt with the damage, once it has. It must never serve wrong data."""
        assert self.node.process
        if self.node.process.poll() is not None:
            cause = self.node.output().splitlines()[-1]
            assert "panicked" not in cause, cause
            causes = r"corrupt|missing|cannot|can't|lost|does not contain"
            assert re.search(causes, self.node.output()), cause
            return f"refused: {cause}"
        history = self.get(f"/v1/conversations/{self.group}/messages")
        found = self.get("/v1/search", {"text": "word"})
        if history is not None:
            texts = re.findall(rb"word (\w+)", history)
            assert sorted(texts) == [b"after", b"before", b"newest"], history
        assert b"recalled" not in (found or b"")
        content = self.get(f"/v1/files/{self.file}")
        assert content in (None, b"attachment")
        if history is None or len(re.findall(rb'"body":', found or b"")) < 3:
            return None
        if content is None and len(self.cluster.nodes) == 1:
            return "refuses the file" if "of a file" in self.node.output() else None
        return "serves" if content else None


@pytest.mark.parametrize("engine", ["fjall", "sled"])
@pytest.mark.parametrize(
    ("size", "count"),
    [(1, 8), (3, 3), *(pytest.param(size, None, marks=pytest.mark.nightly) for size in (1, 3))],
)
def test_a_damaged_directory_is_never_served(
    tmp_path: Path, engine: str, size: int, count: int | None
) -> None:
    settings = (SMALL_MEMORY, f"--engine={engine}")
    with Cluster(default_binary(), tmp_path, size, *settings).running() as cluster:
        damage = Damage(cluster)
        cases = damage.cases()
        assert len(cases) > 30
        if count:
            of_store = [it for it in cases if {"engine", "state"} & set(it[0].parts)]
            cases = Random(os.environ.get("ROOST_TEST_SEED")).sample(of_store, count)  # noqa: S311
        for name, way in cases:
            damage.start(name, way)
            print(name, way, end=": ", flush=True)
            print(until(f"an outcome with {name} {way}", damage.outcome, seconds=60))


@contextmanager
def serving(data: Path, *settings: str) -> Iterator[Node]:
    """A single node."""
    node = Node(default_binary(), data, SMALL_MEMORY, *settings)
    try:
        yield node.serve()
    finally:
        node.kill()


def test_sled_refuses_sends_before_its_disk_is_full_and_returns_the_space(tmp_path: Path) -> None:
    with (
        mounted(tmp_path / "data", 340 * MIB),
        serving(tmp_path / "data", "--engine=sled", "--min-free=55MiB") as node,
    ):
        ledger = Ledger()
        ledger.create(node.api)
        ledger.send_to_all(node.api)
        flood = ""

        def is_refused() -> bool:
            # The disk is measured once a second, and `min_free` must hold what arrives meanwhile.
            time.sleep(0.01)
            body = {"sender": "ann", "body": os.urandom(30_000).hex(), "client_id": uuid4().hex}
            path = f"/v1/conversations/{flood}/messages"

            def send() -> tuple[int, bytes] | None:
                # On a busy machine, a send can time out. A client repeats it with the same ID.
                status, text = request(node.address, "POST", path, body, node.admin_token)
                return None if status == 504 else (status, text)

            status, text = until("the send is decided", send)
            assert status in (200, 201) or (status == 503 and b"is full" in text), text
            return status == 503

        # Each flood fills the disk, so the next one needs its space.
        for flood in [create_group(node.api, ["ann"]) for _ in range(3)]:
            for _ in range(600):
                until("the space returns", lambda: not is_refused())
            assert any(is_refused() for _ in range(5_000))
            assert ledger.verify(node.api) == 1
            node.api.call("DELETE", f"/v1/conversations/{flood}")
        ledger.send_to_all(node.api)
        node.assert_consistent()


def test_the_verdict_names_a_rebuild_that_refuses_sends(tmp_path: Path) -> None:
    with serving(tmp_path / "data", "--engine=sled") as node:
        ledger = Ledger()
        ledger.create(node.api)
        for _ in range(100):
            ledger.send_to_all(node.api)
        node.api.call("POST", "/v1/erasure")
        # The rebuild is too short for `until`, which pauses.
        deadline = time.monotonic() + 60
        while (verdict := node.api.call("GET", "/v1/cluster/verdict"))["code"] != "rebuilding":
            assert time.monotonic() < deadline, verdict
        assert (verdict["sends"], verdict["node"]) == (False, 1)
        until("it ends", lambda: node.api.call("GET", "/v1/cluster/verdict")["code"] == "ok")


def test_sled_without_space_for_its_copy_says_so_and_gets_one_later(tmp_path: Path) -> None:
    with (
        mounted(tmp_path / "data", 400 * MIB),
        serving(tmp_path / "data", "--engine=sled", "--min-free=1MiB") as node,
    ):
        ledger = Ledger()
        ledger.create(node.api)
        for _ in range(700):
            ledger.send_to_all(node.api)
        node.run("erasure", "now", "--wait")
        node.stop()
        # As an earlier release leaves it.
        shutil.rmtree(node.data / "shards/0/state")
        with (filler := node.data / "filler").open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(node.data).free - 50 * MIB)
        node.serve()
        until("a warning", lambda: "recovery copy" in node.attempt("status").stderr)
        assert "no disk space" in node.run_failing("erasure", "now", "--wait")
        assert node.api.call("GET", "/v1/erasure")["erased_before_ms"] is None
        ledger.send_to_all(node.api)
        with (rest := node.data / "rest").open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(node.data).free - 7 * MIB)
        assert "waiting for disk space" in node.run_failing("erasure", "now", "--wait")
        rest.unlink()
        filler.unlink()
        until("it erases", lambda: node.api.call("GET", "/v1/erasure")["erased_before_ms"])
        node.kill()
        shutil.rmtree(node.engine / "sled")
        assert ledger.verify(node.serve().api) == 701


def test_join_and_recover_write_nothing_to_an_unencrypted_directory(tmp_path: Path) -> None:
    with serving(tmp_path / "data") as node:
        [invitation] = re.findall(r"roost join (\S+)", node.attempt("node", "invite").stdout)
        joining = Node(default_binary(), tmp_path / "new")
        for refused in (
            joining.run_failing("join", invitation, "--require-encryption=true"),
            node.run_failing("recover", "--yes", "--require-encryption=true"),
        ):
            assert "fscrypt does not encrypt" in refused
        assert not list(joining.data.glob("*"))


def test_the_fscrypt_guide_leaves_nothing_readable_on_the_disk(tmp_path: Path) -> None:
    image, disk, stick = (tmp_path / name for name in ("image", "disk", "stick"))
    run("truncate", "--size=600M", image)
    run("mkfs.ext4", "-q", image)
    disk.mkdir()
    stick.mkdir()
    set_up, unlock = re.findall(r"```sh\n(.*?)```", GUIDE.read_text(), re.DOTALL)[:2]

    def follow(steps: str) -> None:
        for old, new in (("/dev/sdb1", image), ("/srv", disk), ("/media/key", stick)):
            steps = steps.replace(old, str(new))
        done = execute(tmp_path, "sh", "-ec", steps.replace("roost:roost", "root:root"))
        assert done.returncode == 0, done

    secret, plain = "kqzvwxjsecretm", b"rxqjzplainq"
    run("mount", image, disk)
    try:
        follow(set_up)
        (disk / "plain").write_bytes(plain)
        with serving(disk / "roost", "--require-encryption=true") as node:
            node.api.call("PUT", "/v1/search/settings", {"enabled": True})
            group = create_group(node.api, ["ann"])
            send(node.api, group, "ann", secret)
            send_file(node, upload(node, secret.encode()))
            key = (node.data / "keys/token.key").read_bytes().splitlines()[1]
            node.stop()
        run("umount", disk)
        content = image.read_bytes()
        assert plain in content
        assert not [it for it in (secret.encode(), key, b"identity.toml") if it in content]
        run("mount", image, disk)
        for command in ("serve", *node.settings), ("status",), ("recover", "--yes"):
            assert "is locked" in node.run_failing(*command)
        follow(unlock)
        with serving(disk / "roost", "--require-encryption=true") as node:
            assert [it["body"] for it in node.api.history(group, None)] == [secret]
    finally:
        run("umount", "--lazy", disk)
