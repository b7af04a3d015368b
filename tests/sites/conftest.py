"""The fixture of the tests of sites."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from sites.pair import Fleet


@pytest.fixture
def fleet(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Fleet]:
    """The ship has not joined yet. The parameter names the engine."""
    with ExitStack() as stack:
        yield Fleet(tmp_path, stack, getattr(request, "param", "fjall"))
