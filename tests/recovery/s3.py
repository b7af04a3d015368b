"""An in-memory S3 mock with fault injection."""

from __future__ import annotations

import threading
from collections.abc import Callable
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit

from launcher import HOST, free_port

Response = tuple[int, bytes]
PAGE = 20
ETAG = {"etag": '"1"'}


@dataclass
class Request:
    """An S3 request. `key` begins with the bucket name, and listings have the method LIST."""

    method: str
    key: str
    query: dict[str, str]
    headers: dict[str, str]
    body: bytes


def error(status: int, code: str, message: str = "") -> Response:
    """An S3 error response."""
    return status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode()


class Store:
    """All buckets. Like some providers, it ends listings with an empty continuation token."""

    def __init__(self) -> None:
        self.objects: dict[str, bytes] = {}
        self.archived: set[str] = set()
        self.requests: list[Request] = []
        #: A hook that can replace the response to any request.
        self.fault: Callable[[Request], Response | None] = lambda _: None
        #: The `Retry-After` of responses with status 503.
        self.retry_after_s = 0
        self._parts: dict[str, dict[int, bytes]] = {}

    def keys(self, prefix: str) -> list[str]:
        """The objects below a prefix."""
        return sorted(key for key in list(self.objects) if key.startswith(prefix))

    def count(self, method: str, prefix: str) -> int:
        """The requests so far, without the probes for one byte."""
        return sum(
            it.method == method
            and it.key.startswith(prefix)
            and it.headers.get("range") != "bytes=0-0"
            for it in self.requests
        )

    def serve(
        self, method: str, target: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes, dict[str, str]]:
        """The status, body and headers of a response. Header names are in lower case."""
        url = urlsplit(target)
        query = dict(parse_qsl(url.query, keep_blank_values=True))
        method = "LIST" if "list-type" in query else method
        request = Request(method, unquote(url.path).strip("/"), query, headers, body)
        self.requests.append(request)
        status, body = self.fault(request) or self._respond(request)
        if status == 503 and self.retry_after_s:
            return status, body, {"retry-after": str(self.retry_after_s)}
        if status != 200 or "range" not in headers:
            return status, body, ETAG
        first, last = headers["range"].removeprefix("bytes=").split("-")
        end = min(int(last or len(body)), len(body) - 1)
        span = {"content-range": f"bytes {first}-{end}/{len(body)}"}
        return 206, body[int(first) : end + 1], ETAG | span

    def _respond(self, request: Request) -> Response:
        """The response without a fault."""
        key = request.key
        if request.method == "LIST":
            return 200, self._list(key, request.query).encode()
        if "partNumber" in request.query:
            self._parts.setdefault(key, {})[int(request.query["partNumber"])] = request.body
        elif request.method == "PUT":
            self.objects[key] = request.body
            self.archived.discard(key)
        elif request.method == "DELETE":
            self.objects.pop(key, None)
        elif "uploadId" in request.query:
            self.objects[key] = b"".join(part for _, part in sorted(self._parts.pop(key).items()))
        elif key in self.archived:
            return error(403, "InvalidObjectState", "in the archive")
        elif "uploads" not in request.query:
            return (200, self.objects[key]) if key in self.objects else error(404, "NoSuchKey")
        return 200, b"<Result><UploadId>1</UploadId><ETag>1</ETag></Result>"

    def _list(self, bucket: str, query: dict[str, str]) -> str:
        prefix = f"{bucket}/{query.get('prefix', '')}"
        after = query.get("continuation-token") or f"{bucket}/{query.get('start-after', '')}"
        keys = [
            key
            for key in self.keys(prefix)
            if key > after and not ("delimiter" in query and "/" in key[len(prefix) :])
        ]
        items = "".join(
            f"<Contents><Key>{key.partition('/')[2]}</Key>"
            f"<Size>{len(self.objects.get(key, b''))}</Size>"
            f"<StorageClass>{'GLACIER' if key in self.archived else 'STANDARD'}</StorageClass>"
            "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
            for key in keys[:PAGE]
        )
        token = keys[PAGE - 1] if len(keys) > PAGE else ""
        return f"<Result>{items}<NextContinuationToken>{token}</NextContinuationToken></Result>"


class Service(Store, ThreadingHTTPServer):
    """The mock on a port of its own."""

    request_queue_size = 256

    def __init__(self) -> None:
        Store.__init__(self)
        ThreadingHTTPServer.__init__(self, (HOST, free_port()), Handler)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_: object) -> None:
        """Ignores errors, since killed nodes drop their connections."""

    def variables(self, prefix: str = "") -> dict[str, str]:
        """The environment variables that point a client at this mock."""
        values = {
            "ENDPOINT": f"http://{HOST}:{self.server_port}",
            "ALLOW_HTTP": "true",
            "ACCESS_KEY_ID": f"{prefix}key",
            "SECRET_ACCESS_KEY": "secret",
        }
        return {f"{prefix}AWS_{name}": value for name, value in values.items()}


class Handler(BaseHTTPRequestHandler):
    """One connection."""

    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True
    server: Service

    def log_message(self, *_: object) -> None:
        """Logs nothing."""

    def do_GET(self) -> None:
        """Serves any method."""
        headers = {name.lower(): value for name, value in self.headers.items()}
        body = self.rfile.read(int(headers.get("content-length", 0)))
        status, body, headers = self.server.serve(self.command, self.path, headers, body)
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    do_PUT = do_POST = do_HEAD = do_DELETE = do_GET  # noqa: N815
