"""Has a release write what tests/processes/released_features.rs opens.

    tests/released/build RELEASE
    PYTHONPATH=tests python3 -B tests/released/record_features.py RELEASE

data/RELEASE-ENGINE.tar.gz gets:

    node/          a killed node with each feature twice: in a checkpoint, and in the log after it
    backups/       a full backup of the first half and an incremental one of the second, with files
    full.json      the release's responses to reads, at the full backup
    latest.json    the same at the end
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path

from search.nodes import Cluster, Node
from search.wire import Api, Json

HERE = Path(__file__).resolve().parent
CONTENTS = ["node", "backups", "full.json", "latest.json"]
#: With the owner and the reader, just enough for a stream.
CROWD = [f"m{number}" for number in range(5_000)]
#: Two parts.
FILE_BYTES = (1 << 20) + 5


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


def write(api: Api, half: str, channel: str) -> list[str]:
    """Uses each feature once, and returns the paths that show the result."""
    group = create(api, "group", f"order-{half}", ["ann", "bob", "cat"])

    def act(user: str, operation: str, **fields: object) -> None:
        api.act(user, operation, conversation=group, **fields)

    files = [upload(api, FILE_BYTES)]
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


def record(cluster: Cluster) -> None:
    """Writes everything into the cluster's folder."""
    cluster.bootstrap()
    cluster.set_search(enabled=True)
    node, folder = cluster.nodes[0], cluster.folder
    api = node.api
    channel = create(api, "channel", "news", ["ann", "bob"])
    for first in range(0, len(CROWD), 1_000):
        api.act("ann", "add_members", conversation=channel, members=CROWD[first : first + 1_000])
    paths = [
        f"/v1/conversations/{channel}/messages",
        f"/v1/conversations/{channel}/members?after=m990",
        "/v1/conversations",
        "/v1/users?name_prefix=ann",
        "/v1/users/bob/conversations",
        "/v1/users/cat/queue",
        f"/v1/users/{CROWD[-1]}/queue",
        "/v1/reports",
    ]

    paths += write(api, "first", channel)
    node.run("backup", folder / "backups")
    save_responses(node, paths, folder / "full.json")
    node.stop()
    node.start()
    node.wait()
    paths += write(api, "second", channel)
    node.run("backup", folder / "backups", "--since-last")
    save_responses(node, paths, folder / "latest.json")
    node.kill()
    for name in ("token.key", "token.pub", "node.toml"):
        (node.data / name).unlink()
    node.data.rename(folder / "node")


def main() -> None:
    """Writes an archive for each engine."""
    (release,) = sys.argv[1:]
    binary = HERE.parent.parent / f"target/debug/roost-{release}"
    for engine in ("fjall", "sled"):
        with tempfile.TemporaryDirectory() as folder:
            with Cluster(binary, Path(folder), 1, "--engine", engine).running() as cluster:
                record(cluster)
            shrink = "find node -type f -size +1M -exec fallocate --dig-holes {} ;"
            pack = ["tar", "-czSf", f"{HERE}/data/{release}-{engine}.tar.gz", *CONTENTS]
            for command in (shrink.split(), pack):
                subprocess.run(command, cwd=folder, check=True)


if __name__ == "__main__":
    main()
