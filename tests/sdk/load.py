"""Makes many requests as one user, faster than a backend can."""

from __future__ import annotations

import asyncio
import json
import uuid
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, suppress

from device import Json
from websockets import ConnectionClosed, InvalidStatus, WebSocketException
from websockets.asyncio.client import connect

BATCH = 250


async def request_many(
    node: str, token: str, operation: str, requests: Iterable[Json]
) -> list[Json]:
    """Sends the requests with retries, each with a new `client_id`. Returns the responses."""
    unsent = {n: fields | {"client_id": uuid.uuid4().hex} for n, fields in enumerate(requests)}
    results: list[Json] = [{}] * len(unsent)
    for _ in range(60):
        with suppress(ConnectionClosed, InvalidStatus):
            await attempt(node, token, operation, unsent, results)
        if not unsent:
            return results
        await asyncio.sleep(1)
    raise AssertionError(f"{node} does not serve")


async def attempt(
    node: str, token: str, operation: str, unsent: dict[int, Json], results: list[Json]
) -> None:
    """Uses one connection, which a node closes when it loses its leader."""
    async with connect(f"ws://{node}/v1/ws", max_queue=None, proxy=None) as socket:
        hello = {"token": token, "device": {"id": "load", "kind": "app"}, "window": 0}
        await socket.send(json.dumps({"id": 0, "connect": hello}))
        if "ok" not in json.loads(await socket.recv()):
            return
        while numbers := list(unsent)[:BATCH]:
            for n in numbers:
                await socket.send(json.dumps({"id": n, operation: unsent[n]}))
            for _ in numbers:
                response = json.loads(await socket.recv())
                if "closing" in response:
                    return
                if "ok" in response:
                    results[response["id"]] = response["ok"]
                    del unsent[response["id"]]
                else:
                    assert response["error"]["retry"], response


@asynccontextmanager
async def other_traffic(node: str, token: str) -> AsyncIterator[None]:
    """Meanwhile, a stranger writes to another about 20 times a second, whenever the node is up."""

    async def talk() -> None:
        while True:
            with suppress(OSError, WebSocketException):
                send = {"to": "stranger-2", "body": "unrelated", "client_id": uuid.uuid4().hex}
                await attempt(node, token, "send", {0: send}, [{}])
            await asyncio.sleep(0.05)

    task = asyncio.create_task(talk())
    try:
        yield
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


def messages(conversations: list[str], per_conversation: int, size: int = 100) -> list[Json]:
    """The fields of this many sends to each conversation."""
    return [
        {"conversation": conversation, "body": f"{n} ".ljust(size, "x")}
        for n in range(per_conversation)
        for conversation in conversations
    ]
