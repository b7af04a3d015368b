"""Cases for Kotlin and Dart only: their examples, tours and store format."""

from __future__ import annotations

import asyncio
import os
import shutil
from urllib.parse import urlsplit

from cluster import DEADLINE_S, HOST, free_port
from launcher import execute
from rig import Rig
from run import HERE, KOTLIN, SDK
from stored import bodies


def example(rig: Rig, name: str) -> list[str]:
    """The command that starts an example."""
    if rig.adapter == "kotlin":
        return [*KOTLIN, f"{name.title()}Kt"]
    return ["dart", str(SDK / "dart" / "example" / f"{name}.dart")]


def output(rig: Rig, *command: str) -> str:
    """Runs a program, which must exit successfully by itself, and returns its output."""
    # `execute` would drop ROOST_SWIFT_ROOT, which locates the Swift libraries.
    done = execute(rig.store.parent, *command, env=os.environ, timeout=DEADLINE_S)
    assert done.returncode == 0, done.stderr
    return done.stdout


async def case_readme(rig: Rig) -> None:
    """Runs the README's first example. For Kotlin, also checks Java use and the packaging."""
    folder, node = SDK / rig.adapter, rig.cluster.addresses[0]
    readme = (folder / "README.md").read_text()
    [source] = folder.glob("example*/[Hh]ello.*")
    assert readme.split("```")[1] == f"{rig.adapter}\n{source.read_text()}"
    assert "bob: hello\n" in output(
        rig, *example(rig, "hello"), node, rig.cluster.token_of("ann")()
    )
    if rig.adapter == "kotlin":
        output(rig, *KOTLIN, f"-Dnode={node}", "PackagingKt")
        assert 'api("com.squareup.okhttp3:okhttp:4.12' in (folder / "build.gradle.kts").read_text()
        assert 'noBackupFilesDir, "roost-${Uri.encode(user)}.db"' in readme
        assert (folder / "examples" / "Shop.java").read_text() in readme
        assert "token: ey" in output(
            rig, *KOTLIN, "Shop", node, rig.cluster.token("shop", "--backend")
        )
        output(
            rig,
            *KOTLIN,
            "-ea",
            "BackendCheck",
            node,
            rig.cluster.admin_token,
            f"{HOST}:{free_port()}",
        )


async def case_terminal_chat(rig: Rig) -> None:
    """A user types each command."""
    folder = rig.store.parent
    (folder / "note.txt").write_text("note")
    command = [
        *example(rig, "chat"),
        ",".join(rig.cluster.addresses),
        rig.user,
        rig.token,
        rig.peer,
    ]
    chat = await asyncio.create_subprocess_exec(*command, stdin=-1, stdout=-1, cwd=folder)

    async def enter(line: str, expected: str) -> None:
        assert chat.stdin
        assert chat.stdout
        chat.stdin.write(f"{line}\n".encode())
        await asyncio.wait_for(chat.stdout.readuntil(expected.encode()), DEADLINE_S)

    try:
        await enter("helo", f"1 {rig.user}: helo")
        await enter("/edit 1 hello", ": hello")
        await enter("/react 1 +", "[+ 1]")
        await enter("/file note.txt", "[note.txt]")
        await enter("/save 2 copy.txt\n/older\n/list", f"{rig.peer} (0 unread)")
        await rig.until((folder / "copy.txt").exists)
        await enter("/recall 1\n/discard\n/away", "uspended")
        await rig.receive("welcome back")
        await enter("/back", "welcome back")
        await enter("/logout", "removed: true")
        assert await asyncio.wait_for(chat.wait(), DEADLINE_S) == 0
    finally:
        if chat.returncode is None:
            chat.kill()


async def case_pasted_chat(rig: Rig) -> None:
    """The terminal chat does not lose lines that are pasted just before it exits."""
    command = [*example(rig, "chat"), rig.cluster.addresses[0], rig.user, rig.token, rig.peer]
    chat = await asyncio.create_subprocess_exec(*command, stdin=-1, stdout=-1, cwd=rig.store.parent)
    try:
        await asyncio.wait_for(chat.communicate(b"a\nb\nc\n/quit\n"), DEADLINE_S)
    finally:
        if chat.returncode is None:
            chat.kill()
    rig.store = rig.store.with_suffix(".db" if rig.adapter == "kotlin" else ".roost")
    await rig.open()
    await rig.expect_view(bodies, [*"abc"])


async def case_tour(rig: Rig) -> None:
    """A program uses the SDK over TLS, and names a node to kill. It must end by itself."""
    cluster = rig.cluster
    program = {
        "kotlin": [*KOTLIN, "im.roost.TourKt"],
        "dart": ["dart", str(SDK / "dart/tool/tour.dart")],
    }[rig.adapter]
    tour = await asyncio.create_subprocess_exec(
        *("env", "LC_ALL=C.UTF-8", *program),
        ",".join(f"https://localhost:{port}" for port in cluster.ports),
        next(cluster.folder.rglob("ca.crt")),
        cluster.token("shop", "--backend"),
        stdout=-1,
        cwd=rig.store.parent,
    )
    try:
        assert tour.stdout
        line = await asyncio.wait_for(tour.stdout.readline(), DEADLINE_S)
        port = urlsplit(line.decode().removeprefix("kill ")).port
        assert port, line
        cluster.kill(cluster.ports.index(port))
        assert await asyncio.wait_for(tour.wait(), 2 * DEADLINE_S) == 0
    finally:
        if tour.returncode is None:
            tour.kill()
        cluster.wait_ready()


async def case_golden_store_2(rig: Rig) -> None:
    """A store of version 2 has names, receipts, a waiting edit and a local file."""
    shutil.copytree(HERE / "golden" / f"{rig.adapter}-2", rig.store.parent, dirs_exist_ok=True)
    rig.store = rig.store.with_name("ann.store")
    await rig.open(offline=True, user="ann")
    view = await rig.call("view")
    [row] = view["conversations"]
    assert (view["names"], row["reads"]) == ({"bob": "Bob Lee"}, {"bob": 41}), view
    assert (bodies(view), row["pending"]) == (["edited", *["你好 👋"] * 40], ["photo"]), view
    [copy] = rig.store.parent.glob("*/*")
    assert (view["outbox"][0]["paths"], copy.read_text()) == ([str(copy)], "pixels"), view
