"""Pytest fixtures that start and kill single-node clusters for the import tests."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from .support import NodeFactory, SingleNode


@pytest.fixture
def start(tmp_path: Path) -> Iterator[NodeFactory]:
    """A factory that starts a new cluster with the given flags."""
    nodes: list[SingleNode] = []

    def start_node(*settings: str) -> SingleNode:
        nodes.append(SingleNode(tmp_path, *settings))
        return nodes[-1]

    yield start_node
    for node in nodes:
        node.kill()


@pytest.fixture
def node(start: NodeFactory) -> SingleNode:
    """A new cluster."""
    return start()
