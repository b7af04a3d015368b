"""Records the store that `case_golden_store_released` opens, with a release's own programs.

    ROOST_BINARY=RELEASE/bin/roost python3 tests/sdk/record_store.py "ADAPTER" golden/dart-0.1.5

It has a draft, a cached file, an edit in conflict, a waiting photo, and a notification's message.
"""

import shutil
import sys
from pathlib import Path

# First, since it makes `cluster` importable.
from stored import Client, on_cluster, running_adapter

# isort: split
from cluster import Cluster
from rig import errors, expect_error


async def record(cluster: Cluster, folder: Path) -> None:
    """Writes the store into the second argument's folder."""
    adapter, target = sys.argv[1:]
    phone, photo = folder / "phone", folder / "photo.jpg"
    phone.mkdir()
    photo.write_bytes(b"pixels")
    async with running_adapter(adapter) as host:
        ann = Client(host, cluster.backend, cluster.addresses, phone / "ann.store")
        await ann.act("bob", "set_profile", name="Bob Lee")
        await ann.open()
        await ann.call("sync")
        sent = await ann.call("send", to="bob", body="sent", paths=[str(photo)])
        chat = {"conversation": sent["conversation"]}
        await ann.act("bob", "send", **chat, body="你好 👋")
        await ann.act("ann", "edit", **chat, seq=1, body="edited")
        await ann.call("sync")
        await ann.call("media", **chat, seq=1)
        with expect_error("already_exists"):
            await ann.call("edit", **chat, seq=1, body="late", version=0)
        await ann.expect_view(errors, ["already_exists"])
        await ann.call("draft", **chat, body="half a thought", reply_to=2)
        await ann.reopen(offline=True)
        await ann.call("accept", **chat, body="photo", paths=[str(photo)])
        await ann.call("close")
        await ann.act("bob", "send", **chat, body="notified")
        assert await ann.handle_push() == ["notified"]
    shutil.copytree(
        phone, target, ignore=shutil.ignore_patterns("*lock*", "*.foreground", "*.wanted")
    )


if __name__ == "__main__":
    on_cluster(record)
