"""Node addresses and failover order."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from urllib.parse import urlsplit

Addresses = str | Iterable[str]


@dataclass(frozen=True, slots=True)
class Node:
    """One node's client address."""

    address: str
    secure: bool = False

    @property
    def http(self) -> str:
        """The base URL of the HTTP API."""
        return f"{'https' if self.secure else 'http'}://{self.address}"

    @property
    def websocket(self) -> str:
        """The WebSocket URL."""
        return f"{'wss' if self.secure else 'ws'}://{self.address}/v1/ws"

    @classmethod
    def parse(cls, text: str) -> Node:
        """Parses `host:port`, or an `http`, `https`, `ws` or `wss` URL."""
        url = urlsplit(text if "://" in text else f"http://{text}")
        if url.scheme not in {"http", "https", "ws", "wss"} or not url.hostname:
            raise ValueError(f"{text!r} is no node's address: host:port, or http(s)://host[:port]")
        if url.path.removesuffix("/v1/ws").strip("/") or url.query or url.username:
            raise ValueError(f"{text!r}: a node's address has a scheme, a host and a port only")
        return cls(url.netloc, secure=url.scheme in {"https", "wss"})


class Nodes:
    """The nodes in failover order. The current node is used until it fails."""

    def __init__(self, addresses: Addresses) -> None:
        given = [addresses] if isinstance(addresses, str) else list(addresses)
        self._nodes = [Node.parse(text) for text in given]
        if not self._nodes:
            raise ValueError("name at least one node")
        self._index = 0

    def __len__(self) -> int:
        return len(self._nodes)

    def __iter__(self) -> Iterator[Node]:
        return iter(self._nodes)

    @property
    def current(self) -> Node:
        """The current node."""
        return self._nodes[self._index % len(self._nodes)]

    def fail_over(self, node: Node) -> None:
        """Advances to the next node, unless another thread already has."""
        if node == self.current:
            self._index += 1
