#!/usr/bin/env python3
"""Single features and bad conditions of the Kotlin, Dart and Swift SDKs, on three nodes.

ROOST_BINARY=target/release/roost tests/sdk/cases.py kotlin dart --only store
"""

from __future__ import annotations

import argparse
import importlib
import inspect
import sys
import time
import traceback
from collections.abc import Awaitable, Callable
from pathlib import Path

# First, since it makes `cluster` importable.
from stored import on_cluster

# isort: split
import cases_cache
import cases_examples
import cases_governed
import cases_handler
import cases_phone
import cases_store
import cases_sync
from cluster import Cluster
from rig import Rig, running_rig
from run import HERE


def cases_of(adapter: str) -> dict[str, Callable[[Rig], Awaitable[None]]]:
    """Those in `cases_ADAPTER.py` replace the shared ones of the same name."""
    modules = [cases_store, cases_sync, cases_cache, cases_phone, cases_governed, cases_handler]
    if adapter != "swift":
        modules.append(cases_examples)
    if (HERE / f"cases_{adapter}.py").exists():
        modules.append(importlib.import_module(f"cases_{adapter}"))
    return {
        name: case
        for module in modules
        for name, case in inspect.getmembers(module)
        if name.startswith("case_") and any(part in name for part in args.only)
    }


async def main(cluster: Cluster, folder: Path) -> None:
    """Each case gets its own process and user."""
    cases = [(case, one) for one in args.adapters for case in cases_of(one).values()]
    failed = 0
    for number, (case, adapter) in enumerate(cases):
        started, outcome = time.monotonic(), "ok"
        try:
            async with running_rig(
                cluster, adapter, folder / str(number) / f"u{number}.store"
            ) as rig:
                await case(rig)
        except Exception:  # noqa: BLE001 - the other cases still run
            traceback.print_exc()
            failed, outcome = failed + 1, "FAILED"
        print(
            f"{adapter}: {case.__name__}: {outcome}, {time.monotonic() - started:.1f} s", flush=True
        )
    if failed or not cases:
        sys.exit(f"{failed} failed of {len(cases)}")


if __name__ == "__main__":
    options = argparse.ArgumentParser(description="Tests the Kotlin, Dart and Swift SDKs.")
    options.add_argument("adapters", nargs="+", choices=["kotlin", "dart", "swift"])
    options.add_argument("--only", nargs="+", default=[""], help="parts of the cases' names")
    args = options.parse_args()
    on_cluster(main)
