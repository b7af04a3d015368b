"""Uploads and downloads: progress, cancellation, limits, and nodes that fail in the middle."""

from __future__ import annotations

import asyncio
import hashlib
import io
import os
import random
import threading
import tracemalloc
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from cluster import Cluster, until

from roost_im import (
    AsyncClient,
    Attachment,
    Cancelled,
    Client,
    ClientIdReused,
    Closed,
    NotFound,
    TooLarge,
)

Named = Callable[[str], str]
MIB = 1 << 20
# Several requests, and more than the buffers of two sockets.
LARGE = 28 * MIB + 123


class Interrupted(OSError):
    """An error of the application that looks like one of the network."""


def interrupt_at(offset: int) -> Callable[[int, int], None]:
    def progress(done: int, _: int) -> None:
        if done >= offset:
            raise Interrupted

    return progress


def sha256(pieces: Iterable[bytes]) -> str:
    digest = hashlib.sha256()
    for piece in pieces:
        digest.update(piece)
    return digest.hexdigest()


def node_of(client: Client, file: Attachment) -> str:
    """The address to which the client's transfers go."""
    (signed,) = client.file_urls([file])
    assert signed is not None
    return signed.url.split("/")[2]


def sparse(path: Path, size: int) -> Path:
    path.touch()
    os.truncate(path, size)
    return path


@pytest.fixture(scope="module")
def large(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("files") / "film.mp4"
    path.write_bytes(random.Random(1).randbytes(LARGE))  # noqa: S311
    return path


@pytest.fixture
def ann(cluster: Cluster, named: Named) -> Iterator[Client]:
    with Client(cluster.addresses, token=cluster.token_of(named("ann"))) as client:
        yield client


def test_progress_rises_to_the_size_and_memory_stays_small(
    ann: Client, large: Path, tmp_path: Path
) -> None:
    up: list[tuple[int, int]] = []
    down: list[tuple[int, int]] = []
    tracemalloc.start()
    try:
        file = ann.upload(large, progress=lambda *state: up.append(state))
        size = ann.download(file, tmp_path / "copy", progress=lambda *state: down.append(state))
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 2 * MIB
    assert (file.name, file.content_type, file.size, size) == (
        "film.mp4",
        "video/mp4",
        LARGE,
        LARGE,
    )
    assert sha256([(tmp_path / "copy").read_bytes()]) == sha256([large.read_bytes()])
    for states in (up, down):
        assert len(states) > 100
        assert states == sorted(set(states))
        assert states[-1] == (LARGE, LARGE)


def test_an_empty_file(ann: Client, tmp_path: Path) -> None:
    states: list[tuple[int, int]] = []
    file = ann.upload(b"", progress=lambda *state: states.append(state))
    sent = ann.send(to=ann.user(), files=[file])
    (seen,) = ann.history(sent.conversation).items[0].files
    assert seen == file == Attachment(file.id, "", "application/octet-stream", 0)
    assert ann.download(seen, tmp_path / "empty", progress=lambda *state: states.append(state)) == 0
    assert (tmp_path / "empty").read_bytes() == b""
    assert list(ann.stream(seen)) == []
    assert states == [(0, 0), (0, 0)]


def test_each_kind_of_source_is_uploaded_whole(ann: Client, tmp_path: Path) -> None:
    path = tmp_path / "Plan 文, 2.PDF"
    path.write_bytes(b"content")
    written = io.BytesIO()
    written.write(b"content")
    with path.open("rb") as opened:
        files = [ann.upload(source) for source in (path, str(path), opened)]
        assert not opened.closed
    assert {(file.name, file.content_type) for file in files} == {(path.name, "application/pdf")}
    files += [ann.upload(source) for source in (written, bytearray(b"content"))]
    files += [ann.upload(memoryview(b"content"), name="all.tar.gz")]
    assert files[-1].content_type == "application/octet-stream"
    assert {b"".join(ann.stream(file)) for file in files} == {b"content"}
    assert [b"".join(ann.stream(files[0], start=at)) for at in (3, 7)] == [b"tent", b""]
    with path.open() as text, pytest.raises(TypeError, match="binary"):
        ann.upload(text)  # type: ignore[arg-type]


def test_a_file_that_shrinks_is_an_error_and_is_not_retried(ann: Client, tmp_path: Path) -> None:
    path = sparse(tmp_path / "log", MIB)
    with pytest.raises(OSError, match="shorter"):
        ann.upload(path, progress=lambda *_: os.truncate(path, 100))


@pytest.mark.parametrize("offset", [9 * MIB, LARGE])
def test_cancelling_deletes_the_upload(ann: Client, large: Path, offset: int) -> None:
    cancel = threading.Event()
    with pytest.raises(Cancelled):
        ann.upload(
            large,
            client_id="film",
            cancel=cancel,
            progress=lambda done, _: cancel.set() if done >= offset else None,
        )
    # While the upload existed, this would be `ClientIdReused`.
    assert ann.upload(b"other", client_id="film").size == 5


def test_cancelling_a_task_deletes_its_upload(cluster: Cluster, named: Named, large: Path) -> None:
    async def token() -> str:
        return await asyncio.to_thread(cluster.token_of(named("ann")))

    async def run() -> None:
        async with AsyncClient(cluster.addresses, token=token) as ann:
            begun = asyncio.Event()
            upload = ann.upload(large, client_id="film", progress=lambda *_: begun.set())
            task = asyncio.create_task(upload)
            await begun.wait()
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
            other = await ann.upload(b"other", client_id="film")
            assert [piece async for piece in ann.stream(other)] == [b"other"]
        with pytest.raises(Closed):
            await ann.upload(b"late")

    asyncio.run(run())


def test_closing_the_client_ends_its_transfers(cluster: Cluster, named: Named, large: Path) -> None:
    ann = Client(cluster.addresses, token=cluster.token_of(named("ann")))
    ann.start()
    with pytest.raises(Closed):
        ann.upload(large, progress=lambda *_: ann.close())


def test_the_same_client_id_resumes_in_another_client(
    cluster: Cluster, named: Named, ann: Client, large: Path
) -> None:
    with pytest.raises(Interrupted):
        ann.upload(large, client_id="film", progress=interrupt_at(17 * MIB))
    done: list[int] = []
    with Client(cluster.addresses[::-1], token=cluster.token_of(named("ann")), device="b") as other:
        file = other.upload(large, client_id="film", progress=lambda at, _: done.append(at))
    assert 16 * MIB <= done[0] < LARGE
    assert sha256(ann.stream(file)) == sha256([large.read_bytes()])
    assert ann.upload(large, client_id="film") == file
    with pytest.raises(ClientIdReused):
        ann.upload(b"other", client_id="film")


@pytest.mark.parametrize("fault", ["killed", "frozen"])
def test_an_upload_finishes_at_another_node(
    cluster: Cluster, ann: Client, large: Path, fault: str
) -> None:
    class Counted(io.BytesIO):
        count = 0

        def read(self, size: int | None = -1, /) -> bytes:
            piece = super().read(size)
            self.count += len(piece)
            return piece

    source, failed = Counted(large.read_bytes()), threading.Event()
    with ExitStack() as faults:

        def progress(done: int, _: int) -> None:
            if done > 18 * MIB and not failed.is_set():
                failed.set()
                cluster.kill(0) if fault == "killed" else faults.enter_context(cluster.frozen(0))

        file = ann.upload(source, progress=progress)
        assert node_of(ann, file) != cluster.addresses[0]
        assert sha256(ann.stream(file)) == sha256([source.getvalue()])
    assert LARGE < source.count < LARGE + 16 * MIB, "committed bytes are not sent again"


def test_a_download_finishes_at_another_node(
    cluster: Cluster, ann: Client, large: Path, tmp_path: Path
) -> None:
    file, done = ann.upload(large), list[int]()
    node = cluster.addresses.index(node_of(ann, file))

    def progress(at: int, _: int) -> None:
        done.append(at)
        if len(done) == 10:
            cluster.kill(node)

    ann.download(file, tmp_path / "copy", progress=progress)
    assert node_of(ann, file) != cluster.addresses[node]
    assert done == sorted(set(done))
    assert sha256([(tmp_path / "copy").read_bytes()]) == sha256([large.read_bytes()])


def test_a_download_changes_only_its_path_and_only_when_complete(
    ann: Client, tmp_path: Path
) -> None:
    file, path = ann.upload(bytes(MIB), name="../outside"), tmp_path / "inbox" / "copy"
    path.parent.mkdir()
    path.write_bytes(b"old")
    path.chmod(0o600)
    cancel = threading.Event()
    with pytest.raises(Cancelled):
        ann.download(file, path, cancel=cancel, progress=lambda *_: cancel.set())
    with pytest.raises(Interrupted):
        ann.download(file, path, progress=interrupt_at(1))
    with pytest.raises(IsADirectoryError):
        ann.download(file, path.parent)
    assert path.read_bytes() == b"old"
    ann.download(file, path)
    assert (path.stat().st_size, path.stat().st_mode & 0o777) == (MIB, 0o600)
    assert set(tmp_path.rglob("*")) == {path.parent, path}


def test_stalled_downloads_hold_up_no_other_transfer(
    cluster: Cluster, named: Named, large: Path
) -> None:
    node, token = cluster.addresses[0], cluster.token_of(named("ann"))
    with (
        Client(node, token=token) as ann,
        ThreadPoolExecutor() as threads,
    ):
        file = ann.upload(large)
        with ExitStack() as streams:
            for _ in range(8):
                next(streams.enter_context(closing(ann.stream(file))))
            upload = threads.submit(ann.upload, b"patient")
            download = threads.submit(sha256, ann.stream(file))
            assert not wait([upload], 60).not_done
            assert not wait([download], 60).not_done
        assert b"".join(ann.stream(upload.result())) == b"patient"
        assert download.result() == sha256([large.read_bytes()])


def test_a_file_or_name_past_its_limit_is_refused(ann: Client, tmp_path: Path) -> None:
    with pytest.raises(TooLarge, match="longer than"):
        ann.upload(sparse(tmp_path / "huge", 100 * MIB + 1), progress=interrupt_at(0))
    with pytest.raises(TooLarge, match="name"):
        ann.upload(b"", name="n" * 256)


def test_the_quota_counts_only_uploads_that_can_be_resumed(ann: Client, tmp_path: Path) -> None:
    path = sparse(tmp_path / "largest", 100 * MIB)

    def begin(client_id: str | None) -> type[BaseException]:
        with pytest.raises((Interrupted, TooLarge)) as raised:
            ann.upload(path, client_id=client_id, progress=interrupt_at(0))
        return raised.type

    def cancel(client_id: str) -> None:
        event = threading.Event()
        with pytest.raises(Cancelled):
            ann.upload(path, client_id=client_id, cancel=event, progress=lambda *_: event.set())

    assert begin(None) is Interrupted
    for number in range(10):
        until("there is room", lambda number=number: begin(str(number)) is Interrupted)  # type: ignore[misc]
    with pytest.raises(TooLarge, match="quota"):
        ann.upload(path)
    for number in range(10):
        cancel(str(number))
    until("the quota is free", lambda: begin(None) is Interrupted)


def test_a_deleted_upload_is_gone(ann: Client) -> None:
    file = ann.upload(b"draft")
    ann.delete_upload(file)
    with pytest.raises(NotFound):
        next(ann.stream(file))
    with pytest.raises(NotFound):
        ann.delete_upload(file)
