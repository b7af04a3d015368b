"""Tokens: fixed ones, and those that a function fetches when they are needed."""

from __future__ import annotations

import asyncio
import base64
import concurrent.futures
import inspect
import json
import threading
import time
from collections.abc import Awaitable, Callable

from roost_im.errors import Closed

TokenSource = str | Callable[[], str] | Callable[[], Awaitable[str]]

# Tokens are refreshed this long before expiry, so that none expires in flight.
MARGIN_S = 30.0
# How often a thread that waits for a token checks whether its client was closed.
POLL_S = 0.05


def expires_at(token: str) -> float:
    """A token's expiry in Unix seconds; 0 if it cannot be parsed, so that it is not cached."""
    try:
        payload = token.split(".")[1]
        claims = json.loads(base64.urlsafe_b64decode(payload + "=" * (-len(payload) % 4)))
        return float(claims["exp"])
    except (IndexError, KeyError, TypeError, ValueError):
        return 0.0


class Tokens:
    """A token cache, which fetches a fresh token after a rejection."""

    def __init__(self, source: str | Callable[[], str]) -> None:
        self._fetch = source if callable(source) else None
        self._token = "" if callable(source) else source.strip()
        self._lock = threading.Lock()

    def get(self, refused: str | None = None) -> str:
        """Returns a token, other than `refused` if possible."""
        if self._fetch is None:
            return self._token
        with self._lock:
            if not is_usable(self._token, refused):
                self._token = self._fetch().strip()
            return self._token


class AsyncTokens:
    """An asynchronous token cache for one task. The source may be sync or async."""

    def __init__(self, source: TokenSource) -> None:
        self._fetch = source if callable(source) else None
        self._token = "" if callable(source) else source.strip()

    @property
    def renewable(self) -> bool:
        """Whether the source can supply a new token."""
        return self._fetch is not None

    async def get(self, refused: str | None = None) -> str:
        """Returns a token, other than `refused` if possible."""
        if self._fetch is not None and not is_usable(self._token, refused):
            if inspect.iscoroutinefunction(self._fetch):
                fetched = await self._fetch()
            else:
                fetched = await asyncio.to_thread(self._fetch)
                # Await here: a worker thread would block on an event loop that may be about to end.
                if inspect.isawaitable(fetched):
                    fetched = await fetched
            self._token = fetched.strip()
        return self._token


def for_threads(
    source: TokenSource, loop: asyncio.AbstractEventLoop, closed: threading.Event
) -> str | Callable[[], str]:
    """Adapts a token source for worker threads. An async source runs in `loop`."""
    if isinstance(source, str):
        return source

    async def awaited(token: Awaitable[str]) -> str:
        return await token

    def fetch() -> str:
        fetched = source()
        if isinstance(fetched, str):
            return fetched
        work = asyncio.run_coroutine_threadsafe(awaited(fetched), loop)
        while not concurrent.futures.wait([work], POLL_S).done:
            if closed.is_set() or work.cancelled():
                work.cancel()
                raise Closed("closed", "the client was closed")
        return work.result()

    return fetch


def is_usable(token: str, refused: str | None) -> bool:
    """Whether a token is valid long enough for another request."""
    return token != refused and expires_at(token) - MARGIN_S >= time.time()
