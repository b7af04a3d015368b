"""Helpers for the platform checks: namespaces, subprocesses and polling."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from launcher import until

T = TypeVar("T")

#: The timeout of waits in seconds, long enough for a slow machine.
TIMEOUT_S = 180


def run(*command: str | Path) -> str:
    """Runs a command that must succeed, and returns what it printed."""
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, command))}: {done.stdout}{done.stderr}")
    return done.stdout


def succeeds(*command: str | Path) -> bool:
    """Whether a command exits with status 0."""
    done = subprocess.run(command, capture_output=True, check=False, timeout=TIMEOUT_S)
    return done.returncode == 0


def start(log: Path, *command: str | Path) -> subprocess.Popen[bytes]:
    """Starts a program whose output is appended to a file."""
    with log.open("ab") as file:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file)


def eventually(what: str, probe: Callable[[], T | None]) -> T:
    """Polls `probe` until it returns a truthy value."""
    found = until(what, probe, TIMEOUT_S)
    print(f"ok: {what}", flush=True)
    return found


def isolated(check: Callable[[Path], None]) -> None:
    """Runs a check with a temporary folder, in namespaces of its own, and prints logs if it fails.

    This program runs again as their first process: no mount, process or packet gets out.
    """
    if os.getpid() != 1:
        namespaces = "--net --pid --mount --fork --kill-child --mount-proc --propagation private"
        with tempfile.TemporaryDirectory() as folder:
            command = ["unshare", *namespaces.split(), sys.executable, "-B", *sys.argv, folder]
            sys.exit(subprocess.call(command))
    work = Path(sys.argv.pop())
    run("ip", "link", "set", "lo", "up")
    try:
        check(work)
    except Exception:
        for log in sorted(work.glob("*.log")):
            print(run("tail", "--verbose", "--lines=25", log), flush=True)
        raise
    print("passed")
