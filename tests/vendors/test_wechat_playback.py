"""Replays a chat corpus as WeChat callbacks to all nodes, with replies, while killing leaders."""

from __future__ import annotations

import asyncio
import gzip
import json
import time
from collections import defaultdict
from functools import partial
from pathlib import Path
from urllib.parse import urlencode

import pytest
from launcher import DEADLINE_S, until

from loopback import Connections, Json, run, wait_until
from nodes import Cluster
from wechat import Bridge, Follower, xml

#: Followers who write at the same time.
CONCURRENCY = 48


def read_corpus(path: Path | None) -> list[tuple[str, str]]:
    """Speakers and their texts: those of a chat trace, or else lines of the manual."""
    if path is None:
        manual = (Path(__file__).parents[2] / "docs/wechat.md").read_text()
        lines = [line for line in manual.splitlines() if line.strip()][:60]
        return [(str(number % 12), f"{line}，好吗？") for number, line in enumerate(lines)]
    with gzip.open(path, "rt", encoding="utf-8") as file:
        rows = [line.rstrip("\n").split("\t", 4) for line in file]
    return [(row[3], row[4]) for row in rows if row[2] == "say"]


class Playback:
    """Simulates WeChat with its retries, and a backend that replies to each message."""

    def __init__(self, bridge: Bridge, corpus: list[tuple[str, str]], seconds: float) -> None:
        self.bridge, self.cluster, self.total = bridge, bridge.cluster, len(corpus)
        speakers = defaultdict(list)
        for speaker, text in corpus:
            speakers[speaker].append(text)
        self.texts = {Follower(bridge): texts for texts in speakers.values()}
        self.conversations: dict[Follower, str] = {}
        self.begun = self.unanswered = 0
        self._killing = asyncio.Lock()
        self._recovery: asyncio.Task[None]
        self._connections, self._seconds, self._started = Connections(), seconds, time.monotonic()

    async def _callback(self, fields: Json) -> None:
        """Posts a callback to all nodes concurrently, and retries until one commits it."""
        query, body = self.bridge.wechat.encrypt(xml(fields))
        target, deadline = f"{self.bridge.path}?{urlencode(query)}", time.monotonic() + DEADLINE_S
        while True:
            posts = (self._connections.post(it, target, body, {}) for it in self.cluster.ports)
            statuses = [response.status for response in await asyncio.gather(*posts)]
            self.unanswered += statuses.count(0)
            assert set(statuses) <= {0, 200}, f"after {statuses} WeChat would not retry"
            if 200 in statuses:
                return
            assert time.monotonic() < deadline, "no node commits a callback"
            await asyncio.sleep(0.1)

    async def _as_backend(self, path: str, request: Json) -> Json:
        headers = {"authorization": f"Bearer {self.cluster.backend_token}"}
        headers["content-type"] = "application/json"
        body, node, deadline = (
            json.dumps(request).encode(),
            self.begun,
            time.monotonic() + DEADLINE_S,
        )
        while True:
            port = self.cluster.ports[(node := node + 1) % 3]
            response = await self._connections.post(port, path, body, headers)
            if 200 <= response.status < 300:
                return response.json()
            assert response.status in (0, 429, 503, 504), response
            assert time.monotonic() < deadline, response
            await asyncio.sleep(0.1)

    async def _converse(self, follower: Follower) -> None:
        shop = self.bridge.shop
        for number, text in enumerate(self.texts[follower]):
            self.begun = index = self.begun + 1
            await wait_until(self._started + self._seconds * index / self.total)
            if index in self._kill_at:
                await self._kill_leader()
            await self._callback(follower.build_callback("text", Content=text))
            if number == 0:
                direct = {"kind": "direct", "owner": shop, "members": [follower.user]}
                made = await self._as_backend("/v1/conversations", direct)
                self.conversations[follower] = made["conversation"]
            path = f"/v1/conversations/{self.conversations[follower]}/messages"
            reply = {"sender": shop, "body": f"{number} {text}"}
            await self._as_backend(path, reply | {"client_id": f"{follower.openid}-{number}"})

    async def _kill_leader(self) -> None:
        """Waits for all three nodes, kills the leader, and restarts it after the election."""

        def recover() -> None:
            self.cluster.leader()
            self.cluster.start()

        async with self._killing:
            await self._recovery
            await asyncio.to_thread(lambda: self.cluster.kill(self.cluster.leader()))
            self._recovery = asyncio.create_task(asyncio.to_thread(recover))

    async def play(self, kills: int) -> None:
        """Replays the corpus, with evenly spaced kills."""
        waiting, at_once = iter(self.texts), min(CONCURRENCY, len(self.texts) // 2)
        self._kill_at = {self.total * number // (kills + 1) for number in range(1, kills + 1)}
        self._recovery = asyncio.create_task(asyncio.sleep(0))

        async def write() -> None:
            for follower in waiting:
                await self._converse(follower)

        try:
            await asyncio.gather(*(write() for _ in range(at_once)))
        finally:
            await self._recovery
            self._connections.close()

    def stored(self, follower: Follower) -> list[object]:
        """A follower's stored messages."""
        conversation, found, after = self.conversations[follower], [], 0
        while page := self.cluster.backend.history(conversation, after=after).items:
            found += page
            after = page[-1].seq
        return [message.body for message in found if message.sender == follower.user]


def replies(follower: Follower) -> tuple[list[str], int]:
    """A follower's received lines, deduplicated, and the number of replies with duplicates."""
    lines: dict[str, None] = {}
    repeated = 0
    for text in list(follower.phone.shown):
        new = str(text).split("\n")
        repeated += any(line in lines for line in new)
        lines |= dict.fromkeys(new)
    return list(lines), repeated


def has_replies(follower: Follower, count: int) -> bool:
    return len(replies(follower)[0]) >= count


def test_each_message_is_stored_once_and_every_reply_arrives_in_order(
    cluster: Cluster, bridge: Bridge, pytestconfig: pytest.Config
) -> None:
    option = pytestconfig.getoption
    playback = Playback(bridge, read_corpus(option("corpus")), option("seconds"))
    first_term, started = cluster.admin.request("GET", "/v1/cluster")["term"], time.monotonic()
    run(playback.play(option("kills")))
    elapsed_s = time.monotonic() - started
    assert playback.unanswered > 0, "no kill met a callback"

    for follower, texts in playback.texts.items():
        assert playback.stored(follower) == texts
        expected = [f"{number} {text}" for number, text in enumerate(texts)]
        until("all replies have arrived", partial(has_replies, follower, len(texts)))
        assert replies(follower)[0] == expected

    elections = cluster.admin.request("GET", "/v1/cluster")["term"] - first_term
    repeated = [replies(follower)[1] for follower in playback.texts]
    assert max(repeated) <= elections, "only a reply that was under way may be sent again"
    assert bridge.wechat.errors == []
    print(
        f"\n{playback.total} messages of {len(playback.texts)} followers in {elapsed_s:.0f} s;"
        f" {option('kills')} leaders killed, {elections} elections;"
        f" each stored once; all replies in order, {sum(repeated)} sent twice"
    )
