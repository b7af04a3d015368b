"""Creates a backlog for `reader`, in a channel large enough to use a shared stream.

    python3 fill.py ADDRESS TOKEN CHANNEL COUNT

The messages' bodies are the numbers from 1 to COUNT. Some are direct messages.
"""

import json
import sys
from collections.abc import Sequence

from websockets.sync.client import ClientConnection, connect

MEMBERS = 5_100
MEMBERS_PER_REQUEST = 1_000
DIRECT_EVERY = 700
IN_FLIGHT = 250


def call(socket: ClientConnection, operation: str, requests: Sequence[object]) -> None:
    """Sends requests at once, and waits for all answers. They take effect in this order."""
    for number, fields in enumerate(requests, start=1):
        socket.send(json.dumps({"id": number, operation: fields}))
    for _ in requests:
        response = json.loads(socket.recv(timeout=60))
        assert "ok" in response, response


def message(channel: str, number: int) -> dict[str, str]:
    """The fields of one send."""
    target = {"conversation": channel} if number % DIRECT_EVERY else {"to": "reader"}
    return {**target, "client_id": str(number), "body": str(number)}


def main() -> None:
    """Adds the members and sends the messages, as the channel's owner."""
    address, token, channel, count = sys.argv[1:]
    with connect(f"ws://{address}/v1/ws", proxy=None) as socket:
        device = {"id": "filler", "kind": "app"}
        call(socket, "connect", [{"token": token, "device": device, "window": 0}])
        members = [f"member-{number}" for number in range(MEMBERS)]
        for first in range(0, MEMBERS, MEMBERS_PER_REQUEST):
            batch = members[first : first + MEMBERS_PER_REQUEST]
            call(socket, "add_members", [{"conversation": channel, "members": batch}])
        messages = [message(channel, number) for number in range(1, int(count) + 1)]
        for first in range(0, len(messages), IN_FLIGHT):
            call(socket, "send", messages[first : first + IN_FLIGHT])


if __name__ == "__main__":
    main()
