"""Measures a site's link at 64 kbit/s and 600 ms, through nginx; docs/benchmarks.md has the method.

Bytes are those of the TCP payload, so with TLS and HTTP. `many-sites` measures the hub.
"""

from __future__ import annotations

import argparse
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from random import Random
from statistics import median

import launcher
from harness.benchmark import cpu_s, figure, verdict
from harness.nodes import Node, until
from harness.wire import Device
from search import corpus
from sites.fleet import Hub, Site, new_hub

PARTS = ("backlog", "lone", "idle", "group")
CREW = [f"crew-{number}" for number in range(30)]
#: Sends that a device has in flight.
BATCH = 100


def seconds_until(holds: Callable[[], object]) -> float:
    """How long a condition takes to hold."""
    started = time.monotonic()
    launcher.until("the link has done its work", holds, 1_200)
    return time.monotonic() - started


def tail(node: Node, group: str) -> int:
    """The sequence of a conversation's newest message."""
    return int(node.api.call("GET", f"/v1/conversations/{group}?local=true")["tail"])


def send(node: Node, group: str, lines: list[tuple[str, str]]) -> None:
    """Sends in order, each line as one of the crew."""
    rng, speakers = Random(), dict.fromkeys(speaker for speaker, _ in lines)
    users = {speaker: CREW[number % len(CREW)] for number, speaker in enumerate(speakers)}
    for speaker, text in lines:
        client_id = f"{rng.getrandbits(64):x}"
        node.api.act(users[speaker], "send", conversation=group, client_id=client_id, body=text)


def backlog(hub: Hub, site: Site, group: str, lines: list[tuple[str, str]]) -> None:
    """The site writes without its link, and the hub suspends somebody meanwhile."""
    site.link.offline()
    send(site, group, lines)
    hub.run("user", "suspend", "leaver")
    before, end = site.link.update(), tail(hub, group) + len(lines)
    site.link.switch_network()
    path = "/v1/users/leaver/suspension"
    heard_s = seconds_until(lambda: site.api.call("GET", path)["suspended"])
    total_s = heard_s + seconds_until(lambda: tail(hub, group) == end and hub.is_settled())
    after = site.link.update()
    both, down = (after[name] - before[name] for name in ("bytes", "received"))
    each = both / len(lines)
    verdict("A message in a backlog", f"{each:.1f} bytes", "at most 70", met=each <= 70)
    figure("Of those, from the hub", down / len(lines), "bytes")
    limit_s = 240 * len(lines) / 20_000
    verdict(
        f"{len(lines):,} messages", f"{total_s:.0f} s", f"{limit_s:.0f}", met=total_s <= limit_s
    )
    verdict("A suspension behind them", f"{heard_s:.1f} s", "at most 20", met=heard_s <= 20)


def lone(hub: Hub, site: Site, group: str, lines: list[tuple[str, str]]) -> None:
    """One message at a time, in each direction."""
    for name, source, target in ("to", site, hub), ("from", hub, site):
        times, sizes = [], []
        for line in lines[:5]:
            time.sleep(3)
            before, last = site.link.update()["bytes"], tail(target, group)
            send(source, group, [line])
            times.append(seconds_until(lambda: tail(target, group) > last))  # noqa: B023
            time.sleep(3)
            sizes.append(site.link.update()["bytes"] - before)
        value = f"{median(sizes):,} bytes, {median(times):.2f} s"
        is_met = median(sizes) <= 3_000 and median(times) <= 1.5
        verdict(f"A lone message {name} the hub", value, "3 kB, 1.5 s", met=is_met)


def idle(hub: Hub, site: Site, seconds: int) -> None:
    """Nobody writes."""
    time.sleep(10)

    def counts() -> list[int]:
        return [site.link.update()["bytes"], hub.status()["applied"], site.status()["applied"]]

    before = counts()
    time.sleep(seconds)
    size, *entries = (new - old for old, new in zip(before, counts(), strict=True))
    day_mb = size * 86_400 / seconds / 1e6
    verdict("An idle day", f"{day_mb:.2f} MB", "at most 2", met=day_mb <= 2)
    figure(f"Log entries in {seconds} idle seconds, at the hub and the site", str(entries))


def large_group(hub: Hub, site: Site) -> None:
    """The crew is in a group of 5,000, whose other members get queues at the site too."""
    before = site.link.update()["bytes"]
    group = hub.create_group(CREW + [f"ashore-{number}" for number in range(5_000 - len(CREW))])
    arrival_s = seconds_until(lambda: hub.is_settled() and site.own()["incoming"] == 0)
    figure("A group of 5,000 arrives in", arrival_s, "s")
    figure("It takes", (site.link.update()["bytes"] - before) / 1_000, "kB")
    site.link.offline()
    with closing(Device(site.port, site.token(CREW[0]), "bench")) as device:
        started = cpu_s(site)
        for number in range(BATCH):
            device.call("send", {"conversation": group, "client_id": str(number), "body": "hi"})
        figure(
            "A send to it at the site", 1_000 * (cpu_s(site) - started) / BATCH, "ms of CPU time"
        )
    site.link.online()


def main() -> None:
    """Runs the chosen parts."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("trace", type=Path, help="in the format of `roost replay`")
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--messages", type=int, default=20_000, help="of the backlog")
    parser.add_argument("--idle-seconds", type=int, default=200)
    options = parser.parse_args()
    chats = corpus.first(corpus.read(options.trace, None, Random(1)), options.messages)
    lines = [line for chat in chats for line in chat]
    with new_hub(options.binary) as hub:
        group, site = hub.create_group([*CREW, "leaver"]), hub.new_site("ship")
        site.join([*CREW, "leaver"])
        until("the link is idle", hub.is_settled)
        if "backlog" in options.parts:
            backlog(hub, site, group, lines)
        if "lone" in options.parts:
            lone(hub, site, group, lines)
        if "idle" in options.parts:
            idle(hub, site, options.idle_seconds)
        if "group" in options.parts:
            large_group(hub, site)


if __name__ == "__main__":
    main()
