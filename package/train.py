"""Plays a team's chat on three nodes of an instrumented build, for `package/pgo`.

It shares no client and no load with the benchmarks, so that their figures are not trained for.
"""

from __future__ import annotations

import argparse
import itertools
import os
import random
from pathlib import Path

from harness.disks import scratch
from harness.nodes import Cluster, Node
from harness.wire import Device, Json

RANDOM = random.Random(1)  # noqa: S311
WORDS = ["".join(RANDOM.choices("etaoinshrdlu你好é", k=2 + n % 7)) for n in range(5_000)]
CLIENT_IDS = map(str, itertools.count())
USERS = 150
GROUP_SIZES = (3, 3, 5, 5, 8, 8, 12, 20, 40, USERS)
#: How often a client makes each request.
MIX = {"send": 70, "read": 12, "typing": 8, "react": 3, "ping": 3, "history": 2, "conversations": 1}
#: A client acknowledges after this many items.
ACK_ITEMS = 40


def text() -> str:
    """A message. Most are short."""
    return " ".join(RANDOM.choices(WORDS, k=1 + int(RANDOM.expovariate(1 / 14))))


class Person:
    """A user with one device, which has several requests in flight."""

    def __init__(self, user: str, node: Node) -> None:
        self.user = user
        token = node.api.call("POST", "/v1/tokens", {"user": user})["token"]
        self.device = Device(node.port, token, "laptop", window=256)
        self.groups: list[str] = []
        self._newest: Json = {}
        self._position = self._acknowledged = self._open = 0

    def _ask(self, operation: str, fields: Json) -> None:
        self.device.write(operation, [fields])
        self._open += 1

    def act(self) -> None:
        """Makes a request, without waiting for its response."""
        (operation,) = RANDOM.choices(list(MIX), list(MIX.values()))
        if operation == "send" or not self._newest:
            target = {"to": f"user{(int(self.user[4:]) + RANDOM.choice((-3, -1, 1, 3))) % USERS}"}
            if RANDOM.random() < 0.1:
                target = {"conversation": RANDOM.choice(self.groups)}
            self._ask("send", target | {"client_id": next(CLIENT_IDS), "body": text()})
        else:
            conversation = {"conversation": self._newest["conversation"]}
            fields = {
                "read": self._newest,
                "react": self._newest | {"reaction": "👍"},
                "typing": conversation,
                "history": conversation | {"limit": 30},
            }
            self._ask(operation, fields.get(operation, {}))
        if self._position > self._acknowledged + ACK_ITEMS:
            self._acknowledged = self._position
            self._ask("ack", {"seq": self._position})

    def settle(self) -> None:
        """Reads until every request is answered."""
        while self._open:
            envelope = self.device.receive()
            self._open -= "id" in envelope
            assert "error" not in envelope or envelope["error"]["retry"], envelope
            for item in envelope.get("items", {}).get("items", []):
                self._position = item["seq"]
                if item["kind"] == "message":
                    seq = item["message"]["seq"]
                    self._newest = {"conversation": item["conversation"], "seq": seq}


def chat(people: list[Person], rounds: int, active: int) -> None:
    """In each round, some people make a few requests at once."""
    for _ in range(rounds):
        chosen = RANDOM.sample(people, active)
        for person in chosen:
            for _ in range(RANDOM.randint(1, 5)):
                person.act()
        for person in chosen:
            person.settle()


def train(cluster: Cluster, rounds: int) -> None:
    """Plays busy and quiet hours over WebSockets, then a backend's sends, and a trace over QUIC."""
    first = cluster.nodes[0]
    first.run("policy", "preset", "unlimited")
    people = [Person(f"user{n}", cluster.nodes[n % 3]) for n in range(USERS)]
    for size in GROUP_SIZES * 3:
        members = RANDOM.sample(people, size)
        users = [it.user for it in members]
        fields = {"kind": "group", "members": users[1:], "client_id": next(CLIENT_IDS)}
        created = first.api.act(users[0], "create_conversation", **fields)
        for member in members:
            member.groups.append(created["conversation"])
    chat(people, rounds, USERS)
    cluster.set_search(enabled=True)
    chat(people, rounds, 3)
    chat(people, 1 + rounds // 10, USERS)
    cluster.set_search(enabled=False)
    for person in people:
        person.device.close()
    for person in RANDOM.choices(people, k=4 * rounds):
        group = person.groups[0]
        first.api.act(
            person.user, "send", conversation=group, client_id=next(CLIENT_IDS), body=text()
        )
    trace = cluster.folder / "trace.tsv"
    lines = (
        f"2020-01-{1 + n % 28:02}\t12:00\tsay\tspeaker{RANDOM.randrange(6)}\t{text()}\n"
        for n in range(100 * rounds)
    )
    trace.write_text("".join(sorted(lines, key=lambda line: line[:10])))
    first.run("replay", trace, "--addr", ",".join(node.address for node in cluster.nodes))


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("profiles", type=Path, help="the folder for the nodes' profiles")
    parser.add_argument("--rounds", type=int, default=250)
    options = parser.parse_args()
    with scratch() as folder, Cluster(options.binary, folder, 3).running() as cluster:
        os.environ["LLVM_PROFILE_FILE"] = str(options.profiles / "%m.profraw")
        cluster.start_upgraded()
        # The commands from here on are clients.
        os.environ["LLVM_PROFILE_FILE"] = os.devnull
        train(cluster, options.rounds)
        # A node writes its profile when it exits normally.
        for node in cluster.nodes:
            node.stop()
    print(f"trained with {next(CLIENT_IDS)} messages")


if __name__ == "__main__":
    main()
