"""The fields that this package sends and reads, checked against the OpenAPI description.

Every call is made with all its arguments, and gets a response with all described fields. A field
that only one side has fails the test, unless `UNUSED` lists it.
"""

from __future__ import annotations

import asyncio
import inspect
import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, cast

import pytest

from roost_im import Backend, FileRef, Policies, Terms, UserLimits, items
from roost_im.model import terms_fields
from roost_im.operations import Operations
from roost_im.values import Json

DESCRIPTION = Path(__file__).parents[3] / "docs/reference/openapi.json"
# More than any schema has alternatives, so that each is taken once.
ROUNDS = 10
# Described fields that the package has no use for.
UNUSED = {
    "*": {"applied", "local"},
    # `Backend.members` pages through all members.
    "Conversation": {"more"},
    # For clients with a local store.
    "conversation": {"times", "mark"},
    "conversations": {"times", "mark"},
    "history": {"mark"},
    "ConversationShown": {"mark"},
    "ConversationsPage": {"mark"},
    "HistoryPage": {"mark"},
    "Changed": {"seq", "at_ms"},
    "Created": {"duplicate"},
    "Device": {"push"},
    # For pages. A download fails with the reason `file_waiting`.
    "FileUrls": {"waiting"},
    # `Stream` and `Live` send these, and are tested on real nodes.
    "edit": {"follows", "streaming"},
    "profiles": {"watch"},
    # The caller awaits the read position.
    "read": {"lazy"},
    # Only a node sets it.
    "set_profile": {"kind"},
    # Backends stream through `act`.
    "MessageChange": {"streaming"},
    "MessageEdited": {"edited_at_ms"},
    "NewMessage": {"streaming"},
    "Suspension": {"user", "suspended"},
    "Webhook": {"created_at_ms"},
    "WebhookSecret": {"id"},
    "WebhookSet": {"id", "url"},
}
ARGUMENTS: dict[str, Any] = {
    "bool": True,
    "int": 1,
    "Retention": 1,
    "Iterable[str]": ["a"],
    "File": FileRef("a"),
    "Iterable[File]": [FileRef("a", "a", 1)],
    "Mapping[str, str]": {"a": "b"},
    "Terms": Terms("admins", "admins", "admins", "all", "anyone"),
    "Policies": Policies(user_rate=1, connection_rate=1),
    "UserLimits": UserLimits(user_rate=1),
}
# These take any fields, or call no operation.
GENERIC = {"request", "act", "close", "export_user", "send_stream", "restream"}
# These exchange bytes and headers, not JSON.
TRANSFERS = {"upload", "delete_upload", "download", "stream"}


class Recorded(dict[str, Any]):
    """A response object that records which fields are read."""

    def __init__(self, fields: dict[str, Any], record: Callable[[str], None]) -> None:
        super().__init__(fields)
        self._record = record

    def __getitem__(self, name: str) -> Any:
        self._record(name)
        return super().__getitem__(name)

    def get(self, name: str, default: Any = None) -> Any:
        self._record(name)
        return super().get(name, default)


class Node:
    """Responds as the description says, and records the fields that the package uses."""

    origin = "http://node"

    def __init__(self, api: Json) -> None:
        self.api = api
        self.schemas = api["components"]["schemas"]
        self.round = 0
        self.described: dict[str, set[str]] = {}
        self.used: dict[str, set[str]] = {}

    def resolve(self, schema: Json, name: str) -> tuple[Json, str]:
        if "$ref" in schema:
            name = schema["$ref"].rpartition("/")[2]
            return self.resolve(self.schemas[name], name)
        if "anyOf" in schema:
            return self.resolve(schema["anyOf"][0], name)
        if "oneOf" in schema:
            options = [one for one in schema["oneOf"] if one.get("type") != "null"]
            return self.resolve(options[self.round % len(options)], name)
        return schema, name

    def use(self, name: str, schema: Json, field: str) -> None:
        self.described[name] = set(schema["properties"])
        self.used.setdefault(name, set()).add(field)

    def sent(self, schema: Json, value: Any, name: str) -> None:
        schema, name = self.resolve(schema, name)
        if isinstance(value, dict) and "properties" in schema:
            for field, inner in value.items():
                self.use(name, schema, field)
                self.sent(schema["properties"].get(field, {}), inner, f"{name}.{field}")

    def sample(self, schema: Json, name: str) -> Any:
        schema, name = self.resolve(schema, name)
        kind = schema["type"] if isinstance(schema["type"], str) else schema["type"][0]
        if "enum" in schema:
            return schema["enum"][self.round % len(schema["enum"])]
        if kind == "array":
            return [self.sample(schema["items"], name)] * max(1, schema.get("minItems", 0))
        if "properties" in schema:
            fields = {
                field: self.sample(inner, f"{name}.{field}")
                for field, inner in schema["properties"].items()
                if self.round % 2 or "x-instead-of" not in inner
            }
            return Recorded(fields, lambda field: self.use(name, schema, field))
        if kind == "object":
            others = schema.get("additionalProperties")
            return {"a": self.sample(others, name)} if others else {}
        return {"string": "AAAA", "integer": 1, "boolean": True}[kind]

    async def call(self, operation: str, fields: Json, **_: object) -> Any:
        """Stands for `Link.call`."""
        lists = (self.schemas[name]["properties"] for name in ("UserRequest", "ConnectionRequest"))
        schema = next(known[operation] for known in lists if operation in known)
        self.sent(schema, fields, operation)
        return self.sample(schema["x-answer"], operation)

    once = call

    def request(
        self,
        method: str,
        path: str,
        body: Any = None,
        query: Any = None,
        wait_s: float = 0,
        **_: object,
    ) -> Any:
        """Stands for `Http.request`."""
        if wait_s:
            query = {**query, "wait": f"{wait_s}s"}
        operation = next(
            operations[method.lower()]
            for template, operations in self.api["paths"].items()
            if re.fullmatch(re.sub(r"{\w+}", "[^/]+", template), path)
        )
        name = operation["operationId"]
        parameters = [one for one in operation.get("parameters", ()) if one["in"] == "query"]
        self.sent({"properties": {one["name"]: {} for one in parameters}}, query, name)
        if body is not None:
            self.sent(operation["requestBody"]["content"]["application/json"]["schema"], body, name)
        response = next(iter(operation["responses"].values()))
        return self.sample(response["content"]["application/json"]["schema"], name)

    def call_all(self, caller: object) -> None:
        """Calls each public method with all its arguments."""
        for name, method in inspect.getmembers(caller, inspect.ismethod):
            if name.startswith("_") or name in GENERIC | TRANSFERS:
                continue
            arguments = {
                one.name: ARGUMENTS.get(one.annotation.removesuffix(" | None"), "a")
                for one in inspect.signature(method).parameters.values()
                if (name, one.name) != ("send", "to")
            }
            if "body" in arguments and self.round % 2:
                arguments["body"] = b"\xff"
            if name == "unread":
                arguments["muted"] = False
            if inspect.iscoroutine(result := method(**arguments)):
                asyncio.run(result)
            elif isinstance(result, Iterator):
                next(result)


def differences(api: Json) -> list[str]:
    """The fields that only the package or only the description has."""
    node, operations = Node(api), Operations()
    operations._link = cast("Any", node)
    backend = Backend("127.0.0.1:1", token="unused")
    backend.close()
    backend._http = cast("Any", node)
    for number in range(ROUNDS):
        node.round = number
        node.call_all(operations)
        node.call_all(backend)
        backend.presence(["a,b"])
        pushes = node.schemas["Push"]["properties"]
        for push in ("typing", "presence"):
            items.parse_notice({push: node.sample(pushes[push], push)})
        items.Signal.parse(node.sample(pushes["signal"], "signal"))
        items.Piece.parse(node.sample(pushes["piece"], "piece"))
        items.ProfileChange.parse(node.sample(pushes["profile"], "profile"))
    # One class stands for both schemas.
    node.described["Member"] = node.described["Membership"] = (
        node.described["Member"] | node.described["Membership"]
    )
    # A sampled `recall` item may have either kind of message.
    node.used["Message"].discard("refused")
    # An event keeps all its fields.
    node.used["Event"] |= node.described["Event"]
    found = []
    for name, used in node.used.items():
        unused = UNUSED["*"] | UNUSED.get(name, set())
        found += [f"{name}.{field} is not described" for field in used - node.described[name]]
        found += [f"{name}.{field} is not used" for field in node.described[name] - used - unused]
    return sorted(found)


@pytest.fixture
def api() -> Any:
    return json.loads(DESCRIPTION.read_text())


def test_the_package_and_the_description_have_the_same_fields(api: Any) -> None:
    assert differences(api) == []


@pytest.mark.parametrize(
    ("schema", "field"), [("Message", "reply_to"), ("NewMessage", "silent"), ("Terms", "add")]
)
def test_a_renamed_field_is_noticed(api: Any, schema: str, field: str) -> None:
    fields = api["components"]["schemas"][schema]["properties"]
    fields["renamed"] = fields.pop(field)
    expected = {f"{schema}.{field} is not described", f"{schema}.renamed is not used"}
    assert set(differences(api)) == expected


def test_a_switch_can_be_turned_off() -> None:
    assert terms_fields(Terms(archived=False)) == {"archived": False}


def test_every_kind_of_item_has_a_parser(api: Any) -> None:
    assert set(items._PARSERS) == set(api["components"]["schemas"]["ItemKind"]["enum"])
