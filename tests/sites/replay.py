"""Replays a trace at a hub and two sites, while their slow links are cut at random.

Each day is a group, and each speaker is one of 30 people, a third of whom write at each place.
They also edit, recall, react and reply in threads. In the end all places must have the same
messages by ID, and every message that was acknowledged and not recalled.
"""

from __future__ import annotations

import argparse
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from random import Random

import launcher
from harness.nodes import Node
from harness.wire import Api, Json, Refused
from search import corpus

from sites.fleet import Site, new_hub

PLACES = ("hub", "ship", "mine")
PEOPLE = {place: [f"{place}-{number}" for number in range(10)] for place in PLACES}
EVERYBODY = [user for users in PEOPLE.values() for user in users]
#: The place where a message was written, and its sequence there.
MessageId = tuple[str, int]


def id_of(place: str, message: Json) -> MessageId:
    """A message's ID, without the hash that only a restore needs."""
    origin, seq = message.get("origin", {"id": f"{place}.{message['seq']}"})["id"].split(".")[:2]
    return origin, int(seq)


def shown(node: Node, place: str, conversation: str) -> dict[MessageId, object]:
    """What all copies agree on, by ID. The messages of each place must be in their order."""
    messages = list(node.api.history(conversation, None))
    ids = {message["seq"]: id_of(place, message) for message in messages}
    assert len(set(ids.values())) == len(ids), f"{place} has a message twice in {conversation}"
    for origin in PLACES:
        seqs = [seq for written_at, seq in ids.values() if written_at == origin]
        assert seqs == sorted(seqs), f"{place} has reordered the messages of {origin}"
    return {
        ids[message["seq"]]: (
            message["sender"],
            message["body"],
            sorted((one["text"], one["count"]) for one in message.get("reactions", [])),
            ids.get(message["thread"], "a recalled root") if "thread" in message else None,
        )
        for message in messages
    }


class Writer:
    """The people of one place."""

    def __init__(self, api: Api, place: str, rng: Random) -> None:
        self.api, self.place, self.rng = api, place, rng
        #: The text of each of their messages that they have not recalled.
        self.texts: dict[tuple[str, MessageId], str] = {}
        self.changes = 0

    def say(self, conversation: str, user: str, text: str) -> None:
        """Sends one line, and sometimes changes a recent message."""
        recent: list[Json] = []
        if self.rng.random() < 0.2:
            recent = self.api.act(user, "history", conversation=conversation, limit=20)["messages"]
        other = self.rng.choice(recent) if recent else {}
        fields: Json = {"conversation": conversation, "client_id": self._client_id(), "body": text}
        if other and self.rng.random() < 0.4:
            fields["thread"] = other.get("thread", other["seq"])
        # Its root may have been recalled meanwhile, as may a message that is changed.
        with suppress(Refused):
            seq = self.api.act(user, "send", **fields)["seq"]
            self.texts[conversation, (self.place, seq)] = text
            if other:
                self._change(conversation, user, other)

    def _client_id(self) -> str:
        return f"{self.rng.getrandbits(64):x}"

    def _change(self, conversation: str, user: str, message: Json) -> None:
        named: Json = {"conversation": conversation, "seq": message["seq"]}
        key, author = (conversation, id_of(self.place, message)), message["sender"]
        if key not in self.texts or self.rng.random() < 0.3:
            reaction, is_on = self.rng.choice("👍🚀"), self.rng.random() < 0.8
            self.api.act(user, "react", **named, reaction=reaction, on=is_on)
        elif self.rng.random() < 0.6:
            text = f"{message['body']} (edited)"
            self.api.act(author, "edit", **named, client_id=self._client_id(), body=text)
            self.texts[key] = text
        else:
            self.api.act(author, "recall", **named, client_id=self._client_id())
            del self.texts[key]
        self.changes += 1


def cut_at_random(site: Site, rng: Random, stop: threading.Event) -> int:
    """Closes, stalls and silences a link until `stop`. Returns how often."""
    cuts = 0
    while not stop.wait(rng.uniform(3, 25)):
        cuts += 1
        if rng.random() < 0.4:
            site.link.cut()
            continue
        site.link.offline()
        stop.wait(rng.uniform(1, 20))
        rng.choice([site.link.online, site.link.switch_network])()
    return cuts


def replay(binary: Path, chats: list[corpus.Chat], seed: int) -> None:
    """One run."""
    with new_hub(binary) as hub:
        groups = [hub.create_group(EVERYBODY) for _ in chats]
        sites = [hub.new_site(place) for place in PLACES[1:]]
        nodes: dict[str, Node] = dict(zip(PLACES, [hub, *sites], strict=True))
        for site in sites:
            site.join(PEOPLE[site.name])

        def write(place: str) -> Writer:
            with closing(nodes[place].connect()) as api:
                writer = Writer(api, place, Random(f"{seed} {place}"))
                for group, chat in zip(groups, chats, strict=True):
                    for speaker, text in chat:
                        user = EVERYBODY[zlib.crc32(speaker.encode()) % len(EVERYBODY)]
                        if user in PEOPLE[place]:
                            writer.say(group, user, text)
                return writer

        def is_settled() -> bool:
            is_idle = all(site.own()["unsent"] == site.own()["incoming"] == 0 for site in sites)
            time.sleep(1)
            return is_idle and hub.is_settled()

        stop, started = threading.Event(), time.monotonic()
        with ThreadPoolExecutor(5) as threads:
            cutters = [
                threads.submit(cut_at_random, it, Random(f"{seed} {it.name}"), stop) for it in sites
            ]
            try:
                writers = list(threads.map(write, PLACES))
                launcher.until("the links are idle", is_settled, 300 + sum(map(len, chats)) / 10)
            finally:
                stop.set()
        compare(nodes, groups, writers)
        assert [site.own()["skipped"] for site in sites] == [0, 0]
        print(
            f"ok: {sum(len(writer.texts) for writer in writers)} messages and"
            f" {sum(writer.changes for writer in writers)} changes are equal at three places, after"
            f" {sum(cutter.result() for cutter in cutters)} cuts"
            f" and {time.monotonic() - started:.0f} s;"
            f" {sum(site.own()['refused'] for site in sites)} late changes were refused"
        )


def compare(nodes: dict[str, Node], groups: list[str], writers: list[Writer]) -> None:
    """All places show the same, which is what was written."""
    written = {key: text for writer in writers for key, text in writer.texts.items()}
    found = {}
    for group in groups:
        at_hub = shown(nodes["hub"], "hub", group)
        for place in PLACES[1:]:
            copy = shown(nodes[place], place, group)
            differing = [it for it in at_hub.keys() | copy.keys() if at_hub.get(it) != copy.get(it)]
            assert not differing, (
                place,
                [(it, at_hub.get(it), copy.get(it)) for it in differing[:3]],
            )
        for message in nodes["hub"].api.history(group, None):
            found[group, id_of("hub", message)] = message["body"]
    assert found == written, list(found.items() ^ written.items())[:5]
    for node in nodes.values():
        node.assert_consistent()


def main() -> None:
    """Runs the check."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("trace", type=Path, help="in the format of `roost replay`")
    parser.add_argument("--messages", type=int, help="by default all")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    chats = corpus.read(options.trace, options.messages, Random(options.seed))
    replay(options.binary, chats, options.seed)


if __name__ == "__main__":
    main()
