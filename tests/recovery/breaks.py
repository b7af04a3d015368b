"""Ways to break a site. Each prepares while the site works, and strikes after its `yield`."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from random import Random

from harness.clocks import Clock
from harness.disks import MIB, copy, resize, run
from harness.ledger import Ledger
from harness.links import remove_table
from harness.nodes import Node, until
from launcher import HOST, free_port, suspended

from recovery.site import Site, await_log_saved, empty

Break = Callable[[Site, Random], Iterator[None]]

#: Seeds the main thread's generator alike at each start, so that a node draws the same run ID.
SAME_RUN = """
#define _GNU_SOURCE
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
static int seeds;
ssize_t getrandom(void *buffer, size_t length, unsigned flags) {
    if (length == 32 && gettid() == getpid() && seeds++ == 0) {
        memset(buffer, 1, length);
        return length;
    }
    return syscall(SYS_getrandom, buffer, length, flags);
}
"""


def one_lost(site: Site, _: Random) -> Iterator[None]:
    """The leader's machine is destroyed."""
    yield
    site.lose(site.a)


def two_lost(site: Site, rng: Random) -> Iterator[None]:
    """Only a node that is behind survives. The backups may have what it lacks."""
    site.leave_behind(site.c)
    if site.saved.exists() and rng.random() < 0.7:
        await_log_saved(site.a)
        site.chat()
    yield
    site.lose(site.a, site.b)


def _revert(site: Site, chat_s: int) -> Iterator[None]:
    """`c` returns to a copy. `b` has seen its later state, but lacks the newest messages."""
    site.start()
    site.c.wait()
    assert site.c.process
    with suspended(site.c.process.pid):
        copy(site.c.data, old := site.folder / f"copy-{chat_s}")
    if not chat_s:
        site.c.stop()
        site.c.start()
    for _ in range(chat_s or 2):
        site.chat(1)
        time.sleep(1)
    site.leave_behind(site.b)
    yield
    site.c.kill()
    empty(site.c.data)
    copy(old, site.c.data)


def old_copy(site: Site, _: Random) -> Iterator[None]:
    """A node's disk is put back from an earlier run."""
    return _revert(site, 0)


def memory_snapshot(site: Site, _: Random) -> Iterator[None]:
    """A node resumes within one run, as from a snapshot with its memory."""
    (source := site.folder / "same_run.c").write_text(SAME_RUN)
    run("cc", "-shared", "-fPIC", "-o", library := source.with_suffix(".so"), source)
    site.c.stop()
    site.c.env["LD_PRELOAD"] = str(library)
    return _revert(site, 14)


def _corrupt(site: Site, *nodes: Node) -> Iterator[None]:
    yield
    for node in nodes:
        if node not in site.lost:
            node.kill()
            remove_table(node)


def one_corrupt(site: Site, _: Random) -> Iterator[None]:
    """A store loses a table."""
    return _corrupt(site, site.c)


def two_corrupt(site: Site, _: Random) -> Iterator[None]:
    """Two stores do."""
    return _corrupt(site, site.b, site.c)


def boot_in_1970(site: Site, _: Random) -> Iterator[None]:
    """After a power cut, no machine knows the time."""
    yield
    (clock := Clock(site.folder)).set_to_1970()
    for node in site.nodes:
        node.kill()
        clock.drive(node)


def two_moved(site: Site, _: Random) -> Iterator[None]:
    """Two machines get new addresses while both are off."""
    yield
    for node in site.a, site.c:
        node.kill()
        move(node)


def move(node: Node) -> None:
    """Gives a stopped node new addresses."""
    node.port = free_port()
    node.address, node.peer = f"{HOST}:{node.port}", f"{HOST}:{free_port()}"
    node.identity = ["--listen", node.address, "--peer-listen", node.peer]
    node.authorize(node.admin_token)


def no_space(site: Site, _: Random) -> Iterator[None]:
    """One node is lost, and the other has no space for the leader's state."""
    (ballast := Ledger()).create(site.a.api)
    while ballast.live_bytes() < 48 * MIB:
        ballast.send_to_all(site.a.api)

    def purge(node: Node) -> None:
        last = site.a.status()["applied"]
        site.a.api.call("POST", "/v1/erasure")
        until("a purge", lambda: (node.status()["purged"] or 0) >= last)

    purge(site.c)
    site.leave_behind(site.c)
    purge(site.a)
    yield
    for spare in site.c.data.glob("shards/0/log/*.old"):
        spare.unlink()
    resize(site.c.data, 0.9)
    site.lose(site.b)


ALL: list[Break] = [
    one_lost,
    two_lost,
    old_copy,
    memory_snapshot,
    one_corrupt,
    two_corrupt,
    boot_in_1970,
    two_moved,
    no_space,
]


def choose(rng: Random) -> list[Break]:
    """One or two, in the order of `ALL`."""
    while True:
        chosen = set(rng.sample(ALL, rng.choice([1, 2, 2])))
        # Otherwise no machine with enough space may be left, and no command helps.
        if no_space not in chosen or chosen <= {no_space, boot_in_1970}:
            return [it for it in ALL if it in chosen]


def strike(site: Site, chosen: list[Break], rng: Random) -> None:
    """Prepares all of them, and then applies them."""
    site.chat()
    for node in site.nodes:
        node.checkpoint()
        until("it knows its peers", (node.data / "neighbours.toml").exists)
    steps = []
    for prepare in chosen:
        steps.append(prepare(site, rng))
        next(steps[-1])
    site.chat()
    for step in steps:
        next(step, None)
