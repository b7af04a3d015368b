"""Mutations for the search check. Each hides, replaces or adds text, then searches for it."""

from __future__ import annotations

import time
from random import Random
from urllib.parse import quote

from harness.nodes import until
from harness.wire import Api, Json

from search.compare import Comparer, backend
from search.scan import Row, quoted, random_terms, read_history, scan, texts


class Mutator:
    """Changes random messages and conversations at random nodes.

    Each mutation returns the user whose search results are then checked.
    """

    def __init__(self, comparer: Comparer, rng: Random, readers: list[str]) -> None:
        self._comparer, self._rng, self._readers = comparer, rng, readers
        #: Messages to choose from. Nothing else may write to their conversations.
        self.rows: list[Row] = []
        #: Queries from the text that was changed.
        self.stale_queries: list[list[str]] = []
        self._kinds = [self.edit, self.recall, self.leave, self.clear, self.join, self.expire]
        self._kinds += [self.retain, self.attach, self.edit, self.recall, self.delete]

    @property
    def kinds(self) -> int:
        """How many changes it takes to make one of each kind."""
        return len(self._kinds)

    def change(self, count: int) -> None:
        """Makes changes, taking the kinds in turn."""
        for _ in range(count):
            self._kinds.append(kind := self._kinds.pop(0))
            node = self._rng.choice([node for node in self._comparer.cluster.nodes if node.process])
            before, members = self._choose_conversation(node.api)
            row, terms = self._comparer.terms(before)
            user = self._rng.choice([name for name in members if name in self._readers] or members)
            user = kind(node.api, row, user)
            # A read barrier: the store then has the change, but the index probably does not yet.
            node.api.call("GET", "/v1/conversations?limit=1")
            request = {"text": quoted(terms), "user": user, "local": True, "limit": 100}
            request |= {"from_ms": row.sort_key[0] - 1, "to_ms": row.sort_key[0] + 1}
            stale = backend(node)(request)
            after = read_history(node.api, user, row.conversation)
            visible = [match.message for match in scan(after, terms, request)]
            for hit in stale["hits"]:
                is_visible = hit["conversation"] != row.conversation or hit["message"] in visible
                assert is_visible, f"after {kind.__name__}, {request} shows {hit}"
            if after:
                new = self._new_terms(after, before)
                for query in [terms, *new]:
                    self._comparer.query(
                        after, query, {"user": user, "conversation": row.conversation}
                    )
            self.stale_queries.append(terms)
            self._comparer.counts["changes"] += 1

    def _choose_conversation(self, api: Api) -> tuple[list[Row], list[str]]:
        """The messages and members of a conversation that still has enough of both."""
        while True:
            conversation = self._rng.choice(self.rows).conversation
            rows = read_messages(api, conversation)
            if sum(bool(row.normalized.strip("| ")) for row in rows) > 1:
                found = api.call("GET", f"/v1/conversations/{conversation}")["members"]
                if len(found) > 1:
                    return rows, [member["user"] for member in found]
            self.rows = [row for row in self.rows if row.conversation != conversation]

    def _new_terms(self, after: list[Row], before: list[Row]) -> list[list[str]]:
        """A query from each text that has changed."""
        old = {row.sort_key: row.normalized for row in before}
        new = [row for row in after if old.get(row.sort_key) != row.normalized]
        queries = (
            random_terms(text, "as typed", self._rng) for row in new for text in texts(row.message)
        )
        return [terms for terms in queries if terms]

    def _client_id(self) -> str:
        return f"{self._rng.getrandbits(64):x}"

    def _other_text(self) -> str:
        return texts(self._comparer.terms(self.rows)[0].message)[0] or "other"

    def _send(self, api: Api, row: Row, user: str, **fields: object) -> Json:
        fields = {
            "body": texts(row.message)[0] or "again",
            "client_id": self._client_id(),
            **fields,
        }
        return api.act(user, "send", conversation=row.conversation, **fields)

    def edit(self, api: Api, row: Row, user: str) -> str:
        """Gives a message the text of another."""
        api.call(
            "PATCH", path_of(row), {"body": self._other_text(), "client_id": self._client_id()}
        )
        return user

    def recall(self, api: Api, row: Row, user: str) -> str:
        """Recalls a message."""
        api.call("DELETE", path_of(row))
        return user

    def leave(self, api: Api, row: Row, user: str) -> str:
        """A member leaves."""
        api.act(user, "leave", conversation=row.conversation)
        return user

    def clear(self, api: Api, row: Row, user: str) -> str:
        """A member clears its history up to a message."""
        api.act(user, "arrange", conversation=row.conversation, cleared_to=row.message["seq"])
        return user

    def join(self, api: Api, row: Row, user: str) -> str:
        """A user is added, who may or may not read earlier messages. One of them is repeated."""
        path, newcomer = f"/v1/conversations/{row.conversation}", self._rng.choice(self._readers)
        api.call("PATCH", path, {"terms": {"history": self._rng.choice(["joined", "all"])}})
        api.call("PUT", f"{path}/members/{newcomer}")
        self._send(api, row, user)
        return newcomer

    def expire(self, api: Api, row: Row, user: str) -> str:
        """Resends a message with a short TTL, so that it is indexed and then expires."""
        sent = self._send(api, row, user, ttl_ms=300)
        api.call("POST", "/v1/search", {"text": "probe"})
        time.sleep(max(0.0, (sent["at_ms"] + 310) / 1000 - time.time()))
        return user

    def retain(self, api: Api, row: Row, user: str) -> str:
        """A conversation's retention makes all its messages expire."""
        path = f"/v1/conversations/{row.conversation}/retention"
        api.call("PUT", path, {"retention": {"ttl_ms": 1}})
        until("the messages expire", lambda: not read_messages(api, row.conversation))
        return user

    def attach(self, api: Api, row: Row, user: str) -> str:
        """Resends a message with a non-text content type and a named attachment."""
        name = quote(self._other_text()[:40] + ".pdf", safe="")
        file = api.call("POST", f"/v1/files?user={user}&name={name}", b"content")["file"]
        self._send(api, row, user, content_type="application/json", files=[{"id": file["id"]}])
        return user

    def delete(self, api: Api, row: Row, user: str) -> str:
        """Deletes a conversation."""
        api.call("DELETE", f"/v1/conversations/{row.conversation}")
        return user

    def delete_user(self, user: str, messages: str) -> None:
        """Deletes a user, and searches by its name and by its placeholder."""
        api = next(node.api for node in self._comparer.cluster.nodes if node.process)
        authored = [row for row in self.rows if row.message["sender"] == user]
        authored = [row for row in authored if row.normalized.strip("| ")]
        assert authored, f"{user} has written nothing: load more messages"
        successor = api.call("DELETE", f"/v1/users/{user}?messages={messages}")["successor"]
        until("the user is deleted", lambda: api.call("GET", f"/v1/users/{user}/deletion")["done"])
        for _ in range(3):
            row, terms = self._comparer.terms(authored)
            self.stale_queries.append(terms)
            self._comparer.query([], terms, {"sender": user})
            if rows := read_messages(api, row.conversation):
                self._comparer.query(rows, terms, {"conversation": row.conversation})
                filters = {"conversation": row.conversation, "sender": successor}
                self._comparer.query(rows, terms, filters)
        self._comparer.counts["deleted users"] += 1


def read_messages(api: Api, conversation: str) -> list[Row]:
    """A conversation's messages; none if it was deleted."""
    return read_history(api, None, conversation)


def path_of(row: Row) -> str:
    """A message's HTTP path."""
    return f"/v1/conversations/{row.conversation}/messages/{row.message['seq']}"
