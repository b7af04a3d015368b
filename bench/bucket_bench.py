"""Measures files in SeaweedFS on three nodes: disk space, downloads, live sends and joins.

Needs `weed` and `rclone`, from conda-forge.
"""

from __future__ import annotations

import argparse
import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from harness.benchmark import alternate, compare, verdict
from harness.files import MIB, send, status, upload, wait_moved
from harness.nodes import Cluster, Node, until
from harness.seaweed import Seaweed
from import_bench import live_p99_ms
from launcher import execute

PICTURE_BYTES = 200_000


def add(cluster: Cluster, mib: int) -> None:
    """Sends `mib` MiB of pictures."""
    for _ in range(mib * MIB // PICTURE_BYTES):
        send(cluster.nodes[0], upload(cluster.nodes[0], os.urandom(PICTURE_BYTES)))


def p99_ms(cluster: Cluster, number: int, mib: int) -> tuple[float, float]:
    """The p99 latency of live sends before and while files move to the bucket."""
    node = cluster.nodes[0]
    node.run("files", "store", "after=1d")
    add(cluster, mib)
    os.sync()
    time.sleep(3)
    deadline = time.monotonic() + 15
    baseline = live_p99_ms(cluster, 12 * number, lambda: time.monotonic() < deadline)
    node.run("files", "store", "after=0s")
    with ThreadPoolExecutor(1) as pool:
        moved = pool.submit(until, "files move", lambda: not status(node)["disk_bytes"])
        return baseline, live_p99_ms(cluster, 12 * number + 6, lambda: not moved.done())


def join_s(cluster: Cluster) -> float:
    """The seconds that a new node takes to become a voter. It is removed afterwards."""
    first, started = cluster.nodes[0], time.monotonic()
    new = Node(first.binary, cluster.folder / f"new-{time.time_ns()}")
    first.invite(new)
    until("it votes", lambda: first.voters() == 4)
    elapsed = time.monotonic() - started
    first.api.call("DELETE", f"/v1/cluster/nodes/{new.status()['node']}")
    new.kill()
    return elapsed


def mib_per_s(*request: str) -> float:
    """The rate of a download by curl."""
    done = execute(Path(), "curl", "-sf", "-o", os.devnull, "-w", "%{speed_download}", *request)
    done.check_returncode()
    return float(done.stdout) / MIB


def measure(cluster: Cluster, bucket: Seaweed, mib: int) -> None:
    """Prints each result with its target."""
    node, joins = cluster.nodes[0], []
    for more in (mib // 10, mib - mib // 10):
        add(cluster, more)
        wait_moved(cluster)
        joins.append(median(join_s(cluster) for _ in range(3)))
    records = sum(
        kind["bytes"]
        for kind in until("a check", lambda: node.api.call("GET", "/v1/check").get("kinds"))
    )
    share = (records + status(node)["disk_bytes"]) / status(node)["bucket_bytes"]

    (large := cluster.folder / "large").write_bytes(os.urandom(100 * MIB))
    bucket.rclone("copyto", large, ":s3:chat/large")
    send(node, file := upload(node, large.read_bytes()))
    wait_moved(cluster)
    via_node = (f"http://{node.address}/v1/files/{file}", "--oauth2-bearer", cluster.token)
    direct = f"http://{bucket.address}/chat/large"
    rates = alternate(
        5, {"Roost": lambda: mib_per_s(*via_node), "direct": lambda: mib_per_s(direct)}
    )
    ratio = compare("Download, MiB/s", rates, "direct")["Roost"]
    baseline, moving = map(
        median, zip(*(p99_ms(cluster, n, mib // 3) for n in range(3)), strict=True)
    )
    stored = f"{share:.2%} of the moved bytes"
    latency = f"{moving:.1f} ms, usually {baseline:.1f} ms"
    join = f"{joins[1]:.1f} s, with a tenth {joins[0]:.1f} s"
    verdict("on disk, with the messages", stored, "under 1%", met=share < 0.01)
    verdict("download", f"{ratio:.2f} of direct", "at least 0.5", met=ratio >= 0.5)
    verdict("live p99", latency, "at most 1.5 times", met=moving <= 1.5 * baseline)
    verdict("join", join, "at most 1.3 times", met=joins[1] <= 1.3 * joins[0])


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--mib", type=int, default=500, help="of pictures that move")
    parser.add_argument("--encrypt", choices=["yes", "no"], default="no")
    options = parser.parse_args()
    with (
        TemporaryDirectory() as folder,
        Cluster(options.binary, Path(folder), 3, "--file-quota=1000GiB").running() as cluster,
    ):
        bucket = Seaweed(Path(folder, "bucket"))
        cluster.start()
        cluster.nodes[0].run(
            "files", "store", "to=s3://chat/files", "after=0s", f"encrypt={options.encrypt}"
        )
        measure(cluster, bucket, options.mib)
        bucket.kill()


if __name__ == "__main__":
    main()
