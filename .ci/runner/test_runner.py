"""Runs `.ci/run` on small checkouts. Each check notes in a journal that it really ran."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

CI = Path(__file__).resolve().parents[1]
TOOLS = """
[tool.system]
[tool.compiler]
run = 'echo compiler >>$JOURNAL; echo 1 >version; [ ! -e "$JOURNAL.broken" ]'
[tool.server]
run = "mkdir -p target; tr -d ' ' <server/source >target/server"
workspace = true
programs.ROOST_BINARY = "target/server"
"""


def row(name: str, run: str = "true", **fields: object) -> str:
    """A check that notes its name, runs `run`, and reports one test."""
    script = f"echo {name.partition('.')[2]} >>$JOURNAL; {run}; echo 1 done"
    fields = {"run": script, "ran": r"^(\d+) done", "limit": "1m"} | fields
    values = {key: repr(value).replace("\\\\", "\\") for key, value in fields.items()}
    text = "".join(f"{key} = {value.replace('True', 'true')}\n" for key, value in values.items())
    return f"[{name}]\n{text}"


CHECKS = [
    row("ci.readme", always=True, workspace=True, inputs=["*", "server/", ".ci/"]),
    row(
        "ci.sdk",
        'cat sdk/* >/dev/null; [ ! -e "$JOURNAL.flaky" ]',
        inputs=["sdk/"],
        tools=["compiler"],
    ),
    row(
        "ci.manual",
        'echo >"$JOURNAL.bin"; cat "$ROOST_BINARY" >"$OUT"',
        inputs=["docs/", "*.md"],
        tools=["server"],
    ),
    row("release.files"),
]
EVERYTHING = ["manual", "readme", "sdk"]


class Checkout:
    """A folder with the runner, beside its cache."""

    def __init__(self, folder: Path) -> None:
        self.root = folder / "checkout"
        self.cache = folder / "cache/roost"
        self.journal = folder / "journal"
        self.env = {name: value for name, value in os.environ.items() if "ROOST_" not in name}
        self.env |= {"XDG_CACHE_HOME": str(self.cache.parent), "JOURNAL": str(self.journal)}
        self.output = ""
        shutil.copytree(CI, self.root / ".ci")
        files = {".gitignore": "target/", "sdk/a": "a", "docs/b": "b", "server/source": "c"}
        for name, text in (files | {".ci/tools.toml": TOOLS}).items():
            self.write(name, text)
        self.table(*CHECKS)

    def write(self, name: str, text: str) -> None:
        """Creates or changes a file."""
        (self.root / name).parent.mkdir(exist_ok=True)
        (self.root / name).write_text(text)

    def table(self, *rows: str) -> None:
        """Replaces the checks."""
        self.write(".ci/checks.toml", "\n".join(rows))

    def start(self, *arguments: str) -> subprocess.Popen[str]:
        """Starts a run with an empty journal."""
        self.journal.write_text("")
        command = [str(self.root / ".ci/run"), *arguments]
        return subprocess.Popen(command, env=self.env, text=True, stdout=-1, stderr=-2)

    def order(self, *arguments: str, status: int = 0) -> list[str]:
        """Runs, and returns the journal."""
        process = self.start(*arguments)
        self.output = process.communicate(timeout=120)[0]
        assert process.returncode == status, self.output
        return self.journal.read_text().split()

    def run(self, *arguments: str, status: int = 0) -> list[str]:
        """The names of what really ran."""
        return sorted(self.order(*arguments, status=status))


@pytest.fixture
def new(tmp_path: Path) -> Checkout:
    return Checkout(tmp_path)


@pytest.fixture
def passed(new: Checkout) -> Checkout:
    assert new.run() == ["compiler", *EVERYTHING]
    return new


def test_only_the_readmes_tests_run_again_also_in_another_folder(passed: Checkout) -> None:
    passed.root = shutil.copytree(passed.root, passed.root.with_name("clone"))
    subprocess.run(["git", "init", "--quiet"], cwd=passed.root, check=True)
    assert passed.run() == ["readme"]
    assert "reused  sdk: the pass of" in passed.output
    assert passed.output.endswith("2 of the passes were reused\n3 passed, 0 failed\n")


def test_any_change_of_an_input_repeats_its_checks(passed: Checkout) -> None:
    file = passed.root / "sdk/a"
    times = file.stat()
    file.write_text("b")
    os.utime(file, ns=(times.st_atime_ns, times.st_mtime_ns))
    assert passed.run() == ["readme", "sdk"]
    file.chmod(0o755)
    assert passed.run() == ["readme", "sdk"]
    file.rename(file.with_name("renamed"))
    assert passed.run() == ["readme", "sdk"]
    (passed.root / "docs/b").unlink()
    assert passed.run() == ["manual", "readme"]


def test_a_file_that_no_row_claims_repeats_everything(passed: Checkout) -> None:
    for text in "new", "changed":
        passed.write("stray.md", text)
        assert passed.run() == EVERYTHING
        assert "no row claims: .gitignore, stray.md" in passed.output


def test_a_check_depends_on_a_program_and_not_on_its_source(passed: Checkout) -> None:
    passed.write("server/source", "c ")
    assert passed.run() == ["readme"]
    passed.write("server/source", "d")
    assert passed.run() == ["manual", "readme"]


def test_a_given_program_counts_by_its_content_at_the_start(passed: Checkout) -> None:
    program = passed.journal.with_suffix(".bin")
    passed.env["ROOST_BINARY"] = str(program)
    program.unlink()
    assert passed.run(status=2) == []
    for content in "one", "another":
        program.write_text(content)
        assert passed.run("manual") == ["manual"]
        assert (passed.root / "target/ci/manual").read_text() == content


def test_another_tool_or_command_repeats_its_checks(passed: Checkout) -> None:
    passed.write(".ci/tools.toml", TOOLS.replace("echo 1", "echo 2"))
    assert passed.run() == ["compiler", "readme", "sdk"]
    shutil.rmtree(passed.cache / "tools")
    assert passed.run() == ["compiler", "readme", "sdk"]
    passed.table(*(text.replace("cat sdk", "ls sdk") for text in CHECKS))
    assert passed.run() == ["readme", "sdk"]


@pytest.mark.parametrize("name", ["ROOST_TEST_SEED", "ROOST_TEST_LAG_MS", "RUSTFLAGS"])
def test_another_seed_or_setting_repeats_everything(passed: Checkout, name: str) -> None:
    passed.env[name] = "7"
    assert passed.run() == EVERYTHING


def test_all_a_release_and_a_new_runner_reuse_nothing(passed: Checkout) -> None:
    assert passed.run("--all") == EVERYTHING
    assert passed.run("release") == ["files", *EVERYTHING]
    passed.write(".ci/runner/__init__.py", "")
    assert passed.run() == EVERYTHING


def test_a_new_machine_reuses_nothing_even_with_the_cache(passed: Checkout) -> None:
    script = 'hostname another && exec "$0"'
    passed.journal.write_text("")
    command = ["unshare", "--uts", "sh", "-c", script, str(passed.root / ".ci/run")]
    subprocess.run(command, env=passed.env, check=True)
    assert sorted(passed.journal.read_text().split()) == EVERYTHING
    shutil.rmtree(passed.cache)
    assert passed.run() == ["compiler", *EVERYTHING]


def test_a_failure_withdraws_the_earlier_pass(passed: Checkout) -> None:
    passed.journal.with_suffix(".flaky").touch()
    assert passed.run("--all", status=1) == EVERYTHING
    assert passed.run(status=1) == ["readme", "sdk"]
    assert "Replay: .ci/run sdk" in passed.output
    assert passed.run("release", status=1) == EVERYTHING
    assert passed.run("--budget", "1m", "release", status=2) == []


def test_a_check_whose_cache_is_deleted_meanwhile_gets_no_pass(new: Checkout) -> None:
    new.table(row("ci.emptied", 'rm -r "$XDG_CACHE_HOME"'))
    assert new.run(status=1) == ["emptied"]


def test_a_damaged_record_is_no_pass(passed: Checkout) -> None:
    for record in passed.cache.glob("passes/*/*"):
        record.write_text(record.read_text()[:-1])
    assert passed.run() == EVERYTHING


def test_a_tool_that_failed_fails_its_checks_and_is_installed_again(new: Checkout) -> None:
    broken = new.journal.with_suffix(".broken")
    broken.touch()
    assert new.run(status=1) == ["compiler", "manual", "readme"]
    broken.unlink()
    assert new.run() == ["compiler", "readme", "sdk"]


def test_a_check_cannot_read_what_its_row_omits(new: Checkout) -> None:
    new.table(*CHECKS, row("ci.careless", "cat sdk/a", inputs=["docs/"]))
    new.run("careless", status=1)
    assert "sdk/a: No such file" in new.output


def test_an_edit_during_a_run_gets_no_pass(new: Checkout) -> None:
    new.table(row("ci.edit", 'echo b >"$CHECKOUT/sdk/a"', inputs=["sdk/"]))
    assert new.run() == new.run() == ["edit"]
    assert new.run() == []


@pytest.mark.parametrize("run", ["exit 0", "echo 0 done; exit 0", "echo 0 done"])
def test_a_check_or_a_part_that_ran_nothing_fails(new: Checkout, run: str) -> None:
    new.table(row("ci.empty", run))
    new.run(status=1)
    assert "ran nothing" in new.output
    assert new.run("misspelt", status=2) == []


def test_cargo_sees_a_new_time_on_exactly_the_changed_files(passed: Checkout) -> None:
    workspace = passed.cache / "workspace"
    before = {name: (workspace / name).stat().st_mtime_ns for name in ("sdk/a", "docs/b")}
    passed.write("sdk/a", "older")
    os.utime(passed.root / "sdk/a", (0, 0))
    (workspace / "sdk/leftover").touch()
    passed.run()
    assert (workspace / "sdk/a").stat().st_mtime_ns > before["sdk/a"]
    assert (workspace / "docs/b").stat().st_mtime_ns == before["docs/b"]
    assert not (workspace / "sdk/leftover").exists()


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_a_limit_or_a_signal_ends_a_check_with_its_processes(new: Checkout, how: int) -> None:
    waits = "sleep 100 & echo $! >>$JOURNAL; wait"
    new.table(row("ci.slow", waits, limit="3s"))
    pids = [new.order(status=1)[1]]
    assert "exceeded its limit" in new.output
    new.table(row("ci.slow", waits))
    process = new.start()
    while len(journal := new.journal.read_text().split()) < 2:
        assert process.poll() is None
        time.sleep(0.05)
    time.sleep(1)
    process.send_signal(how)
    assert "interrupted" in process.communicate(timeout=60)[0] or how == signal.SIGKILL
    assert process.returncode in (1, -signal.SIGKILL)
    for pid in [*pids, journal[1]]:
        wait = f"while ps -o state= {pid} | grep -qv Z; do sleep 0.1; done"
        subprocess.run(["sh", "-c", wait], timeout=30, check=True)


def test_light_checks_overlap_and_one_that_runs_alone_does_not(new: Checkout) -> None:
    meet = "until [ $(wc -l <$JOURNAL) -ge 2 ]; do sleep 0.1; done; echo end >>$JOURNAL"
    new.table(row("ci.a", meet, weight=0.5), row("ci.z", alone=True), row("ci.b", meet, weight=0))
    assert new.order()[2:] == ["end", "end", "z"]


def test_a_budget_runs_the_oldest_results_and_names_the_rest(new: Checkout) -> None:
    waits = 'while [ -e "$JOURNAL.slow" ]; do sleep 0.1; done'
    new.table(
        row("long.a", alone=True, limit="15s"),
        row("long.huge", limit="9h"),
        row("long.b", waits, alone=True, limit="15s"),
        row("long.c", alone=True, limit="15s"),
        row("long.loop", "echo $SLICE >>$JOURNAL", loop=True, share=0.2, alone=True),
    )
    new.journal.with_suffix(".slow").touch()
    assert new.order("--budget", "10s") == ["loop", "2", "a", "b"]
    assert "3 checks remain, the next ones first:\n    huge: about 180 min" in new.output
    assert "no result; too long for this budget: run it by name\n    b: " in new.output
    new.journal.with_suffix(".slow").unlink()
    assert new.order("--budget", "60s") == ["loop", "12", "b", "c", "a"]
    assert new.order("--budget", "60s", "huge", status=1) == []
    assert "no check has ended" in new.output


def test_a_large_share_is_cut_into_slices_with_fresh_seeds(new: Checkout) -> None:
    stop = "echo $SLICE $SEED >>$JOURNAL; [ $(wc -l <$JOURNAL) -lt 6 ]"
    new.table(row("long.loop", stop, loop=True, share=0.25))
    journal = new.order("--budget", "2h", status=1)
    assert journal[1::3] == ["450"] * 3
    assert len(set(journal[2::3])) == 3
    assert f"Replay: ROOST_TEST_SEED={journal[-1]} .ci/run loop" in new.output
    for seed, is_named in ("1", True), (journal[-1], False):
        new.env["ROOST_TEST_SEED"] = seed
        new.run("loop")
        new.run("--list")
        assert (f"Not passed since: ROOST_TEST_SEED={journal[-1]} " in new.output) == is_named


def test_a_tool_that_outlasts_the_budget_does_not_take_the_next(new: Checkout) -> None:
    new.write(".ci/tools.toml", TOOLS + "[tool.slow]\nrun = 'sleep 100'\nweight = inf")
    new.table(row("long.a", tools=["slow"], limit="9s"), row("long.b", limit="9s"))
    assert new.run("--budget", "8s", status=1) == []
    assert new.run("--budget", "8s") == ["b"]


def test_the_projects_table_is_valid(new: Checkout) -> None:
    shutil.copytree(CI, new.root / ".ci", dirs_exist_ok=True)
    new.run("--list")
    assert "faults:sled-3-together" in new.output
