"""A site is away for a month of a simulated clock, on a small disk. It needs root and libfaketime.

Both places write each day. The site loses its disk on one of them, and is restored from a backup.
Its crew's files then fill the disk, which is still full when the link returns.
"""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from contextlib import ExitStack
from pathlib import Path

from harness.clocks import DAY, Clock
from harness.disks import MIB, mounted
from harness.nodes import Node, until
from launcher import Relay, default_binary

from sites.pair import bodies, finding, own, say

DAYS, BACKUP_DAY, LOSS_DAY, SUSPENSION_DAY = 30, 10, 12, 20
MESSAGES_A_DAY = 40
DISK_BYTES, FILE_BYTES = 512 * MIB, 4 * MIB
CREW = [f"crew-{number}" for number in range(20)]


class Voyage:
    """A hub and a ship on one clock, with a group of the crew and of Cleo ashore."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder, self.clock = folder, Clock(folder)
        stack.enter_context(mounted(folder / "disk", DISK_BYTES))
        self.hub, self.ship = (Node(default_binary(), folder / it) for it in ("hub", "disk/ship"))
        for node in self.hub, self.ship:
            self.clock.drive(node)
            stack.callback(node.kill)
            node.serve()
        group = {"kind": "group", "members": [*CREW, "cleo"]}
        self.group = self.hub.api.call("POST", "/v1/conversations", group)["conversation"]
        self.link = Relay([self.hub.address])
        url = f"https://{self.link.addresses[0]}"
        invitation = self.hub.run("site", "invite", "ship", "--url", url).strip()
        self.hub.run("site", "add", "ship", *CREW)
        self.ship.run("site", "join", invitation)
        #: The texts that both places must have in the end, and the files with their contents.
        self.expected: list[str] = []
        self.files: dict[str, bytes] = {}
        self.write(self.hub, "cleo", "farewell")
        until("the ship is filled", lambda: bodies(self.ship, self.group) == self.expected)

    def write(self, node: Node, user: str, text: str, *, is_kept: bool = True) -> None:
        """Sends a text."""
        say(node, user, text, conversation=self.group)
        self.expected += [text] * is_kept

    def begin_day(self, day: int) -> None:
        """Sets the clock, and renews the administrator's tokens."""
        for node in self.hub, self.ship:
            node.crash()
        self.clock.set(day * DAY)
        for node in self.hub, self.ship:
            node.serve()

    def live(self, day: int) -> None:
        """One day's chat. The first of the crew is suspended ashore, and writes on."""
        self.begin_day(day)
        if day == SUSPENSION_DAY:
            self.hub.run("user", "suspend", CREW[0])
        for number in range(MESSAGES_A_DAY):
            user = CREW[number % len(CREW)]
            is_lost = BACKUP_DAY < day <= LOSS_DAY
            is_refused = user == CREW[0] and day >= SUSPENSION_DAY
            self.write(self.ship, user, f"{day} at sea {number}", is_kept=not is_lost | is_refused)
            self.write(self.hub, "cleo", f"{day} ashore {number}")
        if day == BACKUP_DAY:
            self.ship.run("backup", self.folder / "ship.backup")
        if day == LOSS_DAY:
            self.ship.kill()
            shutil.rmtree(self.ship.data)
            self.ship.run("restore", self.folder / "ship.backup", *self.ship.identity)
            self.ship.serve()

    def fill_disk(self) -> None:
        """Sends files until the ship refuses one, and then has another program take the rest."""
        while True:
            user, content = CREW[1 + len(self.files) % (len(CREW) - 1)], os.urandom(FILE_BYTES)
            path = f"/v1/files?user={user}&name=a.bin"
            status, body = self.ship.api.request_once("POST", path, content)
            if status >= 400:
                assert b"disk space" in body, body
                break
            file, text = json.loads(body)["file"]["id"], f"file {len(self.files)}"
            say(self.ship, user, text, conversation=self.group, files=[{"id": file}])
            self.files[file] = content
            self.expected.append(text)
        free = shutil.disk_usage(self.ship.data).free
        (self.folder / "disk/other").write_bytes(bytes(free * 2 // 3))
        finding(self.ship, "disk_full")

    def come_home(self) -> None:
        """The full ship sends all that it has, and takes the rest once it has space."""
        hub, ship = self.hub, self.ship
        self.link.cut()
        self.link.online()
        until("the hub has all texts", lambda: own(ship)["unsent"] == 0, seconds=120)
        assert sorted(bodies(hub, self.group)) == sorted(self.expected)
        refused = (DAYS - SUSPENSION_DAY + 1) * MESSAGES_A_DAY // len(CREW)
        assert own(ship)["refused"] == refused
        until("the hub has all files", lambda: own(hub)["waiting_files"] == 0, seconds=300)
        for file, content in self.files.items():
            assert hub.api.request_once("GET", f"/v1/files/{file}") == (200, content)
        (self.folder / "disk/other").unlink()
        expected = sorted(self.expected)
        until("both agree", lambda: sorted(bodies(ship, self.group)) == expected, seconds=120)
        for node in hub, ship:
            node.assert_consistent()


def main() -> None:
    """Runs the month."""
    with tempfile.TemporaryDirectory(prefix="roost-") as folder, ExitStack() as stack:
        voyage = Voyage(Path(folder), stack)
        voyage.link.offline()
        for day in range(1, DAYS + 1):
            voyage.live(day)
        voyage.fill_disk()
        voyage.come_home()
        print(f"ok: {len(voyage.expected)} messages and {len(voyage.files)} files at both places")


if __name__ == "__main__":
    main()
