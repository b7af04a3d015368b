"""Makes many requests as one user, faster than a backend can."""

from __future__ import annotations

import json
import uuid
from collections.abc import Iterable

from device import Json
from websockets.asyncio.client import connect

BATCH = 250


async def many(node: str, token: str, operation: str, requests: Iterable[Json]) -> list[Json]:
    """Returns their responses. Each gets a `client_id`, and is retried."""
    unsent = {n: one | {"client_id": uuid.uuid4().hex} for n, one in enumerate(requests)}
    results: list[Json] = [{}] * len(unsent)
    async with connect(f"ws://{node}/v1/ws", max_queue=None, proxy=None) as socket:
        hello = {"token": token, "device": {"id": "load", "kind": "app"}, "window": 0}
        await socket.send(json.dumps({"id": 0, "connect": hello}))
        await socket.recv()
        while numbers := list(unsent)[:BATCH]:
            for n in numbers:
                await socket.send(json.dumps({"id": n, operation: unsent[n]}))
            for _ in numbers:
                response = json.loads(await socket.recv())
                if "ok" in response:
                    results[response["id"]] = response["ok"]
                    del unsent[response["id"]]
                else:
                    assert response["error"]["retry"], response
    return results


def messages(conversations: list[str], each: int, size: int = 100) -> list[Json]:
    """The fields of so many sends to each conversation."""
    return [
        {"conversation": one, "body": f"{n} ".ljust(size, "x")}
        for n in range(each)
        for one in conversations
    ]
