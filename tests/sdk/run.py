#!/usr/bin/env python3
"""Has each SDK pass the same scripts, on a real cluster whose nodes are killed.

    ROOST_BINARY=target/release/roost tests/sdk/run.py python javascript

An adapter is one of these names, or any command in quotes. Needs the package of `sdk/python`.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import json
import os
import shlex
import sys
import tempfile
import time
import traceback
from contextlib import closing
from pathlib import Path

HERE = Path(__file__).parent
# The cluster is that of the Python SDK's tests.
sys.path.insert(0, str(HERE.parent.parent / "sdk" / "python" / "tests"))

from cluster import Cluster  # noqa: E402
from device import Json  # noqa: E402
from invent import invent  # noqa: E402
from play import ScriptRunner  # noqa: E402
from play_rules import RuleScriptRunner  # noqa: E402

SDK = HERE.resolve().parent.parent / "sdk"
KOTLIN_RUN = str(SDK / "kotlin/build/run")
# The JVM's flags shorten its start.
KOTLIN = [KOTLIN_RUN, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
ADAPTERS = {
    "kotlin": [*KOTLIN, "im.roost.AdapterKt"],
    "dart": [str(SDK / "dart/build/adapter")],
    "swift": [str(SDK / "swift/run-adapter")],
    "python": [sys.executable, str(HERE / "adapters" / "python.py")],
    "javascript": ["node", str(HERE / "adapters" / "javascript.js")],
    "wechat": ["node", str(HERE / "adapters" / "javascript.js"), "wechat"],
    "react-native": ["node", str(HERE / "adapters" / "javascript.js"), "react-native"],
}
#: These implement docs/clients.md, and also play `scripts/rules`.
PHONES = ADAPTERS.keys() - {"python"}


def main() -> int:
    """Plays all scripts with all adapters, one after the other."""
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else "")
    options.add_argument("adapters", nargs="+", help="names, or commands in quotes")
    options.add_argument("--only", default="", help="the scripts with this in their names")
    options.add_argument("--all", action="store_true", help="those that take long as well")
    options.add_argument("--invent", type=int, default=0, metavar="N", help="and N random ones")
    options.add_argument("--rules", action="store_true", help="commands play scripts/rules too")
    first = os.environ.get("ROOST_TEST_SEED") or "1"
    options.add_argument("--seed", type=int, default=first, help="of the first")
    args = options.parse_args()
    paths = sorted((HERE / "scripts").glob("**/*.jsonl"))
    paths = [path for path in paths if args.all or path.parent.name != "long"]
    scripts = {path.stem: read(path) for path in paths if args.only in path.stem}
    for seed in range(args.seed, args.seed + args.invent):
        scripts[f"--invent 1 --seed {seed}"] = invent(seed)
    plays = [
        (adapter, name)
        for adapter, name in itertools.product(args.adapters, scripts)
        if adapter in PHONES or args.rules or not name.startswith("rule")
        if adapter not in scripts[name][0].get("not_for", {})
    ]
    failed = 0
    with tempfile.TemporaryDirectory() as folder, closing(Cluster(Path(folder))) as cluster:
        for number, (adapter, name) in enumerate(plays):
            failed += not run_and_report(cluster, adapter, name, scripts[name], number)
    print(f"{len(plays) - failed} passed, {failed} failed")
    return 1 if failed or not plays else 0


def command_of(adapter: str) -> list[str]:
    """The command that starts an adapter."""
    return ADAPTERS.get(adapter) or shlex.split(adapter)


def read(script: Path) -> list[Json]:
    """The steps of a script."""
    return [json.loads(line) for line in script.read_text().splitlines() if line.strip()]


def run_and_report(
    cluster: Cluster, adapter: str, name: str, steps: list[Json], number: int
) -> bool:
    """Plays one script with one adapter, and prints the outcome."""
    command = command_of(adapter)
    started = time.monotonic()
    cluster.wait_ready()
    play = (RuleScriptRunner if name.startswith("rule") else ScriptRunner)(
        cluster, command, str(number)
    )
    try:
        asyncio.run(play.run(steps))
    except Exception:  # noqa: BLE001 - whatever went wrong, the others are played
        traceback.print_exc()
        print(f"{adapter}: {name}: FAILED", flush=True)
        return False
    print(f"{adapter}: {name}: ok, {time.monotonic() - started:.1f} s", flush=True)
    return True


if __name__ == "__main__":
    sys.exit(main())
