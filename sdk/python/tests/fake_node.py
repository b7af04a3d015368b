"""A scripted fake node, for behavior that is rare on real ones."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from typing import Any

from cluster import eventually, free_port
from websockets.asyncio.server import Server, ServerConnection, serve
from websockets.exceptions import ConnectionClosed
from websockets.typing import Subprotocol

Json = dict[str, Any]
# Gets an operation's name and fields; returns the `ok`, an error with its `code`, or None.
Script = Callable[[str, Json], Json | None]


def message(seq: int, text: str, **more: Any) -> Json:
    """An item with a message from Ben."""
    fields = {"seq": seq, "sender": "ben", "at_ms": 1, "body": text, "client_id": text, **more}
    return {"seq": seq, "kind": "message", "conversation": "d-1", "message": fields}


class FakeNode:
    """Responds according to a script, and records the requests."""

    def __init__(self, script: Script) -> None:
        self._script = script
        self._connections: set[ServerConnection] = set()
        self.asked: list[tuple[str, Json]] = []

    async def __aenter__(self) -> FakeNode:
        protocols = [Subprotocol("roost.v1.json")]
        port = free_port()
        self._server: Server = await serve(self._serve, "127.0.0.1", port, subprotocols=protocols)
        self.address = f"127.0.0.1:{port}"
        return self

    async def __aexit__(self, *_: object) -> None:
        self._server.close()
        await self._server.wait_closed()

    async def push(self, **push: Any) -> None:
        """Pushes to whoever is connected."""
        for connection in self._connections:
            await connection.send(json.dumps(push))

    async def _serve(self, connection: ServerConnection) -> None:
        self._connections.add(connection)
        try:
            async for text in connection:
                request = json.loads(text)
                number = request.pop("id")
                [(operation, fields)] = request.items()
                self.asked.append((operation, fields))
                answer = self._script(operation, fields)
                if answer is None:
                    answer = connected() if operation == "connect" else {}
                kind = "error" if "code" in answer else "ok"
                await connection.send(json.dumps({"id": number, kind: answer}))
        except ConnectionClosed:
            pass
        finally:
            self._connections.discard(connection)

    async def wait_for_disconnect(self) -> None:
        """Waits until nobody is connected."""

        def check() -> None:
            assert not self._connections, "a connection stays open"

        await eventually(check)

    async def wait_for_request(self, operation: str, times: int = 1) -> Json:
        """Waits until an operation was requested often enough, and returns its fields."""

        def found() -> list[Json]:
            return [fields for name, fields in self.asked if name == operation]

        def check() -> None:
            assert len(found()) >= times, f"{operation} came {len(found())} of {times} times"

        await eventually(check)
        return found()[times - 1]


def connected(**more: Any) -> Json:
    """The answer to `connect` of a node that has an empty queue."""
    return {
        "user": "ann",
        "device": {"id": "python", "kind": "app"},
        "node": 1,
        "head": 1,
        "tail": 0,
        "cursor": 0,
        "resumed": True,
        "applied": 5,
        "mark": "m1",
        "server_time_ms": int(time.time() * 1000),
        "limits": {"dedup_window_ms": 86_400_000, "max_frame_bytes": 1_048_576},
        **more,
    }
