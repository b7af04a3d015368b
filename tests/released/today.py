"""Prints the Cargo manifest of a dummy crate, never compiled, for an old release's workspace.

It selects the features that dependencies have in today's tests, so that none is compiled again.
It cannot depend on today's crates, since one lock file has only one version of openraft 0.10.
Standard input is the output of `cargo metadata --no-deps`.
"""

import json
import sys
from collections import defaultdict

# One lock file has only one version of these, and a release may need another.
EXCLUSIVE = ("openraft", "mimalloc")

features_by_dependency: defaultdict[tuple[str, str, str], set[str]] = defaultdict(set)
for package in json.load(sys.stdin)["packages"]:
    for it in package["dependencies"]:
        if it["source"] and not it["name"].startswith(EXCLUSIVE):
            table = "build-dependencies" if it["kind"] == "build" else "dependencies"
            target = f"target.'{it['target']}'." if it["target"] else ""
            features = it["features"] + ["default"] * it["uses_default_features"]
            features_by_dependency[target + table, it["name"], it["req"]].update(features)

print('[package]\nname = "today"\nversion.workspace = true\nedition.workspace = true')
# A package may be wanted in several versions, but each version under only one name.
for (table, name, version), enabled in features_by_dependency.items():
    alias = "".join(filter(str.isalnum, name + version))
    print(f'[{table}.{alias}]\npackage = "{name}"\nversion = "{version}"')
    print(f"default-features = {json.dumps('default' in enabled)}")
    print(f"features = {json.dumps(sorted(enabled - {'default'}))}")
