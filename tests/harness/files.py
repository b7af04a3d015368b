"""Helpers that upload and send files, and check whether they are on disk or in the bucket."""

from __future__ import annotations

from harness.nodes import Cluster, Node, until
from harness.wire import Json

MIB = 1 << 20


def send(node: Node, file: str, user: str = "ann", **more: object) -> Json:
    """Sends an uploaded file, and returns the message's conversation and sequence."""
    sent = node.api.act(user, "send", to="bob", client_id=file, files=[file], **more)
    return {"conversation": sent["conversation"], "seq": sent["seq"]}


def upload(node: Node, content: bytes, user: str = "ann") -> str:
    """Uploads in one request, and returns the file's ID."""
    return str(node.api.call("POST", f"/v1/files?user={user}", content)["file"]["id"])


def status(node: Node) -> Json:
    """The file store's settings and byte totals."""
    return node.api.call("GET", "/v1/file-store")


def wait_moved(cluster: Cluster) -> None:
    """Waits until all files are in the bucket, and on no disk."""
    until(
        "files move",
        lambda: all(
            it["waiting_files"] + it["disk_bytes"] == 0 for it in map(status, cluster.nodes)
        ),
    )


def assert_fails(node: Node, command: str, *words: str) -> None:
    """Runs a command that must fail with these words."""
    output = node.run_failing(*command.split())
    assert all(word in output for word in words), output
