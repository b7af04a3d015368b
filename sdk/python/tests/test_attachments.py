"""Files in messages and pictures: who sees them, and for how long."""

from __future__ import annotations

import asyncio
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import aclosing, suppress
from pathlib import Path
from urllib.error import HTTPError

import pytest
from cluster import HOST, Cluster, free_port, until

from roost_im import (
    AsyncBackend,
    Attachment,
    BadRequest,
    Bot,
    Client,
    EditItem,
    FileRef,
    Forbidden,
    Message,
    MessageItem,
    NotFound,
    Profile,
    Reply,
)

Named = Callable[[str], str]


def connected(cluster: Cluster, user: str) -> Iterator[Client]:
    with Client(cluster.addresses, token=cluster.token_of(user)) as client:
        yield client


@pytest.fixture
def ann(cluster: Cluster, named: Named) -> Iterator[Client]:
    yield from connected(cluster, named("ann"))


@pytest.fixture
def ben(cluster: Cluster, named: Named) -> Iterator[Client]:
    yield from connected(cluster, named("ben"))


@pytest.fixture
def cleo(cluster: Cluster, named: Named) -> Iterator[Client]:
    yield from connected(cluster, named("cleo"))


def received(client: Client) -> Message:
    """The next message of another user."""
    while True:
        item = client.next(30)
        if isinstance(item, MessageItem) and item.message.sender != client.user():
            return item.message


def content(client: Client, file: Attachment | FileRef | None) -> bytes | None:
    """None for a file that is not visible."""
    assert file is not None
    try:
        return b"".join(client.stream(file))
    except NotFound:
        return None


def test_items_history_and_events_have_the_files(
    cluster: Cluster, ann: Client, ben: Client
) -> None:
    feed = cluster.backend.events().next
    small = ann.upload(b"small", name="small.png")
    film = ann.upload(b"film", name="a.mp4", width=64, height=48, duration_ms=1500, thumbnail=small)
    assert film == Attachment(film.id, "a.mp4", "video/mp4", 4, 64, 48, 1500, thumbnail=True)
    files = (film, ann.upload(b"notes", content_type="text/markdown"))
    sent = ann.send("look", to=ben.user(), files=files)

    message = received(ben)
    assert (message.text, message.files) == ("look", files)
    assert [content(ben, file) for file in message.files] == [b"film", b"notes"]
    assert list(ben.stream(message.files[0], thumbnail=True)) == [b"small"]
    assert ben.history(sent.conversation).items == [message]
    events = cluster.backend.events(feed, conversation=sent.conversation, wait_s=5).events
    assert [event.message.files for event in events if event.message] == [files]

    ann.edit(sent.conversation, sent.seq, "look again")
    edit = next(item for item in ben if isinstance(item, EditItem))
    assert edit.message.files == files
    with pytest.raises(Forbidden):
        ann.delete_upload(film)
    with pytest.raises(TypeError, match="`body` or `files`"):
        ann.send(to=ben.user())


def test_a_posted_message_keeps_its_files_in_the_store(
    cluster: Cluster, named: Named, ben: Client, tmp_path: Path
) -> None:
    token, store = cluster.token_of(named("ann")), tmp_path / "ann.db"
    file = cluster.backend.upload(b"later", user=named("ann"))
    with Client(f"{HOST}:{free_port()}", token=token, store=store) as offline:
        offline.post(to=ben.user(), files=[file])
    with Client(cluster.addresses, token=token, store=store):
        assert received(ben).files == (file,)


def test_a_file_is_invisible_outside_its_message(ann: Client, ben: Client, cleo: Client) -> None:
    file = ann.upload(b"secret")
    assert (content(ann, file), content(ben, file)) == (b"secret", None)
    ann.send(to=ben.user(), files=[file])
    (seen,) = received(ben).files
    assert (content(cleo, seen), cleo.file_urls([seen])) == (None, [None])
    for attempt in (file, seen):
        with pytest.raises(NotFound):
            cleo.send(to=ann.user(), files=[attempt])


def test_a_recall_ends_access_but_not_that_to_a_forwarded_copy(
    ann: Client, ben: Client, cleo: Client
) -> None:
    sent = ann.send(to=ben.user(), files=[ann.upload(b"plan")])
    (original,) = received(ben).files
    ben.send("from Ann", to=cleo.user(), files=[original])
    (copy,) = received(cleo).files
    assert copy == original
    ann.recall(sent.conversation, sent.seq)
    assert (content(ben, original), content(cleo, copy)) == (None, b"plan")
    with pytest.raises(NotFound):
        ben.send(to=cleo.user(), files=[original])


def test_a_file_outlasts_its_delivered_message(cluster: Cluster, ann: Client, ben: Client) -> None:
    room = ann.create_conversation([ben.user()])
    ann.set_retention(room, "until_delivered")
    ann.send(conversation=room, files=[ann.upload(b"voice")])
    (file,) = received(ben).files

    def is_deleted() -> bool:
        for client in (ann, ben):
            with suppress(TimeoutError):
                client.next(0.1)
        return not cluster.backend.history(room).items

    until("the message is deleted", is_deleted)
    assert content(ben, file) == b"voice"


def test_a_former_member_loses_access_to_files_and_urls(ann: Client, ben: Client) -> None:
    room = ann.create_conversation([ben.user()])
    ann.send(conversation=room, files=[ann.upload(b"minutes")])
    (file,) = received(ben).files
    *urls, unknown = ben.file_urls([*[file] * 150, FileRef("0" * 32)])
    assert (len(urls), unknown) == (150, None)
    signed = urls[-1]
    assert signed is not None
    assert (signed.url.endswith(signed.path), signed.valid_ms) == (True, 600_000)
    with urllib.request.urlopen(signed.url) as response:
        assert response.read() == b"minutes"

    ben.leave(room)
    assert (content(ben, file), content(ann, file)) == (None, b"minutes")
    with pytest.raises(HTTPError, match="404") as refused:
        urllib.request.urlopen(signed.url)
    refused.value.close()


def test_pictures_are_files(cluster: Cluster, ann: Client, ben: Client, cleo: Client) -> None:
    face = ann.upload(b"face")
    ann.set_profile(picture=face)
    ben.set_profile(picture="https://example.org/ben.png")
    cluster.wait_ready()
    profiles = cleo.profiles([ann.user(), ben.user()])
    assert profiles[ann.user()] == Profile(picture=face.as_picture)
    assert content(cleo, profiles[ann.user()].picture_file) == b"face"
    assert profiles[ben.user()].picture_file is None

    room = ann.create_conversation([ben.user()])
    ann.change_conversation(room, picture=ann.upload(b"logo"))
    cluster.wait_ready()
    logo = ben.conversation(room).picture_file
    assert (content(ben, logo), content(cleo, logo)) == (b"logo", None)
    backend = cluster.backend
    backend.change_conversation(room, picture=backend.upload(b"new", user=ann.user()))
    assert content(ben, backend.conversation(room).picture_file) == b"new"


def test_a_backend_uploads_sends_and_reads_for_users(
    cluster: Cluster, named: Named, tmp_path: Path
) -> None:
    shop, ann, ben = named("shop"), named("ann"), named("ben")

    async def run() -> None:
        async with AsyncBackend(cluster.addresses, token=cluster.token("a", "--backend")) as calls:
            with pytest.raises(BadRequest, match="user"):
                await calls.upload(b"whose?")
            bill = await calls.upload(b"bill" * 50_000, name="bill.pdf", user=shop)
            sent = await calls.send(sender=shop, to=ann, files=[bill])
            (seen,) = (await calls.history(sent.conversation)).items[0].files
            assert seen == bill
            assert await calls.download(bill, tmp_path / "bill") == bill.size
            with pytest.raises(NotFound):
                await calls.download(seen, tmp_path / "not", user=ben)
            assert await calls.file_urls([seen], user=ben) == [None]

            sent = await calls.send("yours", sender=ann, to=ben, files=[seen])
            copy = FileRef(bill.id, sent.conversation, sent.seq)
            async with aclosing(calls.stream(copy, user=ben)) as pieces:
                assert (await anext(pieces)).startswith(b"billbill")

    asyncio.run(run())
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [b"bill" * 50_000]


def test_a_bot_reads_uploads_and_forwards_files(
    cluster: Cluster, named: Named, ann: Client
) -> None:
    bot = Bot(cluster.addresses, token=cluster.token_of(named("bot")))

    @bot.on_message
    def shout(message: Message) -> Reply:
        return Reply("louder", [bot.upload(b"".join(bot.stream(message.files[0])).upper())])

    @bot.on_message
    def mistaken(_: Message) -> Reply:
        return Reply(files=["a path"])  # type: ignore[list-item]

    @bot.on_message
    async def mirror(message: Message) -> list[str | Reply]:
        with pytest.raises(RuntimeError, match="event loop"):
            bot.upload(b"blocks")
        return [Reply(files=[*message.files, await bot.client.upload(b"more")]), "done"]

    def ask() -> list[tuple[str, list[bytes | None]]]:
        ann.send(to=named("bot"), files=[ann.upload(b"quiet")])
        answers = [received(ann) for _ in range(3)]
        return [(one.text, [content(ann, file) for file in one.files]) for one in answers]

    async def run() -> None:
        task = asyncio.create_task(bot.serve())
        try:
            answers = await asyncio.to_thread(ask)
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
        assert answers == [("louder", [b"QUIET"]), ("", [b"quiet", b"more"]), ("done", [])]

    asyncio.run(run())


def test_files_are_listed_and_removed(cluster: Cluster, ann: Client, named: Named) -> None:
    backend = cluster.backend
    assert backend.set_file_quota(named("ann"), 9_000).custom_quota
    file = ann.upload(b"four")
    sent = ann.send(to=named("ben"), files=[file])
    assert [found.file for found in ann.list_files().files] == [file]
    (found,) = backend.list_files(conversation=sent.conversation).files
    assert (found.file.seq, found.user, found.state) == (sent.seq, named("ann"), "in_use")
    assert (ann.file_usage().used_bytes, ann.file_usage().quota_bytes) == (4_100, 9_000)
    ann.remove_file(file)
    assert backend.file_usage(user=named("ann")).files == 0
