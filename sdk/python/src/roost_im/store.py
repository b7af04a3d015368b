"""Client state: the queue position and unconfirmed outgoing messages.

`MemoryStore` loses it on exit, and relies on the node's cursor for the device. `SqliteStore`
persists it in a file. Any object with the methods of `Store` also works.
"""

from __future__ import annotations

import asyncio
import json
import secrets
import sqlite3
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from os import PathLike
from typing import ParamSpec, Protocol, TypeVar

from roost_im.values import Json

P = ParamSpec("P")
R = TypeVar("R")


@dataclass(frozen=True, slots=True)
class Position:
    """A device's queue position: the `after`, `mark` and `applied` fields of `connect`."""

    after: int
    mark: str | None
    applied: int


@dataclass(frozen=True, slots=True)
class Outgoing:
    """An unconfirmed message: the fields of its `send`, and when it was first tried.

    `tried_ms` is the cluster's time, None if it never was.
    """

    client_id: str
    fields: Json
    tried_ms: int | None = None


class Store(Protocol):
    """Called by one thread at a time."""

    def owner(self) -> str | None:
        """The user who owns the store; None if it is unclaimed."""

    def claim(self, user: str) -> None:
        """Assigns the store to a user."""

    def device(self) -> str:
        """The persistent device ID."""

    def position(self) -> Position | None:
        """The newest position that was saved."""

    def save(self, position: Position) -> None:
        """Saves a position. If a power failure loses it, items are redelivered."""

    def outbox(self) -> list[Outgoing]:
        """Unconfirmed messages, oldest first."""

    def put(self, message: Outgoing) -> None:
        """Durably stores a message. One with the same `client_id` is replaced in place."""

    def remove(self, client_id: str) -> None:
        """Removes a message that has a response."""

    def close(self) -> None:
        """Closes the store. No calls follow."""


class MemoryStore:
    """An in-memory store, lost when the process exits."""

    def __init__(self) -> None:
        self._owner: str | None = None
        self._position: Position | None = None
        self._outbox: dict[str, Outgoing] = {}

    def owner(self) -> str | None:
        """See `Store`."""
        return self._owner

    def claim(self, user: str) -> None:
        """See `Store`."""
        self._owner = user

    def device(self) -> str:
        """A fixed ID, because a new one for each process would leave stale devices behind."""
        return "python"

    def position(self) -> Position | None:
        """See `Store`."""
        return self._position

    def save(self, position: Position) -> None:
        """See `Store`."""
        self._position = position

    def outbox(self) -> list[Outgoing]:
        """See `Store`."""
        return list(self._outbox.values())

    def put(self, message: Outgoing) -> None:
        """See `Store`."""
        self._outbox[message.client_id] = message

    def remove(self, client_id: str) -> None:
        """See `Store`."""
        self._outbox.pop(client_id, None)

    def close(self) -> None:
        """Keeps the state, so that another client can resume from it."""


SCHEMA = """
CREATE TABLE IF NOT EXISTS facts (name TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS outbox (
    place INTEGER PRIMARY KEY AUTOINCREMENT,
    client_id TEXT NOT NULL UNIQUE,
    fields TEXT NOT NULL,
    tried_ms INTEGER
);
"""


class SqliteStore:
    """A SQLite file for one user on one device."""

    def __init__(self, path: str | PathLike[str]) -> None:
        self._db = sqlite3.connect(path, isolation_level=None, check_same_thread=False, timeout=10)
        self._db.execute("PRAGMA journal_mode = WAL")
        self._db.execute("PRAGMA synchronous = NORMAL")
        self._db.executescript(SCHEMA)

    def _get_value(self, name: str) -> str | None:
        row = self._db.execute("SELECT value FROM facts WHERE name = ?", (name,)).fetchone()
        return None if row is None else str(row[0])

    def _set_value(self, name: str, value: str) -> None:
        self._db.execute("INSERT OR REPLACE INTO facts VALUES (?, ?)", (name, value))

    def owner(self) -> str | None:
        """See `Store`."""
        return self._get_value("user")

    def claim(self, user: str) -> None:
        """See `Store`."""
        self._set_value("user", user)

    def device(self) -> str:
        """See `Store`."""
        device = self._get_value("device")
        if device is None:
            device = f"python-{secrets.token_hex(8)}"
            self._set_value("device", device)
        return device

    def position(self) -> Position | None:
        """See `Store`."""
        saved = self._get_value("position")
        return None if saved is None else Position(*json.loads(saved))

    def save(self, position: Position) -> None:
        """See `Store`."""
        self._set_value("position", json.dumps([position.after, position.mark, position.applied]))

    def outbox(self) -> list[Outgoing]:
        """See `Store`."""
        rows = self._db.execute("SELECT client_id, fields, tried_ms FROM outbox ORDER BY place")
        return [Outgoing(row[0], json.loads(row[1]), row[2]) for row in rows]

    def put(self, message: Outgoing) -> None:
        """See `Store`."""
        row = (message.client_id, json.dumps(message.fields), message.tried_ms)
        # A power failure may lose positions, but must not lose messages.
        self._db.execute("PRAGMA synchronous = FULL")
        self._db.execute(
            "INSERT INTO outbox (client_id, fields, tried_ms) VALUES (?, ?, ?)"
            " ON CONFLICT (client_id) DO UPDATE SET tried_ms = excluded.tried_ms",
            row,
        )
        self._db.execute("PRAGMA synchronous = NORMAL")

    def remove(self, client_id: str) -> None:
        """See `Store`."""
        self._db.execute("DELETE FROM outbox WHERE client_id = ?", (client_id,))

    def close(self) -> None:
        """See `Store`."""
        self._db.close()


class AsyncStore:
    """Adapts a store to asyncio by running its calls in order on one worker thread.

    Only `try_save` may be called outside the event loop.
    """

    def __init__(self, store: Store) -> None:
        self.store = store
        self.in_memory = isinstance(store, MemoryStore)
        self._thread = (
            None if self.in_memory else ThreadPoolExecutor(1, thread_name_prefix="roost-store")
        )
        # An application's own store may depend on the thread that calls it.
        self._takes_any_thread = type(store) in (MemoryStore, SqliteStore)
        self._lock = threading.Lock()
        # The calls that were given to the worker thread, and have not returned.
        self._running = 0

    async def run(self, work: Callable[P, R], *args: P.args, **kwargs: P.kwargs) -> R:
        """Calls one of the store's methods."""
        if self._thread is None:
            return work(*args, **kwargs)

        def call() -> R:
            with self._lock:
                return work(*args, **kwargs)

        self._running += 1
        try:
            return await asyncio.get_running_loop().run_in_executor(self._thread, call)
        finally:
            self._running -= 1

    def try_save(self, position: Position) -> bool:
        """Saves a position in the caller's thread, unless that would overtake an earlier call."""
        if self._running or not self._takes_any_thread:
            return False
        with self._lock:
            self.store.save(position)
        return True

    async def close(self) -> None:
        """Stops the thread after its pending work."""
        await self.run(self.store.close)
        if self._thread is not None:
            self._thread.shutdown(wait=False)
