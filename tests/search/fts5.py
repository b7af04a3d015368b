"""The benchmark's baseline: a contentless SQLite FTS5 index, joined to a table of messages.

It gets every advantage: its tokens are prepared beforehand, its row IDs are in the order of the
results, and it is optimized before its size and its queries are measured.
"""

from __future__ import annotations

import functools
import sqlite3
import time
from collections.abc import Iterable
from pathlib import Path

from search.scan import RUN, normalized

#: A message's time, conversation, sequence number, sender and body.
Message = tuple[int, str, int, str, str]

SCHEMA = """
PRAGMA mmap_size = 4000000000;
PRAGMA cache_size = -65536;
CREATE TABLE messages(id INTEGER PRIMARY KEY, at_ms, conversation, seq, sender, body);
CREATE TABLE members(user, conversation, PRIMARY KEY (user, conversation)) WITHOUT ROWID;
CREATE TABLE prepared(id INTEGER PRIMARY KEY, tokens);
CREATE VIRTUAL TABLE search.chat USING fts5(tokens, content='', columnsize=0, tokenize='ascii');
"""


def ordered_tokens(text: str) -> list[str]:
    """A text's words, and the adjacent pairs of each run of unspaced characters."""
    found = []
    for token in normalized(text).split():
        is_run = len(token) > 1 and RUN.match(token)
        found += [token[at : at + 2] for at in range(len(token) - 1)] if is_run else [token]
    return found


@functools.cache
def tokens(text: str) -> str:
    """The tokens that Roost indexes. Single characters come last, so that a run is a phrase."""
    characters = "".join(run for run in RUN.findall(normalized(text)) if len(run) > 1)
    return " ".join([*ordered_tokens(text), *characters])


class Fts5:
    """An FTS5 index in its own database file."""

    def __init__(
        self, folder: Path, messages: list[Message], members: Iterable[tuple[str, str]]
    ) -> None:
        """Takes the messages in ascending order, and each user with each of its conversations."""
        self._database = database = sqlite3.connect(folder / "messages.db")
        database.execute("ATTACH ? AS search", [str(folder / "search.db")])
        database.executescript(SCHEMA)
        with database:
            database.executemany("INSERT INTO messages VALUES (NULL, ?, ?, ?, ?, ?)", messages)
            database.executemany("INSERT INTO members VALUES (?, ?)", members)
            prepared = ([tokens(message[-1])] for message in messages)
            database.executemany("INSERT INTO prepared VALUES (NULL, ?)", prepared)
        started = time.process_time()
        with database:
            database.execute("INSERT INTO chat(rowid, tokens) SELECT id, tokens FROM prepared")
        self.build_cpu_s = time.process_time() - started
        with database:
            database.execute("INSERT INTO chat(chat) VALUES ('optimize')")
        database.execute("VACUUM search")
        self.bytes = (folder / "search.db").stat().st_size

    def close(self) -> None:
        """Closes its files."""
        self._database.close()

    def newest(self, terms: list[str], scope: dict[str, str]) -> list[tuple[str, int]]:
        """The newest 20 hits of a `user`, in a `conversation`, or of all."""
        phrases = (
            f'"{" ".join(ordered_tokens(term))}"' + "*" * term.endswith("*") for term in terms
        )
        if "conversation" in scope:
            condition = "conversation = :conversation"
        elif "user" in scope:
            condition = "conversation IN (SELECT conversation FROM members WHERE user = :user)"
        else:
            condition = "1"
        found = self._database.execute(
            "SELECT conversation, seq, at_ms, sender, body FROM chat(:match)"  # noqa: S608
            f" CROSS JOIN messages ON id = chat.rowid WHERE {condition}"
            " ORDER BY chat.rowid DESC LIMIT 20",
            {"match": " ".join(phrases), **scope},
        )
        return [row[:2] for row in found]
