"""Prints progress, times and failures."""

from __future__ import annotations

import os
import re
import time

from runner.jobs import Executor, Job, State

#: Lines of test runners that name a failure.
FAILURE = re.compile(r"^(test .* FAILED$|FAILED | *(✖|not ok) |error(\[|:))|panicked at|: FAILED")

_began = time.monotonic()


def clock(seconds: float) -> str:
    """Minutes and seconds."""
    return f"{round(seconds) // 60}:{round(seconds) % 60:02}"


def _name(job: Job) -> str:
    return f"tool {job.row.name}" if job.row.tier == "tool" else job.row.name


def _line(job: Job) -> str:
    times = f"{clock(job.seconds):>6} {clock(job.cpu_seconds):>6} CPU"
    return f"{times}  {job.state.value:7} {_name(job)}{job.note and f': {job.note}'}"


def _progress(text: str) -> None:
    print(f"[{clock(time.monotonic() - _began):>6}] {text}", flush=True)


def _is_notable(job: Job) -> bool:
    """Tools that were simply there are not listed."""
    return job.row.tier != "tool" or job.state is State.FAILED or job.seconds >= 2


def started(job: Job) -> None:
    """Announces a job."""
    _progress(f"{'':17}  started {_name(job)}" + f", seed {job.seed}" * (job.row.tier == "long"))


def ended(job: Job, executor: Executor) -> None:
    """Prints a job's result, and the end of a failed one's output."""
    if _is_notable(job):
        _progress(_line(job))
    if job.state is State.FAILED:
        print(*(f"    {line}" for line in _output(job, executor)[-60:]), sep="\n", flush=True)


def _output(job: Job, executor: Executor) -> list[str]:
    log = executor.log(job.row)
    return log.read_text(errors="replace").splitlines() if job.seconds and log.exists() else []


def _failures(lines: list[str]) -> list[str]:
    """The lines that name a failure. A panic's message is on the line after its location."""
    pairs = zip(["", *lines], lines, strict=False)
    return [line for before, line in pairs if FAILURE.search(line) or "panicked at" in before]


def summary(checks: list[Job], executor: Executor) -> None:
    """Prints all times. Failures come last, since some CI services keep only the last lines."""
    jobs = [job for job in [*executor.tools.values(), *checks] if job.state is not State.WAITING]
    print()
    for job in filter(_is_notable, jobs):
        print(_line(job))
    cpu = clock(sum(job.cpu_seconds for job in jobs))
    print(f"{clock(time.monotonic() - _began):>6} {cpu:>6} CPU  in all\n")
    for job in jobs:
        if job.state is not State.FAILED:
            continue
        print(f"FAILED: {_name(job)}: {job.note}")
        if job.seconds:
            output = _output(job, executor)
            for line in _failures(output)[:12] or output[-18:]:
                print(f"    {line[:300]}")
            print(f"    Output: {executor.log(job.row).relative_to(executor.root)}")
        if job.seconds and job.row.tier != "tool":
            needs_seed = job.row.tier == "long" or "ROOST_TEST_SEED" in os.environ
            seed = f"ROOST_TEST_SEED={job.seed} " * needs_seed
            print(f"    Replay: {seed}.ci/run {job.row.name}")
