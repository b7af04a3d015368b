"""An assistant that answers in Markdown, cites its sources, and can be stopped or asked again."""

import asyncio
import itertools
import os
from collections.abc import AsyncIterator

from roost_im import Backend, Bot, Message, Source, Update

nodes = os.environ.get("ROOST_NODES", "127.0.0.1:7070").split(",")
backend = Backend(nodes, token=os.environ["ROOST_BACKEND_TOKEN"])
bot = Bot(
    nodes,
    token=lambda: backend.create_token("assistant").token,
    content_type="text/markdown",
    regenerate=True,
)

HANDBOOK = Source("The bicycle handbook", "https://example.org/tyres", "Check tyres every week.")
OPENINGS = itertools.cycle(["It depends on the tyre:", "Here are the usual values:"])
SCRIPT = """

| Tyre | Pressure |
| --- | --- |
| Road | **6 bar** |
| Mountain | **2 bar** |

- [x] Find the limit on the sidewall
- [ ] Pump, and check again in a week"""


async def generate(turns: list[dict[str, str]]) -> AsyncIterator[str]:
    """A scripted model. Asked to think hard, it takes ten minutes."""
    await asyncio.sleep(600 if "think hard" in turns[-1]["content"].lower() else 0.5)
    for word in (next(OPENINGS) + SCRIPT).split(" "):
        yield word + " "
        await asyncio.sleep(0.03)


@bot.on_message
async def answer(message: Message) -> AsyncIterator[str | Update]:
    """Runs for each question, and again when its sender asks for another answer."""
    yield Update(status="Searching the handbook")
    await bot.client.read(message.conversation, message.seq)
    page = await bot.client.history(message.conversation, before=message.seq + 1, limit=20)
    turns = [
        {"role": "assistant" if one.sender == "assistant" else "user", "content": one.text}
        for one in page.items
        if one.text
    ]
    await asyncio.sleep(0.5)  # Look for sources here.
    yield Update(status="")
    async for text in generate(turns):
        yield text
    yield Update(sources=[HANDBOOK])


backend.act("assistant", "set_profile", name="Assistant")
bot.run()
