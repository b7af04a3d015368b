"""The source system for examples/import: chat traces loaded into a real MariaDB and Redis."""

from __future__ import annotations

import getpass
import gzip
import itertools
import json
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import datetime, timezone
from pathlib import Path
from typing import NamedTuple

from launcher import execute, until

EXAMPLE = Path(__file__).resolve().parents[2] / "examples/import"
#: Each room's newest messages are queued in Redis. The first of them is in the table too.
QUEUED = 4


class Message(NamedTuple):
    """A message, with the fields stored in the Redis queues."""

    id: int
    sender_id: int
    sent_at_ms: int
    body: str


@dataclass
class Room:
    """One day of a trace."""

    id: int
    messages: list[Message] = field(default_factory=list)
    #: Each member's last read message.
    reads: dict[int, int] = field(default_factory=dict)

    def unread(self, user: int) -> int:
        """How many messages of others a member has not read."""
        return sum(it.id > self.reads[user] and it.sender_id != user for it in self.messages)


def read_traces(paths: Sequence[Path], days: int | None, per_day: int | None) -> list[Room]:
    """The first `per_day` messages of the first `days` of each trace."""
    rooms: list[Room] = []
    users: dict[str, int] = {}
    ids = itertools.count(1)
    for path in paths:
        with gzip.open(path, "rt", encoding="utf-8", newline="\n") as trace:
            rows = (line.removesuffix("\n").split("\t", 4) for line in trace)
            by_day = itertools.groupby((row for row in rows if row[2] == "say"), lambda row: row[0])
            for day, day_rows in itertools.islice(by_day, days):
                # Scramble the IDs, so that ID order and import order differ from activity order.
                room = Room(len(rooms) * 7_919 % 10_007 + 1)
                start = int(datetime.fromisoformat(f"{day}T08:00+00:00").timestamp()) * 1_000
                for n, (*_, name, text) in enumerate(itertools.islice(day_rows, per_day)):
                    user = users.setdefault(name, len(users) + 1)
                    # Three messages share each time.
                    room.messages.append(Message(next(ids), user, start + n // 3 * 1_001, text))
                positions = [0, *(message.id for message in room.messages)]
                members = {message.sender_id for message in room.messages}
                # The first user is in every group.
                for user in sorted(members | {1} if len(members) > 2 else members):
                    room.reads[user] = positions[(user * 31 + room.id) % len(positions)]
                rooms.append(room)
    return rooms


def _time(ms: int) -> str:
    return f"{datetime.fromtimestamp(ms // 1_000, timezone.utc):%F %T}.{ms % 1_000:03}"


def _replace(table: str, rows: Iterable[Sequence[object]]) -> str:
    def literal(value: object) -> str:
        return (
            f"_utf8mb4 x'{value.encode().hex()}'" if isinstance(value, str) else json.dumps(value)
        )

    values = ",".join(f"({','.join(map(literal, row))})" for row in rows)
    return f"REPLACE INTO {table} VALUES {values};\n" if values else ""  # noqa: S608


def _command(*words: object) -> bytes:
    parts = [str(word).encode() for word in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(it), it) for it in parts)


class OldSystem:
    """MariaDB and Redis on Unix sockets in `folder`. Closing `stack` kills them."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        data = ["--no-defaults", f"--datadir={folder}/mysql", f"--user={getpass.getuser()}"]
        installed = execute(folder, "mariadb-install-db", *data, "--skip-test-db")
        assert installed.returncode == 0, installed
        mysql, redis = f"--socket={folder}/mysql.sock", f"{folder}/redis.sock"
        log = stack.enter_context((folder / "old.log").open("w"))
        for command in (
            [shutil.which("mariadbd") or "/usr/sbin/mariadbd", *data, mysql, "--skip-networking"],
            ["redis-server", "--port", "0", "--unixsocket", redis, "--save", ""],
        ):
            server = subprocess.Popen(command, cwd=folder, stdout=log, stderr=log)
            stack.callback(stack.enter_context(server).kill)
        self.mysql, self.redis = ["mariadb", "--no-defaults", mysql], ["redis-cli", "-s", redis]
        create = "CREATE DATABASE chat CHARACTER SET utf8mb4"
        until("MariaDB", lambda: execute(folder, *self.mysql, "-e", create).returncode == 0)
        until("Redis", lambda: "PONG" in execute(folder, *self.redis, "PING").stdout)
        self.mysql.append("chat")
        self.sql((EXAMPLE / "schema.sql").read_text())

    def sql(self, statements: str) -> None:
        """Runs statements in MariaDB."""
        subprocess.run(self.mysql, input=statements.encode(), check=True)

    def fill(self, rooms: Sequence[Room], share: float) -> None:
        """Replaces all data with the first `share` (0 to 1) of each room's messages."""
        tables = ["users", "friends", "rooms", "room_members", "messages"]
        sql, redis = [*(f"TRUNCATE {it};" for it in tables), "BEGIN;"], [_command("FLUSHALL")]
        for room in rooms:
            messages = room.messages[: round(len(room.messages) * share)]
            created, is_direct = _time(room.messages[0].sent_at_ms), len(room.reads) == 2
            members = [
                (room.id, user, "member" if n else "owner", created, None if n % 2 else read)
                for n, (user, read) in enumerate(room.reads.items())
            ]
            stored = [(n, room.id, by, _time(ms), text, None) for n, by, ms, text in messages]
            sql += [
                _replace("users", [(user, f"用户 {user}") for user in room.reads]),
                _replace("friends", [(*room.reads, False)] if is_direct else []),
                _replace("rooms", [(room.id, None if is_direct else created, is_direct, created)]),
                _replace("room_members", members),
                _replace("messages", stored[: 1 - QUEUED]),
            ]
            # Some writers give IDs as text, since JavaScript rounds long numbers.
            id_type = str if room.id % 2 else int
            queue = [
                json.dumps(it._asdict() | {"id": id_type(it.id)}, ensure_ascii=False)
                for it in messages[-QUEUED:]
            ]
            redis += [_command("RPUSH", f"queue:{room.id}", it) for it in reversed(queue)]
            redis += [
                _command("HSET", f"read:{room.id}", *it) for it in [*room.reads.items()][1::2]
            ]
        self.sql("".join(sql) + "COMMIT;")
        subprocess.check_output([*self.redis, "--pipe"], input=b"".join(redis))

    def dump(self, path: Path) -> None:
        """Runs the example's dump.py, writing its output to `path`."""
        clients = ["--mysql", shlex.join(self.mysql), "--redis", shlex.join(self.redis)]
        with path.open("wb") as out:
            subprocess.run([sys.executable, EXAMPLE / "dump.py", *clients], stdout=out, check=True)
