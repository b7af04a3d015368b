"""Installs the package outside the checkout, and runs a smoke test."""

from __future__ import annotations

import os
import subprocess
import sys
import venv
from collections.abc import Callable
from pathlib import Path

import pytest
from cluster import Cluster

PACKAGE = Path(__file__).parent.parent
CHECKOUT = PACKAGE.parent.parent

MAIN_JOB = """
import sys
from importlib.metadata import version
from roost_im import Backend, Client, MessageItem
nodes, token, ann, ben = sys.argv[1].split(","), *sys.argv[2:]
with Backend(nodes, token=token) as backend:
    with Client(nodes, token=backend.create_token(ben).token) as client:
        backend.send("from " + version("roost-im"), sender=ann, to=ben)
        client.send("thanks", to=ann)
        print([client.next(10).message.text for _ in range(2)])
"""


def pip(*arguments: str) -> None:
    """Runs this environment's pip, which takes seconds less than one for each."""
    command = [sys.executable, "-m", "pip", "--disable-pip-version-check", "--quiet", *arguments]
    subprocess.run(command, check=True)


def folder(_: Path) -> str:
    return str(PACKAGE)


def wheel(work: Path) -> str:
    pip("wheel", "--no-deps", "--wheel-dir", str(work), str(PACKAGE))
    return str(next(work.glob("*.whl")))


def git_url(_: Path) -> str:
    """A git URL, which installs the committed state and not the working tree."""
    return f"git+file://{CHECKOUT}#subdirectory=sdk/python"


@pytest.mark.parametrize(
    "source",
    [folder, *(pytest.param(one, marks=pytest.mark.nightly) for one in (wheel, git_url))],
    ids=lambda source: source.__name__,
)
def test_it_installs_and_does_its_main_job(
    source: Callable[[Path], str],
    cluster: Cluster,
    named: Callable[[str], str],
    tmp_path: Path,
) -> None:
    home = tmp_path / "venv"
    venv.create(home)
    python = home / "bin" / "python"
    pip("--python", str(python), "install", source(tmp_path))
    arguments = [",".join(cluster.addresses), cluster.token("shop", "--backend")]
    done = subprocess.run(
        [python, "-c", MAIN_JOB, *arguments, named("ann"), named("ben")],
        cwd=tmp_path,
        env={"PATH": os.environ["PATH"]},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.stdout, done.stderr) == ("['from 0.2.0', 'thanks']\n", "")
