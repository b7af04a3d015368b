"""The launcher's cluster of three nodes, with the HTTP calls that the checks need."""

import asyncio
import json
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))

from launcher import HOST, NETWORK_ERRORS, RestartingCluster, request, until


class Cluster(RestartingCluster):
    """A cluster in which a killed node restarts."""

    def __init__(self, binary: str, folder: str) -> None:
        super().__init__(Path(binary), Path(folder))
        self._tokens: dict[str, str] = {}

    def address(self, node: int) -> tuple[str, int]:
        """A node's host and port. Numbers wrap around."""
        return HOST, self.ports[node % len(self.ports)]

    async def call(
        self, node: int, method: str, path: str, body: object = None, token: str | None = None
    ) -> tuple[int, Any]:
        """A response's status and body, which is parsed if it is JSON."""
        address = self.addresses[node]
        status, data = await asyncio.to_thread(request, address, method, path, body, token)
        try:
            return status, json.loads(data)
        except ValueError:
            return status, data.decode()

    async def token(self, user: str) -> str:
        """A user's token, from whichever node responds."""

        def create() -> str | None:
            for address in self.addresses:
                with suppress(*NETWORK_ERRORS):
                    body = {"user": user}
                    status, data = request(address, "POST", "/v1/tokens", body, self.admin_token)
                    assert status in (200, 201), f"POST /v1/tokens: {status} {data!r}"
                    return str(json.loads(data)["token"])
            return None

        if user not in self._tokens:
            self._tokens[user] = await asyncio.to_thread(lambda: until("a node responds", create))
        return self._tokens[user]
