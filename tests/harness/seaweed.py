"""SeaweedFS on loopback with the bucket `chat`, and rclone as an independent client."""

from __future__ import annotations

import atexit
import json
import os
import subprocess
from contextlib import suppress
from pathlib import Path

from launcher import HOST, NETWORK_ERRORS, execute, free_port, request, until

#: What each access key may do. The secret of each is `secret`.
KEYS = {"roost": ["Admin"], "reader": ["Read", "List"], "blind": ["Read", "Write"]}


class Seaweed:
    """A SeaweedFS server. Sets `AWS_*`, so that nodes started later use only this endpoint."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir()
        identities: list[object] = [
            {
                "name": key,
                "actions": actions,
                "credentials": [{"accessKey": key, "secretKey": "secret"}],
            }
            for key, actions in KEYS.items()
        ]
        identities.append({"name": "anonymous", "actions": ["Admin"]})
        (folder / "s3.json").write_text(json.dumps({"identities": identities}))
        ports = {
            f"{part}.port{kind}": free_port()
            for part in ("s3", "master", "volume", "filer")
            for kind in ("", ".grpc")
        }
        self.folder, self.address = folder, f"{HOST}:{ports['s3.port']}"
        self.command = [
            *("weed", "server", "-dir=.", f"-ip={HOST}", "-s3", "-s3.config=s3.json"),
            *("-master.telemetry=false", "-master.electionTimeout=1s", "-master.peers=none"),
            *("-s3.port.iceberg=0", "-volume.minFreeSpace=0", "-volume.max=32"),
            *("-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"),
            *(f"-{name}={port}" for name, port in ports.items()),
        ]
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            del os.environ[name]
        os.environ.update(
            AWS_ENDPOINT=f"http://{self.address}",
            AWS_ALLOW_HTTP="true",
            AWS_ACCESS_KEY_ID="roost",
            AWS_SECRET_ACCESS_KEY="secret",  # noqa: S106
            NO_PROXY="*",
        )
        atexit.register(self.kill)
        self.start()

    def start(self) -> None:
        """Starts the server, and waits until it accepts writes."""
        with (self.folder / "log").open("ab") as log:
            self.process = subprocess.Popen(self.command, cwd=self.folder, stdout=log, stderr=log)

        def accepts_writes() -> bool:
            with suppress(*NETWORK_ERRORS):
                request(self.address, "PUT", "/chat")
                return request(self.address, "PUT", "/chat/ready", "x" * 100_000)[0] == 200
            return False

        # A new server accepts its first write at once, but the second only after creating volumes.
        for _ in range(2):
            until("SeaweedFS stores", accepts_writes)
        request(self.address, "DELETE", "/chat/ready")

    def kill(self) -> None:
        """Kills the server."""
        self.process.kill()
        self.process.wait()

    def rclone(self, *arguments: str | Path) -> str:
        """Runs rclone. The bucket's remote path is `:s3:chat`."""
        flags = ("--config=", "--s3-provider=SeaweedFS", f"--s3-endpoint=http://{self.address}")
        keys = ("--s3-access-key-id=roost", "--s3-secret-access-key=secret")
        done = execute(self.folder, "rclone", *flags, *keys, *arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def objects(self) -> list[str]:
        """The names of all objects."""
        return sorted(self.rclone("lsf", "--recursive", "--files-only", ":s3:chat").split())
