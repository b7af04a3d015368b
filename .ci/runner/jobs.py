"""Provides one tool or runs one check: its files, environment, key, process and verdict."""

from __future__ import annotations

import hashlib
import os
import platform
import re
import shutil
import signal
import subprocess
import threading
import time
import uuid
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from string import Template

from runner import tree
from runner.cache import KEPT_TOOLS, Cache, Result, prune
from runner.table import SYSTEM, Row, Table

#: The caller's variables with these prefixes can change a result, so they are part of every key.
SETTINGS = (
    "ROOST_",
    "CARGO_",
    "RUST",
    "PROPTEST_",
    "PYTHON",
    "PYTEST_",
    "NODE_",
    "JAVA_",
    "LD_",
    "PIP_",
    "CHROMIUM",
)
#: How long a stopped command may clean up.
CLEANUP_S = 30


class State(Enum):
    """Where a job stands. The values are printed."""

    WAITING = "not run"
    RUNNING = "running"
    PASSED = "passed"
    REUSED = "reused"
    FAILED = "FAILED"
    STOPPED = "stopped"


@dataclass(eq=False)
class Job:
    """One use of a row."""

    row: Row
    seed: int = 0
    #: How long a loop goes on.
    slice_s: int = 0
    state: State = State.WAITING
    seconds: float = 0
    cpu_seconds: float = 0
    note: str = ""
    #: For a check, what its pass depends on. For a provided tool, what its users depend on.
    key: str = ""


class JobError(Exception):
    """A job has failed, for this reason."""


class Executor:
    """Runs jobs on one reading of the checkout. Each `execute` has its own thread."""

    def __init__(self, root: Path, table: Table, cache: Cache) -> None:
        self.root = root
        self.table = table
        self.cache = cache
        self.tools = {name: Job(row) for name, row in table.tools.items()}
        self.stopping = threading.Event()
        self._files = tree.read_checkout(root)
        self._history = tree.history(root)
        self._keys: dict[tuple[str, str], str] = {}
        self._debian = threading.Lock()
        self._has_package_lists = False
        patterns = [pattern for row in table.checks.values() for pattern in row.inputs]
        claimed = tree.matching(self._files, (p for p in patterns if not p.startswith("*")))
        #: Nobody knows what reads these, so they are inputs of every check.
        self.unclaimed = {name: file for name, file in self._files.items() if name not in claimed}
        machine_id = Path("/etc/machine-id")
        self._context = tree.digest(
            machine_id.read_text() if machine_id.exists() else "",
            f"{platform.uname()} {len(os.sched_getaffinity(0))} {os.geteuid()}",
            repr(sorted(item for item in os.environ.items() if item[0].startswith(SETTINGS))),
            tree.fingerprint(tree.matching(self._files, [".ci/run", ".ci/runner/"])),
        )

    def update_workspace(self) -> None:
        """Brings Cargo's folder up to date with the checkout."""
        tree.write(self._files | self._history, self.cache.workspace, keep="target")
        if given := os.environ.get("ROOST_BINARY"):
            # A copy, since a build may replace it during the run.
            program = tree.File(Path(given).read_bytes(), is_executable=True, is_link=False)
            tree.write({"roost": program}, self.cache.root / "given")

    def log(self, row: Row) -> Path:
        """The file with a row's output. The folder of the same name is its `$OUT`."""
        name = ("tool-" if row.tier == "tool" else "") + row.name.replace(":", "-")
        return self.root / "target/ci" / f"{name}.log"

    def reuse(self, job: Job) -> bool:
        """Completes a check, whose tools are there, with an earlier pass if the rules allow it."""
        row = job.row
        if row.tier != "ci" or row.always:
            return False
        earlier = self.cache.earlier_pass(row.name, self._check_key(job))
        if earlier:
            job.state = State.REUSED
            date = time.strftime("%F %R", time.localtime(earlier.ended))
            job.note = f"the pass of {date}, with the same inputs, tools and seed"
        return earlier is not None

    def has_command(self, row: Row) -> bool:
        """Whether a row, whose tools are there, needs the processor: a cached tool does not."""
        if row.tier != "tool" or not row.run or row.workspace:
            return bool(row.run)
        return not (self._prefix(row) / ".installed").exists()

    def execute(self, job: Job) -> State:
        """Runs a job whose tools are there, and records a check's result."""
        row = job.row
        started = time.monotonic()
        log = self.log(row)
        try:
            tree.remove(log.with_suffix(""))
            log.parent.mkdir(parents=True, exist_ok=True)
            log.write_bytes(b"")
            if row.tier == "tool":
                self._provide(job)
            else:
                self._check(job)
            state = State.PASSED
        except (JobError, OSError, subprocess.CalledProcessError) as error:
            state = State.STOPPED if self.stopping.is_set() else State.FAILED
            job.note = "" if state is State.STOPPED else str(error)
        job.seconds = time.monotonic() - started
        if row.tier == "tool":
            # An interrupted installation starts again from nothing, unlike a build.
            lost_s = job.seconds * (state is State.STOPPED and not row.workspace)
            self.cache.record(f"tool-{row.name}", Result(seconds=lost_s))
            return state
        if row.tier == "long" and state is not State.STOPPED:
            self._keep_failure(job, state)
        if state is State.STOPPED:
            # It keeps its place in the order, and needs at least this long.
            last = self.cache.result(row.name)
            needed = max(last.seconds, job.seconds)
            self.cache.record(row.name, Result(last.ended, needed, last.passed, last.seed))
        else:
            result = Result(time.time(), job.seconds, state is State.PASSED, job.seed)
            self.cache.record(row.name, result, job.key)
        return state

    def _keep_failure(self, job: Job, state: State) -> None:
        """The next run draws another seed, whose pass must not hide this one."""
        kept = self.cache.folder("failures", job.row.name) / str(job.seed)
        tree.remove(kept)
        if state is State.FAILED:
            kept.mkdir(parents=True)
            log = self.log(job.row)
            output = filter(Path.exists, [log, log.with_suffix("")])
            subprocess.run(["cp", "-a", *output, kept], check=False)

    def environment(self, row: Row) -> dict[str, str]:
        """The caller's variables, with those of a row's tools."""
        env = os.environ | {
            "CHECKOUT": str(self.root),
            "TREE": str(self._tree(row)),
            "WORKSPACE": str(self.cache.workspace),
            "CARGO_TARGET_DIR": str(self.cache.workspace / "target"),
            "OUT": str(self.log(row).with_suffix("")),
            "TRACES": os.environ.get("ROOST_TRACE_DIR") or str(self.root.parent / "shared/data"),
            "CORES": str(len(os.sched_getaffinity(0))),
            "GIT_OPTIONAL_LOCKS": "0",
            "PYTHONDONTWRITEBYTECODE": "1",
        }
        for tool in [*self.table.tools_of(row), *([row] if row.tier == "tool" else [])]:
            prefix = self._prefix(tool)
            values = env | {"PREFIX": str(prefix)}
            env |= {name: Template(text).substitute(values) for name, text in tool.env.items()}
            env |= {name: str(prefix / path) for name, path in tool.programs.items()}
            if os.environ.get("ROOST_BINARY"):
                env["ROOST_BINARY"] = str(self.cache.root / "given/roost")
        return env

    def _inputs(self, row: Row) -> tree.Files:
        files = tree.matching(self._files, row.inputs)
        return files if row.tier == "tool" else files | self.unclaimed

    def _key(self, row: Row) -> str:
        """Covers a row, its inputs and its tools, which must be there."""
        if (row.tier, row.name) not in self._keys:
            # An update of the system repeats every check, but installs no tool again.
            names = [name for name in row.tools if name != SYSTEM or row.tier != "tool"]
            tools = [self.tools[name].key for name in names]
            inputs = tree.fingerprint(self._inputs(row))
            self._keys[row.tier, row.name] = tree.digest(row.definition(), inputs, *tools)
        return self._keys[row.tier, row.name]

    def _check_key(self, job: Job) -> str:
        return tree.digest(self._key(job.row), self._context, str(job.seed))

    def _tree(self, row: Row) -> Path:
        return self.cache.workspace if row.workspace else self.cache.folder("trees", row.name)

    def _prefix(self, tool: Row) -> Path:
        if tool.workspace:
            return self.cache.workspace
        return self.cache.folder("tools", tool.name) / self._key(tool)[:12]

    def _provide(self, job: Job) -> None:
        row = job.row
        prefix = self._prefix(row)
        env = self.environment(row) | {"PREFIX": str(prefix)}
        versions = [self._key(row), self._debian_versions(job)]
        if row.run and row.workspace:
            self._run(job, row.run, prefix, env)
        elif row.run:
            marker = prefix / ".installed"
            if not marker.exists():
                tree.remove(prefix)
                tree.write(self._inputs(row), prefix)
                self._run(job, row.run, prefix, env)
                # The same command may install other versions of indirect dependencies next time.
                marker.write_text(uuid.uuid4().hex)
            versions.append(marker.read_text())
            prefix.touch()
            prune(prefix.parent, KEPT_TOOLS)
        if row.version:
            command = ["bash", "-euo", "pipefail", "-c", row.version]
            versions.append(subprocess.check_output(command, env=env, text=True))
        for name in row.programs:
            with Path(env[name]).open("rb") as program:
                versions.append(hashlib.file_digest(program, "sha256").hexdigest())
        job.key = tree.digest(*versions)

    def _debian_versions(self, job: Job) -> str:
        """Installs the missing packages."""
        packages = job.row.debian
        if not packages:
            return ""
        query = ["dpkg-query", "--show", "--showformat=${db:Status-Status} ${Version}\n", *packages]
        found = subprocess.run(query, capture_output=True, text=True, check=False)
        if found.returncode == 0 and not re.search("^(?!installed ).", found.stdout, re.MULTILINE):
            return found.stdout
        with self._debian:
            update = "" if self._has_package_lists else "apt-get update -q; "
            install = f"apt-get install -q -y --no-install-recommends {' '.join(packages)}"
            env = os.environ | {"DEBIAN_FRONTEND": "noninteractive"}
            # Never stopped, since an interrupted dpkg needs a repair by hand.
            with self.log(job.row).open("ab") as log:
                command = ["bash", "-ec", update + install]
                subprocess.run(
                    command, env=env, stdout=log, stderr=log, process_group=0, check=True
                )
            self._has_package_lists = True
        return subprocess.check_output(query, text=True)

    def _check(self, job: Job) -> None:
        row = job.row
        job.key = self._check_key(job) if row.tier == "ci" else ""
        env = self.environment(row) | {"SEED": str(job.seed), "SLICE": str(job.slice_s)}
        # The README's command must pass with the tests' own seeds, unless the caller has set one.
        if not row.always or "ROOST_TEST_SEED" in env:
            env |= {"ROOST_TEST_SEED": str(job.seed), "PROPTEST_RNG_SEED": str(job.seed)}
        folder = self.cache.workspace if row.workspace else self._prepare_tree(row)
        try:
            self._run(job, row.run, folder, env)
            if not all(os.path.lexists(folder / name) for name in self._inputs(row)):
                raise JobError("its inputs, or the cache, were deleted while it ran")
        finally:
            if not row.workspace:
                shutil.rmtree(folder, ignore_errors=True)
        output = self.log(row).read_text(errors="replace")
        matches = re.finditer(row.ran, output, re.MULTILINE)
        counts = [int(match[1]) if match.lastindex else 1 for match in matches]
        if not counts or 0 in counts:
            raise JobError(f"it, or a part of it, ran nothing: its output must match {row.ran}")
        job.note = f"{sum(counts)} ran"

    def _prepare_tree(self, row: Row) -> Path:
        folder = self._tree(row)
        tree.remove(folder)
        # No key covers the history, so only checks that are never reused get it.
        tree.write(self._inputs(row) | ({} if row.tier == "ci" else self._history), folder)
        for tool in self.table.tools_of(row):
            for path in tool.links:
                source = self._prefix(tool) / path
                shutil.copytree(source, folder / path, symlinks=True, copy_function=os.link)
        return folder

    def _run(self, job: Job, script: str, folder: Path, env: dict[str, str]) -> None:
        """Runs a script within its row's limit, and ends all processes that it leaves."""
        row = job.row
        priority = ["nice", "-n", "19"] if row.weight == 0 else []
        # Into a file, since a leftover process would keep a pipe open.
        with self.log(row).open("ab") as log:
            process = subprocess.Popen(
                [*priority, "bash", "-euo", "pipefail", "-c", script],
                cwd=folder,
                env=env,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                process_group=0,
            )
        # Ends the group if this program is killed, which closes the pipe.
        watch = ["sh", "-c", "read _; kill 0"]
        watchdog = subprocess.Popen(watch, stdin=subprocess.PIPE, process_group=process.pid)
        deadline = time.monotonic() + row.limit
        kill_at = None
        while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
            now = time.monotonic()
            if kill_at is None and (self.stopping.is_set() or now > deadline):
                kill_at = now + CLEANUP_S
                _signal(process.pid, signal.SIGTERM)
            elif kill_at is not None and now > kill_at:
                _signal(process.pid, signal.SIGKILL)
            time.sleep(0.05)
        _signal(process.pid, signal.SIGKILL)
        watchdog.communicate()
        process.returncode = os.waitstatus_to_exitcode(ended[1])
        job.cpu_seconds = ended[2].ru_utime + ended[2].ru_stime
        if kill_at is not None:
            raise JobError(f"it exceeded its limit of {row.limit:.0f} s")
        if process.returncode != 0:
            raise JobError(f"exit status {process.returncode}")


def _signal(group: int, number: signal.Signals) -> None:
    with suppress(ProcessLookupError):
        os.killpg(group, number)
