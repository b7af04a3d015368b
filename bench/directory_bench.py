"""Times finding people and channels in a large cluster, beside a small one.

Each figure is the median time of one request at a single node, with the two clusters in turns.
"""

from __future__ import annotations

import argparse
import json
import statistics
import string
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from http import HTTPStatus
from pathlib import Path
from random import Random

from harness.disks import scratch
from harness.nodes import Node, new_cluster
from harness.wire import Api, Device, Json

#: Users and open channels. The small cluster still fills a page.
SMALL, LARGE = (200, 50), (100_000, 5_000)
MEMBERS, PAGE = 20, 50


class Company:
    """A node with imported people and channels, whose names are random words."""

    def __init__(self, node: Node, size: tuple[int, int], stack: ExitStack) -> None:
        self.random = Random(size[0])  # noqa: S311
        self.people, self.channels = ([self._name() for _ in range(count)] for count in size)
        with scratch() as folder:
            lines = folder / "company.jsonl"
            lines.write_text("".join(json.dumps(line) + "\n" for line in self._lines()))
            node.run("import", lines, "--rate", "0")
        node.run("policy", "preset", "unlimited")
        node.run("policy", "directory=anyone")
        self.node, self.stack = node, stack
        self.sign_in("visitor")
        self.unjoined = [it["id"] for it in self._browse({})]

    def sign_in(self, user: str) -> None:
        """Makes the next requests as this user."""
        node, token = self.node, self.node.token(user)
        self.device = self.stack.enter_context(closing(Device(node.port, token, "laptop")))
        self.api = self.stack.enter_context(closing(Api(node.port, token, node.assert_running)))

    def _name(self) -> str:
        return " ".join("".join(self.random.choices(string.ascii_lowercase, k=7)) for _ in range(2))

    def _lines(self) -> Iterator[Json]:
        for number, name in enumerate(self.people):
            yield {"user": {"id": f"u{number}", "name": name}}
        for number, name in enumerate(self.channels):
            about = {"name": name, "terms": {"join": "anyone", "listed": True}}
            yield {"conversation": {"id": number, "kind": "group", **about}}
            for user in self.random.sample(range(len(self.people)), MEMBERS):
                yield {"member": {"conversation": number, "user": f"u{user}"}}

    def _browse(self, fields: Json) -> list[Json]:
        return list(self.device.call("browse", {"limit": PAGE, **fields})["conversations"])

    def _people(self, name: str) -> list[Json]:
        status, body = self.api.request_once("GET", f"/v1/people?name={name}&limit={PAGE}")
        assert status == HTTPStatus.OK, body
        return list(json.loads(body)["people"])

    def list_channels(self) -> None:
        """The first page."""
        assert len(self._browse({})) == PAGE

    def find_channel(self) -> None:
        """By the start of its second word."""
        name = self.random.choice(self.channels)
        assert name in [it["name"] for it in self._browse({"text": name.split()[1][:5]})]

    def join(self) -> None:
        """Another channel each time."""
        self.device.call("join", {"conversation": self.unjoined.pop(), "client_id": self._name()})

    def find_person(self) -> None:
        """By the start of the last name."""
        assert self._people(self.random.choice(self.people).split()[1][:5])

    def find_many_people(self) -> None:
        """By one letter."""
        assert self._people(self.random.choice(string.ascii_lowercase))


#: Each request with its user and the policy `profile_readers`. A user has 120 searches a minute.
MEASUREMENTS = (
    (Company.list_channels, "visitor", "anyone"),
    (Company.find_channel, "visitor", "anyone"),
    (Company.join, "member", "anyone"),
    (Company.find_person, "stranger", "anyone"),
    (Company.find_many_people, "stranger", "anyone"),
    (Company.find_many_people, "member", "shared"),
)


def milliseconds(request: Callable[[Company], None], company: Company) -> float:
    """The time of one request."""
    began = time.perf_counter()
    request(company)
    return (time.perf_counter() - began) * 1_000


def main() -> None:
    """Prints a line for each request."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    binary = parser.parse_args().binary
    with ExitStack() as stack:
        companies = [
            Company(stack.enter_context(new_cluster(binary, 1)).nodes[0], size, stack)
            for size in (SMALL, LARGE)
        ]
        for request, user, readers in MEASUREMENTS:
            for company in companies:
                company.node.run("policy", f"profile_readers={readers}")
                company.sign_in(user)
            rounds = [[milliseconds(request, it) for it in companies] for _ in range(PAGE)]
            small, large = map(statistics.median, zip(*rounds, strict=True))
            print(
                f"{request.__name__}, profile_readers={readers}: {small:.2f} ms small, "
                f"{large:.2f} ms large, {large / small:.1f} times; "
                f"the first large one {rounds[0][1]:.0f} ms"
            )


if __name__ == "__main__":
    main()
