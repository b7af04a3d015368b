"""Who types and who is online: told while it happens, kept nowhere."""

from __future__ import annotations

from collections.abc import Iterable

from roost_im.items import Notice, Presence, parse_notice
from roost_im.link import Link
from roost_im.mailbox import Mailbox
from roost_im.model import Json, Online

# Who does not read misses the oldest.
KEPT = 1000
# Users of one request.
USERS = 1000

Devices = dict[str, list[Online]]


class Notices:
    """Watches users on whichever connection there is."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self._watched: list[str] = []
        self._online: set[tuple[str, str]] = set()
        self.waiting: Mailbox[Notice] = Mailbox(KEPT)

    async def watch(self, users: Iterable[str]) -> Devices:
        """Who of them is online; from now on, changes are told."""
        wanted = list(users)
        found = await self._ask(wanted)
        self._watched = list(dict.fromkeys([*self._watched, *wanted]))
        self._online |= {(user, one.device) for user, some in found.items() for one in some}
        return found

    async def unwatch(self) -> None:
        """Ends all watches."""
        self._watched.clear()
        self._online.clear()
        await self._link.call("presence", {"users": []})

    async def _ask(self, users: list[str]) -> Devices:
        found: Devices = {}
        for start in range(0, len(users), USERS):
            ok = await self._link.call("presence", {"users": users[start : start + USERS]})
            for user, devices in ok.items():
                found[user] = [
                    Online(one["device"], one["kind"], one["since_ms"]) for one in devices
                ]
        return found

    async def watch_again(self) -> None:
        """After a new connection, which watches nobody; tells what changed meanwhile."""
        if not self._watched:
            return
        found = await self._ask(self._watched)
        now = {(user, one.device): one.kind for user, some in found.items() for one in some}
        for user, device in self._online - now.keys():
            self._put(Presence(user, device, "app", online=False))
        for (user, device), kind in now.items():
            if (user, device) not in self._online:
                self._put(Presence(user, device, kind, online=True))

    def pushed(self, push: Json) -> None:
        """Takes a push without items."""
        if (notice := parse_notice(push)) is not None:
            self._put(notice)

    def _put(self, notice: Notice) -> None:
        if isinstance(notice, Presence):
            one = (notice.user, notice.device)
            (self._online.add if notice.online else self._online.discard)(one)
        self.waiting.put(notice)
