"""Import test helpers: input line builders, and a node that reports what each user sees."""

from __future__ import annotations

import itertools
import json
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, NamedTuple

from harness.nodes import Node
from launcher import default_binary, request

Json = dict[str, Any]
T0 = 1_600_000_000_000
NUMBERS = itertools.count(1)


def room(name: str, /, **extra: object) -> Json:
    """A group's line."""
    return {"conversation": {"id": name, "kind": "group", "name": name, **extra}}


def direct(name: str, *users: str) -> Json:
    """A direct conversation's line."""
    return {"conversation": {"id": name, "kind": "direct", "users": users}}


def member(conversation: str, user: str, **extra: object) -> Json:
    """A member's line."""
    return {"member": {"conversation": conversation, "user": user, **extra}}


def message(conversation: str, number: int, sender: str = "ann", **extra: object) -> Json:
    """The import line of a message sent `number` seconds after T0."""
    fields = {"id": number, "sender": sender, "at_ms": T0 + 1000 * number, "body": f"m{number}"}
    return {"message": {"conversation": conversation, **fields, **extra}}


class Result(NamedTuple):
    """Whether a command succeeded, and its combined output."""

    ok: bool
    output: str


class SingleNode(Node):
    """A running cluster of one node."""

    def __init__(self, folder: Path, *settings: str) -> None:
        super().__init__(default_binary(), folder / f"node{next(NUMBERS)}", *settings)
        self.folder = folder
        self.serve()

    def call(self, method: str, path: str, body: object = None) -> Json:
        """Makes an admin HTTP request, and returns the JSON body, even of an error."""
        return dict(json.loads(request(self.address, method, path, body, self.admin_token)[1]))

    def act(self, actor: str, operation: str, /, **fields: object) -> Json:
        """Runs a client protocol operation with `actor`'s permissions."""
        fields.setdefault("client_id", f"c{next(NUMBERS)}")
        return self.call("POST", f"/v1/users/{actor}/requests", {operation: fields})

    def upload(self, user: str, data: bytes) -> str | None:
        """Uploads a file. Returns its ID, or `None` if it is rejected."""
        code, body = self.api.request_once("POST", f"/v1/files?user={user}&name=a.bin", data)
        return str(json.loads(body)["file"]["id"]) if code < 300 else None

    def command(self, *arguments: str) -> Result:
        """Runs a command that may fail."""
        done = self.attempt(*arguments)
        return Result(done.returncode == 0, done.stdout + done.stderr)

    def load(self, lines: Iterable[Json | str], *flags: str, ok: bool = True) -> str:
        """Imports lines, after `--check` has predicted the result and the counts."""
        text = "".join(f"{it if isinstance(it, str) else json.dumps(it)}\n" for it in lines)
        (self.folder / "in.jsonl").write_text(text)
        checked = (
            None if "--verify" in flags else self.command("import", "in.jsonl", *flags, "--check")
        )
        done = self.command("import", "in.jsonl", *flags)
        assert done.ok == ok, done.output
        if checked:
            assert checked.ok == ok, checked.output
            unpredicted = set(done.output.splitlines()) - set(checked.output.splitlines())
            assert all(
                line.startswith(("import", "held", "reading", "checking")) for line in unpredicted
            ), unpredicted
        return done.output

    def export_to(self, other: SingleNode) -> None:
        """Exports everything, and imports it into `other`."""
        self.run("export", "--out", "all.jsonl")
        other.run("import", "all.jsonl")

    def listed(self, user: str) -> list[Json]:
        """A user's conversations."""
        return list(self.act(user, "conversations", limit=500).get("conversations", []))

    def history(self, user: str, conversation: Json) -> list[Json]:
        """The messages that a user sees."""
        return list(
            self.act(user, "history", conversation=conversation["id"], limit=500)["messages"]
        )

    def texts(self, user: str) -> list[str]:
        """The sorted bodies that a user sees anywhere."""
        return sorted(it["body"] for chat in self.listed(user) for it in self.history(user, chat))

    def view(self, user: str) -> Json:
        """What a user sees, with client IDs in place of sequences, and names in place of IDs."""
        relations = self.act(user, "relations")
        return {
            "error": relations.get("error", {}).get("code"),
            "relations": relations.get("relations"),
            "profile": self.act(user, "profiles", users=[user]).get("profiles"),
            **{title(chat): self._chat(user, chat) for chat in self.listed(user)},
        }

    def _chat(self, user: str, chat: Json) -> Json:
        messages = self.history(user, chat)
        names = {it.pop("seq"): it["client_id"] for it in messages}
        for it in messages:
            it |= {link: names.get(it.get(link)) for link in ("reply_to", "thread")}
            it.pop("last_reply", None)
            # Only its own cluster gives a version a meaning.
            it.pop("version", None)
            it["reactions"] = [
                reaction for reaction in it.get("reactions", []) if reaction["count"]
            ]
            for file in it.get("files", []):
                file["id"] = self.api.request_once("GET", f"/v1/files/{file['id']}")
        members = self.act(user, "members", conversation=chat["id"])["members"]
        numbered = {"id", "tail", "read", "last", "version", "cleared_to"}
        return {name: value for name, value in chat.items() if name not in numbered} | {
            "pins": [names[seq] for seq in chat.get("pins", []) if seq in names],
            "members": [{**it, "read": None} for it in members],
            "messages": messages,
        }


def title(chat: Json) -> str:
    """Names a conversation in a user's list."""
    return str(chat.get("with") or chat["name"])


NodeFactory = Callable[..., SingleNode]
