"""Requests drawn from the OpenAPI description, as large as it allows."""

from __future__ import annotations

import base64
import json
import re
import zlib
from collections.abc import Iterator
from random import Random
from typing import Any
from urllib.parse import urlencode

from h2.connection import H2Connection
from harness.wire import Json, frame

#: Optional fields that make a request costly. Others are drawn now and then.
COSTLY = {"body", "conversation", "limit", "watch", "data"}
OPTIONAL_RATE = 0.1
UPLOAD_BYTES = 4 << 20
HTTP2_STREAMS = 16


class Samples:
    """Draws values for schemas. Fields that name a conversation name `conversation`."""

    def __init__(self, description: Json, rng: Random) -> None:
        self.description, self.rng = description, rng
        self.conversation = "none"
        self._schemas: Json = description["components"]["schemas"]
        self._words = [rng.randbytes(4).hex() for _ in range(50_000)]
        self._texts = [" ".join(rng.choices(self._words, k=6_600)) for _ in range(200)]
        self._file = rng.randbytes(UPLOAD_BYTES)

    def operations(self) -> Json:
        """The schema of every operation. The description has them from the protocol's table."""
        kinds = (self._schemas[name]["properties"] for name in ("ConnectionRequest", "UserRequest"))
        return {name: schema for kind in kinds for name, schema in kind.items()}

    def routes(self) -> Iterator[tuple[str, str, Json]]:
        """The method, path and description of every route."""
        for path, methods in self.description["paths"].items():
            yield from ((method.upper(), path, route) for method, route in methods.items())

    def text(self) -> str:
        """Nearly the longest body, which compresses little."""
        return self.rng.choice(self._texts)

    def value(self, schema: Json, name: str = "") -> Any:
        """A value for the field of this name."""
        if "$ref" in schema:
            return self.value(self._schemas[schema["$ref"].rpartition("/")[2]], name)
        if choices := schema.get("oneOf") or schema.get("anyOf") or schema.get("allOf"):
            return self.value(self.rng.choice(choices), name)
        if "enum" in schema:
            return self.rng.choice(schema["enum"])
        kind = schema.get("type")
        match kind[0] if isinstance(kind, list) else kind:
            case "object":
                return self._object(schema)
            case "array":
                count = self.rng.choice([1, schema.get("maxItems", 10)])
                return [self.value(schema.get("items", {})) for _ in range(count)]
            case "integer" | "number":
                return schema.get("maximum", 0 if name in ("after", "offset") else 1)
            case "boolean":
                return name == "watch" or self.rng.random() < 0.5
            case "string":
                return self._string(name, schema.get("maxLength", 64))
        return None

    def _object(self, schema: Json) -> Json:
        if "properties" not in schema:
            return {self.rng.choice(self._words): self.text()[:1_900]}
        wanted = COSTLY.union(schema.get("required", []))
        return {
            name: self.value(field, name)
            for name, field in schema["properties"].items()
            if name in wanted or self.rng.random() < OPTIONAL_RATE
        }

    def _string(self, name: str, length: int) -> str:
        match name:
            case "conversation":
                return self.conversation
            case "body":
                return self.text()
            case "text":
                return self.rng.choice(self._words)
        return self.rng.randbytes(length // 2).hex()

    def frames(self, operation: str) -> Iterator[bytes]:
        """Requests of an operation, without end."""
        schema = self.operations()[operation]
        while True:
            yield request_frame(operation, self.value(schema))

    def requests(self, method: str, path: str, route: Json, token: str | None) -> Iterator[bytes]:
        """Requests of a route, without end."""
        content = route.get("requestBody", {}).get("content", {})
        parameters = [it for it in route.get("parameters", []) if it.get("in") == "query"]
        while True:
            query = {it["name"]: self.value(it["schema"], it["name"]) for it in parameters}
            query = {name: value for name, value in query.items() if name in COSTLY}
            name = "conversation" if path.startswith("/v1/conversations") else ""
            target = re.sub(r"\{\w+\}", "1", path.replace("{id}", self._string(name, 32)))
            if "application/json" in content:
                body = json.dumps(self.value(content["application/json"]["schema"])).encode()
            else:
                body = self._file if content else b""
            yield head(method, f"{target}?{urlencode(query)}", token, len(body))
            yield body


def head(method: str, target: str, token: str | None, length: int) -> bytes:
    """The head of an HTTP request, with what a resumable upload needs."""
    authorization = f"Authorization: Bearer {token}\r\n" if token else ""
    return (
        f"{method} {target} HTTP/1.1\r\nHost: roost\r\n{authorization}Content-Length: {length}\r\n"
        "Content-Type: application/json\r\nTus-Resumable: 1.0.0\r\nUpload-Length: 1000\r\n\r\n"
    ).encode()


def http2(method: str, path: str, token: str | None) -> Iterator[bytes]:
    """An HTTP/2 connection with many requests. Those with a body never finish it."""
    connection = H2Connection()
    connection.initiate_connection()
    pseudo = {":method": method, ":scheme": "https", ":authority": "roost", ":path": path}
    fields = {"content-type": "application/json", "x-padding": "x" * 7_000}
    fields |= {"authorization": f"Bearer {token}"} if token else {}
    for stream in range(1, 2 * HTTP2_STREAMS, 2):
        connection.send_headers(stream, [*(pseudo | fields).items()], end_stream=method == "GET")
        if method != "GET":
            connection.send_data(stream, b" " * (65_535 // HTTP2_STREAMS))
    yield connection.data_to_send()


def compressed_frames() -> Iterator[bytes]:
    """Short frames that inflate to nearly the largest request, without end."""
    request = json.dumps({"id": 1, "ping": {}}).encode().ljust((1 << 20) - 100)
    deflater = zlib.compressobj(wbits=-15)
    blocks = deflater.compress(request) + deflater.flush(zlib.Z_SYNC_FLUSH)
    while True:
        yield frame(0xC1, blocks[:-4])


def request_frame(operation: str, fields: object) -> bytes:
    """One request on a WebSocket."""
    return frame(0x81, json.dumps({"id": 1, operation: fields}).encode())


def websocket(token: str | None, device: int) -> bytes:
    """The start of a WebSocket. With a token, it connects."""
    upgrade = (
        "GET /v1/ws HTTP/1.1\r\nHost: roost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
        "Sec-WebSocket-Extensions: permessage-deflate\r\n"
        f"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {base64.b64encode(bytes(16)).decode()}"
    )
    connect = {"token": token, "device": {"id": f"d{device}", "kind": "app"}}
    return f"{upgrade}\r\n\r\n".encode() + (request_frame("connect", connect) if token else b"")
