"""How `Client` hands over buffered items: without the event loop, and with the same guarantees."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
from cluster import DEADLINE_S, eventually
from fake_node import FakeNode, Json, connected, message

from roost_im import Client, MemoryStore, MessageItem, Position, Skipped, SqliteStore, Store

ITEMS = 200


def with_batch(store: Store, consume: Callable[[Client, FakeNode], Awaitable[None]]) -> None:
    """Pushes one batch to a client. Each connection after the first reports a restore."""

    def script(operation: str, fields: Json) -> Json | None:
        if operation == "connect" and "after" in fields:
            return connected(resumed=False, restored=True, mark="new")
        return None

    async def run() -> None:
        async with FakeNode(script) as node:
            client = Client(node.address, token="t", store=store)
            await asyncio.to_thread(client.start)
            try:
                await asyncio.to_thread(client.user)
                items = [message(seq, str(seq)) for seq in range(1, ITEMS + 1)]
                await node.push(items={"items": items, "tail": ITEMS, "applied": 6, "mark": "m"})
                await consume(client, node)
            finally:
                await asyncio.to_thread(client.close)

    asyncio.run(run())


def take(client: Client, count: int) -> list[int]:
    items = [client.next(DEADLINE_S) for _ in range(count)]
    return [item.seq for item in items if isinstance(item, MessageItem)]


@pytest.mark.parametrize("in_file", [False, True])
def test_a_batch_takes_few_switches_of_threads_and_is_acknowledged(
    in_file: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    switches = 0

    async def consume(client: Client, node: FakeNode) -> None:
        assert client._loop is not None
        schedule = client._loop.call_soon_threadsafe

        def counted(*args: Any, **kwargs: Any) -> asyncio.Handle:
            nonlocal switches
            switches += 1
            return schedule(*args, **kwargs)

        monkeypatch.setattr(client._loop, "call_soon_threadsafe", counted)
        assert await asyncio.to_thread(take, client, ITEMS) == list(range(1, ITEMS + 1))
        assert switches < ITEMS / 4

        def is_acknowledged() -> None:
            operation, fields = node.asked[-1]
            assert (operation, fields.get("seq")) == ("ack", ITEMS - 1)

        await eventually(is_acknowledged)

    with_batch(SqliteStore(tmp_path / "ann.db") if in_file else MemoryStore(), consume)


@pytest.mark.parametrize("in_file", [False, True])
def test_only_later_background_acknowledgements_of_a_durable_store_are_lazy(
    in_file: bool, tmp_path: Path
) -> None:
    async def consume(client: Client, node: FakeNode) -> None:
        await asyncio.to_thread(take, client, 1)
        for times, lazy in enumerate([False, in_file], start=1):
            await asyncio.to_thread(take, client, 1)
            assert await node.wait_for_request("ack", times) == {"seq": times, "lazy": lazy}

    with_batch(SqliteStore(tmp_path / "ann.db") if in_file else MemoryStore(), consume)


def test_a_crash_would_repeat_only_the_item_in_progress(tmp_path: Path) -> None:
    def check(client: Client) -> None:
        successor = SqliteStore(tmp_path / "ann.db")
        for seq in range(1, ITEMS + 1):
            assert take(client, 1) == [seq]
            assert successor.position() == (Position(seq - 1, "m", 6) if seq > 1 else None)
        successor.close()

    with_batch(SqliteStore(tmp_path / "ann.db"), lambda client, _: asyncio.to_thread(check, client))


def test_a_restore_discards_the_rest_of_a_batch() -> None:
    store = MemoryStore()

    async def consume(client: Client, node: FakeNode) -> None:
        assert await asyncio.to_thread(take, client, 3) == [1, 2, 3]
        await node.push(closing={"code": "too_slow", "message": "", "reconnect": True})
        await node.wait_for_request("connect", 2)
        await asyncio.to_thread(client.user)
        assert await asyncio.to_thread(client.next, DEADLINE_S) == Skipped(1, restored=True)
        assert store.position() == Position(2, "m", 6)

    with_batch(store, consume)


def test_an_applications_own_store_is_called_by_one_thread(tmp_path: Path) -> None:
    threads: set[int] = set()

    class Own(SqliteStore):
        def save(self, position: Position) -> None:
            threads.add(threading.get_ident())
            super().save(position)

    async def consume(client: Client, _: FakeNode) -> None:
        await asyncio.to_thread(take, client, ITEMS)

    with_batch(Own(tmp_path / "ann.db"), consume)
    assert len(threads) == 1
