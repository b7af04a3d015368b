"""An assistant's replies, and what a backend needs to govern its conversations."""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from cluster import DEADLINE_S, Cluster, until
from test_streaming import serving, shown, stored

from roost_im import (
    REGENERATE,
    AlreadyExists,
    AsyncBackend,
    Client,
    Forbidden,
    Message,
    Reply,
    Source,
    Stopped,
    Terms,
    Update,
)

Named = Callable[[str], str]
MARKDOWN = "text/markdown"


def newest(cluster: Cluster, chat: str, is_it: Callable[[Message], object]) -> Message:
    """Waits until a conversation's newest message is such a one."""
    return until(
        "the message", lambda: next(filter(is_it, cluster.backend.history(chat).items[-1:]), None)
    )


def test_a_bot_answers_in_markdown_with_a_status_and_sources(
    cluster: Cluster, named: Named
) -> None:
    ann, bot, go = named("ann"), named("bot"), threading.Event()

    def answer(_: Message) -> Iterator[str | Reply | Update]:
        yield Update(status="Searching")
        assert go.wait(DEADLINE_S)
        yield "| Bike |"
        yield Update(sources=[Source("Prices", "https://example.org")])
        yield Reply("**more**")
        yield Reply("a card", content_type="application/x-card", data={"price": "120"})

    with serving(cluster, bot, answer, content_type=MARKDOWN, data={"model": "small"}):
        chat = cluster.backend.send("How much?", sender=ann, to=bot).conversation
        newest(cluster, chat, lambda one: one.data.get("roost.status") == "Searching")
        go.set()
        _, table, more, card = stored(cluster, chat, 4)
    assert (table.text, table.content_type, more.content_type) == ("| Bike |", MARKDOWN, MARKDOWN)
    assert set(table.data) == {"model", "roost.sources"}
    assert json.loads(table.data["roost.sources"]) == [
        {"title": "Prices", "url": "https://example.org"}
    ]
    assert (card.content_type, card.data) == (
        "application/x-card",
        {"model": "small", "price": "120"},
    )


def test_a_thinking_bot_is_stopped_while_its_handler_blocks(
    cluster: Cluster, named: Named, caplog: pytest.LogCaptureFixture
) -> None:
    ann, bot, go, backend = named("ann"), named("bot"), threading.Event(), cluster.backend

    def answer(message: Message) -> str | None:
        if message.text == "slow":
            go.wait(2 * DEADLINE_S)
        return None if message.text == "ignored" else "done"

    with serving(cluster, bot, answer, thinking=True):
        chat = backend.send("slow", sender=ann, to=bot).conversation
        shown(cluster, ann, chat, 2, "")
        backend.act(ann, "edit", conversation=chat, seq=2, interrupted=True, final=True)
        for text in ("ignored", "quick"):
            backend.send(text, sender=ann, to=bot)
        newest(cluster, chat, lambda one: one.text == "done")
        go.set()
    replies = [(one.text, one.interrupted) for one in stored(cluster, chat, 5) if one.sender == bot]
    assert replies == [("", True), ("done", False)]
    assert not [record for record in caplog.records if record.exc_info or "answer" in record.msg]


def test_a_bot_regenerates_in_place_for_the_user_who_asked(cluster: Cluster, named: Named) -> None:
    ann, ben, bot, backend = named("ann"), named("ben"), named("bot"), cluster.backend
    chat, questions = backend.create_conversation([ann, ben, bot]), []

    async def answer(message: Message) -> AsyncIterator[str]:
        questions.append(message.text)
        yield "a long first text" if len(questions) == 1 else f"run {len(questions)}"
        if len(questions) <= 2:
            await asyncio.Event().wait()

    with (
        serving(cluster, bot, answer, regenerate=True),
        Client(cluster.addresses, token=cluster.token_of(ann)) as client,
    ):
        client.send("why?", conversation=chat)
        shown(cluster, ann, chat, 2, "a long first text")
        backend.act(ben, "react", conversation=chat, seq=2, reaction=REGENERATE)
        client.regenerate(chat, 2)
        shown(cluster, ann, chat, 2, "run 2")
        client.stop(chat, 2)
        client.regenerate(chat, 2)
        reply = newest(cluster, chat, lambda one: one.text == "run 3")
    assert (reply.seq, reply.interrupted, questions) == (2, False, ["why?"] * 3)

    # Another device gets the whole queue again, and changes nothing.
    with serving(cluster, bot, lambda _: "other", regenerate=True, device="second"):
        backend.send("and?", sender=ann, conversation=chat)
        assert [one.text for one in stored(cluster, chat, 4)] == ["why?", "run 3", "and?", "other"]


@pytest.mark.parametrize("regenerate", [False, True])
def test_a_bot_that_may_not_edit_sends_its_answer_whole(
    cluster: Cluster, named: Named, regenerate: bool
) -> None:
    ann, bot, backend = named("ann"), named("bot"), cluster.backend
    chat = backend.create_conversation([ann, bot], terms=Terms(edit="backend"))

    def answer(message: Message) -> Iterator[str | Reply | Update]:
        yield Update(status="Searching")
        if message.text != "ignored":
            yield from ("one", Update(sources=[Source("Prices")]), " two", Reply("more"))

    options: dict[str, Any] = {"content_type": MARKDOWN, "data": {"model": "small"}}
    with serving(cluster, bot, answer, regenerate=regenerate, **options):
        for text in ("ignored", "why?"):
            backend.send(text, sender=ann, conversation=chat)
        _, _, whole, more = stored(cluster, chat, 4)
    assert (whole.text, whole.content_type, whole.version) == ("one two", MARKDOWN, 0)
    assert whole.data == {"model": "small", "roost.sources": '[{"title": "Prices"}]'}
    assert more.text == "more"

    # Another device gets the whole queue again, and repeats nothing.
    with serving(cluster, bot, answer, regenerate=regenerate, device="second", **options):
        backend.send("and?", sender=ann, conversation=chat)
        assert [one.text for one in stored(cluster, chat, 7)[4:]] == ["and?", "one two", "more"]


@pytest.mark.parametrize("thinking", [False, True])
def test_a_bot_waits_for_slow_mode_and_other_conversations_do_not(
    cluster: Cluster, named: Named, caplog: pytest.LogCaptureFixture, thinking: bool
) -> None:
    ann, bot, backend = named("ann"), named("bot"), cluster.backend
    waiting, too_slow, brief = (
        backend.create_conversation([ann, bot], terms=Terms(slow_ms=slow_ms))
        for slow_ms in (500_000, 86_400_000, 500)
    )
    with serving(cluster, bot, lambda one: one.text.upper(), thinking=thinking, parallel=1):
        for chat in (waiting, too_slow, brief):
            for text in ("a", "b"):
                backend.send(text, sender=ann, conversation=chat)
            stored(cluster, chat, 3)
        assert [one.text for one in stored(cluster, brief, 4) if one.sender == bot] == ["A", "B"]
        until("both waits are logged", lambda: caplog.text.count("slow mode") == 2)
        tail = backend.queue(bot).tail
        until("all is acknowledged", lambda: backend.devices(bot)[0].cursor >= tail)
    assert "no answer" not in caplog.text


def test_a_client_waits_for_slow_mode(cluster: Cluster, named: Named) -> None:
    ann = named("ann")
    chat = cluster.backend.create_conversation([ann], managed=True, terms=Terms(slow_ms=300))
    with Client(cluster.addresses, token=cluster.token_of(ann)) as client:
        for text in ("one", "two", "three"):
            client.post(text, conversation=chat)
        client.flush()
    assert [one.text for one in stored(cluster, chat, 3)] == ["one", "two", "three"]


@pytest.mark.parametrize("fails", [False, True])
def test_a_regenerated_answer_without_text_leaves_the_former_one(
    cluster: Cluster, named: Named, fails: bool
) -> None:
    ann, bot, runs = named("ann"), named("bot"), []

    def answer(message: Message) -> Iterator[str | Update]:
        runs.append(message)
        yield Update(sources=[Source(f"run {len(runs)}")])
        if len(runs) == 1:
            yield "the answer"
        elif fails:
            raise RuntimeError("the model is overloaded")

    with serving(cluster, bot, answer, regenerate=True):
        chat = cluster.backend.send("why?", sender=ann, to=bot).conversation
        first = stored(cluster, chat, 2)[1]
        cluster.backend.act(ann, "react", conversation=chat, seq=2, reaction=REGENERATE)
        second = newest(cluster, chat, lambda one: one.edited_at_ms and not one.streaming)
    assert (second.text, second.data) == ("the answer", first.data)


def test_a_backend_streams_where_only_it_may_write(cluster: Cluster, named: Named) -> None:
    ann, bot, backend = named("ann"), named("bot"), cluster.backend
    terms = Terms(write="backend", edit="backend")
    chat = backend.create_conversation([ann, bot], managed=True, terms=terms)

    def pieces() -> Iterator[str]:
        yield "It has "
        shown(cluster, ann, chat, 1, "It has ")
        yield "shipped."

    backend.send_stream(pieces(), sender=bot, conversation=chat)
    assert stored(cluster, chat, 1)[0].text == "It has shipped."


def test_an_answer_is_complete_although_its_status_and_sources_are_too_large(
    cluster: Cluster, named: Named, caplog: pytest.LogCaptureFixture
) -> None:
    ann, bot, backend = named("ann"), named("bot"), cluster.backend
    # The first two take exactly 16 KiB.
    sources = [Source("é" * 8176 + "a"), Source("b"), Source("c")]

    def answer(_: object) -> Iterator[str | Update]:
        yield from ("one", Update(status="é" * 1024, sources=sources), " two")

    with serving(cluster, bot, answer):
        chat = backend.send("why?", sender=ann, to=bot).conversation
        stored(cluster, chat, 2)
    backend.send_stream(answer(None), sender=bot, conversation=chat)
    for reply in stored(cluster, chat, 3)[1:]:
        assert (reply.text, reply.interrupted) == ("one two", False)
        assert len(reply.data["roost.sources"].encode()) == 16 * 1024
    assert caplog.text.count("1 sources were left") == caplog.text.count("a status was left") == 2


def test_a_backend_streams_and_restarts_a_reply_that_a_client_follows(
    cluster: Cluster, named: Named
) -> None:
    ann, bot, backend = named("ann"), named("bot"), cluster.backend
    chat, first_ends, second_ends = (
        backend.create_conversation([ann, bot]),
        threading.Event(),
        threading.Event(),
    )

    def first() -> Iterator[str]:
        yield "a long first text"
        assert first_ends.wait(DEADLINE_S)

    async def second() -> AsyncIterator[str | Update]:
        yield Update(status="Writing")
        yield "new"
        assert await asyncio.to_thread(second_ends.wait, DEADLINE_S)

    async def restream() -> None:
        async with AsyncBackend(
            cluster.addresses, token=cluster.token("shop", "--backend")
        ) as other:
            await other.restream(chat, 1, second())

    with (
        ThreadPoolExecutor(2) as threads,
        Client(cluster.addresses, token=cluster.token_of(ann)) as client,
    ):
        old = threads.submit(
            backend.send_stream, first(), sender=bot, conversation=chat, regenerate=True
        )
        shown(cluster, ann, chat, 1, "a long first text")
        until(
            "the client's node has it",
            lambda: client.conversations().items and client.message(chat, 1),
        )
        texts = client.follow(chat, 1)
        assert "a long first text" in texts
        new = threads.submit(asyncio.run, restream())
        assert "new" in texts
        first_ends.set()
        with pytest.raises(Stopped):
            old.result()
        assert backend.history(chat).items[0].streaming
        second_ends.set()
        new.result()
        assert not list(texts)
    (reply,) = stored(cluster, chat, 1)
    assert (reply.text, reply.data) == ("new", {"roost.regenerate": "1"})


def test_versions_labels_and_a_backends_permissions(cluster: Cluster, named: Named) -> None:
    ann, ben, backend = named("ann"), named("ben"), cluster.backend
    backend.send("hello", sender=ben, to=ann)
    chat = backend.create_conversation(
        [ann, ben],
        kind="direct",
        key=named("bike"),
        terms=Terms(pin="backend"),
        labels={ann: "buying"},
    )
    backend.change_conversation(chat, label="selling")
    seq = backend.send("100", sender=ben, conversation=chat).seq
    assert [
        one.id for one in backend.conversations(ben, newest_first=True, label="selling").items
    ] == [chat]
    with Client(cluster.addresses, token=cluster.token_of(ann)) as client:
        until("the total", lambda: (client.unread(), client.unread(label="buying")) == (2, 1))
        assert [one.label for one in client.conversations(label="buying").items] == ["buying"]
    with Client(cluster.addresses, token=cluster.token_of(ben)) as client:
        version = client.edit(chat, seq, "90", version=0)
    with pytest.raises(AlreadyExists):
        backend.edit_message(chat, seq, body="80", version=0)
    assert (
        backend.edit_message(chat, seq, body="80", version=version)
        == backend.history(chat).items[-1].version
    )
    with pytest.raises(Forbidden):
        backend.act(ann, "pin", conversation=chat, seq=seq)
    backend.act(ann, "pin", as_backend=True, conversation=chat, seq=seq)
