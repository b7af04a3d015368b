"""A hub and one site as real nodes, with a fast link that can be cut."""

from __future__ import annotations

import json
import re
import shutil
import uuid
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from harness.nodes import Node, until
from harness.wire import Json, Refused
from launcher import Relay, default_binary


def say(node: Node, user: str, body: str, **target: object) -> Json:
    """Sends a message in a user's name."""
    return node.api.act(user, "send", client_id=uuid.uuid4().hex, body=body, **target)


def bodies(node: Node, conversation: str) -> list[str]:
    """The texts of a conversation; none if the node lacks it."""
    try:
        return [message["body"] for message in node.api.history(conversation, None)]
    except Refused:
        return []


def own(node: Node) -> Json:
    """The first link in `roost site status`."""
    return dict(json.loads(node.run("site", "status", "--json"))["sites"][0])


def metrics(node: Node) -> dict[str, float]:
    """The ship's metrics, by their names after `roost_site_`."""
    text = node.api.request_once("GET", "/metrics")[1].decode()
    samples = re.findall(r'^roost_site_(\w+)\{site="ship"\} (.+)$', text, re.MULTILINE)
    return {name: float(value) for name, value in samples}


def finding(node: Node, code: str) -> Json:
    """Waits for a finding of the verdict."""

    def find() -> Json | None:
        findings = node.api.call("GET", "/v1/cluster/verdict")["findings"]
        return next((it for it in findings if it["code"] == code), None)

    return until(f"the finding {code}", find)


class Fleet:
    """A hub with Ann, Bob and Cleo in one group, and a ship with Ann and Bob."""

    def __init__(self, folder: Path, stack: ExitStack, engine: str) -> None:
        self.folder, self.stack = folder, stack
        self.hub, self.ship = (self.new_node(it, f"--engine={engine}") for it in ("hub", "ship"))
        self.link = Relay([self.hub.address])
        self.url = f"https://{self.link.addresses[0]}"
        self.group = self.create("ann", "bob", "cleo")
        say(self.hub, "cleo", "welcome", conversation=self.group)

    def new_node(self, name: str, *settings: str) -> Node:
        """Starts an empty cluster of one node."""
        node = Node(default_binary(), self.folder / name, *settings)
        node.long_timeouts = True
        self.stack.callback(node.kill)
        return node.serve()

    def create(self, *members: str) -> str:
        """The ID of a new group at the hub."""
        group = {"kind": "group", "members": members}
        return str(self.hub.api.call("POST", "/v1/conversations", group)["conversation"])

    def invite(self) -> str:
        """An invitation for the ship, through the link."""
        return self.hub.run("site", "invite", "ship", "--url", self.url, "--warn-after=10s").strip()

    def join(self) -> Fleet:
        """Joins the ship, and waits for its copies."""
        invitation = self.invite()
        self.hub.run("site", "add", "ship", "ann", "bob")
        self.ship.run("site", "join", invitation)
        self.shows(self.ship, ["welcome"])
        return self.settle()

    def shows(self, node: Node, expected: list[str]) -> None:
        """Waits until the group has these texts at a node."""
        until(f"{node.data.name} has {expected}", lambda: bodies(node, self.group) == expected)

    def settle(self) -> Fleet:
        """Waits until the ship has nothing to send or to ask for."""
        until("all is sent", lambda: own(self.ship)["unsent"] == own(self.ship)["incoming"] == 0)
        return self

    def cut(self) -> None:
        """Cuts the link."""
        self.link.offline()

    def mend(self) -> None:
        """Restores the link, with new connections."""
        self.link.cut()
        self.link.online()

    def back_up(self, node: Node) -> Callable[[], None]:
        """Returns the function that replaces the node by this backup."""
        backup = self.folder / f"{node.data.name}.backup"
        node.run("backup", backup)

        def restore() -> None:
            node.kill()
            shutil.rmtree(node.data)
            node.run("restore", backup, *node.identity)
            node.serve()

        return restore
