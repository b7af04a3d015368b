"""Ephemeral typing and presence notices."""

from __future__ import annotations

from collections.abc import Iterable

from roost_im.items import Notice, Presence, parse_notice
from roost_im.link import Link
from roost_im.mailbox import Mailbox
from roost_im.values import Json
from roost_im.wire import Online

# A reader that falls further behind misses the oldest notices.
KEPT = 1000
# Maximum users per request.
USERS = 1000

Devices = dict[str, list[Online]]


class Notices:
    """Watches users' presence across reconnections."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self._watched: list[str] = []
        self._online: set[tuple[str, str]] = set()
        # For each request under way, the devices pushed meanwhile: its response may be older.
        self._pushed: dict[object, set[tuple[str, str]]] = {}
        self.waiting: Mailbox[Notice] = Mailbox(KEPT)

    async def watch(self, users: Iterable[str]) -> Devices:
        """Returns these users' presence, and subscribes to changes."""
        requested = list(users)
        found, pushed = await self._fetch_presence(requested)
        self._watched = list(dict.fromkeys([*self._watched, *requested]))
        online = {(user, entry.device) for user, devices in found.items() for entry in devices}
        self._online |= online - pushed
        return found

    async def unwatch(self) -> None:
        """Ends all watches."""
        self._watched.clear()
        self._online.clear()
        await self._link.call("presence", {"users": []})

    async def _fetch_presence(self, users: list[str]) -> tuple[Devices, set[tuple[str, str]]]:
        """Fetches presence. Also returns the devices for which a push arrived meanwhile."""
        found: Devices = {}
        request = object()
        pushed = self._pushed[request] = set()
        try:
            for start in range(0, len(users), USERS):
                ok = await self._link.call("presence", {"users": users[start : start + USERS]})
                for user, devices in ok.items():
                    found[user] = [Online.parse(entry) for entry in devices]
        finally:
            del self._pushed[request]
        return found, pushed

    async def watch_again(self) -> None:
        """Resubscribes after a reconnection, and reports missed changes."""
        for earlier in self._pushed.values():
            earlier.clear()
        if not self._watched:
            return
        found, pushed = await self._fetch_presence(self._watched)
        current = {
            (user, entry.device): entry.kind for user, devices in found.items() for entry in devices
        }
        for user, device in self._online - current.keys() - pushed:
            self._put(Presence(user, device, "app", online=False))
        for (user, device), kind in current.items():
            if (user, device) not in self._online and (user, device) not in pushed:
                self._put(Presence(user, device, kind, online=True))

    def pushed(self, push: Json) -> None:
        """Handles a push other than items."""
        notice = parse_notice(push)
        if isinstance(notice, Presence):
            for pushed in self._pushed.values():
                pushed.add((notice.user, notice.device))
        if notice is not None:
            self._put(notice)

    def _put(self, notice: Notice) -> None:
        if isinstance(notice, Presence):
            key = (notice.user, notice.device)
            (self._online.add if notice.online else self._online.discard)(key)
        self.waiting.put(notice)
