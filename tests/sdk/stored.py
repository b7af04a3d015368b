"""Drives clients with persistent stores through an adapter, and compares them with the server."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

# First, since it makes `cluster` importable.
from run import command_of

# isort: split
from cluster import DEADLINE_S, HOST, Cluster, eventually, free_port
from device import Device, Json
from launcher import Relay

from roost_im import Backend

SEED = int(os.environ.get("ROOST_TEST_SEED") or 1)
CONVERSATION_FIELDS = (
    "id",
    "name",
    "role",
    "with",
    "tail",
    "read",
    "unread",
    "mentions",
    "member_count",
)
ARRANGEMENT_FIELDS = ("cleared_to", "pinned", "pins", "marked_unread")
MESSAGE_FIELDS = ("seq", "sender", "body", "client_id", "thread", "expires_at_ms", "reply_count")


def on_cluster(main: Callable[[Cluster, Path], Awaitable[None]]) -> None:
    """Runs a test with three nodes and a temporary folder."""

    async def run() -> None:
        with TemporaryDirectory() as folder, closing(Cluster(Path(folder))) as cluster:
            await main(cluster, Path(folder))

    asyncio.run(run())


def adapter_process(adapter: str) -> Device:
    """An adapter's process for clients that bring their own nodes and tokens."""
    # So that a limit on the size of files acts like a full disk.
    return Device(["env", "--ignore-signal=XFSZ", *command_of(adapter)], adapter, "", str, Relay())


@asynccontextmanager
async def running_adapter(adapter: str) -> AsyncIterator[Device]:
    """Runs such an adapter process for the duration of the context."""
    host = adapter_process(adapter)
    await host.launch()
    try:
        yield host
    finally:
        await host.close()


class Client:
    """One device with its store."""

    def __init__(self, host: Device, backend: Backend, nodes: list[str], store: Path) -> None:
        self.host, self.backend, self.nodes, self.store = host, backend, nodes, store
        self.user = store.stem
        #: Further fields of each `open`.
        self.options: Json = {}
        self.token = backend.create_token(self.user, ttl_s=86_400).token

    async def call(self, operation: str, **fields: Any) -> Json:
        """Calls an SDK operation on this client."""
        if operation == "sync":
            fields.setdefault("timeout_ms", int(1_500 * DEADLINE_S))
        pending = self.host.call(operation, client=str(self.store), **fields)
        return await asyncio.wait_for(pending, 2 * DEADLINE_S)

    async def open(self, *, offline: bool = False, **options: Any) -> None:
        """Opens the store. Offline, its only node refuses connections."""
        nodes = [f"{HOST}:{free_port()}"] if offline else self.nodes
        fields = {"nodes": nodes, "user": self.user, "token": self.token, "store": str(self.store)}
        await self.call("open", **fields | self.options | options)

    async def handle_push(self, **options: Any) -> list[str]:
        """Runs the SDK's `receive`, and returns the new messages' bodies."""
        fields: Json = {"nodes": self.nodes, "user": self.user, "token": self.token}
        fields |= {"store": str(self.store), "timeout_ms": int(1_000 * DEADLINE_S)}
        received = await self.call("receive", **fields | options)
        return [message.get("body") for message in received["messages"]]

    async def reopen(self, **options: Any) -> None:
        """Restarts the client."""
        await self.call("close")
        await self.open(**options)

    async def act(self, user: str, operation: Any, /, **fields: Any) -> Json:
        """Runs an operation as a user through the backend API."""
        return dict(await asyncio.to_thread(self.backend.act, user, operation, **fields))

    async def expect_view(self, select: Callable[[Json], object], expected: object) -> None:
        """Waits until part of the view has a value."""

        async def check() -> None:
            view = await self.call("view")
            assert select(view) == expected, f"not {expected!r:.300} in {view!r:.2000}"

        await eventually(check)

    async def expect_status(self, expected: str) -> None:
        """Waits for a status, without opening timelines."""

        async def check() -> None:
            assert (await self.call("view", timelines=False))["status"] == expected

        await eventually(check)

    async def history(self, conversation: str) -> list[Json]:
        """All messages that the server shows this user."""
        messages: list[Json] = []
        while True:
            after = messages[-1]["seq"] if messages else 0
            page = await self.act(
                self.user, "history", conversation=conversation, after=after, limit=500
            )
            messages += page["messages"]
            if not page["more"]:
                return messages

    async def compare(self) -> None:
        """Asserts that the list, its order and every history equal the server's."""
        view = await self.call("view", older=100_000)
        assert all(entry.get("error") for entry in view["outbox"]), f"unsent: {view['outbox']}"
        listed = await self.act(self.user, "conversations", order="activity", limit=500)
        server_rows = [row for row in listed["conversations"] if not row.get("hidden")]
        server_rows.sort(key=lambda row: not row.get("pinned"))
        device_rows = view["conversations"]
        assert_same("order", [row["id"] for row in device_rows], [row["id"] for row in server_rows])
        for device_row, server_row in zip(device_rows, server_rows, strict=True):
            assert_same(
                "row", [normalize_conversation(device_row)], [normalize_conversation(server_row)]
            )
            history = await self.history(server_row["id"])
            assert_same(
                device_row["id"],
                [*map(normalize_message, device_row["messages"])],
                [*map(normalize_message, history)],
            )


def assert_same(what: str, device: list[Any], server: list[Any]) -> None:
    """Asserts equality, and reports only the differences."""
    assert device == server, (
        f"{what}:\n device {[item for item in device if item not in server] or device!r:.1500}"
        f"\n server {[item for item in server if item not in device] or server!r:.1500}"
    )


def normalize_message(message: Json) -> Json:
    """A message without defaults."""
    reactions = {
        reaction["text"]: (reaction["count"], bool(reaction.get("mine")))
        for reaction in message.get("reactions", [])
    }
    files = {file["id"]: (file["name"], file["size"]) for file in message.get("files", [])}
    return {key: message[key] for key in MESSAGE_FIELDS if message.get(key)} | reactions | files


def normalize_conversation(row: Json) -> Json:
    """A conversation without defaults."""
    return {key: row[key] for key in CONVERSATION_FIELDS + ARRANGEMENT_FIELDS if row.get(key)} | {
        "last": normalize_message(row.get("last") or {})
    }


def bodies(view: Json) -> list[str]:
    """The texts in all of a view's conversations."""
    return [message.get("body") for row in view["conversations"] for message in row["messages"]]
