"""Reads the tables of checks and tools. Their first comments describe the fields."""

from __future__ import annotations

import dataclasses
import json
import os
import re
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

TIERS = ("ci", "long", "release")
#: Every other row needs this tool.
SYSTEM = "system"


class UsageError(Exception):
    """The table or the command line is wrong."""


@dataclass(frozen=True, kw_only=True)
class Row:
    """A check, or a tool if its tier is `tool`."""

    name: str
    tier: str
    run: str = ""
    inputs: list[str]
    tools: list[str] = field(default_factory=list)
    weight: float = 1
    limit: float
    workspace: bool = False
    alone: bool = False
    # Of checks.
    ran: str = ""
    always: bool = False
    loop: bool = False
    share: float = 0
    # Of tools.
    debian: list[str] = field(default_factory=list)
    version: str = ""
    env: dict[str, str] = field(default_factory=dict)
    programs: dict[str, str] = field(default_factory=dict)
    links: list[str] = field(default_factory=list)

    def definition(self) -> str:
        """All that can change its result. Weights and limits only schedule it."""
        return json.dumps(dataclasses.asdict(self) | {"weight": 0, "limit": 0}, sort_keys=True)


@dataclass(frozen=True)
class Table:
    """The rows by name, in the order of their files."""

    checks: dict[str, Row]
    tools: dict[str, Row]

    def select(self, name: str) -> list[Row]:
        """The checks of this tier or name, or those that `each` has made of it."""
        rows = self.checks.values()
        found = [row for row in rows if name in (row.tier, row.name, row.name.partition(":")[0])]
        if not found:
            raise UsageError(f"there is no check or tier named {name}: see --list")
        return found

    def tools_of(self, row: Row) -> list[Row]:
        """All tools that a row needs, each after its own."""
        found: dict[str, Row] = {}
        for name in row.tools:
            tool = self.tools[name]
            found |= {needed.name: needed for needed in [*self.tools_of(tool), tool]}
        return list(found.values())


def seconds(text: str) -> float:
    """Parses a duration such as `90s`, `60m` or `1.5h`."""
    match = re.fullmatch(r"(\d+(?:\.\d+)?)([smh])", text)
    if not match or not float(match[1]):
        raise UsageError(f"{text} is not a duration such as 90s, 60m or 2h")
    return float(match[1]) * {"s": 1, "m": 60, "h": 3600}[match[2]]


def load(folder: Path) -> Table:
    """Reads and validates both files."""
    document: dict[str, Any] = {}
    for file in (folder / "checks.toml", folder / "tools.toml"):
        # Expanded here, so that a version is part of its row's definition.
        text = re.sub(r"\$(\w+_VERSION)\b", lambda match: os.environ[match[1]], file.read_text())
        try:
            document |= tomllib.loads(text)
        except tomllib.TOMLDecodeError as error:
            raise UsageError(f"{file.name}: {error}") from error
    sets = document.pop("inputs", {})
    patterns = document.pop("ran", {})
    table = Table({}, {})
    for tier, rows in document.items():
        if tier not in (*TIERS, "tool"):
            raise UsageError(f"{tier} is not a tier")
        for name, fields in _expand(rows):
            by_name = table.tools if tier == "tool" else table.checks
            if name in by_name or name in TIERS:
                raise UsageError(f"the name {name} is taken")
            by_name[name] = _row(name, tier, fields, sets, patterns)
    for row in [*table.checks.values(), *table.tools.values()]:
        if unknown := set(row.tools) - set(table.tools):
            raise UsageError(f"{row.name} needs unknown tools: {', '.join(unknown)}")
    return table


def _expand(rows: dict[str, dict[str, Any]]) -> Iterator[tuple[str, dict[str, Any]]]:
    for name, fields in rows.items():
        each = fields.pop("each", None)
        if each is None:
            yield name, fields
            continue
        values = each if isinstance(each, dict) else {value: value for value in each}
        for suffix, value in values.items():
            text = json.dumps(fields).replace("{each}", json.dumps(value)[1:-1])
            yield f"{name}:{suffix}", json.loads(text)


def _patterns(inputs: list[str], sets: dict[str, list[str]]) -> Iterator[str]:
    for item in inputs:
        yield from _patterns(sets[item[1:]], sets) if item.startswith("@") else [item]


def _row(
    name: str,
    tier: str,
    fields: dict[str, Any],
    sets: dict[str, list[str]],
    patterns: dict[str, str],
) -> Row:
    is_tool = tier == "tool"
    if not is_tool and not {"run", "ran", "limit"} <= fields.keys():
        raise UsageError(f"{name} needs `run`, `ran` and `limit`")
    inputs = fields.get("inputs", [] if is_tool else ["*"])
    if fields.get("workspace") and not is_tool and "*" not in inputs:
        raise UsageError(f"{name} sees all files in the workspace, so its inputs must include *")
    ran = fields.get("ran", "")
    try:
        resolved = {
            "inputs": list(_patterns(inputs, sets)),
            "tools": [SYSTEM] * (name != SYSTEM) + fields.get("tools", []),
            "limit": seconds(fields.get("limit", "60m")),
            "ran": patterns[ran[1:]] if ran.startswith("@") else ran,
        }
        return Row(name=name, tier=tier, **(fields | resolved))
    except (KeyError, TypeError) as error:
        raise UsageError(f"{name} has an unknown field or reference: {error}") from error
