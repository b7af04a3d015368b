"""Generates random test scripts, in which users send messages while faults are injected."""

from __future__ import annotations

import random

from device import Json

PEOPLE = ["ann", "ben", "cleo", "dora"]
TROUBLE = ["cut", "offline", "kill", "freeze", "crash"]


def invent(seed: int) -> list[Json]:
    """The steps of one script; the same for the same seed."""
    dice = random.Random(seed)  # noqa: S311 - guards nothing
    people = PEOPLE[: dice.randint(2, 4)]
    devices = people + [f"{name}/tablet" for name in people if dice.random() < 0.4]
    steps: list[Json] = [
        {"connect": devices},
        {"group": "lunch", "by": people[0], "members": people[1:]},
        {"write": devices, "to": "lunch"},
        {"write": people[0], "to": people[1]},
        {"write": people[1], "to": people[0], "count": dice.randint(1, 100), "at_once": True},
        # Each device acknowledges something before it may crash.
        {"kill": "follower"},
    ]
    away: dict[str, str] = {}
    for _ in range(dice.randint(4, 12)):
        what, one = dice.choice(TROUBLE), dice.choice(devices)
        if what in {"kill", "freeze"}:
            steps.append({what: dice.choice(["leader", "follower"])})
            if what == "freeze":
                steps[-1]["seconds"] = dice.randint(1, 4)
        elif one in away:
            steps.append({away.pop(one): one})
        else:
            steps.append({what: one})
            away.update({"offline": {one: "online"}, "crash": {one: "connect"}}.get(what, {}))
    return steps + [{back: one} for one, back in away.items()]
