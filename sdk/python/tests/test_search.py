"""Searching as a user and as a backend: highlights, filters, pages and refusals."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator

import pytest
from cluster import Cluster, until
from fake_node import FakeNode, Json

from roost_im import (
    AsyncBackend,
    AsyncClient,
    Backend,
    BadRequest,
    Busy,
    Client,
    NotFound,
    SearchPage,
    TooLarge,
)

Named = Callable[[str], str]


@pytest.fixture
def ann(cluster: Cluster, named: Named) -> Iterator[Client]:
    def is_built(address: str) -> bool:
        with Backend(address, token=token) as node:
            return bool(node.request("GET", "/v1/search/status")["state"] == "ready")

    token = cluster.token("ops", "--admin")
    until("all indexes are built", lambda: all(map(is_built, cluster.addresses)))
    with Client(cluster.addresses, token=cluster.token_of(named("ann"))) as client:
        yield client


def texts(page: SearchPage) -> list[str]:
    assert page.complete
    return [hit.message.text for hit in page.items]


def test_highlights_are_indices_into_the_strings(ann: Client) -> None:
    body = "👩‍👩‍👧 𠮷野家 ＣＡＦＥ\u0301 在北京 👍🏽 café"  # noqa: RUF001
    files = [ann.upload(b"", name=name) for name in ("other.txt", "🗺 去北京 plan.pdf")]
    sent = ann.send(body, to=ann.user(), files=files)

    (hit,) = ann.search("cafe 北京 👍 pla*").items
    assert hit.message == ann.message(sent.conversation, sent.seq)
    marked = [body[start:end] for start, end in hit.ranges]
    assert marked == ["ＣＡＦＥ\u0301", "北京", "👍🏽", "café"]  # noqa: RUF001
    assert hit.file_ranges == ((), ((3, 5), (6, 10)))

    ann.send(b"\xff", to=ann.user(), files=hit.message.files[:1])
    binary = ann.search("other").items[0]
    assert (binary.message.body, binary.ranges, binary.file_ranges) == (b"\xff", (), (((0, 5),),))


def test_filters_and_pages(cluster: Cluster, named: Named, ann: Client) -> None:
    ben = named("ben")
    room = ann.create_conversation([ben])
    cluster.backend.send("tea 0", sender=ben, conversation=room)
    sent = [ann.send(f"tea {number}", conversation=room) for number in range(1, 5)]
    ann.send("tea alone", to=ann.user())

    assert len(texts(ann.search("tea"))) == 6
    assert texts(ann.search("tea", sender=ben)) == ["tea 0"]
    at_ms = sent[1].at_ms
    within = ann.search("tea", from_ms=at_ms, to_ms=at_ms)
    assert {hit.message.at_ms for hit in within.items} == {at_ms}

    found: list[str] = []
    after, more = None, True
    while more:
        page = ann.search("tea", conversation=room, after=after, limit=2)
        assert len(page.items) <= 2
        found += texts(page)
        after, more = page.next, page.more
    assert (found, after) == (["tea 4", "tea 3", "tea 2", "tea 1", "tea 0"], None)


def test_a_backend_searches_everything_or_as_a_user(
    cluster: Cluster, named: Named, ann: Client
) -> None:
    backend, ben = cluster.backend, named("ben")
    hidden = backend.send("退款 refund7 hidden", sender=ben, to=ben).conversation
    shared = backend.send("退款 refund7 shared", sender=ben, to=ann.user())

    assert len(texts(backend.search("refund7"))) == 2
    assert len(texts(backend.search("refund7", everything=True))) == 2
    mistakes: list[Json] = [
        {"user": None},
        {"everything": False},
        {"user": ""},
    ]
    for options in mistakes:
        with pytest.raises(TypeError):
            backend.search("refund7", **options)
    # A user's search waits only for its own writes.
    until("Ann's node has indexed it", lambda: bool(ann.search("refund7").items))
    assert backend.search("refund7", user=ann.user()) == ann.search("refund7")
    assert texts(ann.search("refund7")) == ["退款 refund7 shared"]
    assert texts(backend.search("refund7", conversation=hidden)) == ["退款 refund7 hidden"]
    assert texts(backend.search("refund7", sender=ann.user())) == []
    assert texts(backend.search("refund7", from_ms=shared.at_ms + 1)) == []
    assert texts(backend.search("refund7", to_ms=1)) == []
    assert len(backend.act(ann.user(), "search", text="refund7")["hits"]) == 1

    async def second_page() -> SearchPage:
        token = cluster.token("shop", "--backend")
        async with AsyncBackend(cluster.addresses[::-1], token=token) as other:
            return await other.search("refund7", after=backend.search("refund7", limit=1).next)

    assert asyncio.run(second_page()).items == backend.search("refund7").items[1:]
    with pytest.raises(NotFound):
        ann.search("refund7", conversation=hidden)
    with pytest.raises(BadRequest):
        backend.search("?!")
    with pytest.raises(TooLarge):
        ann.search("字" * 100)


def test_an_empty_page_may_have_more_and_be_incomplete() -> None:
    def script(operation: str, _: Json) -> Json | None:
        page = {"hits": [], "more": True, "next": "5.1.g", "complete": False}
        return page if operation == "search" else None

    async def run() -> SearchPage:
        async with FakeNode(script) as node, AsyncClient(node.address, token="t") as client:
            return await client.search("tea")

    assert asyncio.run(run()) == SearchPage([], more=True, next="5.1.g", complete=False)


def test_a_search_past_the_rate_limit_is_refused_and_not_repeated() -> None:
    def script(operation: str, _: Json) -> Json | None:
        refusal = {"code": "rate_limited", "retry": True, "retry_after_ms": 60_000}
        return refusal if operation == "search" else None

    async def run() -> None:
        async with FakeNode(script) as node, AsyncClient(node.address, token="t") as client:
            with pytest.raises(Busy) as refused:
                await asyncio.wait_for(client.search("tea"), 20)
            assert refused.value.retry_after == 60

    asyncio.run(run())
