"""Generates a client from a node's OpenAPI description, and sends and reads a message with it.

    python3 tests/generated_client.py BINARY

As root, with `openapi-python-client` installed. The node runs in namespaces of its own, so the
default port is free and no process is left behind.
"""

from __future__ import annotations

import importlib
import json
import sys
from pathlib import Path
from typing import Any

from launcher import Node
from platforms.support import isolated, run

NODE = "http://127.0.0.1:7070"


def generate(work: Path) -> None:
    """Generates the package `generated`. Anything that the generator cannot use is an error."""
    settings = work / "generator.json"
    # The generator's default hooks only format code. It does not support these three media types.
    types = dict.fromkeys(("application/x-ndjson", "application/x-pem-file"), "text/plain")
    types["application/offset+octet-stream"] = "application/octet-stream"
    settings.write_text(json.dumps({"post_hooks": [], "content_type_overrides": types}))
    run(
        *(sys.executable, "-m", "openapi_python_client", "generate", "--fail-on-warning"),
        *("--url", f"{NODE}/openapi.json", "--config", settings),
        *("--meta", "none", "--output-path", work / "generated"),
    )
    sys.path.insert(0, str(work))


def module(name: str) -> Any:
    """A module of the generated package."""
    return importlib.import_module(f"generated.{name}")


def check(work: Path) -> None:
    """Sends a message, and reads it from the history, a queue and the event feed."""
    node = Node(Path(sys.argv[-1]), work / "node", address=NODE.removeprefix("http://"))
    node.start()
    node.wait()
    generate(work)
    token = node.token("shop", "--backend")
    client, models = module("client").AuthenticatedClient(NODE, token), module("models")

    def call(operation: str, *path: str, **arguments: object) -> Any:
        return module(f"api.{operation}").sync(*path, client=client, **arguments)

    cursor = call("events.list_events").next_
    group = models.NewConversation(kind=models.ConversationKind.GROUP, members=["ann", "bob"])
    conversation = call("conversations.create_conversation", body=group).conversation
    message = models.NewMessage(sender="ann", client_id="first", body="Hello, 世界")
    sent = call("conversations.send_message", conversation, body=message)
    assert isinstance(sent, models.Sent), sent
    assert not sent.duplicate
    assert call("conversations.send_message", conversation, body=message).duplicate

    [read] = call("conversations.read_history", conversation).messages
    assert (read.seq, read.sender, read.body) == (sent.seq, "ann", message.body), read
    assert call("users.pull_queue", "bob").items[-1].message == read
    [event] = call("events.list_events", after=cursor, kinds="message", wait="30s").events
    assert (event.kind, event.message) == (models.EventKind.MESSAGE, read), event

    missing = call("conversations.get_conversation", "g-9-9")
    assert missing.error.code == models.ErrorCode.NOT_FOUND, missing
    print("the generated client sent and read a message")


if __name__ == "__main__":
    isolated(check)
