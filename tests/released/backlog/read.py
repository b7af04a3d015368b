"""Checks that a released Python SDK reads each item from `fill.py` once and in order.

python3 read.py ADDRESS TOKEN COUNT
"""

import sys

from roost_im import Client, MessageItem, Skipped

address, token, count = sys.argv[1:]
messages = 0
with Client([address], token=token, device="python") as client:
    for expected_seq, item in enumerate(client, start=1):
        assert not isinstance(item, Skipped), item
        assert (item.seq, item.count) == (expected_seq, 1), f"{item}, not item {expected_seq}"
        if isinstance(item, MessageItem):
            messages += 1
            assert item.message.text == str(messages), f"{item}, not message {messages}"
            if messages == int(count):
                break
assert messages == int(count)
print(f"Python: {messages} messages in {expected_seq} items")
