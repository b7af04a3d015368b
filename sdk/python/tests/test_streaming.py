"""Streamed replies: what members see, and what is stored when something fails midway."""

from __future__ import annotations

import asyncio
import functools
import json
import subprocess
import sys
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

import pytest
from cluster import DEADLINE_S, Cluster, until
from fake_node import FakeNode, Json

from roost_im import (
    AsyncClient,
    Backend,
    Bot,
    Client,
    Closed,
    Forbidden,
    Message,
    NotFound,
    PartialText,
    Piece,
    Reply,
    TooLarge,
    streaming,
)
from roost_im.bot import Handler

Named = Callable[[str], str]

# A bot that streams each line of its standard input.
BOT = """
import sys
from roost_im import Bot
bot = Bot(sys.argv[1].split(","), token=sys.argv[2])
@bot.on_message
def answer(message):
    for line in sys.stdin:
        yield line.strip()
bot.run()
"""


@contextmanager
def serving(
    cluster: Cluster, user: str, handler: Handler, first: int = 0, **options: Any
) -> Iterator[None]:
    """Runs a bot in a thread, connected to the node `first`."""
    stop = threading.Event()

    async def run() -> None:
        nodes = cluster.addresses[first:] + cluster.addresses[:first]
        bot = Bot(nodes, token=cluster.token_of(user)(), **options)
        bot.on_message(handler)
        task = asyncio.create_task(bot.serve())
        await asyncio.to_thread(stop.wait)
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task

    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(asyncio.run, run())
        try:
            yield
        finally:
            stop.set()
        running.result()


def stored(cluster: Cluster, chat: str, count: int) -> list[Message]:
    """A conversation's messages, once it has so many and none is streaming."""

    def poll() -> list[Message] | None:
        found = cluster.backend.history(chat).items
        return found if len(found) >= count and not any(one.streaming for one in found) else None

    return until(f"{count} messages are stored", poll)


def shown(cluster: Cluster, user: str, chat: str, seq: int, text: str) -> None:
    """Waits until a message is streaming with this text."""

    def poll() -> bool:
        with suppress(NotFound):
            found = cluster.backend.act(user, "partial", conversation=chat, seq=seq)
            return bool(found["streaming"] and found["body"] == text)
        return False

    until(f"{text!r} is shown", poll)


def test_members_see_a_reply_grow_and_other_conversations_do_not_wait(
    cluster: Cluster, named: Named
) -> None:
    ann, ben, cleo, bot = named("ann"), named("ben"), named("cleo"), named("bot")
    group = cluster.backend.create_conversation([ann, ben, bot])
    go = threading.Semaphore(0)

    def answer(message: Message) -> Iterator[str | Reply]:
        if message.text == "long":
            yield "Grüße"
            assert go.acquire(timeout=DEADLINE_S)
            yield ", 世界"
            assert go.acquire(timeout=DEADLINE_S)
            yield "!"
        elif message.text == "short":
            yield from ("a", "b", Reply("own"), "c")
        else:
            yield ""

    with (
        serving(cluster, bot, answer),
        Client(cluster.addresses[1], token=cluster.token_of(ann)) as early,
    ):
        root = early.send("nothing to say", conversation=group).seq
        seq = early.send("long", conversation=group, thread=root).seq + 1
        assert next(early.pieces()) == Piece(group, seq, 0, "Grüße")

        # More items than the default window pass the unfinished reply.
        busy = cluster.backend.create_conversation([cleo, bot])
        with ThreadPoolExecutor(20) as threads:
            send = functools.partial(cluster.backend.send, sender=bot, conversation=busy)
            list(threads.map(send, "x" * 260))
        chat = cluster.backend.send("short", sender=cleo, to=bot).conversation
        assert [one.text for one in stored(cluster, chat, 4)] == ["short", "ab", "own", "c"]

        with Client(cluster.addresses[2], token=cluster.token_of(ben)) as late:
            texts = late.follow(group, seq)
            assert next(texts) == "Grüße"
            go.release()
            assert next(texts) == "Grüße, 世界"
            assert next(early.pieces()) == Piece(group, seq, 7, ", 世界")
            assert late.partial(group, seq) == PartialText("Grüße, 世界", streaming=True)
            go.release()
            assert list(texts) == ["Grüße, 世界!"]
        *_, reply = found = stored(cluster, group, 3)
    assert (len(found), reply.text, reply.thread) == (3, "Grüße, 世界!", root)
    assert (reply.interrupted, reply.edited_at_ms) == (False, None)


def test_a_stream_goes_on_when_the_bots_node_is_killed(cluster: Cluster, named: Named) -> None:
    ann, bot, node = named("ann"), named("bot"), cluster.leader()
    go = threading.Semaphore(0)

    async def answer(_: Message) -> AsyncIterator[str]:
        for word in ("before", " after"):
            yield word
            assert await asyncio.to_thread(go.acquire, timeout=DEADLINE_S)
        yield "."

    with serving(cluster, bot, answer, first=node):
        chat = cluster.backend.send("?", sender=ann, to=bot).conversation
        shown(cluster, ann, chat, 2, "before")
        cluster.kill(node)
        go.release()
        shown(cluster, ann, chat, 2, "before after")
        go.release()
        found = stored(cluster, chat, 2)
    assert [(one.text, one.interrupted) for one in found[1:]] == [("before after.", False)]


@pytest.mark.parametrize("interrupted", [False, True])
def test_a_restarted_bot_completes_the_same_message(
    cluster: Cluster, named: Named, interrupted: bool
) -> None:
    ann, bot = named("ann"), named("bot")
    command = [sys.executable, "-c", BOT, ",".join(cluster.addresses), cluster.token_of(bot)()]
    chat = cluster.backend.send("?", sender=ann, to=bot).conversation
    with subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) as first:
        try:
            assert first.stdin is not None
            first.stdin.write(b"first words\n")
            shown(cluster, ann, chat, 2, "first words")
        finally:
            first.kill()
    if interrupted:
        # As the leader does after 15 seconds.
        cluster.backend.act(bot, "edit", conversation=chat, seq=2, body="first", interrupted=True)

    with serving(cluster, bot, lambda _: (word for word in ("other", " words"))):
        until("it is complete", lambda: cluster.backend.history(chat).items[1].text[:5] == "other")
        cluster.backend.send("next", sender=ann, to=bot)
        found = stored(cluster, chat, 4)
    assert [one.text for one in found] == ["?", "other words", "next", "other words"]
    assert not found[1].interrupted


def test_a_repeated_stream_leaves_a_complete_message_alone(cluster: Cluster, named: Named) -> None:
    with Client(cluster.addresses, token=cluster.token_of(named("ann"))) as client:
        assert client.send_stream(["", ""], to=named("ben")) is None
        first = client.send_stream(["a", "b"], to=named("ben"), client_id="1", data={"k": "v"})
        again = client.send_stream(["c"], to=named("ben"), client_id="1", data={"k": "v"})
        assert first is not None
        assert again is not None
        assert (first.seq, again.seq, again.duplicate) == (1, 1, True)
        [message] = client.history(first.conversation).items
        assert (message.text, message.streaming, message.data) == ("ab", False, {"k": "v"})


def test_a_failure_or_too_much_text_interrupts_the_message(
    cluster: Cluster, named: Named, caplog: pytest.LogCaptureFixture
) -> None:
    ann, bot = named("ann"), named("bot")

    def answer(_: Message) -> Iterator[str]:
        yield "half"
        raise ValueError("the model is down")

    with (
        serving(cluster, bot, answer),
        Client(cluster.addresses, token=cluster.token_of(ann)) as client,
    ):
        chat = client.send("?", to=bot).conversation
        reply = stored(cluster, chat, 2)[1]
        assert (reply.text, reply.interrupted) == ("half", True)
        until("it is logged", lambda: "the model is down" in caplog.text)

        notes = client.create_conversation([])
        with pytest.raises(TooLarge, match="65536 bytes"):
            client.send_stream(["世" * 10_000] * 3, conversation=notes)
        client.send_stream(["x" * 65_536], conversation=notes)
        found = [(one.text, one.interrupted) for one in stored(cluster, notes, 2)]
        assert found == [("世" * 21_845, True), ("x" * 65_536, False)]


def test_a_recall_stops_a_generator_that_is_waiting(
    cluster: Cluster, named: Named, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(streaming, "KEEP_ALIVE_S", 0.2)
    ann = named("ann")
    chat = cluster.backend.create_conversation([ann])
    closed = []

    async def pieces() -> AsyncIterator[str]:
        try:
            yield "never"
            await asyncio.to_thread(shown, cluster, ann, chat, 1, "never")
            await asyncio.to_thread(cluster.backend.recall, chat, 1)
            await asyncio.Event().wait()
        finally:
            closed.append(True)

    async def run() -> None:
        async with AsyncClient(cluster.addresses, token=cluster.token_of(ann)) as client:
            with pytest.raises(NotFound):
                await asyncio.wait_for(client.send_stream(pieces(), conversation=chat), DEADLINE_S)
            assert closed

    asyncio.run(run())


def test_a_bot_gets_a_streamed_message_once_and_whole(cluster: Cluster, named: Named) -> None:
    ann, bot = named("ann"), named("bot")
    chat = cluster.backend.create_conversation([ann, bot])
    heard: list[str] = []

    def pieces() -> Iterator[str]:
        yield "all "
        # The bot has the start by the time it answers a later message elsewhere.
        cluster.backend.send("elsewhere", sender=named("ben"), to=bot)
        until("the bot goes on", lambda: heard)
        yield "of it"

    with (
        serving(cluster, bot, lambda message: heard.append(message.text)),
        Client(cluster.addresses, token=cluster.token_of(ann)) as client,
    ):
        client.send_stream(pieces(), conversation=chat)
        client.edit(chat, 1, data={"read": "yes"})
        gone = cluster.backend.act(ann, "send", conversation=chat, streaming=True)["seq"]
        client.recall(chat, gone)
        client.send("last", conversation=chat)
        until("all are handled", lambda: "last" in heard)
    assert heard == ["elsewhere", "all of it", "last"]


def test_a_filter_that_holds_back_or_refuses_a_piece(cluster: Cluster, named: Named) -> None:
    ann = named("ann")
    chat = cluster.backend.create_conversation([ann])
    asked: list[str] = []

    class Filter(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            text = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["body"]
            asked.append(text)
            verdict = {"body": "***"} if text.endswith("hell") else {}
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps({"refuse": "no"} if "spam" in text else verdict).encode())

    def held_back() -> Iterator[str]:
        yield "hell"
        until("the filter is asked", lambda: "hell" in asked)
        yield "o"
        shown(cluster, ann, chat, 1, "hello")

    def refused() -> Iterator[str]:
        yield "buy "
        shown(cluster, ann, chat, 2, "buy ")
        yield "spam"

    with (
        HTTPServer(("127.0.0.1", 0), Filter) as server,
        Backend(cluster.addresses, token=cluster.token("ops", "--admin")) as admin,
        Client(cluster.addresses, token=cluster.token_of(ann)) as client,
    ):
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}/"
        admin.request("PUT", "/v1/filter", {"url": url, "timeout_ms": 5000})
        try:
            client.send_stream(held_back(), conversation=chat)
            with pytest.raises(Forbidden):
                client.send_stream(refused(), conversation=chat)
        finally:
            admin.request("DELETE", "/v1/filter")
            server.shutdown()
    found = [(one.text, one.interrupted) for one in stored(cluster, chat, 2)]
    assert found == [("hello", False), ("buy ", True)]


def test_appends_are_merged_kept_alive_and_repeated_from_the_nodes_offset(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(streaming, "KEEP_ALIVE_S", 0.1)
    texts, overloads = [""], [{"code": "overloaded", "retry": True}]
    idle = threading.Semaphore(0)

    def script(operation: str, fields: Json) -> Json | None:
        if operation == "send":
            return {"conversation": "g-1", "seq": 1, "at_ms": 1, "duplicate": False}
        if operation != "append":
            return None
        if overloads:
            return overloads.pop()
        if fields["offset"] == len(texts[-1]):
            texts[-1] += fields["body"]
        if len(texts[-1]) == 1000 and not fields["body"]:
            idle.release()
            # The next node has none of it.
            texts.append("")
            return {"offset": 1000}
        return {"offset": len(texts[-1])}

    def pieces() -> Iterator[str]:
        yield from "x" * 1000
        assert all(idle.acquire(timeout=DEADLINE_S) for _ in range(2))

    async def run() -> list[tuple[str, Json]]:
        async with FakeNode(script) as node, AsyncClient(node.address, token="t") as client:
            await client.send_stream(pieces(), conversation="g-1")
            return node.asked

    asked = asyncio.run(run())
    assert texts[:2] == ["x" * 1000] * 2
    assert len(asked) < 500
    assert [fields["body"] for name, fields in asked if name == "edit"] == ["x" * 1000]


def test_surrogates_are_joined_across_pieces(cluster: Cluster, named: Named) -> None:
    with Client(cluster.addresses, token=cluster.token_of(named("bot"))) as bot:
        sent = bot.send_stream(["a\ud83d", "\ude00b", "\ud83d"], to=named("ann"))
    assert sent is not None
    assert stored(cluster, sent.conversation, 1)[0].text == "a\U0001f600b\ufffd"


def test_following_needs_a_running_client(cluster: Cluster) -> None:
    with pytest.raises(Closed, match="does not run"):
        next(Client(cluster.addresses, token="t").follow("g-0-1", 1))


@pytest.mark.parametrize("by", ["asker", "backend", "moderator", "edit"])
def test_a_stop_closes_the_generator_and_is_final(cluster: Cluster, named: Named, by: str) -> None:
    ann, ben, bot = named("ann"), named("ben"), named("bot")
    chat = cluster.backend.create_conversation([ben, ann, bot], owner=ben)
    closed = threading.Event()

    async def answer(message: Message) -> AsyncIterator[str]:
        if message.sender == ben:
            closed.set()
            return
        await asyncio.to_thread(cluster.backend.send, "in between", sender=ben, conversation=chat)
        yield "so far"
        await asyncio.Event().wait()

    with (
        serving(cluster, bot, answer),
        Client(cluster.addresses, token=cluster.token_of(ann)) as client,
    ):
        client.send("?", conversation=chat)
        shown(cluster, ann, chat, 3, "so far")
        body = "[removed]" if by in {"moderator", "edit"} else None
        if by == "asker":
            client.stop(chat, 3)
        elif by == "edit":
            cluster.backend.edit_message(chat, 3, body=body)
        else:
            cluster.backend.stop(chat, 3, body=body)
        # The bot takes the next message only once the generator has ended.
        assert closed.wait(DEADLINE_S)
    reply = stored(cluster, chat, 3)[2]
    assert (reply.text, reply.interrupted) == (body or "so far", body is None)


def test_a_program_ends_quietly_while_its_bot_is_serving(cluster: Cluster, named: Named) -> None:
    program = """
import asyncio, sys
from roost_im import Bot
async def main():
    bot, asked = Bot(sys.argv[1], token=sys.argv[2]), asyncio.Event()
    @bot.on_message
    async def answer(message):
        asked.set()
    task = asyncio.create_task(bot.serve())
    await asked.wait()
asyncio.run(main())
"""
    bot = named("bot")
    cluster.backend.send("?", sender=named("ann"), to=bot)
    command = [sys.executable, "-c", program, cluster.addresses[0], cluster.token_of(bot)()]
    assert (
        subprocess.run(command, capture_output=True, timeout=DEADLINE_S, check=True).stderr == b""
    )
