#!/usr/bin/env python3
"""After random steps, with faults of the device and the cluster, it shows what the server answers.

    ROOST_BINARY=target/release/roost tests/sdk/views.py kotlin dart --runs 500

A seed fixes the choice of steps, not their timing. Runs execute concurrently on three nodes.
"""

from __future__ import annotations

import argparse
import asyncio
import random
import resource
import sys
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

# First, since it makes `launcher` importable.
from stored import SEED, Client, assert_same, bodies, normalize_message, running_adapter

# isort: split
from device import AdapterExited, Device, Json, Refused as DeviceRefused
from launcher import Node, default_binary, eventually, until
from load import messages, other_traffic, request_many

from roost_im import Backend, Refused

CONCURRENCY = 50
LONGEST_TTL_MS = 3_000


class Run:
    """One user's device, and two other users."""

    def __init__(self, client: Client, seed: int) -> None:
        self.client, self.user = client, client.user
        self.rng = random.Random(seed)  # noqa: S311 - not used for security
        self.owner, self.other_member = f"{self.user}-owner", f"{self.user}-third"
        self.users = [self.user, self.owner, self.other_member]
        self.groups: list[str] = []
        self.messages: list[tuple[str, Json]] = []
        self.log: list[str] = []
        self.is_open = self.is_online = False
        self.timelines: dict[str, Json] = {}
        self.pending_changes: list[asyncio.Future[Any]] = []
        self.bodies_with_file: set[str] = set()
        #: While set, the device may lose what it has not confirmed.
        self.is_failing = False
        self.witness, self.witness_chat = f"{self.user}-witness", ""
        #: The texts for the witness that the device accepted, and the drafts that it may have.
        self.accepted: list[str] = []
        self.drafts: set[str | None] = {None}
        client.options = self.rng.choice([{}, {"cache_bytes": 1}, {"cache_bytes": 2_000}])

    async def act(self, user: str, operation: str, /, **fields: Any) -> Json:
        """Acts as a user. Refusals are ignored, since many random steps are invalid."""
        ok: Json = {}
        with suppress(Refused):
            ok = await self.client.act(user, operation, **fields)
        self.log.append(f"{user} {operation} {fields}: {ok}")
        return ok

    async def begin(self) -> None:
        """The device joins conversations that have history, sometimes of several pages."""
        await self.create_group()
        for _ in range(self.rng.choice([0, 3, 3, 10, 70])):
            await self.send()
        hello = await self.act(self.witness, "send", to=self.user, body="hello")
        self.witness_chat = hello["conversation"]
        await self.restart(online=True)

    async def steps(self, count: int) -> None:
        """Random steps, and perhaps a comparison."""
        steps = [
            self.create_group,
            self.send,
            self.change_message,
            self.change_group,
            self.device_action,
            self.restart,
        ]
        steps += [
            self.change_on_device,
            self.scroll,
            self.handle_push,
            self.draft,
            self.tell_witness,
        ]
        for step in self.rng.choices(steps, [1, 12, 10, 6, 7, 2, 2, 3, 2, 1, 2], k=count):
            await step()
        if self.rng.random() < 0.5 and not self.is_failing:
            await self.compare()

    async def steps_until_killed(self) -> None:
        """Random steps, until the device's process is gone."""
        with suppress(AdapterExited):
            while True:
                await self.steps(1)
        self.is_open = False

    async def recover(self) -> None:
        """After the faults, the witness has every text that was accepted, in order."""
        if not self.is_open:
            await self.restart()
        await self.compare()
        await self.client.expect_view(lambda view: view["durable"], expected=True)
        self.is_failing = False
        texts = [message["body"] for message in await self.client.history(self.witness_chat)]
        assert [text for text in texts if text in self.accepted] == self.accepted, texts

    async def tell_witness(self) -> None:
        """A send that nothing can refuse or delete."""
        body = f"witness {len(self.log)}"
        self.log.append(f"device: accept {body}")

        async def accept() -> None:
            await self.client.call("accept", to=self.witness, body=body)
            self.accepted.append(body)
            self.accepted.sort(key=lambda text: int(text.split()[1]))

        await self.begin_on_device(accept())

    async def begin_on_device(self, call: Awaitable[object]) -> None:
        """While the store fails, an answer may need the network, so this does not wait for it."""
        if self.is_failing:
            self.pending_changes.append(asyncio.gather(call, return_exceptions=True))
            await asyncio.sleep(0)
            await self.client.call("view", timelines=False)
        else:
            await call

    async def draft(self) -> None:
        """The device stores a draft."""
        body = f"draft {len(self.log)}"
        self.log.append(f"device: {body}")
        self.drafts = {body, *self.drafts} if self.is_failing else {body}
        await self.client.call("draft", conversation=self.witness_chat, body=body, reply_to=1)

    async def handle_push(self) -> None:
        """A notification handler runs, while the application is closed or in the background."""
        closes = self.rng.random() < 0.5 or self.is_failing
        self.log.append(f"device: receive, closed: {closes}")
        await self.client.call("close" if closes else "background")
        self.is_open = not closes
        await self.send()
        try:
            await self.client.handle_push()
        except DeviceRefused as error:
            # The application's own work may have taken the store back.
            if closes or "store_locked" not in str(error):
                raise
        if closes:
            await self.restart()

    async def create_group(self) -> None:
        """A new group."""
        permissions = self.rng.choice([{}, {"history": "joined"}])
        name = f"group {len(self.log)}"
        ok = await self.act(
            self.owner,
            "create_conversation",
            kind="group",
            members=self.users,
            name=name,
            terms=permissions,
        )
        self.groups.append(ok["conversation"])

    def random_send_fields(self, sender: str) -> Json:
        """The fields of a send."""
        rng = self.rng
        fields: Json = {"conversation": rng.choice(self.groups)}
        if rng.random() < 0.25:
            fields = {"to": rng.choice(self.users) if sender == self.user else self.user}
        elif self.messages and rng.random() < 0.2:
            _, ref = rng.choice(self.messages[-10:])
            fields = {"conversation": ref["conversation"], "thread": ref["seq"]}
        extras = {
            "ttl_ms": rng.randint(1, LONGEST_TTL_MS),
            "silent": True,
            "mentions": [self.user],
        }
        fields |= {key: value for key, value in extras.items() if rng.random() < 0.15}
        return fields | {"body": f"消息 {len(self.log)}"}

    async def send(self) -> None:
        """A message from anybody, including the user's other device."""
        sender = self.rng.choices(self.users, [1, 3, 3])[0]
        if ok := await self.act(sender, "send", **self.random_send_fields(sender)):
            self.messages.append((sender, {key: ok[key] for key in ("conversation", "seq")}))

    async def change_message(self) -> None:
        """Applies a random operation to a message."""
        if not self.messages:
            return
        rng = self.rng
        sender, ref = rng.choice(self.messages[-rng.choice([2, 10, 100]) :])
        changes: list[tuple[str, str, Json]] = [
            (sender, "recall", {}),
            (sender, "edit", {"body": f"edit {len(self.log)}"}),
            (
                rng.choice(self.users),
                "react",
                {"reaction": rng.choice("👍❤"), "on": rng.random() < 0.8},
            ),
            (rng.choice(self.users), "read", {}),
            (self.owner, "pin", {}),
            (self.user, "arrange", {"cleared_to": ref["seq"]}),
        ]
        user, operation, fields = rng.choices(changes, [5, 4, 5, 4, 1, 1])[0]
        await self.act(user, operation, **ref, **fields)

    async def change_group(self) -> None:
        """Applies a random operation to a group."""
        rng = self.rng
        member = {"members": [rng.choice([self.user, self.other_member])]}
        changes: list[tuple[str, str, Json]] = [
            (self.owner, "add_members", {"members": self.users}),
            (self.owner, "remove_members", member),
            (self.user, "leave", {}),
            (self.owner, "change_conversation", {"name": f"name {len(self.log)}"}),
            (self.owner, "set_role", {"user": self.user, "role": rng.choice(["admin", "member"])}),
            (
                self.owner,
                "set_retention",
                {
                    "retention": rng.choice(
                        ["forever", {"ttl_ms": LONGEST_TTL_MS}, {"ttl_ms": 10**8}]
                    )
                },
            ),
            (
                self.user,
                "arrange",
                {rng.choice(["pinned", "hidden", "unread"]): rng.random() < 0.7},
            ),
        ]
        user, operation, fields = rng.choices(changes, [7, 3, 1, 1, 1, 2, 4])[0]
        await self.act(user, operation, conversation=rng.choice(self.groups), **fields)

    async def device_action(self) -> None:
        """A random device action that works both online and offline."""
        steps = [("accept", self.random_send_fields(self.user))] * 4
        steps += [(name, {}) for name in ("view", "background", "foreground")]
        steps += [("read", ref) for _, ref in self.messages[-2:]]
        operation, fields = self.rng.choice(steps)
        if operation == "accept" and self.rng.random() < 0.3:
            path = self.client.store.with_suffix(f".{len(self.log)}.photo")
            path.write_text(fields["body"])
            self.bodies_with_file.add(fields["body"])
            fields = fields | {"paths": [str(path)]}
        self.log.append(f"device: {operation} {fields}")
        await self.begin_on_device(self.client.call(operation, **fields))

    async def change_on_device(self) -> None:
        """The device changes a message. The change may be refused, or outlive the client."""
        if self.messages:
            sender, ref = self.rng.choice(self.messages[-10:])
            operation = self.rng.choice(["edit", "recall"]) if sender == self.user else "react"
            self.log.append(f"device: {operation} {ref}")
            pending = self.client.call(operation, **ref, body=f"own {len(self.log)}", reaction="👍")
            self.pending_changes.append(asyncio.gather(pending, return_exceptions=True))
            await self.client.call("view", timelines=False)

    async def scroll(self) -> None:
        """Opens or extends a short timeline around a message, or on its thread."""
        if self.messages:
            name, (_, ref) = self.rng.choice("ab"), self.rng.choice(self.messages)
            start = {self.rng.choice(["around", "around", "thread"]): ref["seq"]}
            start |= {"conversation": ref["conversation"], "max_length": 6}
            fields = self.timelines.setdefault(name, start) | self.rng.choice(
                [{}, {"older": 3}, {"newer": 3}]
            )
            self.log.append(f"device: timeline {name} {fields}")
            await self.client.call("timeline", name=name, **fields)

    async def fall_behind(self) -> None:
        """Gives one device in five a backlog so long that it resyncs instead of replaying it."""
        if self.rng.random() < 0.2:
            await self.restart(online=False)
            ok = await self.act(
                self.owner, "create_conversation", kind="group", members=[self.user]
            )
            token = self.client.backend.create_token(self.owner).token
            await request_many(
                self.client.nodes[0], token, "send", messages([ok["conversation"]], 1_001, 1)
            )
            await self.act(self.user, "leave", conversation=ok["conversation"])
            for step in self.rng.choices([self.send, self.change_message, self.change_group], k=10):
                await step()

    async def compare_timelines(self) -> None:
        """Each timeline is a contiguous part of the history, and knows whether more exists."""
        for name, options in self.timelines.items():
            timeline, history = await self.client.call("timeline", name=name), []
            with suppress(Refused):
                history = await self.client.history(options["conversation"])
            seqs = [message["seq"] for message in timeline["messages"]] or [0]
            expected = [
                normalize_message(message)
                for message in history
                if options.get("thread") in (None, message.get("thread"))
                and (message["seq"] >= seqs[0] > 0 or not timeline["has_older"])
                and (message["seq"] <= seqs[-1] or not timeline["has_newer"])
            ]
            assert_same(
                f"timeline {name}", [*map(normalize_message, timeline["messages"])], expected
            )

    async def restart(self, *, online: bool | None = None) -> None:
        """The client starts again, perhaps without a network."""
        self.is_online = self.rng.random() < 0.5 if online is None else online
        self.timelines.clear()
        self.log.append(f"device: starts, online: {self.is_online}")
        await (self.client.reopen if self.is_open else self.client.open)(offline=not self.is_online)
        self.is_open = True

    async def compare(self) -> None:
        """Waits until the views are equal."""
        if not self.is_online:
            await self.restart(online=True)
        self.log.append("compare")
        await self.client.call("foreground")
        await self.client.call("sync")

        async def check() -> None:
            try:
                await self.client.compare()
            except Refused as error:
                raise AssertionError(error) from error

        await eventually(self.compare_timelines)
        await eventually(check)
        view = await self.client.call("view", timelines=False)
        [draft] = (
            row.get("draft") for row in view["conversations"] if row["id"] == self.witness_chat
        )
        assert (draft or {}).get("body") in self.drafts, f"{draft} instead of {self.drafts}"

    async def during_outage(self) -> None:
        """A plain send must outlast the restore."""
        await self.client.call("accept", to=self.witness, body="during the outage")
        await self.device_action()

    async def end(self) -> None:
        """Compares after all expiry, and again from the store alone."""
        await self.compare()
        await asyncio.sleep(LONGEST_TTL_MS / 1_000)
        await self.compare()
        await self.client.reopen(offline=True)
        await eventually(self.client.compare)
        await asyncio.gather(*self.pending_changes)
        view = await self.client.call("view", older=1_000)
        for message in (message for row in view["conversations"] for message in row["messages"]):
            if message["body"] in self.bodies_with_file:
                assert [file["size"] for file in message["files"]] == [
                    len(message["body"].encode())
                ], message
        texts = bodies(view)
        assert "during the outage" in texts, "a send was lost"
        assert len(set(texts)) == len(texts), f"a send was duplicated: {texts}"


def limit_files(hosts: list[Device], size: int | None) -> None:
    """Fails all writes beyond this size of a file, as a full disk does, or lifts the limit."""
    for host in hosts:
        hard = resource.prlimit(host.pid, resource.RLIMIT_FSIZE)[1]
        resource.prlimit(host.pid, resource.RLIMIT_FSIZE, (size or hard, hard))


def form_cluster(nodes: list[Node]) -> None:
    """Starts the first node, and has the others join it."""
    first, *others = nodes
    first.start()
    first.wait()
    with Backend(first.address, token=first.token("--admin")) as admin:
        for node in others:
            node.start("join", first.run("node", "invite").split("roost join ")[1].split()[0])
            node.wait()
            until(
                "the node is a voter",
                lambda: all(
                    member["voter"]
                    for member in admin.request("GET", "/v1/cluster")["nodes"].values()
                ),
            )


async def run_seeds(adapters: list[str], seeds: range, folder: Path) -> int:
    """Plays these seeds with each adapter, on one cluster."""
    nodes = [Node(default_binary(), folder / f"node-{n}") for n in range(3)]
    restored = [
        Node(
            original.binary,
            folder / f"restored-{original.port}",
            address=original.address,
            peer=original.peer,
        )
        for original in nodes
    ]
    addresses = [node.address for node in nodes]
    runs: dict[str, Run] = {}
    hosts: list[Device] = []
    rng = random.Random(seeds[0])  # noqa: S311 - not used for security

    async def run_phase(phase: Callable[[Run], Awaitable[None]]) -> None:
        results = await asyncio.gather(*map(phase, runs.values()), return_exceptions=True)
        for name, error in zip(list(runs), results, strict=True):
            if error:
                print(
                    *runs.pop(name).log,
                    f"FAILED: {name}: {type(error).__name__} {error}",
                    sep="\n",
                    flush=True,
                )

    async def fail_devices(file_size: int | None, *, kills: bool) -> None:
        for run in runs.values():
            run.is_failing = True
        limit_files(hosts, file_size)
        await run_phase(lambda run: run.steps(8))
        if kills:
            steps = asyncio.create_task(run_phase(Run.steps_until_killed))
            await asyncio.sleep(rng.uniform(0.1, 1))
            for host in hosts:
                await host.crash()
            await steps
            for host in hosts:
                await host.launch()
        limit_files(hosts, None)
        await run_phase(Run.recover)

    async with AsyncExitStack() as stack:
        for node in nodes + restored:
            stack.callback(node.kill)
        form_cluster(nodes)
        backend = stack.enter_context(Backend(addresses, token=nodes[0].token("shop", "--backend")))
        stranger = backend.create_token("stranger", ttl_s=86_400).token
        await stack.enter_async_context(other_traffic(addresses[0], stranger))
        for number, adapter in enumerate(adapters):
            host = await stack.enter_async_context(running_adapter(adapter))
            hosts.append(host)
            for seed in seeds:
                client = Client(host, backend, addresses, folder / f"u{number}-{seed}.store")
                runs[f"{adapter} --runs 1 --seed {seed}"] = Run(client, seed)
        await run_phase(Run.begin)
        await run_phase(lambda run: run.steps(20))
        await fail_devices(1, kills=False)
        await fail_devices(rng.choice([1, 30_000]), kills=True)
        await run_phase(Run.fall_behind)
        await run_phase(lambda run: run.steps(10))
        await fail_devices(None, kills=True)
        nodes[0].run("backup", folder / "backup")
        nodes[seeds[0] % 3].kill()
        await run_phase(lambda run: run.steps(15))
        for node in nodes:
            node.kill()
        await run_phase(Run.during_outage)
        restored[0].run("restore", folder / "backup", *restored[0].identity)
        form_cluster(restored)
        await run_phase(lambda run: run.steps(25))
        await run_phase(Run.end)
    return len(adapters) * len(seeds) - len(runs)


def main() -> int:
    """Plays all seeds, some at a time."""
    options = argparse.ArgumentParser(description="Compares devices' views with the server's.")
    options.add_argument("adapters", nargs="+", help="names, or commands in quotes")
    options.add_argument("--runs", type=int, default=500, help="for each adapter")
    options.add_argument("--seed", type=int, default=SEED, help="of the first")
    args = options.parse_args()
    seeds, failed = range(args.seed, args.seed + args.runs), 0
    for at in range(0, args.runs, CONCURRENCY):
        batch = seeds[at : at + CONCURRENCY]
        with TemporaryDirectory() as folder:
            failed += asyncio.run(run_seeds(args.adapters, batch, Path(folder)))
        print(f"{at + len(batch)} runs of each adapter, {failed} failed", flush=True)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
