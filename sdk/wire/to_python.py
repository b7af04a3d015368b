"""Prints the Python SDK's `wire.py`, from the OpenAPI description on standard input."""

from __future__ import annotations

import json
import sys
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from classes import CLASSES, ENUMS, Class, Field

Schema = dict[str, Any]

HEADER = '''\
# Generated from docs/reference/openapi.json by `just sdk-types`. Do not edit.
"""The API's objects as typed values. Parsing ignores unknown fields."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal

from roost_im.attachments import Attachment, FileRef, picture_file
from roost_im.values import Json, Retention, as_read, body_of, moment, text_of, ttl_of
'''
SCALARS = {"string": "str", "integer": "int", "number": "float", "boolean": "bool"}
NAMES = {one.schema or one.name: one.name for one in CLASSES} | {"Attachment": "Attachment"}


@dataclass(frozen=True)
class Type:
    """A schema in Python. `convert` makes its value from the JSON value at `{0}`."""

    name: str
    convert: str = "{0}"
    #: The default of an optional field.
    empty: str = "None"

    def nullable(self) -> Type:
        """The optional form of this type."""
        if self.name.endswith(" | None"):
            return self
        guarded = "None if (value := {0}) is None else " + self.convert.format("value")
        return Type(f"{self.name} | None", "{0}" if self.convert == "{0}" else guarded)


@dataclass(frozen=True)
class Generator:
    """Writes one class."""

    schemas: dict[str, Schema]
    spec: Class

    def named_type(self, name: str) -> Type:
        """The type of a reference."""
        if name in NAMES:
            return Type(NAMES[name], NAMES[name] + ".parse({0})")
        return Type(ENUMS[name]) if name in ENUMS else self.type_of(self.schemas[name])

    def array_of(self, item: Type) -> Type:
        """The type of an array."""
        is_plain = item.convert == "{0}"
        items = "{0}" if is_plain else item.convert.format("one") + " for one in {0}"
        if self.spec.lists:
            return Type(f"list[{item.name}]", items if is_plain else f"[{items}]")
        return Type(f"tuple[{item.name}, ...]", f"tuple({items})", "()")

    def type_of(self, schema: Schema) -> Type:
        """The type of any schema."""
        match schema:
            case {"$ref": target}:
                return self.named_type(target.rpartition("/")[2])
            case {"oneOf": [inner, {"type": "null"}]}:
                return self.type_of(inner).nullable()
            case {"type": [kind, "null"]}:
                return self.type_of({**schema, "type": kind}).nullable()
            case {"enum": values}:
                return Type(f"Literal{values}")
            case {"items": item}:
                return self.array_of(self.type_of(item))
            case {"additionalProperties": {"type": "string"}}:
                return Type("Mapping[str, str]", empty="{}")
            case {"type": str(kind)} if kind in SCALARS:
                return Type(SCALARS[kind], empty="False" if kind == "boolean" else "None")
        raise ValueError(f"{self.spec.name} needs a class or field in classes.py for {schema}")

    def complete(self, given: Field, schema: Schema, *, is_optional: bool) -> Field:
        """Fills in what `classes.py` leaves to a field's schema."""
        kind = Type(given.type) if given.type else self.type_of(schema)
        implied = repr(schema["default"]) if "default" in schema else kind.empty
        default = given.default or (implied if is_optional else "")
        if default == "None":
            kind = kind.nullable()
        source = self.spec.parameters.partition(": Json")[0].split()[-1]
        value = f"{source}[{given.key!r}]"
        if absent := given.absent or default:
            value = f"{source}.get({given.key!r}{'' if absent == 'None' else ', ' + absent})"
        read = given.read or kind.convert.format(value)
        doc = given.doc or schema.get("description", "")
        return Field(type=kind.name, default=default, read=read, doc=doc)

    def fields(self, schema: Schema) -> Iterator[tuple[str, Field]]:
        """The class's fields, in order."""
        spec, required = self.spec, schema.get("required", [])
        omitted = {"applied", *spec.omit}
        described = {key: one for key, one in schema["properties"].items() if key not in omitted}
        names = {one.key: name for name, one in spec.fields.items()}
        ordered = [
            names.get(key, key) for key in sorted(described, key=lambda k: k not in required)
        ]
        positional = spec.positional.split() or ordered
        for name in dict.fromkeys([*positional, *ordered]):
            given = spec.fields.get(name, Field())
            key, is_added = given.key or name, name not in positional
            # Older nodes omit an added field, even if it is required now.
            is_optional = is_added or (key in described and key not in required)
            own = described.get(key, {}) if given.type else described[key]
            one = self.complete(replace(given, key=key), own, is_optional=is_optional)
            yield name, replace(one, default=declared(one.default, is_keyword_only=is_added))

    def lines(self) -> Iterator[str]:
        """The class's source."""
        spec = self.spec
        schema = self.schemas[spec.schema or spec.name]
        fields = dict(self.fields(schema))
        yield f"@dataclass(frozen=True, slots=True)\nclass {spec.name}:"
        yield docstring(schema.get("description", f"The API's `{spec.schema or spec.name}`."))
        for name, one in fields.items():
            yield f"    {name}: {one.type}" + (one.default and f" = {one.default}")
            if one.doc:
                yield docstring(one.doc)
        for name, one in spec.properties.items():
            yield f"    @property\n    def {name}(self) -> {one.type}:"
            yield f'        """{one.doc}"""\n        return {one.read}'
        yield f"    @classmethod\n    def parse(cls, {spec.parameters}) -> {spec.name}:"
        yield '        """Converts its JSON object."""'
        arguments = (
            f"{name}={one.read}" if "kw_only" in one.default else one.read
            for name, one in fields.items()
        )
        yield f"        return cls({', '.join(arguments)})"


def declared(default: str, *, is_keyword_only: bool) -> str:
    """A default as a dataclass declares it."""
    options = "default_factory=dict, hash=False" if default == "{}" else f"default={default}"
    if is_keyword_only:
        return f"field({options}, kw_only=True)"
    return f"field({options})" if default == "{}" else default


def docstring(text: str) -> str:
    """The docstring of a class or a field."""
    wrapped = "\n\n".join(textwrap.fill(part, 90) for part in text.split("\n\n"))
    end = "\n" if "\n" in wrapped else ""
    return textwrap.indent(f'"""{wrapped}{end}"""', "    ")


def module(schemas: dict[str, Schema]) -> Iterator[str]:
    """The module's source, before formatting."""
    yield HEADER
    for schema, name in ENUMS.items():
        yield f"{name} = Literal{schemas[schema]['enum']}"
    yield "# What `Backend.act` does for a user. `Backend.queue` stands for `pull`."
    operations = [name for name in schemas["UserRequest"]["properties"] if name != "pull"]
    yield f"Operation = Literal{operations}"
    for spec in CLASSES:
        yield from Generator(schemas, spec).lines()


if __name__ == "__main__":
    sys.stdout.write("\n".join(module(json.load(sys.stdin)["components"]["schemas"])))
