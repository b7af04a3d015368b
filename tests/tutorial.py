"""Follows docs/tutorial.md as it is written, and compares what it prints with what the page shows.

    python3 tests/tutorial.py BINARY

As root, with PyPI, curl and pgrep. BINARY on the PATH replaces the page's build. The page's first
other block installs packages; the rest runs in one shell in namespaces of its own, so the default
ports are free and no process is left behind.

A `sh` block is run, a `text` block is the output of the `sh` block before it, and a `python` block
is saved under the name in its first line. The page's own commands wait for what they need.
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from platforms.support import TIMEOUT_S, isolated, run

REPOSITORY = Path(__file__).resolve().parent.parent
BUILD = "cargo install --locked --path .\n"
BASH = ("bash", "-e", "-o", "pipefail", "-c")


@dataclass
class Step:
    """Shell commands, and their output if the page shows it."""

    commands: str
    output: str | None = None


def steps() -> list[Step]:
    """The page's steps after the build."""
    page = (REPOSITORY / "docs/tutorial.md").read_text()
    found: list[Step] = []
    for language, text in re.findall(r"^```(\w*)\n(.*?)^```$", page, re.DOTALL | re.MULTILINE):
        if language == "sh":
            found.append(Step(text))
        elif language == "python":
            name = re.match(r"# (\w+\.py)\n", text)
            assert name, f"this block names no file:\n{text}"
            found.append(Step(f"printf %s {shlex.quote(text)} > {name[1]}\n"))
        else:
            assert language == "text", f"cannot run a block of {language!r}"
            assert found[-1].output is None, f"no command prints this:\n{text}"
            found[-1].output = text
    assert found[0].commands == BUILD, found[0]
    assert any(step.output for step in found), "the page shows no output"
    return found[1:]


def install(home: Path, binary: Path) -> None:
    """Lays out a clone and the binary in `home`, and runs the step that needs the network."""
    for name, target in {"bin/roost": binary, "clone/sdk": REPOSITORY / "sdk"}.items():
        (home / name).parent.mkdir()
        (home / name).symlink_to(target)
    subprocess.run([*BASH, steps()[0].commands], cwd=home / "clone", check=True)


def follow(work: Path) -> None:
    """Runs the remaining steps in one shell, each with its output in a file."""
    home = Path(sys.argv[-1])
    outputs = {work / f"step-{number:02}.log": step for number, step in enumerate(steps()[1:])}
    script = "".join(
        f"{{\n{step.commands}}} > {shlex.quote(str(file))}\n" for file, step in outputs.items()
    )
    for name in ("roost.log", "app.log"):  # printed on failure
        (work / name).symlink_to(home / "lunch" / name)
        (work / name).touch()
    environment = {"PATH": f"{home / 'bin'}:{os.environ['PATH']}", "HOME": str(home)}
    subprocess.run(
        [*BASH, script], cwd=home / "clone", env=environment, check=True, timeout=TIMEOUT_S
    )
    for file, step in outputs.items():
        printed = file.read_text()
        assert step.output in (None, printed), f"{step.commands}{printed!r} != {step.output!r}"
    assert "SIGKILL" in (home / "lunch/roost.log").read_text(), "no node was killed"
    left = run("ps", "-e", "--format", "comm=").split()
    assert not {"roost", "flask"} & set(left), f"still running: {left}"


def main() -> None:
    """Installs, then starts again in namespaces with the directory as a further argument."""
    if os.getpid() == 1:
        isolated(follow)
        return
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as home:
        install(Path(home), Path(sys.argv[1]).resolve(strict=True))
        sys.argv.append(home)
        isolated(follow)


if __name__ == "__main__":
    main()
