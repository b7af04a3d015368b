"""Responses at and past their limits."""

from __future__ import annotations

import contextlib
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from cluster import Cluster

from roost_im import Backend, BadRequest, Client, TooLarge


class Endless(BaseHTTPRequestHandler):
    """Answers with a body that never ends."""

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        with contextlib.suppress(OSError):
            while True:
                self.wfile.write(b" " * 65_536)


def test_an_endless_response_is_refused() -> None:
    with HTTPServer(("127.0.0.1", 0), Endless) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        backend = Backend([f"127.0.0.1:{server.server_port}"], token="t")
        with backend, pytest.raises(TooLarge):
            backend.conversation("g-0-1")


def test_profiles_that_exceed_a_frame_are_read_in_smaller_requests(cluster: Cluster) -> None:
    users = [f"full-{number}" for number in range(60)]
    for user in users:
        cluster.backend.act(user, "set_profile", picture="\1" * 1_024, data={"": "\1" * 2_048})
    with Client(cluster.addresses, token=cluster.token_of(users[0])) as client:
        assert set(client.profiles(users)) == set(users)


def test_an_id_of_dots_reaches_no_other_route(cluster: Cluster) -> None:
    # `DELETE /v1/users/./suspension` would delete the user `suspension`.
    with pytest.raises(BadRequest, match="cannot be part of a URL"):
        cluster.backend.suspend(".", on=False)
