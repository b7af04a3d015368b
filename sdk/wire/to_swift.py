"""Prints the Swift SDK's wire types, from the OpenAPI description on standard input."""

from __future__ import annotations

import json
import re
import sys
import textwrap
from collections.abc import Iterator
from typing import Any

from released import adjusted

Schema = dict[str, Any]

HEADER = """// swift-format-ignore-file
// Generated from docs/reference/openapi.json by `just sdk-types`. Do not edit."""
#: These are generated with all that they refer to.
ROOTS = ["ConversationSummary", "ConversationVersion", "HistoryPage", "Limits", "MemberChange"]
ROOTS += ["MembersPage", "Profile", "Reacted", "ReactionsPage", "ReadersPage", "ReadMarker"]
ROOTS += ["RelationsPage", "SearchPage", "Sent", "SignalPush"]
NAMES = {"ConversationSummary": "Conversation", "SignalPush": "Signal", "with": "peer"}
#: What an absent field means, where the schema does not say or released nodes omit it.
DEFAULTS = {("notifications", "Bool"): True, ("client_id", "String"): ""} | {
    (key, "Int"): 0 for key in ("mentions", "reply_count", "cleared_to", "member_count")
}
#: Each type with its empty value.
SCALARS = {
    "string": ("String", '""'),
    "integer": ("Int", "0"),
    "boolean": ("Bool", "false"),
    "object": ("[String: String]", "[:]"),
}


def camel(name: str) -> str:
    """`at_ms` as `atMs`."""
    return re.sub("_(.)", lambda found: found[1].upper(), name)


def doc(schema: Schema, indent: str = "") -> Iterator[str]:
    """A schema's description as a comment."""
    return (f"{indent}/// {line}" for line in textwrap.wrap(schema.get("description", ""), 120))


def enum(name: str, schema: Schema) -> Iterator[str]:
    """An enumeration that tolerates later values."""
    yield f"public enum {name}: String, WireEnum {{"
    yield from (f'    case {camel(one)} = "{one}"' for one in schema["enum"] if one != "unknown")
    yield "    /// A value from a later version.\n    case unknown\n}"


class Generator:
    """Walks the schemas."""

    def __init__(self, schemas: dict[str, Schema]) -> None:
        self.schemas, self.wanted = schemas, list(ROOTS)

    def type_of(self, schema: Schema) -> tuple[str, str]:
        """The type of a schema without its null, and the type's empty value."""
        match schema:
            case {"$ref": target}:
                return self.reference(target.rpartition("/")[2])
            case {"oneOf": [inner, {"type": "null"}]}:
                return self.type_of(inner)
            case {"items": item}:
                return f"[{self.type_of(item)[0]}]", "[]"
            case {"type": [kind, "null"]} | {"type": kind}:
                return SCALARS[kind]
        raise ValueError(f"no type for {schema}")

    def reference(self, name: str) -> tuple[str, str]:
        """Like `type_of` for a named schema, which is also queued for generation."""
        schema = self.schemas[name]
        if name == "Retention":
            return name, ".forever"
        if not {"enum", "properties"} & schema.keys():
            return self.type_of(schema)
        if name not in self.wanted:
            self.wanted.append(name)
        return NAMES.get(name, name), ".unknown" if "enum" in schema else ".init(unchecked: [:])"

    def record(self, name: str, schema: Schema) -> Iterator[str]:
        """A typed view of a JSON object, so that the store keeps unknown fields."""
        yield f"public struct {name}: JSONConvertible, Hashable {{"
        yield "    /// All fields, including those from later versions."
        yield "    public internal(set) var json: JSON"
        checks = ["case .object = json"]
        for key, one in schema["properties"].items():
            if key == "applied":
                continue
            kind, empty = self.type_of(one)
            given = one.get("default", DEFAULTS.get((key, kind)))
            is_nullable = "oneOf" in one or isinstance(one.get("type"), list)
            if given is not None and kind in ("Int", "Bool", "String"):
                empty = json.dumps(given)
            elif key in schema.get("required", []) and not is_nullable:
                checks.append(f'{kind}(json: json["{key}"]) != nil')
            elif "x-optional" in one or empty not in ("false", "[]", "[:]", ".forever"):
                kind, empty = f"{kind}?", ""
            yield from doc(one, "    ")
            read = f'json.get("{key}") ?? {empty}'.removesuffix(" ?? ")
            yield f"    public var {camel(NAMES.get(key, key))}: {kind} {{ {read} }}"
        yield "\n    init(unchecked json: JSON) { self.json = json }\n"
        yield "    /// Fails if a required field is missing or has another type."
        yield "    public init?(json: JSON) {"
        yield from (f"        guard {check} else {{ return nil }}" for check in checks)
        yield "        self.json = json\n    }\n}"

    def lines(self) -> Iterator[str]:
        """The file's source."""
        yield HEADER
        for key in self.wanted:
            schema = self.schemas[key]
            yield ""
            yield from doc(schema)
            yield from (enum if "enum" in schema else self.record)(NAMES.get(key, key), schema)


if __name__ == "__main__":
    generator = Generator(adjusted(json.load(sys.stdin)["components"]["schemas"]))
    sys.stdout.writelines(f"{line}\n" for line in generator.lines())
