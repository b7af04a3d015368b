"""The live connection, on real nodes that are killed and frozen."""

from __future__ import annotations

import asyncio
import gc
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest
from cluster import DEADLINE_S, Cluster, eventually

from roost_im import (
    AsyncClient,
    Blocked,
    Changed,
    Client,
    Delivery,
    Forbidden,
    MessageItem,
    Profile,
    Reacting,
    Reaction,
    ReactionItem,
    Relation,
    RelationItem,
    Replaced,
    Skipped,
    StoreMismatch,
    Terms,
    TooLarge,
    connection,
)

Named = Callable[[str], str]


async def texts(client: AsyncClient) -> AsyncIterator[str]:
    """The messages that come, as texts."""
    async for item in client:
        if isinstance(item, MessageItem):
            yield item.message.text


async def wait_for_progress(sent: dict[str, list[str]]) -> None:
    """Waits until every writer has sent four more messages."""
    targets = {writer: len(messages) + 4 for writer, messages in sent.items()}

    def reached() -> None:
        for writer, target in targets.items():
            assert len(sent[writer]) >= target, f"{writer} has stopped sending"

    await eventually(reached)


async def kill_each_node(cluster: Cluster, sent: dict[str, list[str]]) -> None:
    """The leader first, then the others; never two at a time."""
    await wait_for_progress(sent)
    first = await asyncio.to_thread(cluster.leader)
    for step in range(3):
        await asyncio.to_thread(cluster.kill, (first + step) % 3)
        # The next victim may be the new leader, so let it serve first.
        await wait_for_progress(sent)
        await asyncio.to_thread(cluster.wait_ready)


def test_nothing_is_lost_doubled_or_out_of_order_while_each_node_is_killed(
    cluster: Cluster, named: Named
) -> None:
    people = [named(name) for name in ("ann", "ben", "cleo")]
    sent: dict[str, list[str]] = {me: [] for me in people}

    async def talk(me: str, room: str, killing: asyncio.Task[None]) -> list[str]:
        """Sends until all nodes have been killed once, and reads everyone's messages."""
        async with AsyncClient(cluster.addresses, token=cluster.token_of(me)) as client:

            async def write() -> None:
                while not killing.done():
                    sent[me].append(f"{me} {len(sent[me])}")
                    await client.send(sent[me][-1], conversation=room)
                await client.send(f"{me} ends", conversation=room)

            writing = asyncio.create_task(write())
            seen, ended = [], 0
            async for text in texts(client):
                ended += text.endswith(" ends")
                if not text.endswith(" ends"):
                    seen.append(text)
                if ended == len(people):
                    break
            await writing
        return seen

    async def run() -> None:
        room = cluster.backend.create_conversation(people)
        killing = asyncio.create_task(kill_each_node(cluster, sent))
        talking = asyncio.gather(*(talk(me, room, killing) for me in people))
        results, _ = await asyncio.gather(talking, killing)
        everything = results[0]
        assert all(seen == everything for seen in results), "all see the same order"
        for me in people:
            assert len(sent[me]) > 10
            assert [text for text in everything if text.startswith(f"{me} ")] == sent[me]

    asyncio.run(run())


def test_the_blocking_client_has_the_same_delivery_guarantees(
    cluster: Cluster, named: Named
) -> None:
    ann, ben = named("ann"), named("ben")
    sent = [f"message {number}" for number in range(60)]
    with (
        Client(cluster.addresses, token=cluster.token_of(ann)) as writer,
        Client(cluster.addresses, token=cluster.token_of(ben)) as reader,
    ):
        seen = []
        for number, text in enumerate(sent):
            if number % 20 == 10:
                cluster.kill((number // 20 + cluster.leader()) % 3)
            writer.send(text, to=ben)
        for item in reader:
            if isinstance(item, MessageItem):
                seen.append(item.message.text)
            if len(seen) == len(sent):
                break
        with pytest.raises(TimeoutError):
            reader.next(timeout=0.3)
    assert seen == sent


def test_a_pending_request_fails_over_from_a_frozen_node(
    cluster: Cluster, named: Named, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert connection.QUIET_S + connection.PROBE_S < 2
    # Only the probe for an awaited answer is left to end the connection.
    monkeypatch.setattr(connection, "IDLE_S", 3_600.0)

    async def run() -> None:
        follower = (cluster.leader() + 1) % 3
        nodes = cluster.addresses[follower:] + cluster.addresses[:follower]
        async with AsyncClient(nodes, token=cluster.token_of(named("ann"))) as client:
            await client.send("before", to=named("ben"))
            with cluster.frozen(follower):
                sent = await asyncio.wait_for(client.send("meanwhile", to=named("ben")), DEADLINE_S)
            assert sent.seq == 2

    asyncio.run(run())
    # The frozen node's socket was still closing; left open, it warns when it is collected.
    gc.collect()


WRITER = """
import sys
from roost_im import Client
with Client(sys.argv[1].split(","), token=sys.argv[2], store=sys.argv[3]) as client:
    for number in range(int(sys.argv[5]), 10**6):
        client.post(str(number), to=sys.argv[4], client_id=f"note-{number}")
        print(number, flush=True)
"""


def test_the_outbox_is_sent_once_after_a_crash(
    cluster: Cluster, named: Named, tmp_path: Path
) -> None:
    ann, ben = named("ann"), named("ben")
    store, next_number = tmp_path / "ann.db", 0
    for _ in range(3):
        command = [sys.executable, "-c", WRITER, ",".join(cluster.addresses)]
        command += [cluster.token_of(ann)(), str(store), ben, str(next_number)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as writer:
            assert writer.stdout is not None
            for line in writer.stdout:
                next_number = int(line) + 1
                if next_number % 40 == 0:
                    break
            writer.send_signal(signal.SIGKILL)
            # What it said until then counts as well.
            next_number = max([next_number, *(int(line) + 1 for line in writer.stdout)])

    with Client(cluster.addresses, token=cluster.token_of(ann), store=store) as client:
        client.flush()
        conversation = client.conversations().items[0].id
        notes: list[int] = []
        more = True
        while more:
            page = client.history(conversation, after=len(notes), limit=500)
            notes += [int(message.text) for message in page.items]
            more = page.more
    # The last kill may have come between keeping a message and saying so.
    assert notes in (list(range(next_number)), list(range(next_number + 1)))


def test_a_store_resumes_its_position_and_rejects_other_users(
    cluster: Cluster, named: Named, tmp_path: Path
) -> None:
    ann, ben = named("ann"), named("ben")
    for number in range(5):
        cluster.backend.send(f"news {number}", sender=ben, to=ann)

    def take(wanted: int) -> list[str]:
        with Client(cluster.addresses, token=cluster.token_of(ann), store=store) as client:
            return [text_of(client.next(10)) for _ in range(wanted)]

    store = tmp_path / "ann.db"
    assert take(2) == ["news 0", "news 1"]
    assert take(3) == ["news 2", "news 3", "news 4"]
    with (
        Client(cluster.addresses, token=cluster.token_of(ben), store=store) as client,
        pytest.raises(StoreMismatch),
    ):
        client.next(10)


def test_a_new_device_can_skip_the_backlog(cluster: Cluster, named: Named) -> None:
    ann, ben = named("ann"), named("ben")
    for number in range(10):
        cluster.backend.send(f"old {number}", sender=ben, to=ann)

    def device() -> Client:
        return Client(cluster.addresses, token=cluster.token_of(ann), replay=False)

    with device() as client:
        client.user()
        cluster.backend.send("new", sender=ben, to=ann)
        assert text_of(client.next(10)) == "new"
    # The second time the cluster knows the device, which misses nothing.
    cluster.backend.send("while it was off", sender=ben, to=ann)
    with device() as client:
        assert text_of(client.next(10)) == "while it was off"


def test_what_is_too_large_is_refused_and_the_client_goes_on(
    cluster: Cluster, named: Named
) -> None:
    with Client(cluster.addresses, token=cluster.token_of(named("ann"))) as client:
        for size in (70_000, 2_000_000):
            with pytest.raises(TooLarge):
                client.send("x" * size, to=named("ben"))
        assert client.send("x" * 65_536, to=named("ben")).seq == 1


def test_messages_answer_mention_and_are_reacted_to(cluster: Cluster, named: Named) -> None:
    ann, ben = named("ann"), named("ben")
    with (
        Client(cluster.addresses, token=cluster.token_of(ann)) as first,
        Client(cluster.addresses, token=cluster.token_of(ben)) as second,
    ):
        room = first.send("lunch?", to=ben).conversation
        more: dict[str, Any] = {"reply_to": 1, "mentions": [ann], "data": {"color": "red"}}
        second.send("yes", conversation=room, client_id="yes", **more)
        assert second.send("yes", conversation=room, client_id="yes", **more).duplicate
        second.post("(away)", conversation=room, silent=True)
        second.react(room, 1, "+1")
        answer, silent, reaction = [first.next(10) for _ in range(4)][1:]
        assert isinstance(answer, MessageItem)
        said = answer.message
        assert (said.reply_to, said.mentions, said.data) == (1, (ann,), {"color": "red"})
        assert len({said}) == 1, "messages may be put into sets"
        assert isinstance(silent, MessageItem)
        assert silent.message.silent
        assert reaction == ReactionItem(4, room, 1, ben, "+1", on=True, total=1)
        assert first.history(room).items[0].reactions == (Reaction("+1", 1),)
        assert second.history(room).items[0].reactions == (Reaction("+1", 1, mine=True),)
        [seen] = first.conversations().items
        assert (seen.unread, seen.mentions) == (1, 1)
        second.react(room, 1, "+1", on=False)
        assert first.next(10) == ReactionItem(5, room, 1, ben, "+1", on=False, total=0)


def test_a_group_owner_renames_mutes_and_bans(cluster: Cluster, named: Named) -> None:
    ann, ben = named("ann"), named("ben")
    with (
        Client(cluster.addresses, token=cluster.token_of(ann)) as first,
        Client(cluster.addresses, token=cluster.token_of(ben)) as second,
    ):
        room = first.create_conversation([ben], name="Lunch")
        terms = Terms(change="admins")
        assert first.change_conversation(room, name="Dinner", terms=terms) == Changed(1, done=True)
        assert first.change_conversation(room, name="Supper", version=0) == Changed(1, done=False)
        first.send("soup?", conversation=room)
        first.pin(room, 1)
        second.react(room, 1, "+1")
        first.mute(room, ben)
        with pytest.raises(Forbidden):
            second.send("yes", conversation=room)
        # A node that has told of the last of it shows all of it.
        kinds = [second.next(10).kind for _ in range(6)]
        changes = ["conversation", "message", "conversation", "reaction", "conversation"]
        assert kinds == ["member", *changes]
        assert second.reactions(room, 1).items == [Reacting(ben, ("+1",))]
        assert second.unread() == 1
        seen = second.conversation(room)
        assert (seen.name, seen.terms, seen.pins) == ("Dinner", terms, (1,))
        assert seen.muted_until_ms is not None
        first.mute(room, ben, on=False)
        second.arrange(room, pinned=True, hidden=True, cleared_to=1)
        seen = second.conversation(room)
        assert (seen.pinned, seen.hidden, seen.cleared_to, seen.last) == (True, True, 1, None)
        first.set_role(room, ben, "owner")
        second.set_role(room, ann, "member")  # she is an admin now, and those are not banned
        second.ban(room, ann)
        assert second.conversation(room).banned == (ann,)


def test_people_have_names_and_contacts_and_block_each_other(
    cluster: Cluster, named: Named
) -> None:
    ann, ben = named("ann"), named("ben")
    with (
        Client(cluster.addresses, token=cluster.token_of(ann)) as first,
        Client(cluster.addresses, token=cluster.token_of(ben)) as second,
    ):
        first.set_profile(name="Ann", data={"team": "red"})
        first.set_relation(ben, contact=True, text="It's me")
        assert second.next(10) == RelationItem(1, Relation(ann, "asks", "It's me"))
        assert second.profiles([ann, ben]) == {ann: Profile("Ann", data={"team": "red"})}
        second.set_relation(ann, contact=True, remark="A")
        assert second.relations().items == [Relation(ann, "yes", remark="A")]
        second.set_relation(ann, blocked=True)
        with pytest.raises(Blocked):
            first.send("hi", to=ben)


def test_a_second_client_with_the_same_device_id_replaces_the_first(
    cluster: Cluster, named: Named
) -> None:
    token = cluster.token_of(named("ann"))
    with Client(cluster.addresses, token=token) as first:
        first.user()
        with Client(cluster.addresses, token=token) as second:
            second.user()
            with pytest.raises(Replaced):
                first.next(10)


def test_a_client_lives_through_the_restore_of_a_backup(
    cluster: Cluster, named: Named, tmp_path: Path
) -> None:
    ann, ben = named("ann"), named("ben")
    with Client(cluster.addresses, token=cluster.token_of(ann)) as client:
        cluster.backend.send("in the backup", sender=ben, to=ann)
        assert text_of(client.next(10)) == "in the backup"
        cluster.back_up(tmp_path / "backup")
        for text in ("lost", "lost as well"):
            cluster.backend.send(text, sender=ben, to=ann)
            assert text_of(client.next(10)) == text
        cluster.restore(tmp_path / "backup")
        cluster.backend.send("after it", sender=ben, to=ann)
        assert client.next(10) == Skipped(1, restored=True)
        assert text_of(client.next(10)) == "in the backup"
        assert text_of(client.next(10)) == "after it"


def text_of(item: Delivery) -> str:
    """A message item's text."""
    assert isinstance(item, MessageItem), item
    return item.message.text
