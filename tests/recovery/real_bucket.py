"""Checks files in a real bucket with three nodes. Needs `weed`, `rclone` and sdk/js's packages."""

from __future__ import annotations

import argparse
import http.client
import json
import os
import subprocess
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from hashlib import sha256
from pathlib import Path
from random import SystemRandom
from unittest.mock import patch

from harness.files import MIB, assert_fails, send, status, upload, wait_moved
from harness.nodes import Cluster, Node, until
from harness.seaweed import Seaweed
from harness.wire import Json
from launcher import HOST, free_port, suspend

MARKER = b"a text that no encrypted object may contain"
USE_BUCKET_COMMAND = "files store to=s3://chat/files"
#: The smallest `max_disk`.
DISK_MIB = 512
#: A file of two parts.
MARKER_FILE = MARKER * 30_000
RANDOM = SystemRandom()


class Check:
    """The test steps. Each depends on the state that the previous one left."""

    def __init__(self, cluster: Cluster, bucket: Seaweed, options: argparse.Namespace) -> None:
        self.cluster, self.bucket, self.options = cluster, bucket, options
        self.node = cluster.nodes[0]
        #: Each file's SHA-256 and message.
        self.files: dict[str, tuple[bytes, Json]] = {}

    def add(self, content: bytes) -> str:
        """Uploads and sends a file."""
        file = upload(self.node, content)
        self.files[file] = sha256(content).digest(), send(self.node, file)
        return file

    def get(self, file: str, **headers: str) -> tuple[int, str | None, bytes]:
        """A download's status, `Retry-After` and body."""
        headers["Authorization"] = f"Bearer {self.cluster.token}"
        with closing(http.client.HTTPConnection(self.node.address)) as connection:
            connection.request("GET", f"/v1/files/{file}", headers=headers)
            response = connection.getresponse()
            return response.status, response.getheader("Retry-After"), response.read()

    def verify(self, *nodes: Node) -> None:
        """Downloads every file at these nodes."""
        for node in nodes:
            status(node)
            for file, (digest, _) in self.files.items():
                code, body = node.api.request_once("GET", f"/v1/files/{file}")
                assert (code, sha256(body).digest()) == (200, digest), (file, body[:200])

    def recall(self, node: Node, files: list[str]) -> None:
        """Recalls these files' messages."""
        for file in files:
            node.api.act("ann", "recall", client_id=f"r{file}", **self.files[file][1])

    def has_warning(self, code: str) -> bool:
        """Whether the first node has a warning."""
        return code in json.dumps(self.node.status())

    def restart(self, **variables: str) -> None:
        """Restarts the third node with these environment variables."""
        self.cluster.nodes[2].stop()
        with patch.dict(os.environ, variables):
            self.cluster.start()

    def invalid_settings(self) -> None:
        """Invalid settings are rejected with an error that names the node and the cause."""
        self.add(MARKER_FILE)
        for name, value, cause in [
            ("AWS_SECRET_ACCESS_KEY", "wrong", "credentials are rejected"),
            ("AWS_ACCESS_KEY_ID", "reader", "cannot write: permission denied"),
            ("AWS_ACCESS_KEY_ID", "blind", "cannot list: permission denied"),
            ("AWS_ENDPOINT", f"http://{HOST}:{free_port()}", "refused"),
        ]:
            self.restart(**{name: value})
            assert_fails(self.node, USE_BUCKET_COMMAND, "node 3", cause)
        self.cluster.nodes[2].stop()
        assert_fails(self.node, USE_BUCKET_COMMAND, "node 3 does not respond")
        self.cluster.start()
        assert_fails(self.node, "files store to=s3://missing", "the bucket does not exist")
        assert (status(self.node)["to"], self.bucket.objects()) == ("disk", [])

    def node_without_read_access(self) -> None:
        """Local copies stay until all nodes can read the bucket, and if the object has vanished."""
        self.node.run(*USE_BUCKET_COMMAND.split(), "encrypt=yes")
        self.restart(AWS_ACCESS_KEY_ID="unknown")
        self.node.run("files", "store", "after=0s")
        until(
            "the move reports an error", lambda: "moving files" in self.node.run("files", "status")
        )
        assert status(self.node)["bucket_files"] == 0
        self.bucket.rclone("deletefile", f":s3:chat/{self.bucket.objects()[0]}")
        self.restart()
        wait_moved(self.cluster)
        self.verify(self.node)
        assert MARKER not in self.download(self.bucket.objects()[0]).read_bytes()

    def download(self, name: str) -> Path:
        """Copies an object into a file."""
        self.bucket.rclone("copyto", f":s3:chat/{name}", path := self.cluster.folder / name[-50:])
        return path

    def uploads(self) -> None:
        """Uploads by tus, while the leader and the bucket are killed in turn."""
        total, kills, progress = (
            self.options.mib * MIB,
            self.options.kills,
            threading.Semaphore(0),
        )

        def kill() -> None:
            for number in range(kills):
                assert progress.acquire(timeout=300)
                time.sleep(RANDOM.random())
                if number % 2:
                    self.bucket.kill()
                    self.bucket.start()
                else:
                    self.cluster.nodes[self.cluster.leader(self.cluster.token)].kill()
                    self.cluster.start()

        path, token, script = (
            self.cluster.folder / "upload",
            self.node.token("ann"),
            Path(__file__).parent / "tus.mjs",
        )
        command = ["node", str(script)]
        with (
            subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
            ) as tus,
            ThreadPoolExecutor(1) as pool,
        ):
            assert tus.stdin
            assert tus.stdout
            kill_task, sent_bytes, kills_allowed = pool.submit(kill), 0, 0
            while sent_bytes < total or not kill_task.done():
                time.sleep(0 if sent_bytes < total else 0.5)
                content = os.urandom(RANDOM.choice([1, MIB, MIB + 1, RANDOM.randrange(1, 6 * MIB)]))
                sent_bytes += path.write_bytes(content)
                if sent_bytes * (kills + 1) > total * (kills_allowed + 1):
                    kills_allowed += 1
                    progress.release()
                node = RANDOM.choice(self.cluster.nodes)
                print(
                    json.dumps({"address": node.address, "token": token, "path": str(path)}),
                    file=tus.stdin,
                    flush=True,
                )
                file = tus.stdout.readline().strip()
                self.files[file] = sha256(content).digest(), send(node, file)
            kill_task.result()
        wait_moved(self.cluster)
        self.verify(*self.cluster.nodes)
        assert self.node.api.metric("roost_files_bucket_bytes") == sent_bytes + len(MARKER_FILE)
        assert " 0 missing or corrupt, 0 orphans" in self.node.run("files", "check", "--read")
        if sent_bytes > DISK_MIB * MIB:
            assert_fails(
                self.node,
                "files store to=disk",
                str(sent_bytes + len(MARKER_FILE) + 4_096 * len(self.files)),
                "max_disk",
            )
        print(f"{len(self.files)} files, {sent_bytes // MIB} MiB, {kills} kills")

    def outage(self) -> None:
        """A bucket that hangs and then dies stops only the moved files, and raises an alert."""
        moved = next(iter(self.files))
        suspend(self.bucket.process.pid)
        with ThreadPoolExecutor(40) as pool:
            waiting = [pool.submit(self.get, moved) for _ in range(40)]
            until("the downloads block", lambda: self.node.api.metric("roost_file_transfers") == 40)
            assert self.get(self.add(b"recent")) == (200, None, b"recent")
            assert not any(it.done() for it in waiting)
            assert {it.result()[:2] for it in waiting} == {(503, "5")}
        self.bucket.kill()
        assert self.get(moved)[:2] == (503, "5")
        until("an alert", lambda: self.has_warning("file_bucket_failing"))
        assert self.node.api.metric('roost_outbound_failing{caller="file_bucket",name=""}') == 1
        self.bucket.start()
        wait_moved(self.cluster)
        until("the alert clears", lambda: not self.has_warning("file_bucket_failing"))

    def corruption(self) -> None:
        """A missing or corrupt object gives an error, and the check names it."""
        file = self.add(content := os.urandom(2 * MIB + 9))
        wait_moved(self.cluster)
        byte_range = f"bytes={MIB + 5}-{2 * MIB + 3}"
        assert self.get(file, Range=byte_range) == (206, None, content[MIB + 5 : 2 * MIB + 4])
        first, second, _ = (name for name in self.bucket.objects() if file in name)
        saved, orphan = self.download(second), second.replace(file, "f" * 32)
        self.bucket.rclone("copyto", "--ignore-times", self.download(first), f":s3:chat/{second}")
        assert_fails(self.node, "files check --read", f"corrupt: s3://chat/{second}")
        assert self.get(file, Range=byte_range)[0] == 500
        assert self.has_warning("file_objects_lost")
        self.bucket.rclone("moveto", f":s3:chat/{second}", f":s3:chat/{orphan}")
        assert_fails(self.cluster.nodes[1], "files check", second, f"orphan: s3://chat/{orphan}")
        self.bucket.rclone("deletefile", f":s3:chat/{orphan}")
        (huge := self.cluster.folder / "huge").write_bytes(bytes(9 * MIB))
        self.bucket.rclone("copyto", huge, f":s3:chat/{second}")
        assert_fails(self.cluster.nodes[2], "files check", second)
        self.bucket.rclone("copyto", saved, f":s3:chat/{second}")
        until("the warning clears", lambda: not self.has_warning("file_objects_lost"))

    def restores(self) -> None:
        """Restored clusters have every file, and delete none of this one's objects."""
        backup, objects = self.cluster.folder / "backup", self.bucket.objects()
        assert_fails(self.node, "backup s3://chat/saved", "plaintext", "--encrypt")
        self.node.run("backup", backup)
        assert not any(MARKER in part.read_bytes() for part in backup.glob("files-*/*"))
        if self.options.mib > DISK_MIB:
            small = Node(self.node.binary, self.cluster.folder / "small")
            assert_fails(small, f"restore {backup} --max-disk={DISK_MIB}MiB", "--files-to")
        for flags in ([], ["--files-to=s3://chat/files"]):
            with Cluster(
                self.node.binary, self.cluster.folder / f"new{len(flags)}", 1
            ).running() as new:
                new.restore(backup, lambda _: None, *flags)
                self.check_restored(new.nodes[0], "disk_bytes" if flags else "bucket_bytes")
            assert self.bucket.objects() == objects

    def check_restored(self, node: Node, zero_counter: str) -> None:
        """Reads and deletes all files of a restored cluster."""
        assert status(node)[zero_counter] == 0
        self.verify(node)
        self.recall(node, list(self.files))
        until(
            "the files are deleted",
            lambda: (
                not any(map(status(node).get, ("disk_bytes", "bucket_files", "deleting_files")))
            ),
        )

    def bucket_migration(self) -> None:
        """A move to another prefix survives a leader failure, and a backup repairs an object."""
        self.node.run("files", "store", "to=s3://chat/moved")
        self.cluster.nodes[self.cluster.leader(self.cluster.token)].kill()
        self.cluster.start()
        until("the files are copied", lambda: "previous_folder" not in status(self.node))
        self.bucket.rclone("delete", ":s3:chat/files")
        self.bucket.rclone("deletefile", f":s3:chat/{self.bucket.objects()[0]}")
        assert "1 repaired" in self.node.run("files", "repair", self.cluster.folder / "backup")
        self.verify(self.node)

    def return_to_disk(self) -> None:
        """Files move back to disk despite a leader failure, and are deleted from the bucket."""
        self.recall(self.node, recalled := list(self.files)[2:-2])
        self.files = {file: it for file, it in self.files.items() if file not in recalled}
        until("the files are deleted", lambda: status(self.node)["bucket_files"] == len(self.files))
        self.node.run("files", "store", "to=disk")
        self.cluster.nodes[self.cluster.leader(self.cluster.token)].kill()
        self.cluster.start()
        until(
            "the bucket is empty",
            lambda: not self.bucket.objects() and not status(self.node)["deleting_files"],
        )
        self.verify(*self.cluster.nodes)

    def deletions(self) -> None:
        """Recall, a user's deletion and expiry empty the bucket."""
        self.node.run("files", "store", "to=s3://chat/other", "encrypt=no")
        send(self.node, upload(self.node, b"gone", "cat"), "cat")
        if self.options.expiry:
            send(self.node, upload(self.node, b"expires"), ttl_ms=30_000)
        wait_moved(self.cluster)
        self.verify(self.node)
        self.recall(self.node, list(self.files))
        self.node.api.call("DELETE", "/v1/users/cat?messages=remove")
        until(
            "all are deleted",
            lambda: not status(self.node)["bucket_files"],
            seconds=1_500 if self.options.expiry else 180,
        )
        until("the bucket is empty", lambda: not self.bucket.objects())
        self.node.run("check")


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--mib", type=int, default=3 * DISK_MIB, help="of uploads")
    parser.add_argument("--kills", type=int, default=10)
    parser.add_argument("--expiry", action="store_true", help="wait ten minutes for an expiry")
    options = parser.parse_args()
    settings = (f"--max-disk={DISK_MIB}MiB", "--file-quota=1000GiB")
    with (
        tempfile.TemporaryDirectory() as folder,
        Cluster(options.binary, Path(folder), 3, *settings).running() as cluster,
    ):
        check = Check(cluster, Seaweed(Path(folder, "bucket")), options)
        cluster.start()
        for step in (
            check.invalid_settings,
            check.node_without_read_access,
            check.uploads,
            check.outage,
            check.corruption,
            check.restores,
            check.bucket_migration,
            check.return_to_disk,
            check.deletions,
        ):
            started = time.monotonic()
            step()
            print(f"ok in {time.monotonic() - started:.0f} s: {step.__doc__}", flush=True)
        check.bucket.kill()


if __name__ == "__main__":
    main()
