"""Cases for Kotlin only: its use of SQLite."""

from __future__ import annotations

import resource
from operator import itemgetter

from rig import Rig
from stored import bodies


async def case_returns_to_full_disk(rig: Rig) -> None:
    """A store that was released opens on a full disk, which has no room for SQLite's index."""
    await rig.begin()
    await rig.call("sync")
    await rig.call("background")
    await rig.expect_view(itemgetter("status"), "suspended")
    await rig.until(lambda: not rig.store.with_name(f"{rig.store.name}-shm").exists())
    limits = resource.prlimit(rig.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(rig.pid, resource.RLIMIT_FSIZE, (1, limits[1]))
    await rig.receive("second")
    await rig.call("foreground")
    await rig.expect_view(
        lambda view: (view["durable"], bodies(view)), (False, ["first", "second"])
    )
    resource.prlimit(rig.pid, resource.RLIMIT_FSIZE, limits)
    await rig.expect_view(itemgetter("durable"), expected=True)
    await rig.restart()
    await rig.open(offline=True)
    assert bodies(await rig.call("view")) == ["first", "second"]
