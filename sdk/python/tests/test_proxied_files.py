"""Transfers through a proxy in front of a real node, which refuses, drops and changes requests."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from cluster import HOST, Cluster, free_port

from roost_im import Backend, Busy, Cancelled, Unreachable

Named = Callable[[str], str]
CONTENT = bytes(range(251)) * 1000


class Proxy(HTTPServer):
    """Applies the next of its `faults` to each request, and passes the others on."""

    def __init__(self, node: str) -> None:
        super().__init__((HOST, 0), Handler)
        self.node = node
        self.faults: list[str] = []
        self.methods: list[str] = []


class Handler(BaseHTTPRequestHandler):
    """Relays one request."""

    server: Proxy

    def relay(self) -> None:
        fault = self.server.faults.pop(0) if self.server.faults else "pass"
        self.server.methods.append(self.command)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if fault.isdigit():
            self.send_response(int(fault))
            self.send_header("Retry-After", "1" if fault == "429" else "0")
            self.end_headers()
            return
        if fault == "no range":
            del self.headers["Range"]
        for _ in range(2 if fault == "twice" else 1):
            with closing(HTTPConnection(self.server.node)) as node:
                node.request(self.command, self.path, body, dict(self.headers))
                response = node.getresponse()
                answer = response.read()
        if fault != "lose":
            self.send_response_only(response.status)
            for name, value in response.getheaders():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(answer[:100_000] if fault == "cut" else answer)

    do_GET = do_POST = do_PATCH = do_DELETE = relay  # noqa: N815


@pytest.fixture
def proxy(cluster: Cluster) -> Iterator[Proxy]:
    with Proxy(cluster.addresses[0]) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def backend(cluster: Cluster, proxy: Proxy) -> Iterator[Backend]:
    token = cluster.token("a", "--backend")
    with Backend(f"{HOST}:{proxy.server_port}", token=token, timeout=3) as calls:
        yield calls


@pytest.mark.parametrize(
    ("faults", "methods"),
    [
        (["503", "pass", "503"], "POST POST PATCH POST PATCH"),
        (["lose", "pass", "lose"], "POST POST PATCH POST"),
        (["pass", "twice"], "POST PATCH POST"),
    ],
)
def test_an_upload_asks_for_the_offset_after_a_failure(
    backend: Backend, proxy: Proxy, named: Named, faults: list[str], methods: str
) -> None:
    proxy.faults += faults
    file = backend.upload(CONTENT, user=named("ann"))
    assert proxy.methods == methods.split()
    assert b"".join(backend.stream(file)) == CONTENT


def test_a_download_resumes_where_range_is_ignored(
    backend: Backend, proxy: Proxy, named: Named
) -> None:
    file = backend.upload(CONTENT, user=named("ann"))
    proxy.faults += ["cut", "429", "no range"]
    began = time.monotonic()
    assert b"".join(backend.stream(file)) == CONTENT
    assert (proxy.faults, time.monotonic() - began >= 1) == ([], True)


def test_a_deletion_whose_answer_is_lost_succeeds(
    backend: Backend, proxy: Proxy, named: Named
) -> None:
    file = backend.upload(b"draft", user=named("ann"))
    proxy.faults.append("lose")
    backend.delete_upload(file)


def test_the_timeout_counts_only_time_without_progress(
    backend: Backend, proxy: Proxy, named: Named
) -> None:
    proxy.faults += ["pass", "503"]
    file = backend.upload(CONTENT, user=named("ann"), progress=lambda *_: time.sleep(0.9))
    assert file.size == len(CONTENT)
    proxy.faults += ["pass", *["503", "pass"] * 50]
    with pytest.raises(Busy):
        backend.upload(CONTENT, user=named("ann"), client_id="refused")


def test_without_a_node_an_upload_times_out_or_is_cancelled() -> None:
    nowhere, cancel = f"{HOST}:{free_port()}", threading.Event()
    with Backend(nowhere, token="t", timeout=0.2) as hasty, pytest.raises(Unreachable):
        hasty.upload(b"", user="ann")
    threading.Timer(0.2, cancel.set).start()
    with Backend(nowhere, token="t") as patient, pytest.raises(Cancelled):
        patient.upload(b"", user="ann", cancel=cancel)
