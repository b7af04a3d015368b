"""Generates random test scripts, in which users send messages while faults are injected."""

from __future__ import annotations

import random

from device import Json

USERS = ["ann", "ben", "cleo", "dora"]
FAULTS = ["cut", "offline", "kill", "freeze", "crash"]


def invent(seed: int) -> list[Json]:
    """The steps of one script; the same for the same seed."""
    rng = random.Random(seed)  # noqa: S311 - not used for security
    users = USERS[: rng.randint(2, 4)]
    devices = users + [f"{name}/tablet" for name in users if rng.random() < 0.4]
    steps: list[Json] = [
        {"connect": devices},
        {"group": "lunch", "by": users[0], "members": users[1:]},
        {"write": devices, "to": "lunch"},
        {"write": users[0], "to": users[1]},
        {"write": users[1], "to": users[0], "count": rng.randint(1, 100), "at_once": True},
        {"kill": "follower"},
        {"acknowledged": devices},
    ]
    recovery_steps: dict[str, str] = {}
    for _ in range(rng.randint(4, 12)):
        fault, device = rng.choice(FAULTS), rng.choice(devices)
        if fault in {"kill", "freeze"}:
            steps.append({fault: rng.choice(["leader", "follower"])})
            if fault == "freeze":
                steps[-1]["seconds"] = rng.randint(1, 4)
        elif device in recovery_steps:
            steps.append({recovery_steps.pop(device): device})
        else:
            steps.append({fault: device})
            recovery_steps.update(
                {"offline": {device: "online"}, "crash": {device: "connect"}}.get(fault, {})
            )
    return steps + [{recovery: device} for device, recovery in recovery_steps.items()]
