"""The Python SDK's adapter: reads requests from stdin, and writes the SDK's output to stdout."""

from __future__ import annotations

import asyncio
import json
import sys
from collections.abc import Awaitable, Callable
from typing import Any

from roost_im import (
    AsyncClient,
    EditItem,
    Item,
    MessageItem,
    ReadItem,
    RecallItem,
    RoostError,
    Skipped,
)

Json = dict[str, Any]


def emit(**line: Any) -> None:
    """Writes a line for the runner."""
    print(json.dumps(line), flush=True)


def event_of(item: Item | Skipped) -> Json | None:
    """Converts a queue item to an event for the runner."""
    match item:
        case MessageItem(message=message) | EditItem(message=message):
            return {
                "kind": item.kind,
                "conversation": message.conversation,
                "seq": message.seq,
                "sender": message.sender,
                "body": message.text,
            }
        case RecallItem():
            return {"kind": "recall", "conversation": item.conversation, "seq": item.message_seq}
        case ReadItem():
            return {
                "kind": "read",
                "conversation": item.conversation,
                "seq": item.message_seq,
                "user": item.user,
            }
    return None


async def main() -> None:
    """Serves until stdin ends."""
    loop = asyncio.get_running_loop()
    lines = asyncio.StreamReader(limit=4 << 20)
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    start = json.loads(await lines.readline())["start"]
    tokens: asyncio.Queue[str] = asyncio.Queue()

    async def token() -> str:
        emit(token=True)
        return await tokens.get()

    async with AsyncClient(start["nodes"], token=token, device=start["device"]) as client:

        async def send(**fields: str) -> Json:
            sent = await client.send(**fields)  # type: ignore[arg-type]
            return {"conversation": sent.conversation, "seq": sent.seq}

        async def create(members: list[str]) -> Json:
            return {"conversation": await client.create_conversation(members)}

        async def history(conversation: str) -> Json:
            return {"count": len((await client.history(conversation)).items)}

        calls: dict[str, Callable[..., Awaitable[Any]]] = {
            "send": send,
            "create": create,
            "edit": client.edit,
            "recall": client.recall,
            "read": client.read,
            "history": history,
        }

        async def handle_request(number: int, operation: str, fields: Json) -> None:
            try:
                ok = await calls[operation](**fields)
                emit(id=number, ok=ok if isinstance(ok, dict) else {})
            except RoostError as error:
                emit(id=number, error=str(error))

        async def follow() -> None:
            await client.user()
            emit(online=True)
            async for item in client:
                if (line := event_of(item)) is not None:
                    emit(seen=line)

        tasks = {asyncio.create_task(follow())}
        while text := await lines.readline():
            line = json.loads(text)
            if "token" in line:
                tokens.put_nowait(line["token"])
                continue
            number = line.pop("id")
            [(operation, fields)] = line.items()
            task = asyncio.create_task(handle_request(number, operation, fields))
            tasks.add(task)
            task.add_done_callback(tasks.discard)


asyncio.run(main())
