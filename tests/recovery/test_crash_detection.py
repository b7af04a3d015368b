"""The harness distinguishes a node's crash from a shutdown that the test requested."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from harness.nodes import Node, Stopped
from launcher import default_binary


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    """A single node that is ready."""
    node = Node(default_binary(), tmp_path / "node").serve()
    yield node
    node.kill()


def test_a_requested_shutdown_is_not_reported(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    """The soak's threads can check a node after it exits and before `stop` returns."""
    assert node.process
    wait = node.process.wait
    checked_exits: list[int] = []

    def wait_and_check(timeout: float | None = None) -> int:
        code = wait(timeout)
        node.assert_running()
        checked_exits.append(code)
        return code

    monkeypatch.setattr(node.process, "wait", wait_and_check)
    node.stop()
    assert checked_exits == [0]


def test_a_crash_is_reported(node: Node) -> None:
    assert node.process
    node.process.kill()
    node.process.wait()
    with pytest.raises(Stopped):
        node.assert_running()
