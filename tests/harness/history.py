"""Clients that record their calls in the format of prove/checker."""

from __future__ import annotations

import bisect
import itertools
import json
import threading
import time
import uuid
from pathlib import Path
from random import Random

from launcher import NETWORK_ERRORS

from harness.nodes import Cluster
from harness.wire import TIMEOUT_S, Json, check_retry

USERS = [f"user-{number}" for number in range(4)]
#: The groups that each client has at a time.
GROUPS = 3
#: How far a message's time may be behind the start of its send.
TIMESTAMP_MARGIN_MS = 2_000


class History:
    """The events of all clients, in order."""

    def __init__(self) -> None:
        self.events: list[Json] = []
        self.calls = itertools.count(1)
        self._started_ns, self._lock = time.time_ns(), threading.Lock()

    def add(self, event: Json) -> None:
        """Appends an event."""
        with self._lock:
            self.events.append({"time_ns": time.time_ns() - self._started_ns, **event})

    def write(self, file: Path, kept_from_ms: int) -> None:
        """Writes the history, with an eviction event that covers messages before `kept_from_ms`."""
        events = self.events.copy()
        if kept_from_ms:
            end_ns = (kept_from_ms + TIMESTAMP_MARGIN_MS) * 1_000_000 - self._started_ns
            end = bisect.bisect(events, end_ns, key=lambda event: event["time_ns"])
            call = {"process": 0, "call": 0}
            done = {"f": "done", "applied": 0}
            events.insert(end, {**call, "time_ns": end_ns, "type": "ok", "answer": done})
            events.insert(0, {**call, "time_ns": 0, "type": "invoke", "op": {"f": "evict"}})
        file.write_text("".join(json.dumps(event) + "\n" for event in events))


class Client:
    """A client that acts as any user at random nodes, in its own groups."""

    def __init__(self, cluster: Cluster, history: History, number: int, seed: int) -> None:
        self._apis = [node.connect() for node in cluster.nodes]
        self._history, self._number = history, number
        self._rng, self._node = Random(seed + number), 0  # noqa: S311
        #: Each group's messages that can be recalled, with their senders.
        self.groups: dict[str, list[tuple[str, int]]] = {}
        self._queue_cursors = dict.fromkeys(USERS, 0)

    def step(self) -> None:
        """Makes one random call."""
        rng = self._rng
        self._node, user, roll = rng.randrange(len(self._apis)), rng.choice(USERS), rng.random()
        if len(self.groups) < GROUPS:
            fields: Json = {"members": USERS, "client_id": uuid.uuid4().hex}
            request = {"create_conversation": {"kind": "group", **fields}}
            op = {"f": "create", "user": user, **fields}
            created = self._call(op, "created", "POST", f"/v1/users/{user}/requests", request)
            self.groups[created["conversation"]] = []
            return
        group, sent = rng.choice(list(self.groups.items()))
        if roll < 0.005:
            del self.groups[group]
            op = {"f": "delete_conversation", "conversation": group}
            self._call(op, "done", "DELETE", f"/v1/conversations/{group}")
        elif roll < 0.1 and sent:
            sender, seq = sent.pop(rng.randrange(len(sent)))
            self._act(sender, "recall", "done", conversation=group, seq=seq)
        elif roll < 0.2:
            self._read_history(group, sent[-20:][0][1] if sent else 0, last=False)
        elif roll < 0.4:
            self._queue_cursors[user] = self._read_queue(
                user, self._queue_cursors[user], last=False
            )
        else:
            body = rng.randbytes(rng.randint(8, 200)).hex()
            sent.append(
                (user, self._act(user, "send", "sent", conversation=group, body=body)["seq"])
            )

    def read_everything(self, groups: list[str]) -> None:
        """The final reads for the checker: all queues and these groups, at every node."""
        for node in range(len(self._apis)):
            self._node = node
            for group in groups:
                self._read_history(group, 0, last=True)
            for user in USERS:
                self._read_queue(user, 0, last=True)

    def _read_history(self, group: str, after: int, *, last: bool) -> None:
        while True:
            op = {"f": "history", "user": "", "conversation": group, "after": after, "last": last}
            path = f"/v1/conversations/{group}/messages?after={after}&limit=500"
            page = self._call(op, "messages", "GET", path)
            if not page["more"]:
                return
            after = page["messages"][-1]["seq"]

    def _read_queue(self, user: str, after: int, *, last: bool) -> int:
        while True:
            op = {"f": "pull", "user": user, "after": after, "linearizable": True, "last": last}
            page = self._call(op, "items", "GET", f"/v1/users/{user}/queue?after={after}&limit=500")
            after = page["items"][-1]["seq"] if page["items"] else after
            if not page["more"]:
                return after

    def _act(self, user: str, operation: str, result_kind: str, **fields: object) -> Json:
        fields["client_id"] = uuid.uuid4().hex
        op = {"f": operation, "user": user, **fields}
        return self._call(
            op, result_kind, "POST", f"/v1/users/{user}/requests", {operation: fields}
        )

    def _call(
        self, op: Json, result_kind: str, method: str, path: str, body: Json | None = None
    ) -> Json:
        """Records each attempt as a call of its own, and retries at the next node."""
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            call = {
                "process": self._number,
                "node": self._node + 1,
                "call": next(self._history.calls),
            }
            self._history.add({**call, "type": "invoke", "op": op})
            try:
                encoded = json.dumps(body).encode() if body else None
                response: Json = json.loads(
                    self._apis[self._node].request_once(method, path, encoded)[1]
                )
            except NETWORK_ERRORS as failure:
                response = {"error": {"code": repr(failure), "retry": True}}
            if not (error := response.get("error")):
                ok = {"f": result_kind, "applied": 0, **response}
                self._history.add({**call, "type": "ok", "answer": ok})
                return response
            self._history.add({**call, "type": "unknown", "error": error["code"]})
            # The message was evicted, or an earlier attempt has deleted the group.
            if result_kind == "done" and error["code"] == "not_found":
                return response
            assert time.monotonic() < deadline, f"{method} {path}: {error}"
            time.sleep(max(0.2, check_retry(path, error)))
            if not op.get("last"):
                self._node = (self._node + 1) % len(self._apis)
