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

# Fetched anew this long before the end, so that no request meets it on the way.
MARGIN_S = 30.0
# How often a thread that waits for a token checks whether its client was closed.
POLL_S = 0.05


def ends_at(token: str) -> float:
    """When a token ends, in seconds since 1970; 0 for what cannot be read, so that none is kept."""
    try:
        payload = token.split(".")[1]
        claims = json.loads(base64.urlsafe_b64decode(payload + "=" * (-len(payload) % 4)))
        return float(claims["exp"])
    except (IndexError, KeyError, TypeError, ValueError):
        return 0.0


class Tokens:
    """Gives the token for the next request, and a fresh one after a refusal."""

    def __init__(self, source: str | Callable[[], str]) -> None:
        self._fetch = source if callable(source) else None
        self._token = "" if callable(source) else source.strip()
        self._lock = threading.Lock()

    def get(self, refused: str | None = None) -> str:
        """The token; not the one that was `refused`, if another can be had."""
        if self._fetch is None:
            return self._token
        with self._lock:
            if not lasts(self._token, refused):
                self._token = self._fetch().strip()
            return self._token


class AsyncTokens:
    """The same for one task of asyncio; the source may be of asyncio as well."""

    def __init__(self, source: TokenSource) -> None:
        self._fetch = source if callable(source) else None
        self._token = "" if callable(source) else source.strip()

    @property
    def renewable(self) -> bool:
        """Whether another one can be had."""
        return self._fetch is not None

    async def get(self, refused: str | None = None) -> str:
        """The token; not the one that was `refused`, if another can be had."""
        if self._fetch is not None and not lasts(self._token, refused):
            if inspect.iscoroutinefunction(self._fetch):
                found = await self._fetch()
            else:
                found = await asyncio.to_thread(self._fetch)
                # Not in the thread: it would wait for a loop that may be about to end.
                if inspect.isawaitable(found):
                    found = await found
            self._token = found.strip()
        return self._token


def for_threads(
    source: TokenSource, loop: asyncio.AbstractEventLoop, closed: threading.Event
) -> str | Callable[[], str]:
    """The same source for threads beside `loop`, in which it runs if it is of asyncio."""
    if isinstance(source, str):
        return source

    async def awaited(token: Awaitable[str]) -> str:
        return await token

    def fetch() -> str:
        found = source()
        if isinstance(found, str):
            return found
        work = asyncio.run_coroutine_threadsafe(awaited(found), loop)
        while not concurrent.futures.wait([work], POLL_S).done:
            if closed.is_set() or work.cancelled():
                work.cancel()
                raise Closed("closed", "the client was closed")
        return work.result()

    return fetch


def lasts(token: str, refused: str | None) -> bool:
    """Whether a token can be used once more."""
    return token != refused and ends_at(token) - MARGIN_S >= time.time()
