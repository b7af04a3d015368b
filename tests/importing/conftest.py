"""Pytest fixtures that start and kill single-node clusters for the import tests."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from .support import Site, Start


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """A factory that starts a new cluster with the given flags."""
    sites: list[Site] = []

    def one(*settings: str) -> Site:
        sites.append(Site(tmp_path, *settings))
        return sites[-1]

    yield one
    for site in sites:
        site.kill()


@pytest.fixture
def site(start: Start) -> Site:
    """A new cluster."""
    return start()
