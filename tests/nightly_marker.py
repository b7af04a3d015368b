"""A pytest plugin: tests marked `nightly` are reported as skipped, unless ROOST_TEST_ALL is set."""

import os

import pytest


def pytest_configure(config: pytest.Config) -> None:
    """Registers the marker."""
    config.addinivalue_line("markers", "nightly: a slow test of a kind that a default test covers")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Skips the marked tests."""
    for item in items:
        if item.get_closest_marker("nightly") and not os.environ.get("ROOST_TEST_ALL"):
            item.add_marker(pytest.mark.skip(reason="left to the nightly run"))
