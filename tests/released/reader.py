"""Checks that a released Python SDK reads a queue up to "the end", then lists and history.

python3 reader.py ADDRESS TOKEN CONVERSATION
"""

import sys

from roost_im import Client, MessageItem

address, token, conversation = sys.argv[1:]
with Client([address], token=token, device="python") as client:
    for expected_seq, item in enumerate(client, start=1):
        assert getattr(item, "seq", None) == expected_seq, f"{item}, not item {expected_seq}"
        if isinstance(item, MessageItem) and item.message.text == "the end":
            break
    assert [one.name for one in client.conversations().items] == ["Lunch"]
    assert [message.text for message in client.history(conversation).items] == ["hey", "the end"]
    print(f"Python: {expected_seq} items")
