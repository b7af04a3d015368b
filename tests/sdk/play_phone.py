"""Extra steps for `scripts/rules`, whose devices have persistent stores on one simulated phone."""

from __future__ import annotations

import asyncio
import json
import os
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from cluster import HOST, eventually, free_port
from device import AdapterExited, Json, Refused
from launcher import request
from load import messages, request_many
from play import TIMEOUT_S, ScriptRunner, SendRecord

from roost_im import Backend


class PhoneScriptRunner(ScriptRunner):
    """A script run with persistent stores and a push notification receiver."""

    async def run(self, steps: list[Json]) -> None:
        """Runs all steps, and checks the invariants."""
        self.pushes: list[Json] = []
        self.files: dict[str, bytes] = {}
        async with AsyncExitStack() as stack:
            self.folder = Path(stack.enter_context(TemporaryDirectory()))
            port = free_port()
            stack.callback((await asyncio.start_server(self._handle_webhook, HOST, port)).close)
            admin = stack.enter_context(
                Backend(self.cluster.addresses, token=self.cluster.admin_token)
            )
            admin.set_webhook("push", f"http://{HOST}:{port}/", kinds=["push", "preview"])
            stack.callback(admin.remove_webhook, "push")
            await super().run(steps)

    async def _handle_webhook(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        body = await reader.readexactly(int(head.split(b"content-length:")[1].split()[0]))
        self.pushes += [event for event in json.loads(body)["events"] if "preview" in event]
        writer.write(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
        writer.close()

    async def _call(self, name: str, operation: str, /, **fields: Any) -> Json:
        return await asyncio.wait_for(self.devices[name].call(operation, **fields), TIMEOUT_S)

    async def do_connect(self, name: str, background: bool = False, nodes: int = 3) -> None:
        """A device starts with its store, and knows this many nodes."""
        device = await self.device(name)
        started = device.start(
            wait=not (device.wire.is_offline or background),
            store=str(self.folder / device.user),
            background=background,
            nodes=device.wire.addresses[:nodes],
        )
        await asyncio.wait_for(started, TIMEOUT_S)

    async def do_accept(self, name: str, to: str, body: str, file_bytes: int = 0) -> None:
        """A message enters the outbox, perhaps with a file that is then deleted."""
        self.sends.append(SendRecord(self.devices[name], body))
        path, fields = self.folder / "photo.bin", self.target(to)
        if file_bytes:
            path.write_bytes(self.files.setdefault(body, os.urandom(file_bytes)))
            fields["paths"] = [str(path)]
        await self._call(name, "accept", body=body, **fields)
        path.unlink(missing_ok=True)

    async def do_begin(
        self, operation: str, of: str, by: str, may_fail: bool = False, **fields: str
    ) -> None:
        """Starts an operation on a message without awaiting its result."""

        async def call() -> None:
            with suppress(AdapterExited, *[Refused] * may_fail):
                await self.devices[by].call(operation, **self._message_ref(of), **fields)

        self.send_tasks.append(asyncio.create_task(call()))
        await asyncio.sleep(0)

    async def do_edit_elsewhere(self, known_as: str, by: str, body: str) -> None:
        """A user edits a message on another device."""
        self.cluster.backend.act(self.user(by), "edit", body=body, **self._message_ref(known_as))

    async def do_conflict(self, name: str, body: str, then: str = "") -> None:
        """Waits until the outbox has only this edit, as a conflict. `then` retries or discards."""

        async def check() -> None:
            outbox = (await self._call(name, "view"))["outbox"]
            found = [(entry.get("body"), entry.get("conflict")) for entry in outbox]
            assert found == [(body, True)], outbox

        await eventually(check, TIMEOUT_S)
        if then:
            [entry] = (await self._call(name, "view"))["outbox"]
            await self._call(name, then, client_id=entry["client_id"])

    async def do_fill(self, to: str, by: str, count: int = 1, body: str = "") -> None:
        """A user without an adapter sends messages."""
        texts = [body or message["body"] for message in messages([to], count)]
        self.external_bodies.update(texts)
        sends = (self.target(to) | {"body": text} for text in texts)
        await request_many(
            self.cluster.addresses[0], self.cluster.token_of(self.user(by))(), "send", sends
        )

    async def do_slow_mode(self, group: str, ms: int) -> None:
        """The backend sets a group's slow mode."""
        path = f"/v1/conversations/{self.target(group)['conversation']}"
        self.cluster.backend.request("PATCH", path, {"terms": {"slow_ms": ms}})

    async def do_profile(self, user: str, name: str) -> None:
        """A user gets a name."""
        self.cluster.backend.act(self.user(user), "set_profile", name=name)

    async def do_sync(self, name: str, times_out: bool = False) -> None:
        """The SDK's `sync`."""
        try:
            await self._call(name, "sync", **({"timeout_ms": 500} if times_out else {}))
        except Refused as error:
            if not times_out or "timeout" not in str(error).partition("}")[2]:
                raise
        else:
            assert not times_out, "sync succeeded"

    async def do_foreground(self, name: str) -> None:
        """The SDK's `foreground`."""
        await self._call(name, "foreground")

    async def do_push(self, name: str) -> None:
        """A device registers the phone's push token."""
        await self._call(name, "set_push", token=f"phone-{self.suffix}", service="test")

    async def do_logout(self, name: str, done: bool) -> None:
        """A device logs out, and its program ends."""
        assert (await self._call(name, "logout"))["done"] == done
        await self.devices.pop(name).close()

    async def do_move(self, name: str) -> None:
        """A device switches to another network."""
        self.devices[name].wire.switch_network()

    async def do_allow(self, name: str, **limit: int) -> None:
        """Lets a device receive only this many more `bytes`. Without `bytes`, lifts the limit."""
        wire = self.devices[name].wire
        wire.receive_limit = wire.received + limit["bytes"] if limit else None

    async def do_attempts(self, name: str, count: int, seconds: float = 4 * TIMEOUT_S) -> None:
        """Waits until a device has opened this many sockets since its network last changed."""

        def check() -> None:
            assert len(self.devices[name].wire.attempts) >= count, "it does not connect"

        await eventually(check, seconds)

    async def do_shows(self, device: str, **expected: object) -> None:
        """Waits for fields of the first conversation, or for a `name`."""

        async def check() -> None:
            view = await self._call(device, "view")
            assert view["conversations"], view
            row = view["conversations"][0]
            actual = {
                "last": (row.get("last") or {}).get("body"),
                "messages": [message["body"] for message in row["messages"]],
                "pending": row["pending"],
                "read": row["read"],
                "unread": row["unread"],
                "reads": list((row.get("reads") or {}).values()),
                "name": next(filter(None, view["names"].values()), None),
            }
            assert expected.items() <= actual.items(), f"{actual!r:.1000} instead of {expected}"

        await eventually(check, TIMEOUT_S)

    async def do_stored(self, name: str, messages: list[str]) -> None:
        """A user's only conversation has these bodies with their reactions, and intact files."""
        backend, user = self.cluster.backend, self.user(name)
        [row] = backend.act(user, "conversations")["conversations"]
        found = backend.act(user, "history", conversation=row["id"])["messages"]
        texts = [
            " ".join(
                [message["body"], *(reaction["text"] for reaction in message.get("reactions", []))]
            )
            for message in found
        ]
        assert texts == messages, texts
        for message in found:
            if content := self.files.get(message["body"]):
                [file] = message["files"]
                path = f"/v1/files/{file['id']}?conversation={row['id']}&seq={message['seq']}"
                token = self.cluster.token_of(user)()
                assert request(self.cluster.addresses[0], "GET", path, token=token)[1] == content

    async def do_notified(self, name: str, previews: list[str]) -> None:
        """Waits until a user's notifications are these."""

        def check() -> None:
            found = [event["preview"] for event in self.pushes if event["user"] == self.user(name)]
            assert found == previews, found

        await eventually(check, TIMEOUT_S)

    async def do_devices(self, name: str, count: int) -> None:
        """The cluster knows this many devices of a user."""
        assert len(self.cluster.backend.devices(self.user(name))) == count

    async def do_settle(self, _: bool) -> None:
        """Checks the final invariants now, without tolerating redeliveries."""
        for device in self.devices.values():
            device.crashed = False
        await self.settle()
