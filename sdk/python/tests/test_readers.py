"""Who has read a message, for users and backends."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from cluster import Cluster

from roost_im import Backend, Client, NotAMember, NotFound, ReadersPage


def test_readers_are_counted_and_paged(cluster: Cluster, named: Callable[[str], str]) -> None:
    ann, ben, cleo, dan = map(named, ("ann", "ben", "cleo", "dan"))
    with (
        Client(cluster.addresses, token=cluster.token_of(ben)) as client,
        Backend(cluster.addresses, token=cluster.token("shop", "--backend")) as backend,
    ):
        room = client.create_conversation([ann, cleo, dan])
        backend.send("lunch?", sender=ann, conversation=room)
        client.read(room, 1)
        callers: list[Client | Backend] = [client, backend]
        for caller in callers:
            assert caller.readers(room, 1) == ReadersPage(1, 2, [ben], more=False, next=None)
            first = caller.readers(room, 1, unread=True, limit=1)
            assert first == ReadersPage(1, 2, [cleo], more=True, next=cleo)
            assert caller.readers(room, 1, unread=True, after=first.next).users == [dan]
            with pytest.raises(NotFound):
                caller.readers(room, 2)
        with pytest.raises(NotAMember):
            backend.readers(room, 1, user=named("eve"))
