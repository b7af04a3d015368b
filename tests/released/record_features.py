"""Records the fixtures of tests/processes/released_features.rs with a released binary.

    PYTHONPATH=tests python3 -B -m released.record_features RELEASE BINARY

Needs `weed` and `rclone`, from conda-forge. data/RELEASE-ENGINE.tar.gz gets:

    node/          a killed node with each feature twice: in a checkpoint, and in the log after it
    backups/       a full backup of the first half and an incremental one of the second, with files
    full.json      the release's responses to reads, at the full backup
    latest.json    the same at the end
    bucket/        the objects of the sent files, which the node no longer has; encrypted on sled.
                   They are being copied from the prefix `second` to `third`
    imports/       the inputs of each half's imports, and of one that is held
    encrypted/     an encrypted backup of an almost empty cluster and its keys, with `backup.key`
                   and the CA's certificate
    export/        an export at the end, with files
    logouts.json   the logout keys of gus's two devices, one from each half
    erasure.json   the node's erasure status, after one pass
    access.json    tokens that are valid, tokens that are revoked, and unused invitations
    hub/, site/    two more killed nodes, with a team's features. The site has unsent writes
    hub.json       their responses to reads, with site.json
    hooks.json     the paths of the hub's incoming webhooks

The archives of 41973fce have nothing after access.json.
Those of 3e61fdae also lack that, and all else of record_access.py.
Those of ede8f65 have nothing after imports/, and no features of state machine versions
above 15. Those of 40f098e also have no bucket, imports or messages with a lifetime.
"""

import json
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from harness.files import status
from harness.nodes import Cluster, Node, until
from harness.seaweed import Seaweed
from harness.wire import Api, Device, Json
from launcher import suspended
from released.record_access import Access, Provider, write_governed
from released.record_sites import FUTURE_MS, TEN_YEARS_MS, keep, record_hub_and_site, upload

HERE = Path(__file__).resolve().parent
CONTENTS = [
    *("node", "backups", "full.json", "latest.json", "bucket", "imports"),
    *("encrypted", "export", "logouts.json", "erasure.json", "access.json"),
    *("hub", "hub.json", "site", "site.json", "hooks.json"),
]
#: With the owner and the reader, just enough for a stream.
CHANNEL_MEMBERS = [f"m{number}" for number in range(5_000)]
#: Two parts.
FILE_BYTES = (1 << 20) + 5
#: Encrypted objects do not compress.
ENCRYPTED_FILE_BYTES = 20_000
#: Long enough for a busy machine, and for the pause of the leader.
TIMERS = ("--peer-latency", "1s")
#: The longest erasure deadline.
YEAR_MS = 365 * 86_400_000
#: The time of imported history.
PAST_MS = 1_500_000_000_000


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


def run_import(node: Node, name: str, lines: list[Json], *flags: str) -> None:
    """Saves the lines in imports/, and imports them."""
    file = node.data.parent / f"imports/{name}.jsonl"
    file.parent.mkdir(exist_ok=True)
    file.write_text("".join(json.dumps(line) + "\n" for line in lines))
    node.run("import", file, *flags)


def group_paths(api: Api, key: str) -> list[str]:
    """The paths that show a group, its members and its messages."""
    (group,) = api.call("GET", f"/v1/conversations?key={key}")["conversations"]
    return [f"/v1/conversations/{group['id']}{part}" for part in ("", "/members", "/messages")]


def import_group(node: Node, key: str, *flags: str) -> list[str]:
    """Imports a group of ida and jon, and returns the paths that show it."""
    messages: list[Json] = [
        {"sender": "ida", "body": "lunch?", "reactions": [{"reaction": "👍", "users": ["jon"]}]},
        {"sender": "jon", "body": "好", "thread": 1, "edited_at_ms": PAST_MS + 60_000},
        {"sender": "kim", "body": "me too", "reply_to": 1, "pinned": True},
    ]
    lines: list[Json] = [
        {"conversation": {"id": key, "kind": "group", "name": key}},
        {"member": {"conversation": key, "user": "ida", "role": "owner"}},
        {"member": {"conversation": key, "user": "jon", "read": 1}},
    ]
    for number, fields in enumerate(messages, 1):
        identity = {"conversation": key, "id": number, "at_ms": PAST_MS + number}
        lines.append({"message": identity | fields})
    run_import(node, key, lines, *flags)
    return group_paths(node.api, key)


def small_group(key: str, body: str = "hello", **more: object) -> list[Json]:
    """The lines of a group in which lea has written one message."""
    message = {"conversation": key, "id": 1, "sender": "lea", "at_ms": PAST_MS, "body": body}
    return [
        {"conversation": {"id": key, "kind": "group", "name": key}},
        {"member": {"conversation": key, "user": "lea", "role": "owner"}},
        {"message": message | more},
    ]


def import_corrections(node: Node, half: str) -> list[str]:
    """Imports groups that are then reloaded, used, deleted or cancelled, and fills an empty one."""
    api = node.api
    reloaded, used, deleted, cancelled, adopted = (
        f"{state}-{half}" for state in ("reloaded", "used", "deleted", "cancelled", "adopted")
    )
    for word, flags in ("wrong", []), ("right", ["--reload"]):
        profile: Json = {"user": {"id": f"lea-{half}", "name": word}}
        run_import(node, reloaded, [profile, *small_group(reloaded, word)], *flags)
    create(api, "group", adopted, ["ann"])
    for key in (used, deleted, cancelled, adopted):
        run_import(node, key, small_group(key))
    api.call("PUT", f"{group_paths(api, used)[0]}/members/ned")
    api.call("DELETE", group_paths(api, deleted)[0])
    node.run("import", "cancel", cancelled)
    shown = [path for key in (reloaded, used, adopted) for path in group_paths(api, key)]
    return ["/v1/users?name_prefix=right", *shown]


def import_restrictions(node: Node, half: str) -> list[str]:
    """Imports each restriction of a user or a member, and returns the paths that show some."""
    key, user, gone = f"restricted-{half}", f"max-{half}", f"gone-{half}"
    sign_outs = {"signed_out_at_ms": PAST_MS, "signed_out_devices": {"tablet": PAST_MS + 1}}
    former = {"left": True, "muted_until_ms": FUTURE_MS, "cleared_to": 1}
    lines: list[Json] = [
        {"user": {"id": user, "suspended": True, "file_quota": 12_345, **sign_outs}},
        {"user": {"id": gone, "deleted_at_ms": PAST_MS}},
        {"user": {"id": f"deleted-{half}", "deleted_at_ms": PAST_MS, "stand_in": True}},
        {"member": {"conversation": key, "user": user, "marked_unread": True}},
        {"member": {"conversation": key, "user": "ned", **former}},
        *small_group(key, interrupted=True, final=True),
    ]
    run_import(node, key, lines)
    return [
        f"/v1/users/{user}/suspension",
        f"/v1/users/{user}/conversations",
        f"/v1/users/{gone}/deletion",
        f"/v1/file-usage?user={user}",
        *group_paths(node.api, key),
    ]


def delete_group(api: Api, half: str) -> None:
    """Deletes a group, whose name must leave the store."""
    fields = {"kind": "group", "name": f"short-lived name {half}", "members": ["eve"]}
    group = api.call("POST", "/v1/conversations", fields | {"client_id": half})["conversation"]
    api.call("DELETE", f"/v1/conversations/{group}")


def write_as_device(node: Node, half: str) -> None:
    """Has fay edit under a policy, and acknowledge a message that `until_delivered` releases."""
    api = node.api
    group = api.act(
        "fay",
        "create_conversation",
        kind="group",
        members=[],
        client_id=half,
        retention="until_delivered",
    )["conversation"]
    with closing(Device(node.port, node.token("fay"), "laptop")) as device:
        device.call("send", {"conversation": group, "client_id": f"{half}-1", "body": "draft"})
        # The policy and the version of the settings make two conditions.
        edit = {"conversation": group, "seq": 1, "client_id": f"{half}-2", "body": "delivered"}
        device.call("ack", {"seq": device.call("edit", edit)["seq"]})
        until("the message is released", lambda: not list(api.history(group, None)))
    api.act("fay", "set_retention", conversation=group, retention="forever")


def logout_key(node: Node, name: str) -> str:
    """Registers a device of gus, and returns its logout key."""
    with closing(Device(node.port, node.token("gus"), name, logout_key=True)) as device:
        return str(device.connected["logout_key"])


def forward_pipelined(leader: Node, replica: Node, half: str) -> None:
    """Has a replica forward a batch while the one before it is unanswered."""
    assert leader.process
    replica.wait()
    with closing(Device(replica.port, replica.token("hal"), "phone")) as device:
        with suspended(leader.process.pid):
            for body in (f"{half} 1", f"{half} 2"):
                device.write("send", [{"to": "eve", "client_id": body, "body": body}])
                time.sleep(0.2)
        for _ in range(2):
            response = device.read()
            assert "ok" in response, response


def set_bucket(api: Api, prefix: str, **more: object) -> None:
    """Sets where files go. That is refused while a node is slow to test the bucket."""
    body = json.dumps({"to": f"s3://chat/{prefix}", **more}).encode()
    until("the bucket is set", lambda: api.request_once("PUT", "/v1/file-store", body)[0] == 200)


@contextmanager
def stalled_relocation(node: Node, bucket: Seaweed, prefix: str) -> Iterator[None]:
    """Changes the bucket's prefix, and hides the last object so that the copy cannot finish."""
    *others, last = bucket.objects()
    hidden = node.data.parent / "hidden"
    bucket.rclone("moveto", f":s3:chat/{last}", hidden)
    set_bucket(node.api, prefix)
    until("the other objects are copied", lambda: len(bucket.objects()) == 2 * len(others))
    yield
    bucket.rclone("moveto", hidden, f":s3:chat/{last}")


def back_up_encrypted(node: Node, keys: Path) -> None:
    """Makes a small encrypted backup that has a profile with a picture."""
    picture = f"roost-file:{upload(node.api, 900)}"
    node.api.act("ann", "set_profile", name="Ann encrypted", picture=picture)
    folder = node.data.parent / "encrypted"
    node.run("backup", folder, "--encrypt", "--with-keys", "--keys", keys)
    shutil.move(keys / "backup.key", folder)
    shutil.copy(keys / "ca.crt", folder)


def erase(api: Api) -> None:
    """Sets the erasure deadline, and waits for a requested pass."""
    api.call("PUT", "/v1/erasure", {"deadline_ms": YEAR_MS})
    api.call("POST", "/v1/erasure")
    until("the pass ends", lambda: not api.call("GET", "/v1/erasure")["running"])


def save_responses(node: Node, paths: list[str], file: Path) -> None:
    """Saves reads with their responses, less the log position."""
    node.wait_indexed()
    reads: list[Json] = [{"method": "GET", "path": path, "body": None} for path in paths]
    reads.append({"method": "POST", "path": "/v1/search", "body": {"text": "plan"}})
    listing = {"conversations": {"times": True}}
    reads.append({"method": "POST", "path": "/v1/users/fay/requests", "body": listing})
    for read in reads:
        read["response"] = node.api.call(read["method"], read["path"], read["body"])
        for position in ("applied", "mark"):
            read["response"].pop(position, None)
    file.write_text(json.dumps(reads))


def record(cluster: Cluster, bucket: Seaweed, *, encrypt: bool) -> None:
    """Writes everything into the cluster's folder."""
    cluster.start()
    cluster.set_search(enabled=True)
    node, folder = cluster.nodes[0], cluster.folder
    api, file_bytes = node.api, ENCRYPTED_FILE_BYTES if encrypt else FILE_BYTES
    back_up_encrypted(node, cluster.keys)
    erase(api)
    replica = Node(node.binary, folder / "replica", *TIMERS)
    node.invite(replica, "--replica")
    api.call("PUT", "/v1/policies", {"edits": "writers", "directory": "anyone"})
    access = Access(node)
    set_bucket(api, "first", after_ms=0, encrypt=encrypt)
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
        "/v1/imports?opened=true",
        "/v1/policies",
        "/v1/users/eve/queue",
        "/v1/users/gus/devices",
        "/v1/users/jon/conversations",
    ]
    logout_keys: list[str] = []

    def write_half(half: str) -> list[str]:
        """Returns the paths that show everything so far."""
        paths.extend(write(api, half, channel, file_bytes))
        paths.extend(write_governed(api, half))
        paths.extend(access.write(half))
        paths.extend(import_group(node, half))
        paths.extend(import_corrections(node, half))
        paths.extend(import_restrictions(node, half))
        # Other imports fail while one is held.
        held = import_group(node, "held", "--hold")
        delete_group(api, half)
        write_as_device(node, half)
        api.call("POST", "/v1/logout", {"key": logout_key(node, f"sold-{half}")})
        logout_keys.append(logout_key(node, half))
        until("the file has left the disk", lambda: status(node)["disk_bytes"] < file_bytes)
        paths.append(write_lifetimes(api, half))
        forward_pipelined(node, replica, half)
        return paths + held

    shown = write_half("first")
    node.run("backup", folder / "backups")
    save_responses(node, shown, folder / "full.json")
    with stalled_relocation(node, bucket, "second"):
        node.stop()
    node.start()
    node.wait()
    until("the copy ends", lambda: "previous_folder" not in status(node))
    bucket.rclone("delete", ":s3:chat/first")
    node.run("import", "cancel", "held")
    shown = write_half("second")
    replica.kill()
    node.run("node", "remove", "2")
    node.run("backup", folder / "backups", "--since-last")
    save_responses(node, shown, folder / "latest.json")
    (folder / "export").mkdir()
    node.run("export", "--out", folder / "export/all.jsonl.gz")
    (folder / "logouts.json").write_text(json.dumps(logout_keys))
    (folder / "access.json").write_text(json.dumps(access.recorded))
    (folder / "erasure.json").write_text(json.dumps(api.call("GET", "/v1/erasure")))
    with stalled_relocation(node, bucket, "third"):
        node.kill()
    keep(node, folder / "node")
    bucket.rclone("move", ":s3:chat", folder / "bucket/chat")
    bucket.kill()


def main() -> None:
    """Writes an archive for each engine."""
    release, program = sys.argv[1:]
    binary = Path(program)
    Provider.start()
    for engine in ("fjall", "sled"):
        with tempfile.TemporaryDirectory() as folder:
            bucket = Seaweed(Path(folder) / "seaweed")
            with Cluster(binary, Path(folder), 1, "--engine", engine, *TIMERS).running() as cluster:
                record(cluster, bucket, encrypt=engine == "sled")
            record_hub_and_site(binary, Path(folder), "--engine", engine, *TIMERS)
            shrink = "find node hub site -type f -size +1M -exec fallocate --dig-holes {} ;"
            pack = ["tar", "-czSf", f"{HERE}/data/{release}-{engine}.tar.gz", *CONTENTS]
            for command in (shrink.split(), pack):
                subprocess.run(command, cwd=folder, check=True)


if __name__ == "__main__":
    main()
