"""Signals, pieces of streamed messages and changes of profiles: pushed once, and not stored."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncGenerator, Iterable

from roost_im.items import Piece, ProfileChange, Signal
from roost_im.link import Link
from roost_im.mailbox import Mailbox
from roost_im.operations import read_profiles
from roost_im.values import Json
from roost_im.wire import Profile

# Buffer sizes. A reader that falls further behind misses the oldest pushes.
KEPT = 1000
KEPT_PIECES = 256
# Poll for the text after this long without a piece, since large conversations get no pieces.
POLL_S = 3.0


class Live:
    """Receives ephemeral pushes across reconnections."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self.signals: Mailbox[Signal] = Mailbox(KEPT)
        self.pieces: Mailbox[Piece] = Mailbox(KEPT_PIECES)
        self.profile_changes: Mailbox[ProfileChange] = Mailbox(KEPT)
        # The watched users' profiles; None until the first is known.
        self._profiles: dict[str, Profile | None] = {}
        self._profile_pushes: Counter[str] = Counter()
        # The message that each follower follows. A queued None makes it reread the text.
        self._followers: dict[asyncio.Queue[Piece | None], tuple[str, int]] = {}

    def pushed(self, push: Json) -> None:
        """Handles any push."""
        if signal := push.get("signal"):
            self.signals.put(Signal.parse(signal))
        elif found := push.get("piece"):
            piece = Piece.parse(found)
            self.pieces.put(piece)
            self._notify_followers((piece.conversation, piece.seq), piece)
        elif changed := push.get("profile"):
            change = ProfileChange.parse(changed)
            if change.user in self._profiles:
                self._profile_pushes[change.user] += 1
                self._update_profile(change)
        elif self._followers and (items := push.get("items")):
            for item in items["items"]:
                if item["kind"] in {"edit", "recall"} and "message" in item:
                    self._notify_followers((item["conversation"], item["message"]["seq"]), None)

    def stop(self) -> None:
        """Ends all streams of pushes."""
        for mailbox in (self.signals, self.pieces, self.profile_changes):
            mailbox.stop()
        for follower in self._followers:
            follower.put_nowait(None)

    async def watch(self, users: Iterable[str]) -> dict[str, Profile]:
        """The profiles that are not empty; from now on, changes are reported."""
        requested = list(users)
        new = [user for user in requested if user not in self._profiles]
        self._profiles |= dict.fromkeys(new)
        try:
            await self._fetch_profiles(requested)
        except BaseException:
            for user in new:
                self._profiles.pop(user, None)
            raise
        known = ((user, self._profiles.get(user)) for user in requested)
        return {
            user: profile for user, profile in known if profile is not None and profile != Profile()
        }

    async def watch_again(self) -> None:
        """Resubscribes after a reconnection, and reports missed changes."""
        await self._fetch_profiles(list(self._profiles))

    async def unwatch(self) -> None:
        """Ends all watches of profiles."""
        self._profiles.clear()
        self._profile_pushes.clear()
        await self._link.call("profiles", {"users": [], "watch": True})

    async def _fetch_profiles(self, users: list[str]) -> None:
        pushes = [self._profile_pushes[user] for user in users]
        found = await read_profiles(self._link, users, watch=True)
        for user, before in zip(users, pushes, strict=True):
            # A push that came meanwhile may be newer than the response.
            if user in self._profiles and self._profile_pushes[user] == before:
                self._update_profile(ProfileChange(user, found.get(user, Profile())))

    def _update_profile(self, change: ProfileChange) -> None:
        if self._profiles[change.user] not in (None, change.profile):
            self.profile_changes.put(change)
        self._profiles[change.user] = change.profile

    def _notify_followers(self, message: tuple[str, int], piece: Piece | None) -> None:
        for follower, followed in self._followers.items():
            if followed == message:
                follower.put_nowait(piece)

    async def follow(self, conversation: str, seq: int) -> AsyncGenerator[str, None]:
        """Yields a streaming message's whole text each time it changes, and then the final text."""
        updates: asyncio.Queue[Piece | None] = asyncio.Queue()
        self._followers[updates] = (conversation, seq)
        text, piece, streaming, run = b"", None, True, None
        try:
            while True:
                before = text
                if piece is not None and piece.edited_at_ms == run and piece.offset <= len(text):
                    text += piece.text.encode()[len(text) - piece.offset :]
                else:
                    message_ref = {"conversation": conversation, "seq": seq}
                    ok = await self._link.call("partial", message_ref, sequences=True)
                    found, streaming = ok["body"].encode(), ok["streaming"]
                    if (found_run := ok.get("edited_at_ms")) != run:
                        text, run = b"", found_run
                    # Keep the longer text, since a node may have less of it after a failover.
                    text = max(text, found, key=len) if streaming else found
                if text != before:
                    yield text.decode(errors="replace")
                if not streaming:
                    return
                timer = asyncio.get_running_loop().call_later(POLL_S, updates.put_nowait, None)
                try:
                    piece = await updates.get()
                finally:
                    timer.cancel()
        finally:
            del self._followers[updates]
