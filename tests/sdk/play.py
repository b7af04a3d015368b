"""Runs a test script's steps against an SDK, and then checks the invariants.

All scripts have the same invariants. Each confirmed message is stored exactly once, in its sender's
order, and nothing else is stored. Each device has reported the others' messages since it connected,
exactly once and in stored order.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from dataclasses import dataclass, field
from typing import Any

from cluster import Cluster
from device import AdapterExited, Device, Json
from wire import TcpProxy

from roost_im import MessageItem

TIMEOUT_S = 30.0
# The pause between a writer's messages. The faults in between matter, not the throughput.
SEND_INTERVAL_S = 0.01


@dataclass
class SendRecord:
    """A send by a device. `seq` is set once it is acknowledged."""

    device: Device
    body: str
    conversation: str | None = None
    seq: int | None = None
    unknown: bool = False


@dataclass
class ScriptRunner:
    """One run of a script. Its names are mapped to user IDs that are unique to the run."""

    cluster: Cluster
    command: list[str]
    suffix: str
    devices: dict[str, Device] = field(default_factory=dict)
    groups: dict[str, str] = field(default_factory=dict)
    written: list[SendRecord] = field(default_factory=list)
    #: The bodies that users without an adapter sent.
    others: set[str] = field(default_factory=set)
    named: dict[str, SendRecord] = field(default_factory=dict)
    frozen: dict[str, ExitStack] = field(default_factory=dict)
    writing: list[asyncio.Task[None]] = field(default_factory=list)
    stop_writing: asyncio.Event = field(default_factory=asyncio.Event)

    async def run(self, steps: list[Json]) -> None:
        """Runs all steps, and checks the invariants."""
        try:
            for step in map(dict, steps):
                action = next(iter(step))
                play: Callable[..., Awaitable[None]] | None = getattr(self, f"do_{action}", None)
                if play is None:
                    raise ValueError(f"no step is called {action!r}")
                subject = step.pop(action)
                if "as" in step:
                    step["known_as"] = step.pop("as")
                for one in subject if isinstance(subject, list) else [subject]:
                    await play(one, **step)
            await self.settle()
        finally:
            for stack in self.frozen.values():
                stack.close()
            for task in self.writing:
                task.cancel()
            closed = [device.close() for device in self.devices.values()]
            results = await asyncio.gather(*closed, return_exceptions=True)
        for result in results:
            if isinstance(result, BaseException):
                raise result

    def user(self, name: str) -> str:
        """The user ID for a device name, such as `ann/tablet`."""
        return f"{name.partition('/')[0]}-{self.suffix}"

    def target(self, to: str) -> Json:
        """A conversation that the script made, or a user."""
        return {"conversation": self.groups[to]} if to in self.groups else {"to": self.user(to)}

    # One `do_` method for each kind of step.

    async def do_about(self, text: str) -> None:
        """Does nothing: this step only describes the script."""

    async def do_connect(self, name: str) -> None:
        """A device starts; after a crash, again."""
        await asyncio.wait_for((await self.device(name)).start(), TIMEOUT_S)

    async def device(self, name: str) -> Device:
        """The device with this name, created on first use."""
        if name not in self.devices:
            user = self.user(name)
            wire = await TcpProxy.to(self.cluster.addresses)
            device = name.partition("/")[2] or "phone"
            token = self.cluster.token_of(user)
            self.devices[name] = Device(self.command, user, device, token, wire)
        return self.devices[name]

    async def do_crash(self, name: str) -> None:
        """A device's program is killed."""
        await self.devices[name].crash()

    async def do_group(self, name: str, by: str, members: list[str]) -> None:
        """A device makes a group."""
        users = [self.user(member) for member in members]
        self.groups[name] = (await self.devices[by].call("create", members=users))["conversation"]

    async def do_send(self, name: str, to: str, body: str, known_as: str = "") -> None:
        """A device sends one message, and waits until it is stored."""
        written = SendRecord(self.devices[name], body)
        if known_as:
            self.named[known_as] = written
        await self._write(written, to)

    async def do_write(self, name: str, to: str, count: int = 0, at_once: bool = False) -> None:
        """A device writes from now on, one after the other: `count` messages, or until the end.

        With `at_once` it does not wait for one to be stored before it writes the next.
        """
        device = self.devices[name]

        async def write() -> None:
            number = 0
            written = SendRecord(device, "")
            while not written.unknown and (
                number < count or not (count or self.stop_writing.is_set())
            ):
                number += 1
                written = SendRecord(device, f"{name} to {to}, {number}")
                await self._write(written, to)
                await asyncio.sleep(SEND_INTERVAL_S)

        if at_once:
            bodies = [f"{name} to {to}, {number}" for number in range(1, count + 1)]
            writes = [self._write(SendRecord(device, body), to) for body in bodies]
            self.writing += [asyncio.create_task(each) for each in writes]
        else:
            self.writing.append(asyncio.create_task(write()))

    async def _write(self, written: SendRecord, to: str) -> None:
        self.written.append(written)
        try:
            stored = await written.device.call("send", body=written.body, **self.target(to))
            written.conversation, written.seq = stored["conversation"], stored["seq"]
        except AdapterExited:
            written.unknown = True

    async def do_edit(self, known_as: str, by: str, body: str) -> None:
        """A device edits a message."""
        await self.devices[by].call("edit", body=body, **self._message_ref(known_as))

    async def do_recall(self, known_as: str, by: str) -> None:
        """A device recalls a message."""
        await self.devices[by].call("recall", **self._message_ref(known_as))

    async def do_read(self, known_as: str, by: str) -> None:
        """A device's user has read up to a message."""
        await self.devices[by].call("read", **self._message_ref(known_as))

    def _message_ref(self, known_as: str) -> Json:
        written = self.named[known_as]
        return {"conversation": written.conversation, "seq": written.seq}

    async def do_sees(self, name: str, kind: str, of: str, **more: str) -> None:
        """A device shows, or has shown, something about a message."""
        expected: Json = {"kind": kind, **self._message_ref(of), **more}
        if "user" in expected:
            expected["user"] = self.user(expected["user"])
        await self.devices[name].until_seen(
            f"{expected}",
            lambda seen: any(expected.items() <= one.items() for one in seen),
            TIMEOUT_S,
        )

    async def do_offline(self, name: str) -> None:
        """A device silently loses its network."""
        self.devices[name].wire.offline()

    async def do_online(self, name: str) -> None:
        """A device regains its network."""
        self.devices[name].wire.online()

    async def do_rest(self, seconds: float) -> None:
        """Pauses, so that pending requests finish."""
        await asyncio.sleep(seconds)

    async def do_cut(self, name: str) -> None:
        """A device's connection breaks, once."""
        self.devices[name].wire.cut()

    async def do_kill(self, which: str) -> None:
        """Kills the `leader` or a `follower`, and waits until all nodes are up again."""
        await asyncio.to_thread(self.cluster.kill, await self._node(which))
        await asyncio.to_thread(self.cluster.wait_ready)

    async def do_freeze(self, which: str, seconds: float | None = None) -> None:
        """Freezes a node, with its sockets open, for a time or until a `thaw` step."""
        self.frozen[which] = ExitStack()
        self.frozen[which].enter_context(self.cluster.frozen(await self._node(which)))
        if seconds is not None:
            await asyncio.sleep(seconds)
            await self.do_thaw(which)

    async def do_thaw(self, which: str) -> None:
        """Resumes the node that was frozen under this name."""
        self.frozen.pop(which).close()
        await asyncio.to_thread(self.cluster.wait_ready)

    async def _node(self, which: str) -> int:
        """The `leader`, a `follower`, or the one that a device is connected to: `ann's`."""
        if which.endswith("'s"):
            return self.devices[which.removesuffix("'s")].wire.newest
        leader = await asyncio.to_thread(self.cluster.leader)
        return leader if which == "leader" else (leader + 1) % len(self.cluster.addresses)

    # The invariants.

    async def settle(self) -> None:
        """Waits until all is sent and seen, and compares."""
        self.stop_writing.set()
        await asyncio.wait_for(asyncio.gather(*self.writing), TIMEOUT_S)
        stored = await asyncio.to_thread(self._stored)
        self._compare_with_written(stored)
        for name, device in self.devices.items():
            await self._compare_with_seen(name, device, stored)

    def _stored(self) -> list[Json]:
        """What the cluster has of this script's users: each message, in the order of its queue."""
        found: dict[tuple[str, int], Json] = {}
        for user in {device.user for device in self.devices.values()}:
            after, more = 0, True
            while more:
                page = self.cluster.backend.queue(user, after=after, limit=500)
                for item in page.items:
                    after = item.seq
                    if isinstance(item, MessageItem):
                        one = item.message
                        entry = found.setdefault(
                            (one.conversation, one.seq),
                            {
                                "conversation": one.conversation,
                                "seq": one.seq,
                                "sender": one.sender,
                                "body": one.text,
                                "places": {},
                            },
                        )
                        entry["places"][user] = item.seq
                more = page.more
        return sorted(found.values(), key=lambda one: (one["conversation"], one["seq"]))

    def _compare_with_written(self, stored: list[Json]) -> None:
        changed = {(one.conversation, one.seq) for one in self.named.values()}
        by_ref = {(one["conversation"], one["seq"]): one for one in stored}
        for one in self.written:
            if one.seq is not None and (one.conversation, one.seq) not in changed:
                found = by_ref.get((one.conversation, one.seq))
                assert found is not None, f"lost: {one.body!r}"
                assert found["body"] == one.body, f"{one.body!r} is stored as {found}"
        bodies = [one["body"] for one in stored if (one["conversation"], one["seq"]) not in changed]
        assert len(set(bodies)) == len(bodies), "doubled: " + str(
            [body for body in set(bodies) if bodies.count(body) > 1]
        )
        assert set(bodies) - self.others <= {one.body for one in self.written}, (
            "stored, but never written"
        )
        last: dict[tuple[Device, str | None], int] = {}
        for one in self.written:
            if one.seq is not None:
                key = (one.device, one.conversation)
                assert last.get(key, 0) < one.seq, f"out of order: {one.body!r}"
                last[key] = one.seq

    async def _compare_with_seen(self, name: str, device: Device, stored: list[Json]) -> None:
        changed = {(one.conversation, one.seq) for one in self.named.values()}
        received = [one for one in stored if device.user in one["places"]]
        received.sort(key=lambda one: one["places"][device.user])

        def shown(seen: list[Json]) -> list[Any]:
            return [
                (one["conversation"], one["seq"], one["body"])
                for one in seen
                if one["kind"] == "message"
                and one["sender"] != device.user
                and (one["conversation"], one["seq"]) not in changed
            ]

        expected = [
            (one["conversation"], one["seq"], one["body"])
            for one in received
            if one["sender"] != device.user and (one["conversation"], one["seq"]) not in changed
        ]
        try:
            await device.until_seen(
                "all", lambda seen: set(shown(seen)) >= set(expected), TIMEOUT_S
            )
        except AssertionError:
            missing = [one for one in expected if one not in shown(device.seen)]
            raise AssertionError(
                f"{name} misses {len(missing)} of {len(expected)} messages, such as {missing[:3]}"
            ) from None
        found = shown(device.seen)
        if device.crashed:
            # After a crash, items that were in progress may be redelivered, in order.
            found = list(dict.fromkeys(found))
        assert found == expected, f"{name} did not see what is stored, once and in order"
