"""Compares all pages of searches on every node with a scan of `history`, and with SQLite FTS5."""

from __future__ import annotations

import functools
import itertools
import sqlite3
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import closing
from random import Random

from harness.nodes import Cluster, Node
from harness.wire import TIMEOUT_S, Device, Json

from search.scan import (
    KINDS,
    RUN,
    Row,
    check_highlights,
    quoted,
    random_terms,
    read_history,
    scan,
    texts,
    unquoted,
)

#: Fetches one page of search results.
FetchPage = Callable[[Json], Json]
#: A query with more matches is usually narrowed to a range of time.
MAX_MATCHES = 300


def backend(node: Node) -> FetchPage:
    """Searches at a node by HTTP."""
    return functools.partial(node.api.call, "POST", "/v1/search")


class Comparer:
    """Draws queries from messages, and fails at the first wrong result."""

    def __init__(self, cluster: Cluster, tokens: dict[str, str], rng: Random) -> None:
        self.cluster, self._tokens, self._rng = cluster, tokens, rng
        self.counts: Counter[str] = Counter()

    def read_all_pages(
        self, fetchers: Sequence[FetchPage], request: Json, expected: list[Row]
    ) -> tuple[list[Json], bool]:
        """Pages through a search, using `fetchers` in turn. Returns the hits and completeness.

        Even incomplete results must be expected, ordered, and equal to those in `history`.
        """
        hits: list[Json] = []
        is_complete, after = True, None
        for fetch in itertools.cycle(fetchers):
            page = fetch({**request, "after": after})
            self.counts["pages" if page["complete"] else "incomplete pages"] += 1
            assert len(page["hits"]) <= request.get("limit", 20), request
            hits += page["hits"]
            is_complete &= page["complete"]
            if not page["more"]:
                break
            assert page["next"] != after, f"{request}: the cursor does not move"
            after = page["next"]
        rows = iter(expected)
        for hit in hits:
            actual = (hit["conversation"], hit["message"])
            if not any(actual == (row.conversation, row.message) for row in rows):
                raise AssertionError(f"{request}: not in the scan, or out of order: {hit}")
        self.counts["hits"] += len(hits)
        return hits, is_complete

    def expect_hits(
        self,
        fetchers: Sequence[FetchPage],
        request: Json,
        expected: list[Row],
        allowed: list[Row] | None = None,
    ) -> list[Json]:
        """Retries until complete. Requires the expected rows, and allows others from `allowed`."""
        deadline = time.monotonic() + TIMEOUT_S
        while not (result := self.read_all_pages(fetchers, request, allowed or expected))[1]:
            assert time.monotonic() < deadline, f"{request} stays incomplete"
            time.sleep(0.1)
        found = {(hit["conversation"], hit["message"]["seq"]) for hit in result[0]}
        missing = [row for row in expected if (row.conversation, row.message["seq"]) not in found]
        assert not missing, f"{request}: {len(missing)} of {len(expected)} missing: {missing[0]}"
        return result[0]

    def query(self, rows: list[Row], terms: list[str], request: Json) -> list[Row]:
        """Compares a query at each running node, and with its cursor passed from node to node."""
        expected = scan(rows, terms, request)
        limit = min(100, len(expected) // self._rng.randint(1, 4) + self._rng.randint(0, 1) or 1)
        request = {**request, "text": quoted(terms), "limit": limit}
        fetchers = [backend(node) for node in self.cluster.nodes if node.process]
        results = [self.expect_hits([fetch], request, expected) for fetch in fetchers]
        if len(expected) > limit:
            results.append(
                self.expect_hits(self._rng.sample(fetchers, len(fetchers)), request, expected)
            )
        assert all(result == results[0] for result in results), f"{request}: the nodes differ"
        for hit in results[0][:20]:
            check_highlights(hit, terms)
        # Without quotes it finds at least as much, and nothing that is hidden.
        unquoted_request = {**request, "text": unquoted(terms), "limit": 100}
        self.expect_hits(fetchers, unquoted_request, expected, scan(rows, [], request))
        self.counts["queries"] += 1
        return expected

    def query_as_device(self, rows: list[Row], terms: list[str], user: str) -> None:
        """Checks a query's results over the client protocol."""
        node = self._rng.choice(self.cluster.nodes)
        expected = scan(rows, terms, {})
        since = expected[:MAX_MATCHES][-1].message["at_ms"] if expected else 0
        applied = backend(node)({"text": "probe"})["applied"]
        request = {"text": quoted(terms), "from_ms": since, "limit": 100, "applied": applied}
        with closing(Device(node.port, self._tokens[user], "searcher")) as device:
            fetch = functools.partial(device.call, "search")
            self.expect_hits([fetch], request, scan(expected, terms, request))

    def terms(self, rows: list[Row]) -> tuple[Row, list[str]]:
        """A random message, and a query of a random kind from it."""
        for _ in range(100):
            kind = self._rng.choice([*KINDS, "as typed", "as typed"])
            for row in self._rng.choices(rows, k=50):
                if terms := random_terms(self._rng.choice(texts(row.message)), kind, self._rng):
                    return row, terms
        raise AssertionError("the messages have no text")

    def random_filters(self, rows: list[Row], row: Row, terms: list[str]) -> Json:
        """Random filters that a row passes."""
        filters = {"conversation": row.conversation, "sender": row.message["sender"]}
        filters = {name: value for name, value in filters.items() if self._rng.random() < 0.2}
        matches = scan(rows, terms, filters)
        if len(matches) > MAX_MATCHES or (matches and self._rng.random() < 0.2):
            part = matches[self._rng.randrange(len(matches)) :][: self._rng.randint(1, MAX_MATCHES)]
            filters |= {"from_ms": part[-1].message["at_ms"], "to_ms": part[0].message["at_ms"]}
        return filters

    def views(self, users: list[str], queries: int, stale_queries: list[list[str]]) -> list[Row]:
        """Compares queries of everything, and as these users. Returns all history.

        `stale_queries` are queries from text that was changed or removed.
        """
        everything = read_history(self._rng.choice(self.cluster.nodes).api, None)
        views = {
            user: read_history(self._rng.choice(self.cluster.nodes).api, user) for user in users
        }
        for number in range(queries):
            user = users[number // 2 % len(users)] if number % 2 else None
            rows = views[user] if user else everything
            # Some come from conversations that the user cannot read.
            row, terms = self.terms(rows if rows and number % 8 != 7 else everything)
            terms = stale_queries.pop() if stale_queries and number % 3 == 2 else terms
            filters = self.random_filters(rows, row, terms)
            if user and not any(other.conversation == row.conversation for other in rows):
                filters.pop("conversation", None)
            found = self.query(rows, terms, {"user": user, **filters} if user else filters)
            if len(terms) == 1 and RUN.fullmatch(terms[0]):
                # Whatever the rules for tokens, a run of characters is found wherever it occurs.
                substring_matches = [other for other in rows if terms[0] in other.message["body"]]
                substring_matches = [
                    other for other in substring_matches if texts(other.message)[0]
                ]
                sort_keys = {other.sort_key for other in found}
                assert all(
                    other.sort_key in sort_keys for other in scan(substring_matches, [], filters)
                ), terms
            if user and number % 10 == 1:
                self.query_as_device(rows, terms, user)
        return everything

    def with_fts5(self, rows: list[Row], queries: int) -> None:
        """Compares queries with what FTS5's own tokenizer finds, among ASCII messages."""
        english = [row for row in rows if texts(row.message)[0].isascii()]
        english = [row for row in english if not row.message.get("files")]
        # FTS5 reads C# as C.
        english = [row for row in english if not set("#+") & set(row.normalized)]
        sort_keys = {row.sort_key for row in english}
        with closing(sqlite3.connect(":memory:")) as database:
            database.execute("CREATE VIRTUAL TABLE chat USING fts5(body, content='')")
            bodies = enumerate(texts(row.message)[0] for row in english)
            database.executemany("INSERT INTO chat(rowid, body) VALUES (?, ?)", bodies)
            for _ in range(queries):
                row, terms = self.terms(english)
                filters = self.random_filters(rows, row, terms)
                found = self.query(rows, terms, filters)
                match = " ".join(f'"{term}"' + "*" * term.endswith("*") for term in terms)
                ids = database.execute("SELECT rowid FROM chat(?) ORDER BY rowid", [match])
                expected = scan([english[number] for (number,) in ids], [], filters)
                assert [row for row in found if row.sort_key in sort_keys] == expected, terms
                self.counts["with FTS5"] += 1
