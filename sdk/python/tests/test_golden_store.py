"""The store that release 0.1.5 wrote opens whole. Never write the golden file again."""

from __future__ import annotations

import shutil
from contextlib import closing
from pathlib import Path

from roost_im.store import Outgoing, Position, SqliteStore


def test_a_released_store_has_its_device_position_and_outbox(tmp_path: Path) -> None:
    copy = shutil.copy(Path(__file__).parent / "golden/0.1.5.sqlite", tmp_path)
    with closing(SqliteStore(copy)) as store:
        assert (store.owner(), store.position()) == ("ann", Position(7, "mark", 42))
        assert store.device() == "python-f2d2303360ff0ced"
        assert store.outbox() == [
            Outgoing("tried", {"to": "bob", "body": "你好 👋"}, 1_000),
            Outgoing("waiting", {"conversation": "g-1", "body": "yes", "reply_to": 3}, None),
        ]
