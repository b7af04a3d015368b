"""Records the fixtures of tests/processes/released_features.rs with a released binary.

    tests/released/build RELEASE
    PYTHONPATH=tests python3 -B tests/released/record_features.py RELEASE [PROGRAM]

Needs `weed` and `rclone`, from conda-forge. data/RELEASE-ENGINE.tar.gz gets:

    node/          a killed node with each feature twice: in a checkpoint, and in the log after it
    backups/       a full backup of the first half and an incremental one of the second, with files
    full.json      the release's responses to reads, at the full backup
    latest.json    the same at the end
    bucket/        the objects of the sent files, which the node no longer has; encrypted on sled
    imports/       the inputs of two finished imports, one in each half, and of one that is held

The archives of 40f098e have no bucket, imports or messages with a lifetime.
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path

from buckets.files import status
from buckets.seaweed import Seaweed
from search.nodes import Cluster, Node, until
from search.wire import Api, Json

HERE = Path(__file__).resolve().parent
CONTENTS = ["node", "backups", "full.json", "latest.json", "bucket", "imports"]
#: With the owner and the reader, just enough for a stream.
CHANNEL_MEMBERS = [f"m{number}" for number in range(5_000)]
#: Two parts.
FILE_BYTES = (1 << 20) + 5
#: Encrypted objects do not compress.
ENCRYPTED_FILE_BYTES = 20_000
#: The longest lifetime of a message.
TEN_YEARS_MS = 3_650 * 86_400_000


def upload(api: Api, size: int) -> str:
    """Uploads `content(size)` of tests/processes/files.rs, and returns its ID."""
    content = bytes(at % 251 for at in range(size))
    return str(api.call("POST", "/v1/files?user=ann&name=plan.bin", content)["file"]["id"])


def create(api: Api, kind: str, key: str, members: list[str]) -> str:
    """Creates a conversation of ann's, and returns its ID."""
    fields = {"kind": kind, "key": key, "name": key, "data": {"key": key}, "members": members}
    conversation = str(api.call("POST", "/v1/conversations", fields)["conversation"])
    api.call("PUT", f"/v1/conversations/{conversation}/members/ann/role", {"role": "owner"})
    return conversation


def write(api: Api, half: str, channel: str, file_bytes: int) -> list[str]:
    """Uses each feature once, and returns the paths that show the result."""
    group = create(api, "group", f"order-{half}", ["ann", "bob", "cat"])

    def act(user: str, operation: str, **fields: object) -> None:
        api.act(user, operation, conversation=group, **fields)

    files = [upload(api, file_bytes)]
    act("ann", "send", client_id=f"{half}-1", body="the plan", files=files, data={"page": "1"})
    act("bob", "send", client_id=f"{half}-2", body="a good plan", thread=1, mentions=["ann"])
    act("cat", "send", client_id=f"{half}-3", body="spam", reply_to=2)
    act("bob", "report", seq=3, reason="spam")
    act("cat", "recall", client_id=f"{half}-4", seq=3)
    act("ann", "send", client_id=f"{half}-5", body="well", streaming=True)
    act("ann", "edit", client_id=f"{half}-6", seq=4, body="well, yes")
    act("bob", "react", seq=1, reaction="👍")
    act("ann", "pin", seq=1)
    act("bob", "read", seq=2)
    act("ann", "change_conversation", terms={"join": "anyone"})
    act("dan", "join")
    path = f"/v1/conversations/{group}"
    api.call("POST", f"{path}/messages", {"system": True, "client_id": half, "body": "shipped"})
    api.act("ann", "set_profile", name=f"Ann {half}", picture=f"roost-file:{upload(api, 700)}")
    api.act("ann", "send", to="bob", client_id=f"{half}-7", body="你好")

    post = api.act("ann", "send", conversation=channel, client_id=f"{half}-8", body=half)
    api.act("bob", "react", conversation=channel, seq=post["seq"], reaction="👍")
    api.act("ann", "add_members", conversation=channel, members=[f"late-{half}"])
    return [
        path,
        f"{path}/members",
        f"{path}/messages",
        f"{path}/messages?thread=1",
        f"/v1/conversations?key=order-{half}",
        f"/v1/users/late-{half}/queue",
    ]


def write_lifetimes(api: Api, half: str) -> str:
    """Sends a message that is hidden but not yet erased, and one that lasts. Returns their path."""
    group = create(api, "group", f"lifetimes-{half}", ["ann", "eve"])
    for body, ttl_ms in (f"short-lived {half}", 1_000), (f"long-lived {half}", TEN_YEARS_MS):
        key = f"{half}-{ttl_ms}"
        api.act("ann", "send", conversation=group, client_id=key, body=body, ttl_ms=ttl_ms)
    until("a message expires", lambda: len(list(api.history(group, None))) == 1)
    return f"/v1/conversations/{group}/messages"


def import_group(node: Node, key: str, *flags: str) -> list[str]:
    """Imports a group of ida and jon, and returns the paths that show it."""
    messages: list[Json] = [
        {"sender": "ida", "body": "lunch?", "reactions": [{"reaction": "👍", "users": ["jon"]}]},
        {"sender": "jon", "body": "好", "thread": 1, "edited_at_ms": 1_500_000_060_000},
        {"sender": "kim", "body": "me too", "reply_to": 1, "pinned": True},
    ]
    lines: list[Json] = [
        {"conversation": {"id": key, "kind": "group", "name": key}},
        {"member": {"conversation": key, "user": "ida", "role": "owner"}},
        {"member": {"conversation": key, "user": "jon", "read": 1}},
    ]
    for number, fields in enumerate(messages, 1):
        identity = {"conversation": key, "id": number, "at_ms": 1_500_000_000_000 + number}
        lines.append({"message": identity | fields})
    file = node.data.parent / f"imports/{key}.jsonl"
    file.parent.mkdir(exist_ok=True)
    file.write_text("".join(json.dumps(line) + "\n" for line in lines))
    node.run("import", file, *flags)
    (group,) = node.api.call("GET", f"/v1/conversations?key={key}")["conversations"]
    return [f"/v1/conversations/{group['id']}{part}" for part in ("", "/members", "/messages")]


def save_responses(node: Node, paths: list[str], file: Path) -> None:
    """Saves reads with their responses, less the log position."""
    node.wait_indexed()
    reads: list[Json] = [{"method": "GET", "path": path, "body": None} for path in paths]
    reads.append({"method": "POST", "path": "/v1/search", "body": {"text": "plan"}})
    for read in reads:
        read["response"] = node.api.call(read["method"], read["path"], read["body"])
        for position in ("applied", "mark"):
            read["response"].pop(position, None)
    file.write_text(json.dumps(reads))


def record(cluster: Cluster, bucket: Seaweed, *, encrypt: bool) -> None:
    """Writes everything into the cluster's folder."""
    cluster.bootstrap()
    cluster.set_search(enabled=True)
    node, folder = cluster.nodes[0], cluster.folder
    api, file_bytes = node.api, ENCRYPTED_FILE_BYTES if encrypt else FILE_BYTES
    api.call("PUT", "/v1/file-store", {"to": "s3://chat/files", "after_ms": 0, "encrypt": encrypt})
    channel = create(api, "channel", "news", ["ann", "bob"])
    for first in range(0, len(CHANNEL_MEMBERS), 1_000):
        api.act(
            "ann",
            "add_members",
            conversation=channel,
            members=CHANNEL_MEMBERS[first : first + 1_000],
        )
    paths = [
        f"/v1/conversations/{channel}/messages",
        f"/v1/conversations/{channel}/members?after=m990",
        "/v1/conversations",
        "/v1/users?name_prefix=ann",
        "/v1/users/bob/conversations",
        "/v1/users/cat/queue",
        f"/v1/users/{CHANNEL_MEMBERS[-1]}/queue",
        "/v1/reports",
        "/v1/imports",
        "/v1/users/jon/conversations",
        *import_group(node, "held", "--hold"),
    ]

    def write_half(half: str) -> None:
        paths.extend(write(api, half, channel, file_bytes))
        paths.extend(import_group(node, half))
        paths.append(write_lifetimes(api, half))
        until("the file has left the disk", lambda: status(node)["disk_bytes"] < file_bytes)

    write_half("first")
    node.run("backup", folder / "backups")
    save_responses(node, paths, folder / "full.json")
    node.stop()
    node.start()
    node.wait()
    write_half("second")
    node.run("backup", folder / "backups", "--since-last")
    save_responses(node, paths, folder / "latest.json")
    node.kill()
    for name in ("token.key", "token.pub", "node.toml"):
        (node.data / name).unlink()
    node.data.rename(folder / "node")
    bucket.rclone("move", ":s3:chat", folder / "bucket/chat")
    bucket.kill()


def main() -> None:
    """Writes an archive for each engine."""
    release, *program = sys.argv[1:]
    binary = Path(*program) if program else HERE.parent.parent / f"target/debug/roost-{release}"
    for engine in ("fjall", "sled"):
        with tempfile.TemporaryDirectory() as folder:
            bucket = Seaweed(Path(folder) / "seaweed")
            with Cluster(binary, Path(folder), 1, "--engine", engine).running() as cluster:
                record(cluster, bucket, encrypt=engine == "sled")
            shrink = "find node -type f -size +1M -exec fallocate --dig-holes {} ;"
            pack = ["tar", "-czSf", f"{HERE}/data/{release}-{engine}.tar.gz", *CONTENTS]
            for command in (shrink.split(), pack):
                subprocess.run(command, cwd=folder, check=True)


if __name__ == "__main__":
    main()
