"""The launcher's cluster of three nodes, with this SDK's `Backend`."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Callable
from pathlib import Path

from roost_im import Backend

sys.path.append(str(Path(__file__).resolve().parents[3] / "tests"))

from launcher import (
    DEADLINE_S,
    HOST,
    RestartingCluster,
    default_binary,
    eventually,
    free_port,
    until,
)

__all__ = ["DEADLINE_S", "HOST", "Cluster", "eventually", "free_port", "until"]


class Cluster(RestartingCluster):
    """A running cluster, in which a killed node restarts."""

    def __init__(self, folder: Path, *, long_timeouts: bool = True) -> None:
        super().__init__(default_binary(), folder, long_timeouts=long_timeouts)
        self.start()
        self.token = self.server.token
        self.backend = Backend(self.addresses, token=self.token("shop", "--backend"))

    def token_of(self, user: str) -> Callable[[], str]:
        """A function that fetches a user's token from the backend, as an application does."""
        return lambda: self.backend.create_token(user).token

    def back_up(self, copy: Path) -> None:
        """Copies all data folders while no node runs."""
        self.stop()
        shutil.copytree(self.folder, copy)
        self.start()

    def restore(self, copy: Path) -> None:
        """Restores the data folders from a copy, losing all later writes."""
        self.stop()
        shutil.rmtree(self.folder)
        shutil.copytree(copy, self.folder)
        self.start()

    def close(self) -> None:
        """Stops the cluster permanently."""
        self.backend.close()
        self.stop()
