"""Loads chat text into a cluster: traces in the format of `roost replay`, or generated text."""

from __future__ import annotations

import gzip
import itertools
import time
import zlib
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from random import Random

from harness.nodes import Cluster
from harness.wire import TIMEOUT_S, Device, Json, check_retry

#: A conversation's messages, each with its speaker.
Chat = list[tuple[str, str]]
#: A sender, and the fields of a `send`.
Send = tuple[str, Json]

#: The members of a conversation. Its speakers are mapped onto them, which keeps loading fast.
MEMBERS = 4
#: Conversations whose messages are interleaved.
ACTIVE = 64
#: Sends that a loader has in flight.
BATCH = 1500

ENGLISH = (
    "the to is it you install installed installing error grub boot kernel update don't can't"
    " apt-get sudo server release next week deploy deployment example.com/docs 14.04 x86_64 Wi-Fi"
    " café Café CAFE naïve Straße ＣＡＦＥ ｉＰｈｏｎｅ 👍 👍🏽 🚀 Привет"  # noqa: RUF001
)
CHINESE = (
    "我们 你 的 是 在 北京 南京 京剧 故宫 博物院 门票 多少钱 知道 这部 电影 导演 音乐 明天 天安门"
    " 安静 好吗 ， 。 iPhone手机 2008年 ラーメン 서울에서"  # noqa: RUF001
)


def generated(messages: int, rng: Random) -> list[Chat]:
    """Chats in English, Chinese and both, with accents, full-width letters and emoji."""

    def sentence(words: str, space: str) -> str:
        return space.join(rng.choices(words.split(), k=rng.randint(1, 8)))

    def text() -> str:
        english, chinese = sentence(ENGLISH, " "), sentence(CHINESE, "")
        return rng.choice([english, chinese, chinese + english])

    return [[(str(rng.randrange(9)), text()) for _ in range(25)] for _ in range(messages // 25)]


def read(path: Path, messages: int | None, rng: Random) -> list[Chat]:
    """A trace with one chat for each day; or this many messages, from at least 20 days."""
    days: dict[str, Chat] = defaultdict(list)
    data = path.read_bytes()
    for line in (gzip.decompress(data) if path.suffix == ".gz" else data).splitlines():
        day, _, kind, speaker, text = line.decode().split("\t", 4)
        if kind == "say" and text:
            days[day].append((speaker, text))
    if messages is None:
        return list(days.values())
    chats = (chat[: messages // 20 + 1] for chat in rng.sample(list(days.values()), len(days)))
    return first(chats, messages)


def first(chats: Iterable[Chat], messages: int) -> list[Chat]:
    """The first chats, with at most this many messages in all."""
    taken = []
    for chat in chats:
        if messages <= 0:
            break
        taken.append(chat[:messages])
        messages -= len(chat)
    return taken


def create(cluster: Cluster, chats: list[Chat], users: list[str], rng: Random) -> list[Send]:
    """Creates a group of random users for each chat, and returns the sends that fill them."""
    groups = [(rng.sample(users, MEMBERS), f"{rng.getrandbits(48):x}") for _ in chats]

    def create_batch(part: list[tuple[list[str], str]]) -> list[str]:
        api = cluster.nodes[0].connect()
        requests = (
            {"kind": "group", "members": members, "client_id": key} for members, key in part
        )
        created = [api.call("POST", "/v1/conversations", body)["conversation"] for body in requests]
        api.close()
        return created

    def sends_of(number: int) -> Iterator[Send]:
        members, key = groups[number]
        for line, (speaker, text) in enumerate(chats[number]):
            fields = {"conversation": ids[number], "client_id": f"{key}-{line}", "body": text}
            yield members[zlib.crc32(speaker.encode()) % MEMBERS], fields

    with ThreadPoolExecutor(16) as threads:
        parts = threads.map(create_batch, (groups[at : at + 8] for at in range(0, len(groups), 8)))
        ids = list(itertools.chain.from_iterable(parts))
    waiting = map(sends_of, range(len(chats)))
    active, sends = list(itertools.islice(waiting, ACTIVE)), []
    while active:
        for slot in reversed(range(len(active))):
            if send := next(active[slot], None):
                sends.append(send)
            else:
                active[slot : slot + 1] = itertools.islice(waiting, 1)
    return sends


class Loader:
    """Sends each message exactly once, failing over between nodes."""

    _names = itertools.count()

    def __init__(self, cluster: Cluster, tokens: dict[str, str]) -> None:
        self._ports = itertools.cycle([node.port for node in cluster.nodes])
        self._tokens, self._name = tokens, f"loader-{next(self._names)}"
        self._devices: dict[str, Device] = {}

    def close(self) -> None:
        """Closes its connections."""
        while self._devices:
            self._devices.popitem()[1].close()

    def send(self, sends: list[Send]) -> None:
        """Sends these all at once, and retries until all are acknowledged."""
        deadline = time.monotonic() + TIMEOUT_S
        while sends:
            assert time.monotonic() < deadline, "messages are not acknowledged"
            try:
                sends, wait = self._attempt(sends)
            except OSError:
                self.close()
                wait = 0.05
            time.sleep(wait)

    def _attempt(self, sends: list[Send]) -> tuple[list[Send], float]:
        """Returns the sends to retry, and the seconds to wait before that."""
        by_sender: dict[str, list[Json]] = defaultdict(list)
        for sender, fields in sends:
            by_sender[sender].append(fields)
        for sender, requests in by_sender.items():
            self.device(sender).write("send", requests)
        to_retry, wait = [], 0.0
        for sender, requests in by_sender.items():
            for _ in requests:
                if "error" in (response := self._devices[sender].read()):
                    wait = check_retry("send", response["error"])
                    to_retry.append((sender, requests[response["id"]]))
        return to_retry, wait

    def device(self, user: str) -> Device:
        """A user's connection, to the first node that accepts it."""
        for attempts_left in (2, 1, 0):
            try:
                if user not in self._devices:
                    self._devices[user] = Device(next(self._ports), self._tokens[user], self._name)
            except OSError:
                if not attempts_left:
                    raise
        return self._devices[user]


def tokens_of(cluster: Cluster, users: list[str]) -> dict[str, str]:
    """A token for each user."""
    api = cluster.nodes[0].api
    return {user: api.call("POST", "/v1/tokens", {"user": user})["token"] for user in users}


def load(cluster: Cluster, tokens: dict[str, str], sends: list[Send]) -> float:
    """Sends as fast as the nodes allow. Returns the seconds that took, without connecting."""
    batches = deque(sends[at : at + BATCH] for at in range(0, len(sends), BATCH))
    # The nodes work on one loader's batch while another loader prepares the next.
    loaders = [Loader(cluster, tokens) for _ in range(min(3, len(batches)))]

    def work(loader: Loader) -> None:
        with closing(loader):
            while True:
                try:
                    batch = batches.popleft()
                except IndexError:
                    return
                loader.send(batch)

    senders = {sender for sender, _ in sends}
    with ThreadPoolExecutor() as threads:
        list(threads.map(lambda loader: list(map(loader.device, senders)), loaders))
        started = time.monotonic()
        list(threads.map(work, loaders))
    return time.monotonic() - started
