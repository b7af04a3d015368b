"""A simulated device: an SDK adapter's process, its network link, and the events it reported."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import json
import os
import signal
from collections.abc import Callable
from typing import Any

from launcher import Relay

Json = dict[str, Any]
# The limit on one line of the adapter's output, far above any real one.
LINE_BYTES = 4 << 20


class Refused(Exception):
    """The SDK raised an error for a request."""


class AdapterExited(Exception):
    """The process ended before it answered: whether the request was carried out is unknown."""


class Device:
    """One device ID, used by successive adapter processes."""

    def __init__(
        self, command: list[str], user: str, name: str, token: Callable[[], str], wire: Relay
    ) -> None:
        self.user = user
        self.wire = wire
        # The events that the adapter reported, in order.
        self.seen: list[Json] = []
        self.crashed = False
        self.pid = 0
        self._command = command
        self.name = name
        self.token = token
        self._numbers = itertools.count(1)
        self._responses: dict[int, asyncio.Future[Json]] = {}
        self._online = asyncio.Event()
        self._seen_changed = asyncio.Condition()
        self._process: asyncio.subprocess.Process | None = None

    async def launch(self) -> int:
        """Starts the program without a client, and returns its process ID."""
        self._online.clear()
        self._process = await asyncio.create_subprocess_exec(
            *self._command, stdin=-1, stdout=-1, limit=LINE_BYTES, start_new_session=True
        )
        self._reading = asyncio.create_task(self._read(self._process))
        self.pid = self._process.pid
        return self.pid

    async def start(self, *, wait: bool = True, **options: Any) -> None:
        """Starts the program, and by default waits until it is connected."""
        await self.launch()
        fields = {"nodes": self.wire.addresses, "user": self.user, "device": self.name}
        self._write_line(start=fields | options)
        if not wait:
            return
        online = asyncio.create_task(self._online.wait())
        await asyncio.wait({online, self._reading}, return_when=asyncio.FIRST_COMPLETED)
        if not self._online.is_set():
            online.cancel()
            raise AssertionError(f"the adapter ended at its start: {self._command}")

    def _write_line(self, **line: Any) -> None:
        assert self._process is not None
        assert self._process.stdin is not None
        self._process.stdin.write(json.dumps(line).encode() + b"\n")

    async def _read(self, process: asyncio.subprocess.Process) -> None:
        assert process.stdout is not None
        async for text in process.stdout:
            if not text.endswith(b"\n"):
                break  # it was killed while writing
            line = json.loads(text)
            if "id" in line:
                self._responses.pop(line["id"]).set_result(line)
            elif "token" in line:
                self._write_line(token=await asyncio.to_thread(self.token))
            elif "online" in line:
                self._online.set()
            else:
                async with self._seen_changed:
                    self.seen.append(line["seen"])
                    self._seen_changed.notify_all()
        responses, self._responses = self._responses, {}
        for response in responses.values():
            response.set_exception(AdapterExited(f"{self.user} ended"))

    async def call(self, operation: str, **fields: Any) -> Json:
        """Calls an SDK operation through the adapter, and returns its result."""
        if self._reading.done():
            raise AdapterExited(f"{self.user} does not run")
        number = next(self._numbers)
        response = self._responses[number] = asyncio.get_running_loop().create_future()
        self._write_line(id=number, **{operation: fields})
        line = await asyncio.shield(response)
        if "error" in line:
            raise Refused(f"{self.user}: {operation} {fields}: {line['error']}")
        return dict(line["ok"])

    async def until_seen(
        self, what: str, predicate: Callable[[list[Json]], bool], seconds: float
    ) -> None:
        """Waits until the reported events satisfy `predicate`."""
        try:
            async with self._seen_changed:
                await asyncio.wait_for(
                    self._seen_changed.wait_for(lambda: predicate(self.seen)), seconds
                )
        except asyncio.TimeoutError:
            raise AssertionError(
                f"{self.user} did not see {what} within {seconds} s, but last {self.seen[-5:]}"
            ) from None

    @staticmethod
    def _kill(process: asyncio.subprocess.Process) -> None:
        """Kills the whole process group, since the command may be only a launcher."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)

    async def crash(self) -> None:
        """Kills the adapter. Items that it was processing may be redelivered."""
        assert self._process is not None
        self.crashed = True
        self._kill(self._process)
        await self._process.wait()
        await self._reading

    async def close(self) -> None:
        """Shuts the adapter down gracefully."""
        if self._process is not None and self._process.returncode is None:
            assert self._process.stdin is not None
            self._process.stdin.close()
            try:
                status = await asyncio.wait_for(self._process.wait(), 15)
            except asyncio.TimeoutError:
                self._kill(self._process)
                raise AssertionError(f"{self.user}'s adapter did not end") from None
            assert status == 0, f"{self.user}'s adapter ended with {status}"
            await self._reading
        self.wire.close()
