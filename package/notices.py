"""Prints the licence and notice files of all third-party code in the program.

It copies the files that each crate ships, including those of bundled C code, so it works offline.
"""

import json
import re
import subprocess
from collections import defaultdict
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
NOTICE = re.compile(r"(licen[cs]e|copying|copyright|notice)(?!.*\.rs$)", re.IGNORECASE)


def cargo(arguments: str) -> str:
    """Returns the output of a Cargo command."""
    command = ["cargo", *arguments.split(), "--locked"]
    return subprocess.check_output(command, cwd=ROOT, text=True)


def main() -> None:
    """Prints each distinct text once, under the packages that it applies to."""
    tree = cargo("tree --package roost --edges normal,no-proc-macro --prefix none")
    linked = {" ".join(line.split()[:2]) for line in tree.splitlines()}
    users: defaultdict[str, set[str]] = defaultdict(set)
    for it in json.loads(cargo("metadata --format-version 1"))["packages"]:
        name = f"{it['name']} v{it['version']}"
        if not it["source"] or name not in linked:
            continue
        files = sorted(Path(it["manifest_path"]).parent.rglob("*"))
        texts = [
            f.read_text(errors="replace") for f in files if f.is_file() and NOTICE.match(f.name)
        ]
        for text in texts or [f"The crate has no licence file. See {it['repository']}"]:
            users[text.strip()].add(f"{name} ({it['license']})")
    for script in sorted(ROOT.glob("sdk/js/src/vendor/*.js")):
        for name, text in re.findall(
            r"^/\*! (.*?)\n(.*?)\*/", script.read_text(), re.DOTALL | re.MULTILINE
        ):
            users[text.strip()].add(name)
    print("Roost contains the following software, and Rust's standard library (MIT OR Apache-2.0).")
    print("Static binaries also contain the GNU C Library (LGPL-2.1-or-later).")
    print("To link another version of it, run docker/static-binary in Roost's source.")
    for text, names in users.items():
        print("", "=" * 80, *sorted(names), "", text, sep="\n")


if __name__ == "__main__":
    main()
