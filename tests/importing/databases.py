"""Moves chat traces from MariaDB and Redis through examples/import into three nodes.

The leader and the tool are killed meanwhile. The result is compared with the traces, also as the
released JavaScript SDK shows it. A real Slack export follows, and an export into a new cluster.
Needs Node, and Debian's mariadb-server-core, mariadb-client-core and redis-server.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import time
import zipfile
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path

from harness.nodes import Cluster, Node, new_cluster
from launcher import execute, resume, suspend, until

from importing.old import EXAMPLE, Message, OldSystem, Room, read_traces

TESTS = Path(__file__).resolve().parents[1]
#: How long the tool may take to read its input, in seconds.
READ_TIMEOUT_S = 1_800


def import_with_kills(cluster: Cluster, kills: int, rate: int, *arguments: str | Path) -> None:
    """Repeatedly kills the leader, which the import tool must survive, and then the tool."""
    first = cluster.nodes[0]
    arguments += ("--addr", ",".join(node.address for node in cluster.nodes))

    def await_progress(tool: subprocess.Popen[bytes], node: Node) -> None:
        def message_count() -> int:
            assert tool.poll() is None, "the import ended before it was killed"
            # The tool is suspended between steps, so it cannot finish early on a slow machine.
            resume(tool.pid)
            time.sleep(0.3)
            suspend(tool.pid)
            node.api.call("GET", "/v1/imports?limit=1")  # The node catches up first.
            return int(node.status()["counts"]["messages"])

        before = message_count()
        until("more messages are imported", lambda: message_count() > before, READ_TIMEOUT_S)

    for _ in range(kills):
        command = [first.binary, "import", *arguments, f"--rate={rate}", f"--data={first.data}"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as tool:
            try:
                await_progress(tool, first)
                leader = cluster.leader(cluster.token)
                cluster.nodes[leader].kill()
                await_progress(tool, cluster.nodes[leader - 1])
            finally:
                tool.kill()
        cluster.start()
    print(first.run("import", *arguments), end="", flush=True)


def rooms_by_user(rooms: list[Room]) -> dict[int, list[Room]]:
    """Each user's rooms, by activity."""
    lists = defaultdict(list)
    for room in sorted(rooms, key=lambda room: -room.messages[-1].sent_at_ms):
        for user in room.reads:
            lists[user].append(room)
    return lists


def compare(cluster: Cluster, rooms: list[Room], ids: dict[int, str]) -> None:
    """Compares every message and every user's list, at the nodes in turn."""
    for room in rooms:
        found = [
            Message(int(it["client_id"]), int(it["sender"]), it["at_ms"], it["body"])
            for it in cluster.nodes[room.id % 3].api.history(ids[room.id], None)
        ]
        assert found == room.messages, f"room {room.id} differs"
    for user, user_rooms in rooms_by_user(rooms).items():
        path = f"/v1/users/{user}/conversations?order=activity&limit=500"
        page = cluster.nodes[user % 3].api.call("GET", path)
        listed = [(it["id"], it["unread"]) for it in page["conversations"]]
        assert listed == [(ids[room.id], room.unread(user)) for room in user_rooms], (
            f"{user}: {listed}"
        )


def exercise_message(node: Node, room: Room, conversation: str) -> None:
    """Searches, answers and recalls an imported message."""
    message = max(room.messages, key=lambda it: len(it.body))
    user, seq = str(message.sender_id), room.messages.index(message) + 1
    word = max("".join(it if it.isalpha() else " " for it in message.body).split(), key=len)

    def is_found() -> bool:
        query = {"text": word, "conversation": conversation, "sender": user, "limit": 50}
        hits = node.api.call("POST", "/v1/search", query)["hits"]
        return seq in [hit["message"]["seq"] for hit in hits]

    until(f"{word} is found", is_found, READ_TIMEOUT_S)
    target = {"conversation": conversation}
    sent = node.api.act(user, "send", **target, client_id="a", body="ok", reply_to=seq, thread=seq)
    assert sent["seq"] == len(room.messages) + 1
    node.api.act(user, "recall", **target, client_id="b", seq=seq)
    assert not is_found()


def check_slack_import(node: Node, path: Path) -> None:
    """Every entry of a real export becomes a message."""
    print(node.run("import", "slack", path), end="")
    with zipfile.ZipFile(path) as archive:
        for channel in json.loads(archive.read("channels.json")):
            days = [name for name in archive.namelist() if name.startswith(channel["name"] + "/2")]
            expected = sorted(
                entry["ts"] for day in days for entry in json.loads(archive.read(day))
            )
            (group,) = node.api.call("GET", f"/v1/conversations?key={channel['id']}")[
                "conversations"
            ]
            assert [
                message["client_id"] for message in node.api.history(group["id"], None)
            ] == expected
            # Slack lists nobody in an archived channel, which gets its creator.
            assert group["member_count"] == max(1, len(channel["members"]))


def migrate(
    cluster: Cluster, rooms: list[Room], options: argparse.Namespace, stack: ExitStack
) -> None:
    """Follows docs/import.md from the first check to the cutover."""
    folder, node, lists = cluster.folder, cluster.nodes[0], rooms_by_user(rooms)
    old, history, total = (
        OldSystem(folder, stack),
        folder / "history.jsonl",
        rooms[-1].messages[-1].id,
    )
    old.sql((EXAMPLE / "sample.sql").read_text())
    old.dump(history)
    assert "3 messages" in node.run("import", history, "--check")

    execute(folder, TESTS / "released/sources", "unpack", options.release, ".").check_returncode()
    users = [1, min(rooms[-1].reads)]
    command = ["node", f"{TESTS}/importing/shown.mjs", f"{folder}/sdk/js/src/node.js"]
    command += [",".join(it.address for it in cluster.nodes), *map(node.token, map(str, users))]
    sdk = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    stack.callback(stack.enter_context(sdk).kill)
    assert sdk.stdout
    assert sdk.stdout.readline() == "online\n"
    cluster.set_search(enabled=True)
    node.api.call("PUT", "/v1/feed", {"ms": 86_400_000, "events": 1_000_000})

    rate = max(200, total // 100)
    old.fill(rooms, 0.6)
    old.dump(history)
    import_with_kills(cluster, options.kills // 2, rate, history, "--hold")
    assert not list(node.api.conversations("1"))
    old.fill(rooms, 1)
    old.dump(history)
    import_with_kills(cluster, (options.kills + 1) // 2, rate, history, "--map", folder / "map")
    assert node.api.call("GET", "/v1/events")["events"] == []

    mapped = map(json.loads, (folder / "map").read_text().splitlines())
    ids = {int(it["conversation"]): it["new_conversation"] for it in mapped}
    compare(cluster, rooms, ids)
    expected = [
        [
            {"id": ids[it.id], "unread": it.unread(user), "messages": n < 3 and it.messages}
            for n, it in enumerate(lists[user])
        ]
        for user in users
    ]
    sdk.communicate(json.dumps(expected))
    assert sdk.returncode == 0, "the SDK shows something else"
    node.run("import", history, "--verify")
    print(f"0 differences in {total} messages and {len(lists)} lists, after {options.kills} kills")
    for room in rooms[0], rooms[-1]:
        exercise_message(node, room, ids[room.id])


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("data", type=Path, help="the folder with the traces and the Slack export")
    parser.add_argument("--days", type=int, help="of each trace; by default all")
    parser.add_argument("--messages", type=int, help="of each day; by default all")
    parser.add_argument("--kills", type=int, default=10, help="of both the leader and the tool")
    parser.add_argument("--release", default="41973fce", help="whose SDK reads the result")
    parser.add_argument("--latency", help="that the nodes expect, on an overloaded machine")
    options = parser.parse_args()
    settings = ["--peer-latency", options.latency] if options.latency else []
    traces = [options.data / f"{name}.tsv.gz" for name in ("ubuntu-irc", "kdconv")]
    rooms = read_traces(traces, options.days, options.messages)
    with ExitStack() as stack:
        cluster = stack.enter_context(new_cluster(options.binary, 3, *settings))
        migrate(cluster, rooms, options, stack)
        check_slack_import(cluster.nodes[0], options.data.resolve() / "slack/houstondatavis.zip")
        exported = cluster.folder / "export.jsonl"
        cluster.nodes[0].run("export", "--out", exported)
        cluster.kill()
        other = stack.enter_context(new_cluster(options.binary, 1))
        other.nodes[0].run("import", exported)
        assert other.nodes[0].run("export") == exported.read_text(), "the second export differs"
        print("export, import and export give the same lines")


if __name__ == "__main__":
    main()
