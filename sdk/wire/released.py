"""Adjusts the schemas for Kotlin, Dart and Swift, so that released programs still compile."""

from __future__ import annotations

from typing import Any

Schema = dict[str, Any]


def adjusted(schemas: dict[str, Schema]) -> dict[str, Schema]:
    """Changes the schemas in place, and returns them."""
    # A new value breaks an exhaustive switch, so only the later permissions have `backend`.
    schemas["Allowed"] = schemas["Who"]
    schemas["Who"] = {
        "type": "string",
        "enum": ["members", "admins"],
        "description": "Who has a permission. `admins` includes the owner.",
    }
    terms = schemas["Terms"]["properties"]
    # Kotlin destructures by position, so the released fields stay first.
    first = {key: terms.pop(key) for key in ("write", "add", "change", "history", "join")}
    for field in terms.values():
        if field.get("$ref", "").endswith("/Who"):
            field["$ref"] = "#/components/schemas/Allowed"
    schemas["Terms"]["properties"] = first | terms
    schemas["Message"]["properties"]["version"]["default"] = 0
    # An empty list allows nothing, while an absent one comes from an older node.
    schemas["ConversationSummary"]["properties"]["may"]["x-optional"] = True
    return schemas
