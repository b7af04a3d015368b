"""The support desk's bot. It streams an answer to each question until an agent joins."""

import asyncio
import os
from collections.abc import AsyncIterator

from roost_im import Backend, Bot, Message

nodes = os.environ.get("ROOST_NODES", "127.0.0.1:7070").split(",")
backend = Backend(nodes, token=os.environ["ROOST_BACKEND_TOKEN"])
bot = Bot(nodes, token=lambda: backend.create_token("assistant").token)


async def generate(question: str, order: str, status: str) -> AsyncIterator[str]:
    """Yields an answer word by word, as a language model would."""
    if "refund" in question.lower():
        text = f"Only an agent can refund order {order}. One will join this chat soon."
    elif status == "shipped":
        text = f"Order {order} is on its way, and should reach you within two days."
    else:
        text = f"Order {order} is being packed. You will get a message here when it ships."
    for index, word in enumerate(text.split()):
        yield f" {word}" if index else word
        await asyncio.sleep(0.1)


@bot.on_message
async def answer(message: Message) -> AsyncIterator[str]:
    """Streams the yielded text to the members as one message."""
    chat = await bot.client.conversation(message.conversation)
    if message.sender == chat.data.get("customer") and chat.member_count == 2:
        await bot.client.read(message.conversation, message.seq)
        async for piece in generate(message.text, chat.data["order"], chat.data["status"]):
            yield piece


bot.run()
