"""Writes synthetic stand-ins for the chat traces and the Slack export, under the same file names.

CI uses them where the real ones are absent. They are large enough for the default stages only.
"""

import argparse
import datetime
import gzip
import json
import random
import zipfile
from collections.abc import Iterator
from pathlib import Path

ENGLISH = "install kernel package driver network update screen error folder thanks please sound"
CHINESE = "电影 音乐 旅行 北京 门票 导演 喜欢 知道 时间 地址 歌手 不错"
Event = tuple[str, str, str]


def channel_day(rng: random.Random) -> Iterator[Event]:
    """A day in a public channel, in which a few users write most of the messages."""
    for _ in range(300):
        user = f"u{1 + int(rng.expovariate(1 / 25)):05}"
        (kind,) = rng.choices(["say", "join", "part"], [23, 1, 1])
        words = [*rng.choices(ENGLISH.split(), k=rng.randint(1, 15)), str(rng.randrange(1000))]
        yield kind, user, " ".join(words) if kind == "say" else ""


def dialogue(rng: random.Random, number: int) -> Iterator[Event]:
    """Two users who take turns in Chinese."""
    for turn in range(22):
        text = "".join(rng.choices(CHINESE.split(), k=rng.randint(2, 15)))
        yield "say", f"k{2 * number + 1 + turn % 2:05}", text + "。"


def write_trace(path: Path, year: int, days: list[Iterator[Event]]) -> None:
    """Writes one event a minute, in the format of `roost replay`."""
    with gzip.open(path, "wt", encoding="utf-8") as file:
        for number, events in enumerate(days):
            day = datetime.date(year, 1, 1) + datetime.timedelta(number)
            for minute, event in enumerate(events):
                print(day, f"{12 + minute // 60}:{minute % 60:02}", *event, sep="\t", file=file)


def write_slack(path: Path, rng: random.Random) -> None:
    """Writes an export with one channel."""
    start, users = 1_467_331_200, [f"U{number}" for number in range(5)]
    channel = {"id": "C1", "name": "general", "created": start, "creator": "U0", "members": users}
    messages = [
        {"type": "message", "user": rng.choice(users), "text": word, "ts": f"{start + n}.000001"}
        for n, word in enumerate(rng.choices(ENGLISH.split(), k=200))
    ]
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("users.json", json.dumps([{"id": it, "name": it} for it in users]))
        archive.writestr("channels.json", json.dumps([channel]))
        archive.writestr("general/2016-07-01.json", json.dumps(messages))


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="to create")
    folder, rng = parser.parse_args().folder, random.Random(1)  # noqa: S311
    folder.mkdir(parents=True)
    (folder / "slack").mkdir()
    write_trace(folder / "ubuntu-irc.tsv.gz", 2010, [channel_day(rng) for _ in range(40)])
    write_trace(folder / "kdconv.tsv.gz", 2020, [dialogue(rng, n) for n in range(500)])
    write_slack(folder / "slack/houstondatavis.zip", rng)


if __name__ == "__main__":
    main()
