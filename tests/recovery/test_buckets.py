"""Messages are saved and restored first, whatever happens to files and buckets."""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import threading
import time
from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

import pytest
from harness.disks import MIB, mounted
from harness.files import send, status, upload
from harness.ledger import Ledger
from harness.nodes import SMALL_MEMORY, Cluster, Node
from harness.wire import Json
from launcher import default_binary, until

from recovery.s3 import Request, Response, Service, error
from recovery.site import await_log_saved

PNG = b"\x89PNG\r\n\x1a\n"
DENIED = error(403, "AccessDenied", "not now")


class SingleNode(Node):
    """A single node, and the files that it was sent."""

    def __init__(self, data: Path) -> None:
        super().__init__(default_binary(), data, SMALL_MEMORY)
        self.files: dict[str, bytes] = {}

    def resume_arguments(self, *arguments: str | Path) -> list[str]:
        """The arguments for resuming a restore whose backups have grown, from its error message."""
        return self.run_failing("restore", *arguments).split("`")[1].split()

    def send(self, **fields: object) -> Json:
        """Sends a message."""
        return self.api.act("ann", "send", to="bob", client_id=str(time.time_ns()), **fields)

    def send_picture(self, size: int = 2_000) -> Json:
        """Sends a picture."""
        content = PNG + os.urandom(size)
        _, text = self.api.request_once(
            "POST", "/v1/files?user=ann", content, {"Content-Type": "image/png"}
        )
        self.files[file := json.loads(text)["file"]["id"]] = content
        return self.send(files=[file])

    def move_to_bucket(self, count: int, *settings: str, size: int = 2_000) -> None:
        """Sends pictures, and waits until they are only in the bucket."""
        self.run("files", "store", "to=s3://chat/files", "after=0s", *settings)
        for _ in range(count):
            self.send_picture(size)
        until("they move", lambda: not status(self)["waiting_files"] + status(self)["disk_bytes"])

    def serves_files(self, files: dict[str, bytes]) -> bool:
        """Whether the node serves all of these files."""
        return all(
            self.api.request_once("GET", f"/v1/files/{file}") == (200, it)
            for file, it in files.items()
        )

    def await_backups(self, state: str) -> None:
        """Waits for a state of the schedule."""
        until(state, lambda: self.status()["backups"]["state"] == state)

    def await_log(self) -> None:
        """Waits until all writes so far are backed up."""
        await_log_saved(self)


@pytest.fixture(autouse=True)
def s3() -> Iterator[Service]:
    """The S3 mock, configured as the only endpoint of nodes and commands."""
    others = {name: value for name, value in os.environ.items() if "AWS_" not in name}
    with Service() as it, patch.dict(os.environ, others | it.variables() | {"NO_PROXY": "*"}, True):
        yield it
        it.shutdown()


@pytest.fixture
def old(tmp_path: Path) -> Iterator[SingleNode]:
    """A running node."""
    yield (node := SingleNode(tmp_path / "old").serve())
    node.kill()


@pytest.fixture
def new(tmp_path: Path) -> Iterator[SingleNode]:
    """A node without data."""
    yield (node := SingleNode(tmp_path / "new"))
    node.kill()


def test_the_log_is_saved_while_files_hang_or_fail(
    s3: Service, old: SingleNode, new: SingleNode
) -> None:
    old.move_to_bucket(3)
    released = threading.Event()

    def hang(request: Request) -> Response | None:
        if request.key.startswith("chat") and not released.is_set():
            released.wait(15)
            return error(503, "SlowDown", "the service is busy")
        return None

    s3.fault = hang
    old.run("backup", "schedule", "to=s3://saved/roost", "log=10s")
    until("the state is saved", lambda: old.status()["backups"]["reason"])
    old.send(body="text")
    old.await_log()
    assert "has its messages, but" in old.run_failing("status")
    assert json.loads(old.run("backup", "list", "--json"))[0]["lacks_files"]
    assert next(iter(old.files)) in old.run_failing("backup", "verify", "s3://saved/roost")
    assert "3 uploaded files are missing" in new.run_failing(
        "restore", "s3://saved/roost", "--check"
    )
    assert "has 4 messages" in new.run_failing("restore", "s3://saved/roost")
    old.kill()
    released.set()
    old.serve().await_backups("ok")
    old.await_log()
    new.run("restore", *new.resume_arguments("s3://saved/roost"))
    assert new.serve().serves_files(old.files)


def test_a_failed_copy_reports_its_cause_and_resumes(
    s3: Service, old: SingleNode, tmp_path: Path
) -> None:
    old.move_to_bucket(30)
    last = s3.keys("chat/")[-1]
    s3.fault = lambda it: error(403, "AccessDenied", "no kms:Decrypt") if it.key == last else None
    assert "no kms:Decrypt" in old.run_failing("backup", tmp_path / "saved")
    s3.fault, s3.requests = lambda _: None, []
    old.run("backup", tmp_path / "saved", "--since-last")
    assert s3.count("GET", "chat/") <= 16
    assert "with 30 files" in old.run("backup", "verify", tmp_path / "saved")


def test_a_restore_serves_first_and_then_needs_no_backup(
    s3: Service, old: SingleNode, new: SingleNode
) -> None:
    old.move_to_bucket(25)
    old.run("files", "store", "after=7d")
    old.send_picture()
    old.run("backup", "s3://saved/roost")
    old.kill()
    s3.objects = {key: s3.objects[key] for key in s3.keys("saved/")}
    new.run("restore", "s3://saved/roost", "--files-later", "--files-to=s3://chat/files")
    assert s3.count("GET", "saved/roost/files-") == 0
    s3.fault = lambda it: error(403, "AccessDenied", "read-only") if it.method == "PUT" else None
    new.serve().send(body="at once")
    assert new.serves_files(old.files)
    until("it says so", lambda: "cannot restore all files" in json.dumps(new.status()))
    new.kill()
    s3.fault = lambda _: None
    new.serve()
    until("it is done", lambda: not (new.data / "restoring.json").exists())
    s3.objects = {key: s3.objects[key] for key in s3.keys("chat/")}
    assert new.serves_files(old.files)


def test_an_archived_part_is_named_and_saved_again(
    s3: Service, old: SingleNode, new: SingleNode
) -> None:
    old.move_to_bucket(5)
    old.run("backup", "s3://saved/roost")
    s3.archived = {s3.keys("saved/roost/files-")[0], s3.keys("chat/")[0]}
    assert "in the archive" in old.run_failing("files", "check")
    restore = ("restore", "s3://saved/roost", "--files-to=s3://other/files")
    assert "archived" in new.run_failing(*restore)
    s3.archived.remove(s3.keys("chat/")[0])
    old.run("backup", "s3://saved/roost")
    assert not s3.archived
    new.run("restore", *new.resume_arguments(*restore[1:]))
    assert s3.count("PUT", "other/files/objects") == 5
    assert new.serve().serves_files(old.files)


def test_a_restore_fails_without_its_lists(s3: Service, old: SingleNode, new: SingleNode) -> None:
    old.send_picture()
    name = old.run("backup", "s3://saved/roost").split()[0]
    s3.fault = lambda it: error(403, "AccessDenied", "no listing") if it.method == "LIST" else None
    assert "no listing" in new.run_failing("restore", name, "--files-later")


def test_encrypted_files_stay_encrypted_and_come_back(s3: Service, old: SingleNode) -> None:
    old.move_to_bucket(3, "encrypt=yes")
    assert "--encrypt" in old.run_failing("backup", "s3://saved/roost")
    assert "encrypt=yes" in old.run("backup", "schedule", "to=s3://saved/roost")
    old.await_backups("ok")
    assert "plaintext" in old.run_failing("backup", "schedule", "encrypt=no")
    assert not any(PNG in it for it in list(s3.objects.values()))
    del s3.objects[lost := s3.keys("chat/")[0]]
    assert old.serves_files(old.files)
    until("it is repaired", lambda: lost in s3.objects)
    other = s3.keys("chat/")[1]
    s3.objects[other] = bytes(len(s3.objects[other]))
    assert "1 repaired" in old.run("files", "repair", "--read")
    old.run("files", "check", "--read")


def test_files_move_to_another_provider(s3: Service, new: SingleNode) -> None:
    with Service() as other_provider:
        new.env = other_provider.variables("FAR_")
        new.serve().move_to_bucket(25)
        del s3.objects[lost := s3.keys("chat/")[0]]
        new.run("files", "store", "to=s3://far@chat/files", "encrypt=yes")
        until("it waits", lambda: "in neither bucket" in str(status(new)["errors"]))
        assert "still being copied" in new.run_failing("files", "store", "to=s3://third")
        del new.files[file := lost.rpartition("/")[2][:32]]
        new.api.call("DELETE", f"/v1/files/{file}")
        until("it ends", lambda: "previous_folder" not in status(new))
        s3.objects.clear()
        assert new.serves_files(new.files)
        assert not any(PNG in it for it in list(other_provider.objects.values()))
        assert all("FAR_key" in it.headers["authorization"] for it in other_provider.requests)
        other_provider.shutdown()


def test_a_refused_file_holds_up_no_other_and_is_verified_again(
    s3: Service, tmp_path: Path
) -> None:
    with Cluster(default_binary(), tmp_path, 3).running() as cluster:
        cluster.start()
        node = cluster.nodes[0]
        # Files move in the order of their IDs. Each has three parts.
        files = sorted(upload(node, bytes(2 * MIB + 1)) for _ in range(2))
        second, last = (f"{files[0]}-00000001-{part:08x}" for part in (1, 2))
        s3.fault = lambda it: DENIED if it.method == "PUT" and it.key.endswith(last) else None
        node.run("files", "store", "to=s3://chat/files", "after=0s")
        for file in files:
            send(node, file)
        until("the other file moves", lambda: status(node)["bucket_files"] == 1)
        assert status(node)["waiting_files"] == 1
        (copied,) = (key for key in s3.keys("chat/") if key.endswith(second))
        del s3.objects[copied]
        s3.fault = lambda _: None
        until("it moves", lambda: status(node)["bucket_files"] == 2)
        node.run("files", "check", "--read")


def test_a_wrong_endpoint_is_reported_and_gets_nothing(s3: Service, old: SingleNode) -> None:
    old.move_to_bucket(2)
    old.stop()
    original, s3.objects = s3.objects, {}
    old.serve().send_picture()
    until("it refuses", lambda: "moving files: s3://chat" in str(status(old)["errors"]))
    assert not s3.objects
    s3.objects = original
    until("it recovers", lambda: len(s3.objects) == 3 and not status(old)["errors"])


def test_one_buckets_host_serves_no_other_and_a_profile_is_reported(
    s3: Service, new: SingleNode
) -> None:
    endpoint = f"{s3.variables()['AWS_ENDPOINT']}/chat"
    new.env = {
        "AWS_ENDPOINT": endpoint,
        "AWS_VIRTUAL_HOSTED_STYLE_REQUEST": "true",
        "AWS_PROFILE": "a",
    }
    new.serve().move_to_bucket(1)
    assert "own host" in new.run_failing("backup", "schedule", "to=s3://offsite/roost")
    assert "AWS_PROFILE is ignored" in new.output()


def test_head_and_not_modified_responses_skip_the_bucket(s3: Service, old: SingleNode) -> None:
    old.move_to_bucket(1, size=3 * MIB)
    (file,), s3.requests = old.files, []
    assert (
        old.api.request_once("GET", f"/v1/files/{file}", None, {"If-None-Match": f'"{file}"'})[0]
        == 304
    )
    assert old.api.request_once("HEAD", f"/v1/files/{file}")[0] == 200
    assert s3.count("GET", "chat/") == 0
    for _ in range(3):
        assert (
            old.api.request_once("GET", f"/v1/files/{file}", None, {"Range": "bytes=-1"})[0] == 206
        )
    assert s3.count("GET", "chat/") == 1 + 3


def test_object_lock_and_an_error_with_status_200(s3: Service, old: SingleNode) -> None:
    (ledger := Ledger()).create(old.api)
    while ledger.live_bytes() < 6 * MIB:
        ledger.send_to_all(old.api)
    failures = [error(200, "InternalError")]

    def fault(request: Request) -> Response | None:
        digest = b64encode(hashlib.md5(request.body, usedforsecurity=False).digest()).decode()
        if request.method == "PUT" and request.headers.get("content-md5") != digest:
            return error(400, "InvalidRequest", "Content-MD5 is required")
        if (
            "content-md5" in request.headers
            and "content-md5" not in request.headers["authorization"]
        ):
            return error(403, "AccessDenied", "There were headers present which were not signed")
        is_end = request.method == "POST" and "uploadId" in request.query
        return failures.pop() if is_end and failures else None

    s3.fault = fault
    old.run("backup", "s3://locked/roost")
    old.run("backup", "verify", "s3://locked/roost")
    assert not failures


def test_a_restore_needs_no_space_for_its_download(old: SingleNode, tmp_path: Path) -> None:
    (ledger := Ledger()).create(old.api)
    while ledger.live_bytes() < 60 * MIB:
        ledger.send_to_all(old.api)
    old.run("backup", "s3://saved/roost", "--encrypt")
    with mounted(disk := tmp_path / "disk", 110 * MIB):
        key = old.data / "keys/backup.key"
        SingleNode(disk / "data").run("restore", "s3://saved/roost", "--backup-key", key)


def test_new_credentials_for_the_same_folder_leave_nothing_to_delete(
    s3: Service, new: SingleNode
) -> None:
    os.environ.update(s3.variables("OTHER_"))
    new.serve().move_to_bucket(2)
    s3.requests.clear()
    said = new.attempt("files", "store", "to=s3://OTHER@chat/files")
    assert said.returncode == 0, said
    assert not status(new).get("previous_folder"), said
    assert new.serves_files(new.files)
    written = [it.key for it in s3.requests if it.method == "PUT"]
    assert not [key for key in written if any(file in key for file in new.files)], "only probes"


def test_an_erasure_waits_for_the_bucket(s3: Service, old: SingleNode) -> None:
    old.move_to_bucket(1)
    (file,) = old.files
    s3.fault = lambda it: DENIED if it.method in ("DELETE", "POST") else None
    old.run("user", "delete", "ann", "--messages", "remove")
    old.run("erasure", "now")
    until("it waits", lambda: "leave the bucket" in old.run("erasure", "status"))
    assert old.api.call("GET", "/v1/erasure")["erased_before_ms"] is None
    assert any(file in key for key in s3.objects)
    s3.fault = lambda _: None
    until("it ends", lambda: old.api.call("GET", "/v1/erasure")["erased_before_ms"], 120)
    assert not any(file in key for key in s3.objects)


def test_a_request_is_signed_again_after_a_long_wait(s3: Service, old: SingleNode) -> None:
    failures = [error(503, "SlowDown")]
    s3.fault = lambda it: failures.pop() if it.method == "LIST" and failures else None
    s3.retry_after_s = 2
    old.run("backup", "list", "s3://saved/roost")
    assert len({it.headers["x-amz-date"] for it in s3.requests}) == len(s3.requests) == 2


def test_a_backup_leaves_the_space_for_sends(tmp_path: Path) -> None:
    with mounted(disk := tmp_path / "disk", 130 * MIB):
        node = SingleNode(disk / "data").serve()
        node.run("backup", "schedule", f"to={disk}/saved", "log=10s")
        node.await_backups("ok")
        for _ in range(5):
            node.move_to_bucket(1, size=12 * MIB)
        node.await_backups("failing")
        assert "shares the node's disk" in node.run_failing("status")
        assert shutil.disk_usage(disk).free > 40 * MIB
        node.send(body="text")
        node.await_log()
        assert "shares the node's disk" in node.run_failing(
            "backup", "schedule", f"to={disk}/other"
        )
        node.kill()


def test_a_second_restore_reads_the_first_clusters_files(
    s3: Service, old: SingleNode, new: SingleNode
) -> None:
    old.send_picture()
    old.run("backup", "s3://saved/r")
    new.run("restore", "s3://saved/r")
    s3.fault = lambda it: DENIED if it.method == "PUT" and "/files-" in it.key else None
    new.serve().run_failing("backup", "s3://saved/r")
    new.kill()
    shutil.rmtree(new.data)
    new.run("restore", "s3://saved/r")
    assert new.serve().serves_files(old.files)


def test_an_unfinished_restore_is_not_mistaken_or_removed(
    s3: Service, old: SingleNode, new: SingleNode
) -> None:
    old.send_picture()
    old.run("backup", "s3://saved/r")
    s3.fault = lambda it: DENIED if it.method == "GET" and "/files-" in it.key else None
    new.run_failing("restore", "s3://saved/r", *new.identity)
    assert "resuming" in new.run_failing("restore", "s3://saved/r/")
    old.send(body="later")
    old.run("backup", "s3://saved/r", "--since-last")
    new.run("restore", *new.resume_arguments("s3://saved/r", "--files-later"), "--files-later")
    assert "not now" in new.serve().run_failing("backup", "s3://saved/other")
    until(
        "the refusal",
        lambda: b"still restoring" in new.api.request_once("DELETE", "/v1/cluster/nodes/1")[1],
    )
    s3.fault = lambda _: None
    until("it is done", lambda: "files_restoring" not in json.dumps(new.status()))
    assert new.serves_files(old.files)
