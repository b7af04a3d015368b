#!/usr/bin/env python3
"""Prints a MySQL message store and its Redis queues as lines for `roost import`."""

from __future__ import annotations

import argparse
import json
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]


def from_redis(client: list[str], prefix: str, command: str) -> dict[str, Any]:
    """The reply to a command for each key `prefix:ROOM`, by room."""
    keys = subprocess.check_output([*client, "--scan", "--pattern", f"{prefix}:*"]).split()
    rooms = sorted({key.decode().partition(":")[2] for key in keys})
    commands = "".join(command.format(f"{prefix}:{room}") + "\n" for room in rooms)
    replies = subprocess.check_output([*client, "--json"], input=commands.encode())
    return dict(zip(rooms, map(json.loads, replies.splitlines()), strict=True))


def from_mysql(client: list[str]) -> Iterator[Json]:
    """Runs dump.sql, and yields its output rows as import records."""
    # Without --raw, the client would double the backslashes in the JSON.
    command = [*client, "--batch", "--raw", "--quick", "--skip-column-names"]
    with (
        Path(__file__).with_name("dump.sql").open() as queries,
        subprocess.Popen(command, stdin=queries, stdout=subprocess.PIPE) as mysql,
    ):
        yield from map(json.loads, mysql.stdout or ())
    if mysql.returncode:
        sys.exit("the MySQL client failed, so the output is incomplete")


def lines(mysql: list[str], redis: list[str]) -> Iterator[Json]:
    """Everything in both stores, with each message once."""
    # Redis comes first: a message that leaves its queue meanwhile is in the table by then.
    reads = from_redis(redis, "read", "HGETALL {}")
    # IDs are compared as text, as the import does, and need only be unique in their room.
    queued = {
        (room, str(message["id"])): {
            "conversation": room,
            "id": message["id"],
            "sender": message["sender_id"],
            "at_ms": message["sent_at_ms"],
            "body": message["body"],
            "reply_to": message.get("reply_to_id"),
        }
        for room, queue in from_redis(redis, "queue", "LRANGE {} 0 -1").items()
        for message in map(json.loads, queue)
    }
    for line in from_mysql(mysql):
        if message := line.get("message"):
            queued.pop((str(message["conversation"]), str(message["id"])), None)
        elif member := line.get("member"):
            newer = reads.get(str(member["conversation"]), {}).get(str(member["user"]), 0)
            member["read"] = max(member["read"], int(newer))
        yield line
    yield from ({"message": message} for message in queued.values())


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mysql", default="mysql chat", help="the client, with its arguments")
    parser.add_argument("--redis", default="redis-cli", help="the client, with its arguments")
    options = parser.parse_args()
    for line in lines(shlex.split(options.mysql), shlex.split(options.redis)):
        sys.stdout.buffer.write(json.dumps(line, ensure_ascii=False).encode() + b"\n")


if __name__ == "__main__":
    main()
