"""Starts and ends the nodes of a test."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from .support import Site, Start


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Starts a new cluster with these flags."""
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
