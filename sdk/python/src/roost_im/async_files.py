"""Asynchronous file operations, shared by `AsyncClient` and `AsyncBackend`.

They run the methods of `Files` in threads, so that I/O does not block the event loop.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import AsyncGenerator, Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from os import PathLike
from typing import TypeVar

from roost_im.attachments import Attachment, File, FilesPage, FileUrl, FileUsage
from roost_im.files import Files, FilesOf, Transfers
from roost_im.source import Source
from roost_im.transfer import Progress

R = TypeVar("R")


class AsyncFiles:
    """Cancelling a task cancels its transfer. `progress` is called in the event loop."""

    _transfer_threads: ThreadPoolExecutor

    def _transfers(self) -> Transfers:
        raise NotImplementedError

    async def upload(
        self,
        source: Source,
        *,
        name: str | None = None,
        content_type: str | None = None,
        width: int | None = None,
        height: int | None = None,
        duration_ms: int | None = None,
        thumbnail: File | None = None,
        client_id: str | None = None,
        progress: Progress | None = None,
        user: str | None = None,
    ) -> Attachment:
        """Stores a path, bytes or all of a seekable file. Send it within a day, or it is deleted.

        `name` defaults to the file's own, and `content_type` is guessed from it. `thumbnail` is an
        earlier upload. A backend must name the `user` who owns the file.

        The same `client_id` again resumes the upload, also in another process: never use one for
        different content. `progress` gets the bytes done and the size, which are equal only once
        the file is stored. Cancelling the task deletes the upload.
        """
        report = in_loop(progress)
        return await self._transfer(
            lambda files: files.upload(
                source,
                name=name,
                content_type=content_type,
                width=width,
                height=height,
                duration_ms=duration_ms,
                thumbnail=thumbnail,
                client_id=client_id,
                progress=report,
                user=user,
            )
        )

    async def delete_upload(self, file: File) -> None:
        """Deletes a file that was never sent; `Forbidden` if a message or picture has it."""
        await self._transfer(lambda files: files.delete_upload(file))

    async def list_files(
        self,
        *,
        user: str | None = None,
        conversation: str | None = None,
        after: str | None = None,
        limit: int | None = None,
    ) -> FilesPage:
        """A page of the user's files. A backend lists a `user`'s, a `conversation`'s, or all."""
        return await self._transfer(
            lambda files: files.list_files(
                user=user, conversation=conversation, after=after, limit=limit
            )
        )

    async def file_usage(self, *, user: str | None = None) -> FileUsage:
        """The user's file usage and quota. A backend without `user` gets the total."""
        return await self._transfer(lambda files: files.file_usage(user=user))

    async def remove_file(self, file: File) -> None:
        """Deletes a file everywhere, including forwarded copies. A user removes only its own."""
        await self._transfer(lambda files: files.remove_file(file))

    async def download(
        self,
        file: File,
        path: str | PathLike[str],
        *,
        thumbnail: bool = False,
        progress: Progress | None = None,
        user: str | None = None,
    ) -> int:
        """Writes a file, or its `thumbnail`, to `path` and returns its size.

        `path` changes only once all bytes are there. Never make it from the file's `name`, which
        its sender chose. A backend reads any file, or only what `user` sees.
        """
        report = in_loop(progress)
        return await self._transfer(
            lambda files: files.download(
                file, path, thumbnail=thumbnail, progress=report, user=user
            )
        )

    async def stream(
        self, file: File, *, start: int = 0, thumbnail: bool = False, user: str | None = None
    ) -> AsyncGenerator[bytes, None]:
        """A file's bytes in chunks, from the offset `start`. Close it to stop before the end."""
        transfers, abandoned = self._transfers().of_call()
        chunks = FilesOf(transfers).stream(file, start=start, thumbnail=thumbnail, user=user)
        # A dedicated thread: the shared ones may all be waiting for this stream's slot on a
        # node.
        thread = ThreadPoolExecutor(1, thread_name_prefix="roost-stream")
        try:
            while chunk := await asyncio.wrap_future(thread.submit(next, chunks, b"")):
                yield chunk
        finally:
            abandoned.set()
            # Executors reject new work during interpreter shutdown.
            with suppress(RuntimeError):
                thread.submit(chunks.close)
            thread.shutdown(wait=False)

    async def file_urls(
        self, files: Iterable[File], *, thumbnail: bool = False, user: str | None = None
    ) -> list[FileUrl | None]:
        """A URL that needs no token for each file, in order; None for one that is not visible."""
        requested = list(files)
        return await self._transfer(
            lambda calls: calls.file_urls(requested, thumbnail=thumbnail, user=user)
        )

    async def _transfer(self, call: Callable[[Files], R]) -> R:
        transfers, abandoned = self._transfers().of_call()
        return await cancellable(self._transfer_threads.submit(call, FilesOf(transfers)), abandoned)


async def cancellable(work: Future[R], abandoned: threading.Event) -> R:
    """A thread's result. If cancelled, it waits until the thread has cleaned up."""
    result = asyncio.wrap_future(work)
    try:
        await asyncio.wait([result])
    except asyncio.CancelledError:
        abandoned.set()
        result.add_done_callback(lambda done: done.cancelled() or done.exception())
        if not work.cancel():
            await asyncio.wait([result])
        raise
    return result.result()


def in_loop(progress: Progress | None) -> Progress | None:
    """Wraps a progress callback, so that a worker thread's calls run in the event loop."""
    if progress is None:
        return None
    loop = asyncio.get_running_loop()
    return lambda done, size: loop.call_soon_threadsafe(progress, done, size)
