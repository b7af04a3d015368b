"""The command line of `.ci/run`."""

from __future__ import annotations

import argparse
import itertools
import math
import os
import random
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import NoReturn

from runner import report, schedule
from runner.cache import Cache
from runner.jobs import Executor, Job, State
from runner.table import SYSTEM, Row, Table, UsageError, load, seconds

ROOT = Path(__file__).resolve().parents[2]
CI_SEED = 819_443_403
DESCRIPTION = """\
Runs the checks of .ci/checks.toml: by default those of the tier `ci`, which a change must pass.
A check of that tier reuses a pass with the same inputs, tools and seed on this machine, except the
README's tests. The long checks draw fresh seeds, and ROOST_TEST_SEED replays one.
ROOST_BINARY names a server to test in place of this checkout's.
Output is kept in target/ci. Tools, builds and results are kept in ~/.cache/roost (XDG_CACHE_HOME),
which is safe to delete."""


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/run", description=DESCRIPTION)
    parser.add_argument("names", nargs="*", metavar="NAME", help="checks, or ci, long or release")
    parser.add_argument("--all", action="store_true", help="reuse no pass")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument(
        "--budget",
        metavar="TIME",
        help="run the long checks with the oldest results for this long, such as 60m",
    )
    mode.add_argument("--list", action="store_true", help="show the checks and their last results")
    mode.add_argument(
        "--shell",
        metavar="COMMAND",
        help="run a command in the cached copy of the checkout, with the named checks' tools",
    )
    return parser.parse_args()


def _seeds() -> Callable[[Row], int]:
    given = os.environ.get("ROOST_TEST_SEED")
    if given is None:
        return lambda row: random.randrange(1, 2**31) if row.tier == "long" else CI_SEED
    if not (given.isascii() and given.isdigit() and int(given) < 2**63):
        raise UsageError(f"ROOST_TEST_SEED must be a decimal number below 2^63, not {given!r}")
    # A loop's further slices must not repeat its first.
    slices: dict[str, itertools.count[int]] = {}
    return lambda row: next(slices.setdefault(row.name, itertools.count(int(given), 1_000_000)))


def _select(table: Table, names: list[str]) -> list[Row]:
    chosen = {row.name for name in names for row in table.select(name)}
    if any(table.checks[name].tier == "release" for name in chosen):
        chosen |= {row.name for row in table.select("ci")}
    return [row for row in table.checks.values() if row.name in chosen]


def _last_result(row: Row, cache: Cache) -> str:
    last = cache.result(row.name)
    if not last.ended:
        return f"stopped after {report.clock(last.seconds)}" if last.seconds else "no result"
    date = time.strftime("%F %R", time.localtime(last.ended))
    verdict = "passed" if last.passed else "FAILED"
    return f"{verdict} {date} in {report.clock(last.seconds)}, seed {last.seed}"


def _name_failures(rows: list[Row], cache: Cache) -> None:
    for row in rows:
        for kept in cache.failures(row.name):
            print(f"Not passed since: ROOST_TEST_SEED={kept.name} .ci/run {row.name} (see {kept})")


def _list(rows: list[Row], cache: Cache) -> None:
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # As in `--list | head`.
    for row in rows:
        print(f"{row.tier:8}{row.name:38}{_last_result(row, cache)}")
    _name_failures(rows, cache)


def _shell(command: str, rows: list[Row], executor: Executor) -> NoReturn:
    tools = [SYSTEM, *(name for row in rows for name in row.tools)]
    row = Row(name="shell", tier="shell", inputs=[], tools=tools, limit=0, workspace=True)
    if not schedule.Queue(executor, reuse=False).provide(row):
        sys.exit(1)
    os.chdir(executor.cache.workspace)
    # The command takes this process's place, with its signals and its lock on the cache.
    os.execvpe("bash", ["bash", "-c", command], executor.environment(row))  # noqa: S606


def _within_budget(rows: list[Row], budget: float, executor: Executor) -> list[Job]:
    """Runs what fits, and names the rest."""
    seed = _seeds()
    cache = executor.cache
    queue = schedule.Queue(executor, reuse=False, budget=budget)
    checks = schedule.plan(rows, budget, cache, seed)
    queue.run(checks)
    loops = itertools.cycle([row for row in rows if row.loop])
    while (slice_s := min(schedule.SLICE_S, queue.remaining_s / 1.5)) >= schedule.MIN_SLICE_S:
        row = next(loops, None)
        if not row or executor.stopping.is_set() or any(j.state is State.FAILED for j in checks):
            break
        checks.append(Job(row, seed(row), int(slice_s)))
        queue.run(checks)
    report.summary(checks, executor)
    done = {job.row.name for job in checks if job.state in (State.PASSED, State.FAILED)}
    remaining = [row for row in rows if row.name not in done]
    remaining.sort(key=lambda row: cache.result(row.name).ended)
    print(f"{len(remaining)} checks remain" + ", the next ones first:" * bool(remaining))
    available_s = budget * (1 - sum(row.share for row in rows))
    for row in remaining:
        needed_s = schedule.estimate(Job(row, slice_s=schedule.SLICE_S), executor)
        advice = "; too long for this budget: run it by name" * (needed_s > available_s)
        minutes = math.ceil(needed_s / 60)
        print(f"    {row.name}: about {minutes} min, {_last_result(row, cache)}{advice}")
    _name_failures(rows, cache)
    return [job for job in checks if job.state in (State.PASSED, State.FAILED)]


def _completely(rows: list[Row], executor: Executor, *, reuse: bool) -> list[Job]:
    seed = _seeds()
    checks = [Job(row, seed(row), schedule.SLICE_S) for row in rows]
    if executor.unclaimed:
        print(f"every check depends on what no row claims: {', '.join(executor.unclaimed)}")
    schedule.Queue(executor, reuse=reuse).run(checks)
    report.summary(checks, executor)
    return checks


def _validate(tiers: set[str], budget: float | None) -> None:
    if budget and tiers != {"long"}:
        raise UsageError("only the long checks run within a budget")
    if given := os.environ.get("ROOST_BINARY"):
        if "release" in tiers or not Path(given).is_file():
            raise UsageError("ROOST_BINARY must name a file, and cannot be set for a release")
        print(f"ROOST_BINARY is set: checks other than Cargo's run {given}")


def main() -> int:
    """Returns 0 only if a check has passed, and none has failed or was interrupted."""
    arguments = _arguments()
    table = load(ROOT / ".ci")
    cache = Cache()
    if arguments.list:
        _list(_select(table, arguments.names) or list(table.checks.values()), cache)
        return 0
    budget = None if arguments.budget is None else seconds(arguments.budget)
    default = [] if arguments.shell is not None else ["long" if budget else "ci"]
    rows = _select(table, arguments.names or default)
    tiers = {row.tier for row in rows}
    _validate(tiers, budget)
    with cache.locked():
        executor = Executor(ROOT, table, cache)
        executor.update_workspace()
        signals: list[int] = []

        def interrupt(number: int, _frame: object) -> None:
            signals.append(number)
            executor.stopping.set()

        # This also undoes a shell's ignoring of Ctrl-C in the background, which tests send.
        for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, interrupt)
        if arguments.shell is not None:
            _shell(arguments.shell, rows, executor)
        if budget:
            checks = _within_budget(rows, budget, executor)
        else:
            checks = _completely(rows, executor, reuse=not arguments.all and "release" not in tiers)
    states = [job.state for job in checks]
    passed = states.count(State.PASSED) + states.count(State.REUSED)
    if not states:
        print("FAILED: no check has ended within the budget")
    if signals:
        print("FAILED: the run was interrupted")
    print(f"{states.count(State.REUSED)} of the passes were reused")
    print(f"{passed} passed, {len(states) - passed} failed")
    return 0 if states and passed == len(states) and not signals else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except UsageError as error:
        print(f".ci/run: {error}", file=sys.stderr)
        sys.exit(2)
