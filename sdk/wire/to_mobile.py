"""Prints the wire types of `kotlin` or `dart`, from the OpenAPI description on standard input."""

from __future__ import annotations

import json
import re
import sys
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from released import adjusted

Schema = dict[str, Any]

NOTICE = "// Generated from docs/reference/openapi.json by `just sdk-types`. Do not edit."
#: These are generated with all that they refer to.
CLIENT = ["ConversationSummary", "HistoryPage", "Limits", "MembersPage", "Profile", "Reacted"]
CLIENT += ["MemberChange", "ReadMarker", "Relation", "SearchPage", "Sent", "SignalPush"]
CLIENT += ["ConversationVersion", "ReactionsPage", "ReadersPage", "RelationsPage"]
CLIENT += ["ConversationsPage"]
BACKEND = ["Conversation", "Token"]
NAMES = {
    "ConversationSummary": "Conversation",
    "Conversation": "ConversationInfo",
    "SignalPush": "Signal",
}
#: A union, which each SDK writes in its own idiom.
WRITTEN = "Retention"
#: What an absent field means, where the schema does not say.
DEFAULTS = {"notifications": True, "mentions": 0, "reply_count": 0, "cleared_to": 0}


@dataclass(frozen=True)
class Type:
    """`read` converts the JSON value at `@`, and `empty` stands for an absent one."""

    name: str
    read: str
    empty: str = "null"


@dataclass(frozen=True)
class Field:
    """A field without a `default` is required."""

    key: str
    type: Type
    default: str
    doc: str

    @property
    def name(self) -> str:
        """`with` is a keyword in Dart."""
        return "peer" if self.key == "with" else camel(self.key)

    @property
    def declared(self) -> str:
        """Its type in a declaration."""
        return self.type.name + "?" * (self.default == "null")


def camel(name: str) -> str:
    """`at_ms` as `atMs`."""
    return re.sub("_(.)", lambda found: found[1].upper(), name)


class Kotlin:
    """Data classes that parse `org.json`."""

    header = "package im.roost\n\nimport org.json.JSONArray\nimport org.json.JSONObject"
    roots = CLIENT + BACKEND
    string = Type("String", "@ as String")
    integer = Type("Long", "(@ as Number).toLong()")
    boolean = Type("Boolean", "@ as Boolean", "false")
    object = Type("Map<String, String>", "(@ as JSONObject).strings()", "emptyMap()")
    forever = "Retention.Forever"

    def named(self, name: str, *, is_record: bool) -> Type:
        """A generated type."""
        return Type(name, f"{name}.fromJson(@{' as JSONObject' * is_record})")

    def array(self, item: Type) -> Type:
        """A list."""
        read = f"(@ as JSONArray).elements().map {{ {item.read.replace('@', 'it')} }}"
        return Type(f"List<{item.name}>", read, "emptyList()")

    def doc(self, text: str, indent: str = "") -> Iterator[str]:
        """A comment, if there is a text."""
        if text:
            yield f"{indent}/** {' '.join(text.split())} */"

    def enum(self, name: str, values: list[str]) -> Iterator[str]:
        """An enumeration that tolerates later values."""
        yield f"public enum class {name}(internal val wire: String) {{"
        yield from (f'    {value.upper()}("{value}"),' for value in values)
        yield '\n    /** A value from a later version. */\n    UNKNOWN("unknown");\n'
        yield "    internal companion object {"
        yield "        fun fromJson(json: Any) = entries.find { it.wire == json } ?: UNKNOWN"
        yield "    }\n}"

    def record(self, name: str, fields: list[Field]) -> Iterator[str]:
        """A class. Its constructor is internal, so that a new field breaks no caller."""
        yield f"@ConsistentCopyVisibility\npublic data class {name} internal constructor("
        for one in fields:
            yield from self.doc(one.doc, "    ")
            yield f"    val {one.name}: {one.declared},"
        yield ") {\n    public companion object {"
        yield "        /** Ignores unknown fields. */\n        @JvmStatic"
        yield f"        public fun fromJson(json: JSONObject): {name} = {name}("
        for one in fields:
            read = one.type.read.replace("@", "it" if one.default else f'json.get("{one.key}")')
            if one.default:
                read = f'json.value("{one.key}")?.let {{ {read} }} ?: {one.default}'
            yield f"            {read.removesuffix(' ?: null')},"
        yield "        )\n    }\n}"


class Dart:
    """Immutable classes that parse what `dart:convert` decodes."""

    header = "// dart format off\nimport 'json.dart';\nimport 'retention.dart';"
    roots = CLIENT
    string = Type("String", "@ as String")
    integer = Type("int", "@ as int")
    boolean = Type("bool", "@ as bool", "false")
    object = Type("Map<String, String>", "Map.unmodifiable(@ as Json)", "const {}")
    forever = "Retention.forever"

    def named(self, name: str, *, is_record: bool) -> Type:
        """A generated type."""
        return Type(name, f"{name}.fromJson(@{' as Json' * is_record})")

    def array(self, item: Type) -> Type:
        """A list."""
        each = f"(@ as List<Object?>).map((it) => {item.read.replace('@', 'it')})"
        return Type(f"List<{item.name}>", f"List<{item.name}>.unmodifiable({each})", "const []")

    def doc(self, text: str, indent: str = "") -> Iterator[str]:
        """A comment, if there is a text."""
        return (f"{indent}/// {line}" for line in textwrap.wrap(text, 100))

    def enum(self, name: str, values: list[str]) -> Iterator[str]:
        """An enumeration that tolerates later values."""
        yield f"enum {name} {{"
        yield from (f"  {camel(value)}," for value in values)
        yield "\n  /// A value from a later version.\n  unknown;\n"
        yield "  /// Converts its name in the protocol."
        yield f"  factory {name}.fromJson(Object? json) => switch (json) {{"
        yield from (f"    '{value}' => {camel(value)}," for value in values)
        yield "    _ => unknown,\n  };\n}"

    def record(self, name: str, fields: list[Field]) -> Iterator[str]:
        """A class."""
        yield f"final class {name} {{\n  /// Ignores unknown fields."
        yield f"  {name}.fromJson(Json json) :"
        for one in fields:
            value = f"json['{one.key}']"
            guard = f"{value} == null ? {one.default} : " if one.default else ""
            end = ";" if one is fields[-1] else ","
            yield f"    {one.name} = {guard}{one.type.read.replace('@', value)}{end}"
        for one in fields:
            yield ""
            yield from self.doc(one.doc, "  ")
            yield f"  final {one.declared} {one.name};"
        yield "}"


class Generator:
    """Walks the schemas for one language."""

    def __init__(self, language: Kotlin | Dart, schemas: dict[str, Schema]) -> None:
        self.language, self.schemas, self.wanted = language, schemas, list(language.roots)

    def type_of(self, schema: Schema) -> Type:
        """The type of a schema, without its null."""
        match schema:
            case {"$ref": target}:
                return self.reference(target.rpartition("/")[2])
            case {"oneOf": [inner, {"type": "null"}]}:
                return self.type_of(inner)
            case {"items": item}:
                return self.language.array(self.type_of(item))
            case {"type": [kind, "null"]} | {"type": kind}:
                scalar: Type = getattr(self.language, kind)
                return scalar
        raise ValueError(f"no type for {schema}")

    def reference(self, name: str) -> Type:
        """The type of a named schema, which is then generated too."""
        schema = self.schemas[name]
        if name == WRITTEN:
            return Type(name, f"{name}.fromJson(@)", self.language.forever)
        if not {"enum", "properties"} & schema.keys():
            return self.type_of(schema)
        if name not in self.wanted:
            self.wanted.append(name)
        return self.language.named(NAMES.get(name, name), is_record="properties" in schema)

    def fields(self, schema: Schema) -> Iterator[Field]:
        """The fields that an application needs."""
        for key, one in schema["properties"].items():
            kind = self.type_of(one)
            is_nullable = "oneOf" in one or isinstance(one.get("type"), list)
            default = kind.empty if is_nullable or key not in schema.get("required", []) else ""
            if "x-optional" in one:
                default = "null"
            given = one.get("default", DEFAULTS.get(key))
            if given is not None and one.get("type") in ("integer", "boolean"):
                default = json.dumps(given)
            if key != "applied":
                yield Field(key, kind, default, one.get("description", ""))

    def lines(self) -> Iterator[str]:
        """The file's source."""
        yield f"{NOTICE}\n{self.language.header}"
        for key in self.wanted:
            name, schema = NAMES.get(key, key), self.schemas[key]
            yield ""
            yield from self.language.doc(schema.get("description", ""))
            if "enum" in schema:
                yield from self.language.enum(name, [v for v in schema["enum"] if v != "unknown"])
            else:
                yield from self.language.record(name, list(self.fields(schema)))


if __name__ == "__main__":
    languages: dict[str, Kotlin | Dart] = {"kotlin": Kotlin(), "dart": Dart()}
    schemas = adjusted(json.load(sys.stdin)["components"]["schemas"])
    generator = Generator(languages[sys.argv[1]], schemas)
    sys.stdout.writelines(f"{line}\n" for line in generator.lines())
