"""Blocking file operations, shared by `Client`, `Backend` and `Bot`."""

from __future__ import annotations

import threading
from collections.abc import Generator, Iterable
from contextlib import closing
from dataclasses import dataclass, field, replace
from os import PathLike
from urllib.parse import urlencode

from roost_im.attachments import (
    Attachment,
    File,
    FilesPage,
    FileUrl,
    FileUsage,
    StoredFile,
    file_fields,
    place_fields,
)
from roost_im.download import Download, save
from roost_im.http import Http, path
from roost_im.model import given
from roost_im.source import Source, guess_type, opened
from roost_im.transfer import Progress, Stop
from roost_im.upload import Upload, delete
from roost_im.values import Json

# Maximum files per URL request.
URLS = 100


@dataclass(frozen=True, slots=True)
class Transfers:
    """The context of transfers. `closed` cancels all of them, and `abandoned` one call."""

    http: Http
    closed: threading.Event = field(default_factory=threading.Event)
    abandoned: threading.Event | None = None

    def of_call(self) -> tuple[Transfers, threading.Event]:
        """Returns a copy for one call, and the event that cancels that call."""
        abandoned = threading.Event()
        return replace(self, abandoned=abandoned), abandoned

    def stop(self, cancel: threading.Event | None = None) -> Stop:
        """The stop condition of one transfer. Raises if it is already met."""
        stop = Stop(self.closed, self.abandoned, cancel)
        stop.check()
        return stop

    def close(self) -> None:
        """Cancels running transfers and closes the connections."""
        self.closed.set()
        self.http.close()


class Files:
    """A transfer takes as long as it needs: `timeout` limits only the time without progress.

    Past that it raises `Unreachable` or `Busy`. Only a backend names a `user`.
    """

    def _transfers(self) -> Transfers:
        raise NotImplementedError

    def upload(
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
        cancel: threading.Event | None = None,
        user: str | None = None,
    ) -> Attachment:
        """Stores a path, bytes or all of a seekable file. Send it within a day, or it is deleted.

        `name` defaults to the file's own, and `content_type` is guessed from it. `thumbnail` is an
        earlier upload. A backend must name the `user` who owns the file.

        The same `client_id` again resumes the upload, also in another process: never use one for
        different content. `progress` gets the bytes done and the size, which are equal only once
        the file is stored. Setting `cancel` deletes the upload and raises `Cancelled`.
        """
        transfers = self._transfers()
        with opened(source) as content:
            name = content.name if name is None else name
            content_type = content_type or guess_type(name)
            metadata = given(
                name=name,
                content_type=content_type,
                width=width,
                height=height,
                duration_ms=duration_ms,
                thumbnail=None if thumbnail is None else thumbnail.id,
                client_id=client_id or None,
                user=user,
            )
            file = Upload(transfers.http, content, metadata, progress, transfers.stop(cancel)).run()
        media = (width, height, duration_ms, thumbnail is not None)
        return Attachment(file, name, content_type, content.size, *media)

    def delete_upload(self, file: File) -> None:
        """Deletes a file that was never sent; `Forbidden` if a message or picture has it."""
        transfers = self._transfers()
        delete(transfers.http, file.id, transfers.http.retry_state(), stop=transfers.stop())

    def list_files(
        self,
        *,
        user: str | None = None,
        conversation: str | None = None,
        after: str | None = None,
        limit: int | None = None,
    ) -> FilesPage:
        """A page of the user's files. A backend lists a `user`'s, a `conversation`'s, or all."""
        query = given(user=user, conversation=conversation, after=after, limit=limit)
        page = self._file_request("GET", path("files"), query)
        files = [StoredFile.parse(found, conversation) for found in page["files"]]
        return FilesPage(files, page["more"], page["next"])

    def file_usage(self, *, user: str | None = None) -> FileUsage:
        """The user's file usage and quota. A backend without `user` gets the total."""
        return FileUsage.parse(self._file_request("GET", path("file-usage"), given(user=user)))

    def remove_file(self, file: File) -> None:
        """Deletes a file everywhere, including forwarded copies. A user removes only its own."""
        self._file_request("DELETE", path("files", file.id))

    def _file_request(self, method: str, route: str, query: Json | None = None) -> Json:
        transfers = self._transfers()
        return transfers.http.request(method, route, query=query, sleep=transfers.stop().sleep)

    def download(
        self,
        file: File,
        path: str | PathLike[str],
        *,
        thumbnail: bool = False,
        progress: Progress | None = None,
        cancel: threading.Event | None = None,
        user: str | None = None,
    ) -> int:
        """Writes a file, or its `thumbnail`, to `path` and returns its size.

        `path` changes only once all bytes are there. Never make it from the file's `name`, which
        its sender chose. A backend reads any file, or only what `user` sees.
        """
        transfers = self._transfers()
        route = file_path(file, thumbnail, user)
        return save(Download(transfers.http, route, 0, transfers.stop(cancel)), path, progress)

    def stream(
        self, file: File, *, start: int = 0, thumbnail: bool = False, user: str | None = None
    ) -> Generator[bytes, None, None]:
        """A file's bytes in chunks, from the offset `start`. Close it to stop before the end."""
        transfers = self._transfers()
        route = file_path(file, thumbnail, user)
        with closing(Download(transfers.http, route, start, transfers.stop())) as download:
            while chunk := download.read():
                yield chunk

    def file_urls(
        self, files: Iterable[File], *, thumbnail: bool = False, user: str | None = None
    ) -> list[FileUrl | None]:
        """A URL that needs no token for each file, in order; None for one that is not visible."""
        transfers = self._transfers()
        http, sleep = transfers.http, transfers.stop().sleep
        options = given(thumbnail=thumbnail or None, user=user)
        requested = [{**file, **options} for file in file_fields(files)]
        urls: list[FileUrl | None] = []
        for start in range(0, len(requested), URLS):
            params = {"files": requested[start : start + URLS]}
            signed = http.request("POST", path("file-urls"), params, sleep=sleep)
            origin, valid_ms = http.origin, signed["valid_ms"]
            urls += [
                FileUrl(origin + url, url, valid_ms) if url else None for url in signed["urls"]
            ]
        return urls


class FilesOf(Files):
    """File operations without a client."""

    def __init__(self, transfers: Transfers) -> None:
        self._context = transfers

    def _transfers(self) -> Transfers:
        return self._context


def file_path(file: File, thumbnail: bool, user: str | None) -> str:
    """The path and query at which a file is read."""
    query = place_fields(file) | given(thumbnail="true" if thumbnail else None, user=user)
    return path("files", file.id) + (f"?{urlencode(query)}" if query else "")
