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

from cluster import Cluster, eventually
from device import AdapterExited, Device, Json
from launcher import Relay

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
    outcome_unknown: bool = False


@dataclass
class ScriptRunner:
    """One run of a script. Its names are mapped to user IDs that are unique to the run."""

    cluster: Cluster
    command: list[str]
    suffix: str
    devices: dict[str, Device] = field(default_factory=dict)
    groups: dict[str, str] = field(default_factory=dict)
    sends: list[SendRecord] = field(default_factory=list)
    #: The bodies that users without an adapter sent.
    external_bodies: set[str] = field(default_factory=set)
    #: Sends labelled with `as`, which later steps may edit or recall.
    sends_by_label: dict[str, SendRecord] = field(default_factory=dict)
    frozen: dict[str, ExitStack] = field(default_factory=dict)
    send_tasks: list[asyncio.Task[None]] = field(default_factory=list)
    stop_writing: asyncio.Event = field(default_factory=asyncio.Event)

    async def run(self, steps: list[Json]) -> None:
        """Runs all steps, and checks the invariants."""
        try:
            for step in map(dict, steps):
                action = next(iter(step))
                handler: Callable[..., Awaitable[None]] | None = getattr(self, f"do_{action}", None)
                if handler is None:
                    raise ValueError(f"no step is called {action!r}")
                subject = step.pop(action)
                if "as" in step:
                    step["known_as"] = step.pop("as")
                for argument in subject if isinstance(subject, list) else [subject]:
                    await handler(argument, **step)
            await self.settle()
        finally:
            for stack in self.frozen.values():
                stack.close()
            for task in self.send_tasks:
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

    async def do_about(self, text: str, not_for: Json | None = None) -> None:
        """Does nothing: this step describes the script, and says why it is `not_for` an adapter."""

    async def do_connect(self, name: str) -> None:
        """Starts a device, or restarts it after a crash."""
        await asyncio.wait_for((await self.device(name)).start(), TIMEOUT_S)

    async def device(self, name: str) -> Device:
        """The device with this name, created on first use."""
        if name not in self.devices:
            user = self.user(name)
            wire = Relay(self.cluster.addresses)
            device = name.partition("/")[2] or "phone"
            token = self.cluster.token_of(user)
            self.devices[name] = Device(self.command, user, device, token, wire)
        return self.devices[name]

    async def do_acknowledged(self, name: str) -> None:
        """Waits for a device's first acknowledgement. Until then, it would restart at the tail."""
        device_id = self.devices[name].name

        async def check() -> None:
            devices = await asyncio.to_thread(self.cluster.backend.devices, self.user(name))
            assert any(device.id == device_id and device.cursor > 0 for device in devices), (
                f"{name} has acknowledged nothing: {devices}"
            )

        await eventually(check, TIMEOUT_S)

    async def do_crash(self, name: str) -> None:
        """A device's program is killed."""
        await self.devices[name].crash()

    async def do_group(self, name: str, by: str, members: list[str]) -> None:
        """A device makes a group."""
        users = [self.user(member) for member in members]
        self.groups[name] = (await self.devices[by].call("create", members=users))["conversation"]

    async def do_send(self, name: str, to: str, body: str, known_as: str = "") -> None:
        """A device sends one message, and waits until it is stored."""
        record = SendRecord(self.devices[name], body)
        if known_as:
            self.sends_by_label[known_as] = record
        await self._write(record, to)

    async def do_write(self, name: str, to: str, count: int = 0, at_once: bool = False) -> None:
        """Starts sending in the background: `count` messages, or until the script ends.

        With `at_once` it does not wait for one to be stored before it writes the next.
        """
        device = self.devices[name]

        async def write() -> None:
            number = 0
            record = SendRecord(device, "")
            while not record.outcome_unknown and (
                number < count or not (count or self.stop_writing.is_set())
            ):
                number += 1
                record = SendRecord(device, f"{name} to {to}, {number}")
                await self._write(record, to)
                await asyncio.sleep(SEND_INTERVAL_S)

        if at_once:
            bodies = [f"{name} to {to}, {number}" for number in range(1, count + 1)]
            writes = [self._write(SendRecord(device, body), to) for body in bodies]
            self.send_tasks += [asyncio.create_task(each) for each in writes]
        else:
            self.send_tasks.append(asyncio.create_task(write()))

    async def _write(self, record: SendRecord, to: str) -> None:
        self.sends.append(record)
        try:
            stored = await record.device.call("send", body=record.body, **self.target(to))
            record.conversation, record.seq = stored["conversation"], stored["seq"]
        except AdapterExited:
            record.outcome_unknown = True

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
        record = self.sends_by_label[known_as]
        return {"conversation": record.conversation, "seq": record.seq}

    async def do_sees(self, name: str, kind: str, of: str, **more: str) -> None:
        """Waits until a device has reported an event of this kind for the message `of`."""
        expected: Json = {"kind": kind, **self._message_ref(of), **more}
        if "user" in expected:
            expected["user"] = self.user(expected["user"])
        await self.devices[name].until_seen(
            f"{expected}",
            lambda seen: any(expected.items() <= event.items() for event in seen),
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
        await asyncio.wait_for(asyncio.gather(*self.send_tasks), TIMEOUT_S)
        stored = await asyncio.to_thread(self._fetch_stored_messages)
        self._compare_with_sends(stored)
        for name, device in self.devices.items():
            await self._compare_with_seen(name, device, stored)

    def _fetch_stored_messages(self) -> list[Json]:
        """The messages of this script's users, each with its position in every user's queue."""
        found: dict[tuple[str, int], Json] = {}
        for user in {device.user for device in self.devices.values()}:
            after, more = 0, True
            while more:
                page = self.cluster.backend.queue(user, after=after, limit=500)
                for item in page.items:
                    after = item.seq
                    if isinstance(item, MessageItem):
                        message = item.message
                        entry = found.setdefault(
                            (message.conversation, message.seq),
                            {
                                "conversation": message.conversation,
                                "seq": message.seq,
                                "sender": message.sender,
                                "body": message.text,
                                "queue_seqs": {},
                            },
                        )
                        entry["queue_seqs"][user] = item.seq
                more = page.more
        return sorted(found.values(), key=lambda message: (message["conversation"], message["seq"]))

    def _compare_with_sends(self, stored: list[Json]) -> None:
        labelled = {(send.conversation, send.seq) for send in self.sends_by_label.values()}
        by_ref = {(row["conversation"], row["seq"]): row for row in stored}
        for record in self.sends:
            if record.seq is not None and (record.conversation, record.seq) not in labelled:
                found = by_ref.get((record.conversation, record.seq))
                assert found is not None, f"lost: {record.body!r}"
                assert found["body"] == record.body, f"{record.body!r} is stored as {found}"
        bodies = [
            row["body"] for row in stored if (row["conversation"], row["seq"]) not in labelled
        ]
        assert len(set(bodies)) == len(bodies), "duplicated: " + str(
            [body for body in set(bodies) if bodies.count(body) > 1]
        )
        assert set(bodies) - self.external_bodies <= {record.body for record in self.sends}, (
            "stored, but never written"
        )
        last_seq: dict[tuple[Device, str | None], int] = {}
        for record in self.sends:
            if record.seq is not None:
                key = (record.device, record.conversation)
                assert last_seq.get(key, 0) < record.seq, f"out of order: {record.body!r}"
                last_seq[key] = record.seq

    async def _compare_with_seen(self, name: str, device: Device, stored: list[Json]) -> None:
        labelled = {(send.conversation, send.seq) for send in self.sends_by_label.values()}
        received = [message for message in stored if device.user in message["queue_seqs"]]
        received.sort(key=lambda message: message["queue_seqs"][device.user])

        def reported_messages(seen: list[Json]) -> list[Any]:
            return [
                (event["conversation"], event["seq"], event["body"])
                for event in seen
                if event["kind"] == "message"
                and event["sender"] != device.user
                and (event["conversation"], event["seq"]) not in labelled
            ]

        expected = [
            (message["conversation"], message["seq"], message["body"])
            for message in received
            if message["sender"] != device.user
            and (message["conversation"], message["seq"]) not in labelled
        ]
        try:
            await device.until_seen(
                "all", lambda seen: set(reported_messages(seen)) >= set(expected), TIMEOUT_S
            )
        except AssertionError:
            missing = [
                message for message in expected if message not in reported_messages(device.seen)
            ]
            raise AssertionError(
                f"{name} misses {len(missing)} of {len(expected)} messages, such as {missing[:3]}"
            ) from None
        found = reported_messages(device.seen)
        if device.crashed:
            # After a crash, items that were in progress may be redelivered, in order.
            found = list(dict.fromkeys(found))
        assert found == expected, f"{name} did not see what is stored, once and in order"
