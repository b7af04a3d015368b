"""Tests that a send's spans reach a real OTLP receiver, Arize Phoenix, as one tree.

    PYTHONPATH=tests python3 tests/platforms/otlp.py BINARY

As root, with `phoenix` (PyPI: arize-phoenix) on the PATH.
"""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path
from typing import Any

from launcher import Node
from platforms.support import eventually, isolated, run, start, succeeds

RECEIVER = "http://127.0.0.1:6006"
CURL = ("curl", "--fail", "--silent", "--noproxy", "*")


def trace_of_send() -> list[dict[str, Any]]:
    """The spans of the first send, once the receiver has those of the log and the store too."""
    spans = json.loads(run(*CURL, f"{RECEIVER}/v1/projects/default/spans?limit=1000"))["data"]
    for send in (span for span in spans if span["name"] == "send"):
        children = [span for span in spans if span["parent_id"] == send["context"]["span_id"]]
        if {span["name"] for span in children} == {"write log", "apply"}:
            return [send, *children]
    return []


def check(work: Path) -> None:
    """Sends a message through a node that exports to the receiver."""
    os.environ |= {
        "PHOENIX_WORKING_DIR": str(work),
        "PHOENIX_HOST": "127.0.0.1",
        "PHOENIX_TELEMETRY_ENABLED": "false",
        "PHOENIX_ALLOW_EXTERNAL_RESOURCES": "false",
    }
    start(work / "phoenix.log", "phoenix", "serve")
    eventually("the receiver is up", lambda: succeeds(*CURL, f"{RECEIVER}/healthz"))
    node = Node(Path(sys.argv[1]), work / "roost", f"--otlp-endpoint={RECEIVER}")
    node.start()
    node.wait()
    node.run("send", "--as", "alice", "--to", "bob", "a private text")
    spans = eventually("the receiver has the send's trace", trace_of_send)
    assert all(span["start_time"] <= span["end_time"] for span in spans), spans
    assert not any(word in json.dumps(spans) for word in ("alice", "private text")), spans


if __name__ == "__main__":
    isolated(check)
