"""A bot answers each message once despite being killed, and does not loop with other bots."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import pytest
from cluster import Cluster, until

from roost_im import Bot, Message, MessageItem

# Its answers differ each time, as those of real bots do.
BOT = """
import sys, time
from roost_im import Bot
bot = Bot(sys.argv[1].split(","), token=sys.argv[2])
@bot.on_message
def answer(message):
    time.sleep(0.005)
    return [f"{message.text} at {time.time()}", f"{message.text} again"]
bot.run()
"""


def test_each_message_is_answered_once_though_bot_and_nodes_are_killed(
    cluster: Cluster, named: Callable[[str], str], tmp_path: Path
) -> None:
    echo, people = named("echo"), [named("ann"), named("ben"), named("cleo")]
    command = [sys.executable, "-c", BOT, ",".join(cluster.addresses), cluster.token_of(echo)()]
    questions = 40

    def answers(person: str) -> list[str]:
        items = cluster.backend.queue(person, limit=500).items
        messages = [item.message for item in items if isinstance(item, MessageItem)]
        return [message.text.split()[0] for message in messages if message.sender == echo]

    with (tmp_path / "bot.log").open("w+") as log:
        bot = subprocess.Popen(command, stderr=log)
        for number in range(questions):
            for person in people:
                cluster.backend.send(str(number), sender=person, to=echo)
            if number % 10 == 5:
                bot.kill()
                bot.wait()
                bot = subprocess.Popen(command, stderr=log)
            if number == 20:
                cluster.kill(cluster.leader())
        # Replies are ordered, so any duplicate arrives before the reply to one last question.
        for person in people:
            cluster.backend.send(str(questions), sender=person, to=echo)
        expected = Counter({str(number): 2 for number in range(questions + 1)})
        until(
            "all is answered",
            lambda: all(answers(person).count(str(questions)) == 2 for person in people),
        )
        bot.terminate()
        bot.wait()
        for person in people:
            found = answers(person)
            assert Counter(found) == expected, "each question has its two answers"
            assert found == sorted(found, key=int), "in the order of the questions"
        log.seek(0)
        assert "Traceback" not in log.read()


def test_bots_stop_answering_each_other_and_still_answer_people(
    cluster: Cluster, named: Callable[[str], str], caplog: pytest.LogCaptureFixture
) -> None:
    ann, bots = named("ann"), [named("ping"), named("pong")]
    group = cluster.backend.create_conversation([ann, *bots])
    received: list[str] = []

    def echo(message: Message) -> str:
        received.append(message.text)
        return message.text

    def ask(text: str) -> None:
        caplog.clear()
        cluster.backend.send(text, sender=ann, conversation=group)
        until("both stop", lambda: caplog.text.count("keep answering") == 2)

    async def run() -> None:
        tasks = []
        for user in bots:
            bot = Bot(cluster.addresses, token=cluster.token_of(user), max_chain=3)
            bot.on_message(echo)
            tasks.append(asyncio.create_task(bot.serve()))
        try:
            for text in ("first", "second"):
                await asyncio.to_thread(ask, text)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    asyncio.run(run())
    # Each took the person's message, and three answers of the other bot.
    assert received.count("second") >= 2
    assert len(received) <= 16
