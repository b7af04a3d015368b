"""Relays that delay the nodes' peer connections.

    lag.py REQUEST_MS[,RESPONSE_MS] PORT:TARGET…

If only requests are delayed, as for ROOST_TEST_LAG_MS, a follower learns of a commit only after the
write was acknowledged. The relays end when standard input is closed.
"""

import asyncio
import sys
import time
from asyncio import StreamReader, StreamWriter
from contextlib import closing, suppress
from functools import partial

HOST = "127.0.0.1"


async def copy(source: StreamReader, sink: StreamWriter, delay_s: float) -> None:
    """Forwards each chunk `delay_s` after it arrived."""
    chunks: asyncio.Queue[tuple[float, bytes] | None] = asyncio.Queue()

    async def read() -> None:
        with suppress(OSError):
            while data := await source.read(1 << 16):
                chunks.put_nowait((time.monotonic() + delay_s, data))
        chunks.put_nowait(None)

    reading = asyncio.create_task(read())
    with closing(sink), suppress(OSError):
        while chunk := await chunks.get():
            due, data = chunk
            await asyncio.sleep(due - time.monotonic())
            sink.write(data)
            await sink.drain()
    reading.cancel()


async def relay(
    target: int, delays_s: list[float], requests: StreamReader, caller: StreamWriter
) -> None:
    """Serves one connection. The node may be down."""
    with closing(caller), suppress(OSError, asyncio.CancelledError):
        responses, node = await asyncio.open_connection(HOST, target)
        await asyncio.gather(
            copy(requests, node, delays_s[0]), copy(responses, caller, delays_s[1])
        )


async def main(lag_ms: str, *routes: str) -> None:
    """Starts a relay for each route."""
    delays_s = [float(ms) / 1000 for ms in f"{lag_ms},0".split(",")]
    for route in routes:
        port, target = map(int, route.split(":"))
        await asyncio.start_server(partial(relay, target, delays_s), HOST, port)
    await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
