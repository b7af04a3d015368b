"""The examples of the manual's pages on applications and bots."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cluster import Cluster

from roost_im import Forbidden

DOCS = Path(__file__).parents[3] / "docs"


def test_a_customer_cannot_change_the_order(cluster: Cluster) -> None:
    example = (DOCS / "applications.md").read_text().split("--json")[1].split("'")[1]
    # The README's example has the same key.
    order = {**json.loads(example), "key": "order-of-the-manual"}
    chat = cluster.backend.request("POST", "/v1/conversations", order)["conversation"]
    with pytest.raises(Forbidden):
        cluster.backend.act("ann", "change_conversation", conversation=chat, data={"order": "18"})


def test_the_webhook_bot_answers_a_streamed_question_once_it_has_ended(
    cluster: Cluster, named: Callable[[str], str]
) -> None:
    bot: dict[str, Any] = {}
    example = (DOCS / "events.md").read_text().split("```python\n")[-1].split("```")[0]
    exec(example, bot)  # noqa: S102 - the project's own manual
    backend, ann = cluster.backend, named("ann")
    cursor = backend.events().next

    def replies() -> list[str]:
        nonlocal cursor
        # A follower's feed may lag behind a write that the same node has answered.
        page = backend.request("GET", f"/v1/events?after={cursor}&conversation={chat}&wait=20s")
        assert page["events"]
        cursor = page["next"]
        return [reply["body"] for reply in bot["respond"](page["events"])["replies"]]

    chat = backend.act(ann, "send", to=named("bot"), streaming=True)["conversation"]
    assert replies() == []
    for body, expected in [("why?", ["You said: why?"]), ("edited", [])]:
        backend.act(ann, "edit", conversation=chat, seq=1, body=body)
        assert replies() == expected
