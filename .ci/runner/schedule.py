"""One queue for checks and their tools, and the budget of the long checks."""

from __future__ import annotations

import math
import os
import time
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait

from runner import report
from runner.cache import Cache, Result
from runner.jobs import Executor, Job, State
from runner.table import Row

#: A loop starts no new round after this long, so that it ends within ten minutes.
SLICE_S = 480
#: Time that is left over goes to the loops, unless it is shorter than this.
MIN_SLICE_S = 60


def estimate(job: Job, executor: Executor) -> float:
    """How long a check will take, with its unfinished tools. A limit is about three times that."""
    cache = executor.cache
    tools = executor.table.tools_of(job.row)
    tools_s = sum(cache.result(f"tool-{tool.name}").seconds for tool in tools) * 1.1
    if job.row.loop:
        return tools_s + job.slice_s * 1.2
    last = cache.result(job.row.name)
    return tools_s + max(last.seconds * 1.1, 0 if last.passed else job.row.limit / 3)


def plan(rows: list[Row], budget: float, cache: Cache, seed: Callable[[Row], int]) -> list[Job]:
    """The loops' shares of a budget, then the other checks, with the oldest result first."""
    jobs = []
    for row in rows:
        count = math.ceil(row.share * budget / SLICE_S)
        jobs += [Job(row, seed(row), math.ceil(row.share * budget / count)) for _ in range(count)]
    others = [row for row in rows if not row.share]
    others.sort(key=lambda row: cache.result(row.name).ended)
    return jobs + [Job(row, seed(row), SLICE_S) for row in others]


class Queue:
    """Starts jobs in order, while their weights fit the cores."""

    def __init__(self, executor: Executor, *, reuse: bool, budget: float = math.inf) -> None:
        self._executor = executor
        self._reuse = reuse
        self._deadline = time.monotonic() + budget
        self._cores = len(os.sched_getaffinity(0))
        self._running: dict[Future[State], Job] = {}
        #: The running jobs that take their weight.
        self._weighted: set[Job] = set()
        self._pool = ThreadPoolExecutor(max_workers=len(executor.tools) + 100)

    @property
    def remaining_s(self) -> float:
        """What is left of the budget."""
        return self._deadline - time.monotonic()

    def run(self, checks: list[Job], *, tools_only: bool = False) -> None:
        """Returns once all checks have ended or cannot start."""
        try:
            while True:
                if self.remaining_s <= 0:
                    self._executor.stopping.set()
                if not self._executor.stopping.is_set():
                    self._start(checks, tools_only=tools_only)
                if not self._running:
                    return
                for future in wait(self._running, 1, FIRST_COMPLETED).done:
                    job = self._running.pop(future)
                    self._weighted.discard(job)
                    job.state = future.result()
                    report.ended(job, self._executor)
        finally:
            if self._running:
                self._executor.stopping.set()
                wait(self._running)

    def provide(self, row: Row) -> bool:
        """Provides only a row's tools, and returns whether all are there."""
        self.run([Job(row)], tools_only=True)
        return all(self._executor.tools[name].state is State.PASSED for name in row.tools)

    def _start(self, checks: list[Job], *, tools_only: bool) -> None:
        for check in checks:
            if check.state is not State.WAITING:
                continue
            if estimate(check, self._executor) > self.remaining_s:
                continue
            for job in self._ready(check, checks):
                if tools_only and job is check:
                    continue
                has_command = self._executor.has_command(job.row)
                if not has_command or self._has_capacity(job.row):
                    self._submit(job, has_command=has_command)
                elif self._deadline < math.inf:
                    # Within a budget, no younger result overtakes an older one.
                    return

    def _ready(self, check: Job, checks: list[Job]) -> list[Job]:
        """The check's tools that can start, or else the check, unless it needs no run."""
        executor = self._executor
        tools = [executor.tools[row.name] for row in executor.table.tools_of(check.row)]
        if failed := [tool for tool in tools if tool.state is State.FAILED]:
            check.state = State.FAILED
            check.note = f"its tool {failed[0].row.name} has failed"
            executor.cache.record(check.row.name, Result(time.time(), seed=check.seed))
            return []
        earlier = [job.state for job in checks if job.row.tier == "ci"]
        if check.row.tier == "release" and any(state is not State.PASSED for state in earlier):
            return []
        provided = {tool.row.name for tool in tools if tool.state is State.PASSED}
        if len(provided) < len(tools):
            waiting = [tool for tool in tools if tool.state is State.WAITING]
            return [tool for tool in waiting if provided.issuperset(tool.row.tools)]
        if self._reuse and executor.reuse(check):
            report.ended(check, executor)
            return []
        # The slices of a loop share a log, which must outlast a failure.
        twins = [job for job in checks if job.row is check.row]
        return [] if any(job.state in (State.RUNNING, State.FAILED) for job in twins) else [check]

    def _has_capacity(self, row: Row) -> bool:
        rows = [job.row for job in self._weighted]
        if any(other.alone for other in rows):
            return False
        if row.alone:
            return not self._running
        if row.weight == 0:
            return sum(other.weight == 0 for other in rows) < self._cores
        used = sum(min(other.weight, self._cores) for other in [*rows, row])
        return round(used, 3) <= self._cores

    def _submit(self, job: Job, *, has_command: bool) -> None:
        job.state = State.RUNNING
        self._running[self._pool.submit(self._executor.execute, job)] = job
        if has_command:
            self._weighted.add(job)
            report.started(job)
