"""Fills a disk with messages, and records their checksums to verify them later."""

from __future__ import annotations

import base64
import os
import uuid
import zlib
from dataclasses import dataclass, field

from harness.wire import Api, Json

#: Nearly the largest body, which fills a disk with the least processor time.
LARGE_BYTES = 60_000


def create_group(api: Api, members: list[str]) -> str:
    """Creates a group, and returns its ID."""
    fields = {"kind": "group", "members": members, "client_id": uuid.uuid4().hex}
    return str(api.call("POST", "/v1/conversations", fields)["conversation"])


def send(api: Api, group: str, sender: str, body: str) -> Json:
    """Stores a message once."""
    fields = {"sender": sender, "body": body, "client_id": uuid.uuid4().hex}
    return api.call("POST", f"/v1/conversations/{group}/messages", fields)


@dataclass
class Ledger:
    """The acknowledged messages of some groups."""

    #: For each group, its messages' sequence, time, length and checksum.
    groups: dict[str, list[list[int]]] = field(default_factory=dict)
    deleted_bytes: int = 0

    def create(self, api: Api) -> str:
        """Adds a group."""
        group = create_group(api, ["ann", "bob"])
        self.groups[group] = []
        return group

    def send_to_all(self, api: Api, size: int = LARGE_BYTES) -> None:
        """Sends each group a text that the engine cannot compress."""
        for group, messages in self.groups.items():
            body = base64.b64encode(os.urandom(size))[:size]
            sent = send(api, group, "ann", body.decode())
            messages.append([sent["seq"], sent["at_ms"], size, zlib.crc32(body)])

    def delete_oldest(self, api: Api) -> None:
        """Deletes the oldest group."""
        group = next(iter(self.groups))
        self.deleted_bytes += sum(size for _, _, size, _ in self.groups.pop(group))
        api.call("DELETE", f"/v1/conversations/{group}")

    def live_bytes(self) -> int:
        """The length of all messages in the remaining groups."""
        return sum(size for messages in self.groups.values() for _, _, size, _ in messages)

    def verify(self, api: Api) -> int:
        """Asserts that a node has exactly these messages, unless evicted. Returns their count."""
        count = 0
        for group, messages in self.groups.items():
            stored = [
                [it["seq"], it["at_ms"], len(it["body"]), zlib.crc32(it["body"].encode())]
                for it in api.history(group, None)
            ]
            eviction_cutoff_ms, stored_seqs = kept_from_ms(api), {it[0] for it in stored}
            expected = [
                it for it in messages if it[1] >= eviction_cutoff_ms or it[0] in stored_seqs
            ]
            assert stored == expected, (
                f"{group} differs: {len(stored)} messages, {len(expected)} expected"
            )
            count += len(stored)
        return count


def kept_from_ms(api: Api) -> int:
    """The eviction cutoff: only messages older than this time may have been evicted."""
    return int(api.call("GET", "/v1/disk").get("kept_from_ms") or 0)
