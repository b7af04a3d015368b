"""Checks that the latest release's promises still hold. Needs root; `.ci/run releases` runs it.

Its clients read a queue with every kind of item that today's nodes write, and a long backlog of a
large channel. Its SDKs play a script while nodes are killed. Its nodes are upgraded under load,
with uploads and a replica, and again while nodes are killed. Its SDKs also pass their own tests of
threads, files and search.

What releases stored is opened by `cargo test` (tests/processes/released_*.rs).
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path

from harness.nodes import Node
from harness.wire import Device
from launcher import default_binary, reserve_ports, until

HERE = Path(__file__).resolve().parent
CLIENT_S = 300
BACKLOG = 15_000
IN_FLIGHT = 250


def run(*command: object, cwd: Path | None = None) -> None:
    """Runs a command that must succeed."""
    print("---", *(str(word)[:60] for word in command), flush=True)
    subprocess.run([str(word) for word in command], cwd=cwd, check=True)


class Today(ExitStack):
    """One node of today's program, and the clients that read from it in the background."""

    def __init__(self, data: Path) -> None:
        super().__init__()
        self.node = Node(default_binary(), data)
        self.callback(self.node.kill)
        self.node.serve()
        self.call = self.node.api.call
        self.act = self.node.api.act
        self.readers: list[subprocess.Popen[str]] = []

    def create(self, kind: str, *members: str) -> str:
        """The ID of a new conversation of Ann's."""
        answer = self.act("ann", "create_conversation", kind=kind, members=members, client_id="g")
        return str(answer["conversation"])

    def login(self, user: str) -> list[str]:
        """The first arguments of every client."""
        return [self.node.address, self.node.token(user)]

    def tail(self, user: str) -> int:
        """The last sequence in a user's queue."""
        return int(self.call("GET", f"/v1/users/{user}/queue")["tail"])

    def read(self, *command: object, first_line: str = "") -> None:
        """Starts a client, and waits until it prints `first_line`, if there is one."""
        words = ["timeout", "--foreground", str(CLIENT_S), *map(str, command)]
        reader = subprocess.Popen(words, stdout=subprocess.PIPE, text=True)
        self.callback(reader.terminate)
        self.readers.append(reader)
        assert reader.stdout
        assert not first_line or first_line in reader.stdout.readline()

    def await_readers(self) -> None:
        """Waits until all clients have succeeded."""
        while self.readers:
            reader = self.readers.pop(0)
            print(reader.communicate()[0], end="", flush=True)
            assert reader.returncode == 0, f"a client exited with {reader.returncode}"


def fill_queue(today: Today, group: str) -> None:
    """Fills the queue of `old` with every kind of item. "the end" is the last one."""

    def act(user: str, operation: str, /, **fields: object) -> None:
        today.act(user, operation, conversation=group, **fields)

    act("ann", "send", client_id="1", body="hi")
    extras = {"reply_to": 1, "mentions": ["old"], "data": {"color": "0" * 2043}, "silent": True}
    act("ben", "send", client_id="2", body="ho", **extras)
    act("ann", "react", seq=2, reaction="👍")
    act("old", "react", seq=2, reaction="👍")
    act("ben", "edit", seq=2, client_id="3", body="hey")
    act("ann", "recall", seq=1, client_id="4")
    details = {"data": {"color": "red"}, "terms": {"add": "admins", "history": "joined"}}
    act("ann", "change_conversation", name="Lunch", picture="https://a/b", **details)
    act("ann", "set_role", user="ben", role="admin")
    act("ann", "pin", seq=2)
    act("ann", "mute", user="old", until_ms=32_503_680_000_000)
    act("ann", "read", seq=2)
    today.act("ben", "set_relation", user="old", contact=True, text="It is me")
    today.act("old", "set_relation", user="ben", remark="Benny", blocked=True)
    act("old", "arrange", pinned=True, unread=True)
    act("old", "set_notifications", on=False)
    act("cat", "send", client_id="5", body="bye")
    today.call("DELETE", "/v1/users/cat?messages=remove")
    until("the deletion", lambda: today.call("GET", "/v1/users/cat/deletion")["done"])
    act("ann", "send", client_id="6", body="the end")


def read_queue(today: Today, release: Path) -> None:
    """The SDKs are online meanwhile: a new JavaScript device begins at the end of its queue."""
    group = today.create("group", "old", "ben", "cat")
    sdk = release / "sdk/js/src"
    arguments = [*today.login("old"), group]
    today.read(sys.executable, HERE / "reader.py", *arguments)
    today.read("node", HERE / "reader.mjs", sdk / "node.js", *arguments, first_line="online")
    fill_queue(today, group)
    today.await_readers()
    run(release / "bin/client", *today.login("old"), group, today.tail("old"))
    today.read("node", HERE / "store.mjs", sdk, *today.login("olga"))
    today.await_readers()
    today.node.stop()


def fill_backlog(today: Today, channel: str) -> None:
    """Gives the channel a stream, and sends the numbers from 1 on, some as direct messages."""
    for first in range(0, 5_100, 850):
        members = [f"member-{first + number}" for number in range(850)]
        today.act("ann", "add_members", conversation=channel, members=members)
    with closing(Device(today.node.port, today.node.token("ann"), "filler")) as device:
        for first in range(1, BACKLOG, IN_FLIGHT):
            for number in range(first, first + IN_FLIGHT):
                target = {"conversation": channel} if number % 700 else {"to": "reader"}
                device.write("send", [target | {"client_id": str(number), "body": str(number)}])
            for _ in range(IN_FLIGHT):
                assert "ok" in (response := device.read()), response


def read_backlog(today: Today, release: Path) -> None:
    """The reader joins a channel before that gets its stream, and then stays offline."""
    # Streams need the state machine version that also brings profiles.
    today.act("ann", "set_profile", name="Ann")
    channel = today.create("channel", "reader")
    sdk = release / "sdk/js/src/node.js"
    reader = today.login("reader")
    filled = today.node.data.with_suffix(".filled")
    command = ["node", HERE / "backlog/read.mjs", sdk, *reader, BACKLOG, filled]
    today.read(*command, first_line="offline")
    fill_backlog(today, channel)
    filled.touch()
    today.read(sys.executable, HERE / "backlog/read.py", *reader, BACKLOG)
    run(release / "bin/client", *reader, channel, today.tail("reader"), BACKLOG)
    today.await_readers()
    today.node.stop()


def run_own_tests(release: Path) -> None:
    """Runs the tests of a release's SDKs on today's nodes."""
    flags = ["--test", "--test-reporter=spec", "--test-force-exit", "--test-concurrency=1"]
    run("node", *flags, *sorted(release.glob("sdk/js/test/*.test.js")), cwd=release / "sdk/js")
    run(sys.executable, "-m", "pytest", "--quiet", cwd=release / "sdk/python")


def upgrade(release: Path) -> None:
    """Replaces a release's nodes by today's."""
    os.environ["ROOST_RELEASED"] = str(release / "bin/roost")
    flags = ["--ignored", "--test-threads=1", "--show-output"]
    command = [os.environ["PROCESS_TESTS"], *flags, "upgrade::"]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    print(done.stdout, flush=True)
    assert re.search(r"test result: ok\. [1-9]", done.stdout), "the upgrade tests failed"
    nodes = ["--nodes=4", "--replicas=1"]
    faults = ["--faults=upgrade,kill", "--time=20s", "--seed", os.environ["SEED"]]
    programs = ["--binary", default_binary(), "--before", release / "bin/roost"]
    run(os.environ["JEPSEN"], "run", *programs, *nodes, *faults, "--out", os.environ["OUT"])


def main() -> None:
    """Works on a copy of the release, which its tests write to."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("release", type=Path, help="the folder that tests/released/build made")
    parser.add_argument("--quick", action="store_true", help="without its SDKs' own tests")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        release = shutil.copytree(options.release, Path(folder) / options.release.name)
        # As at the root of its checkout, for the adapter of its scripts.
        (release / "package.json").write_text('{"type": "module"}')
        os.environ["PYTHONPATH"] = str(release / "sdk/python/src")
        # For the releases' own harnesses.
        os.environ["ROOST_TEST_PORT"] = str(reserve_ports(100))
        for step in read_queue, read_backlog:
            with Today(Path(folder) / step.__name__) as today:
                step(today, release)
        script = release / "tests/sdk/run.py"
        run(sys.executable, script, "python", "javascript", "--only", "all-at-once")
        if not options.quick:
            run_own_tests(release)
        upgrade(release)


if __name__ == "__main__":
    main()
