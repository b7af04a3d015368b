"""Steps of `scripts/rules` about failing stores, the offline cache, proxies and sleep."""

from __future__ import annotations

import asyncio
import hashlib
import itertools
import resource
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from cluster import eventually
from device import AdapterExited, Device, Json, Refused
from front import WEBSOCKET, Front
from launcher import Relay
from load import request_many
from play import TIMEOUT_S, SendRecord
from play_phone import PhoneScriptRunner

from roost_im import Backend

#: A JVM's own threads wake up whatever the program does.
JVM_THREADS = ("VM ", "C1 ", "C2 ", "Monitor ")


class RuleScriptRunner(PhoneScriptRunner):
    """A script run with all steps."""

    async def run(self, steps: list[Json]) -> None:
        """Runs all steps, and checks the invariants."""
        # So that a limit on the size of files acts like a full disk.
        self.command = ["env", "--ignore-signal=XFSZ", *self.command]
        self.fronts: dict[str, Front] = {}
        self.offers: dict[str, asyncio.Task[Json]] = {}
        self.media_paths: list[Path] = []
        try:
            await super().run(steps)
        finally:
            for front in self.fronts.values():
                front.close()

    async def _message(self, name: str, body: str) -> Json:
        """The `conversation` and `seq` of the message that a device shows with this body."""
        view = await self._call(name, "view")
        [found] = (
            {"conversation": row["id"], "seq": message["seq"]}
            for row in view["conversations"]
            for message in row["messages"]
            if message["body"] == body
        )
        return found

    # The store.

    async def do_disk(self, name: str, full: bool) -> None:
        """A device can no longer write to any file, or can again."""
        pid = self.devices[name].pid
        hard = resource.prlimit(pid, resource.RLIMIT_FSIZE)[1]
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (1 if full else hard, hard))

    async def do_reports(self, name: str, **expected: object) -> None:
        """Waits for `status`, `durable`, or the outbox's `durable` as `entries` and `limits`."""

        async def check() -> None:
            view = await self._call(name, "view", timelines=False)
            view["entries"] = [entry.get("durable") for entry in view["outbox"]]
            view["limits"] = [entry.get("limit") for entry in view["outbox"]]
            assert expected.items() <= view.items(), f"{view!r:.1000} instead of {expected}"

        await eventually(check, 4 * TIMEOUT_S)

    async def do_offer(self, name: str, to: str, body: str) -> None:
        """Like `accept`, without waiting for the answer."""
        self.sends.append(SendRecord(self.devices[name], body))
        call = self.devices[name].call("accept", body=body, **self.target(to))
        self.offers[body] = asyncio.create_task(call)

    async def do_accepted(self, body: str, yet: bool = True) -> None:
        """Waits for the answer to an `offer`, or checks that there is none `yet`."""
        if yet:
            await asyncio.wait_for(self.offers[body], TIMEOUT_S)
        else:
            assert not self.offers[body].done(), f"{body!r} was answered"

    async def do_unacknowledged(self, name: str, at_least: int) -> None:
        """The device's cursor is this many items behind its queue's tail."""
        backend, user = self.cluster.backend, self.user(name)
        [cursor] = (
            one.cursor for one in backend.devices(user) if one.id == self.devices[name].name
        )
        assert backend.queue(user, limit=1).tail - cursor >= at_least, cursor

    async def do_leave_during_logout(self, name: str) -> None:
        """A device begins to log out, and is killed before any node could answer."""
        device = self.devices[name]
        logout = asyncio.create_task(device.call("logout"))
        await asyncio.sleep(0)
        # Any answer to a later request shows that the logout has begun.
        with suppress(Refused):
            await self._call(name, "log")
        await device.crash()
        with suppress(AdapterExited):
            await logout

    async def do_finish_logouts(self, name: str) -> None:
        """With nobody signed in, the application finishes the logouts, such as this device's."""
        if device := self.devices.get(name):
            device.wire.switch_network()
        program = Device(self.command, "nobody", "", str, Relay())
        await program.launch()
        try:
            call = program.call(
                "finish_logouts", nodes=self.cluster.addresses, folder=str(self.folder)
            )
            await asyncio.wait_for(call, TIMEOUT_S)
        finally:
            await program.close()

    async def do_erased(self, text: str) -> None:
        """Waits until no file on the phone has this text."""

        def check() -> None:
            for path in self.folder.rglob("*"):
                with suppress(FileNotFoundError, IsADirectoryError):
                    assert text.encode() not in path.read_bytes(), path

        await eventually(check, TIMEOUT_S)

    async def do_forget(self, name: str) -> None:
        """A killed device stays off."""
        await self.devices.pop(name).close()

    async def do_back_up(self, _: bool) -> None:
        """Copies the cluster's data."""
        await asyncio.to_thread(self.cluster.back_up, self.folder / "backup")

    async def do_restore(self, _: bool) -> None:
        """Returns the cluster to that copy."""
        await asyncio.to_thread(self.cluster.restore, self.folder / "backup")

    # The offline cache.

    async def do_draft(self, name: str, of: str, body: str, refers: str = "") -> None:
        """A device stores a draft beside the message `of`, perhaps as `reply_to` or `edit`."""
        ref = self._message_ref(of)
        fields = {refers: ref["seq"]} if refers else {}
        await self._call(name, "draft", conversation=ref["conversation"], body=body, **fields)

    async def do_row(self, name: str, last: str, **expected: object) -> None:
        """Waits for the `messages`, `draft` or `senders`' names of the row with this last body."""

        async def check() -> None:
            rows = (await self._call(name, "view"))["conversations"]
            rows = [row for row in rows if (row.get("last") or {}).get("body") == last]
            assert len(rows) == 1, rows
            draft = rows[0].get("draft") or {}
            actual = {
                "messages": [message["body"] for message in rows[0]["messages"]],
                "draft": {
                    key: draft[key] for key in ("body", "reply_to", "edit") if draft.get(key)
                },
                "senders": sorted(filter(None, rows[0].get("senders", {}).values())),
            }
            assert expected.items() <= actual.items(), f"{actual!r:.1000} instead of {expected}"

        await eventually(check, TIMEOUT_S)

    async def do_list(self, name: str, length: int, last: list[str], **first: object) -> None:
        """Opens or extends the list. Waits for the `last` bodies, and the first row's `unsent`."""

        async def check() -> None:
            rows = (await self._call(name, "list", name="list", length=length))["conversations"]
            assert [(row.get("last") or {}).get("body") for row in rows] == last, rows
            assert first.items() <= rows[0].items(), rows[0]

        await eventually(check, TIMEOUT_S)

    async def do_media(self, name: str, of: str) -> None:
        """A device gets the file of the message with this body from its media cache."""
        file = await self._call(name, "media", **await self._message(name, of))
        assert file["sha256"] == hashlib.sha256(self.files[of]).hexdigest()
        if file.get("path"):
            self.media_paths.append(Path(file["path"]))
            assert file["path"].endswith(".bin"), file

    async def do_recall_shown(self, body: str, by: str) -> None:
        """A device recalls the message with this body. All cached files must then disappear."""
        await self._call(by, "recall", **await self._message(by, body))

        def check() -> None:
            assert not [path for path in self.media_paths if path.exists()]

        await eventually(check, TIMEOUT_S)

    async def do_recall_elsewhere(self, known_as: str, by: str) -> None:
        """A user recalls a message on another device."""
        self.cluster.backend.act(self.user(by), "recall", **self._message_ref(known_as))

    async def do_copies(self, name: str, extension: str) -> None:
        """The outbox's only entry has a file, whose path or else name has this extension."""
        [entry] = (await self._call(name, "view"))["outbox"]
        [copy] = entry.get("paths") or [file["name"] for file in entry["files"]]
        assert copy.endswith(extension), copy

    # Presence, sleep, listeners and the log.

    async def do_background(self, name: str) -> None:
        """The SDK's `background`."""
        await self._call(name, "background")

    async def do_handle_push(self, name: str, messages: list[str]) -> None:
        """A notification's handler calls `receive` in its own process, and gets these bodies."""
        device = self.devices[name]
        program = Device(self.command, device.user, "", str, Relay())
        await program.launch()
        try:
            call = program.call(
                "receive",
                nodes=device.wire.addresses,
                user=device.user,
                token=device.token(),
                store=str(self.folder / device.user),
                timeout_ms=int(1_000 * TIMEOUT_S),
            )
            received = await asyncio.wait_for(call, 2 * TIMEOUT_S)
        finally:
            await program.close()
        assert [message["body"] for message in received["messages"]] == messages, received

    def _show_presence_to_strangers(self) -> None:
        with Backend(self.cluster.addresses, token=self.cluster.admin_token) as admin:
            admin.set_policies(replace(admin.policies(), presence="anyone"))

    async def do_present(self, name: str, online: bool) -> None:
        """Waits until another user sees this user online, or offline."""
        await asyncio.to_thread(self._show_presence_to_strangers)
        node, user = self.cluster.addresses[0], self.user(name)
        token = self.cluster.token_of(self.user("observer"))()

        async def check() -> None:
            [found] = await request_many(node, token, "presence", [{"users": [user]}])
            assert bool(found.get(user)) == online, found

        await eventually(check, TIMEOUT_S)

    async def do_watch(self, name: str, count: int, last: str) -> None:
        """A device watches this many users, and waits until it shows the `last` one online."""
        await asyncio.to_thread(self._show_presence_to_strangers)
        users = [*(self.user(f"u{n}") for n in range(count - 1)), self.user(last)]
        await self._call(name, "watch", users=users)

        async def check() -> None:
            assert (await self._call(name, "view"))["presence"].get(users[-1])

        await eventually(check, TIMEOUT_S)

    async def do_sleeps(self, name: str) -> None:
        """Waits until a device's process wakes up less than twice a second, for three seconds."""

        def wakeups() -> dict[Path, int]:
            counts = {}
            for thread in Path(f"/proc/{self.devices[name].pid}/task").iterdir():
                with suppress(OSError):
                    if not (thread / "comm").read_text().startswith(JVM_THREADS):
                        status = (thread / "status").read_text()
                        counts[thread] = int(
                            status.split("\nvoluntary_ctxt_switches:")[1].split()[0]
                        )
            return counts

        async def check() -> None:
            before = wakeups()
            await asyncio.sleep(3)
            count = sum(after - before.get(thread, 0) for thread, after in wakeups().items())
            assert count < 6, f"{count} wake-ups in three seconds"

        await eventually(check, 2 * TIMEOUT_S)

    async def do_take_events(self, name: str, count: int) -> None:
        """A listener that reads only on request takes one conversation's first messages."""
        assert (await self._call(name, "take_events", count=count))["seqs"] == [
            *range(1, count + 1)
        ]

    async def do_log(self, name: str, has: list[str], lacks: list[str]) -> None:
        """A device's debug log has some words, and lacks others and any token."""
        text = (await self._call(name, "log"))["text"]
        assert all(word in text for word in has), text
        assert not any(word in text for word in [*lacks, "eyJ"]), text

    # A proxy in front of the node.

    async def do_connect_through_proxy(
        self, name: str, dead_nodes: int = 0, retry_after_s: int = 0
    ) -> None:
        """A device starts behind a proxy, perhaps a busy one, and also knows nodes that are off."""
        device = await self.device(name)
        front = self.fronts[name] = Front(self.cluster.addresses[0])
        front.retry_after_s = retry_after_s
        await front.start(dead_nodes)
        store = str(self.folder / device.user)
        started = device.start(wait=not retry_after_s, store=store, nodes=front.addresses)
        await asyncio.wait_for(started, TIMEOUT_S)

    async def do_proxy(self, name: str, **settings: bool) -> None:
        """The proxy refuses or allows `websockets`, and holds or passes other `http` requests."""
        front = self.fronts[name]
        if "websockets" in settings:
            front.allow_websockets(allowed=settings["websockets"])
        if "http" in settings:
            (front.passes_http.set if settings["http"] else front.passes_http.clear)()

    async def do_requested(self, name: str, text: str, count: int) -> None:
        """Waits until a device's HTTP requests have had this text exactly so often."""

        def check() -> None:
            assert self.fronts[name].http.count(text.encode()) == count

        await eventually(check, TIMEOUT_S)

    async def do_uploaded(self, name: str, of: str) -> None:
        """Waits until the end of a message's file has passed the proxy."""

        def check() -> None:
            assert self.files[of][-32:] in self.fronts[name].http, "the upload has stopped"

        await eventually(check, TIMEOUT_S)

    async def do_spared_dead_nodes(self, name: str) -> None:
        """A device has tried only WebSockets at the nodes that are off."""
        lines = self.fronts[name].at_dead_nodes
        assert all(line.startswith(WEBSOCKET) for line in lines if line), lines

    async def do_waited(self, name: str) -> None:
        """A device's first three attempts were `Retry-After` apart. Then the proxy recovers."""
        front = self.fronts[name]

        def check() -> None:
            assert len(front.refused_at) >= 3, "it does not connect"

        await eventually(check, TIMEOUT_S)
        gaps = [later - earlier for earlier, later in itertools.pairwise(front.refused_at)]
        assert min(gaps) > 0.9 * front.retry_after_s, gaps
        front.retry_after_s = 0

    async def do_file_url(self, name: str, of: str) -> None:
        """A device asks for the URL of the file of the message with this body."""
        ref = await self._message(name, of)
        page = self.cluster.backend.act(
            self.user(name), "history", conversation=ref["conversation"]
        )
        [file] = next(one["files"] for one in page["messages"] if one["seq"] == ref["seq"])
        assert (await self._call(name, "file_url", file=file["id"], **ref))["url"]
