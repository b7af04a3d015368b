"""The assistant's web server: one page, a session cookie, and a token for the signed-in user."""

import os
import re
from http.cookies import SimpleCookie
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from roost_im import Backend

nodes = os.environ.get("ROOST_NODES", "127.0.0.1:7070").split(",")
backend = Backend(nodes, token=os.environ["ROOST_BACKEND_TOKEN"])
page = Path(__file__).with_name("index.html").read_text().replace("127.0.0.1:7070", nodes[0])


class Handler(BaseHTTPRequestHandler):
    """There is no password: a real application checks its own session in `user`."""

    def user(self) -> str | None:
        """Who has signed in."""
        cookie = SimpleCookie(self.headers.get("cookie", "")).get("name")
        return f"user-{cookie.value}" if cookie else None

    def do_GET(self) -> None:
        """Serves the page, and the token that the chat fetches."""
        if self.path == "/":
            self.respond(200, page, {"content-type": "text/html; charset=utf-8"})
        elif self.path != "/token":
            self.respond(404, "There is no such page.")
        elif user := self.user():
            self.respond(200, backend.create_token(user).token)
        else:
            self.respond(401, "Sign in first.")

    def do_POST(self) -> None:
        """Starts or ends a session."""
        if named := re.fullmatch(r"/sign-in/([a-z]{1,32})", self.path):
            self.respond(200, "", {"set-cookie": f"name={named[1]}; Path=/; HttpOnly"})
        elif self.path == "/sign-out":
            self.respond(200, "", {"set-cookie": "name=; Path=/; Max-Age=0"})
        else:
            self.respond(404, "There is no such call.")

    def respond(self, status: int, body: str, headers: dict[str, str] | None = None) -> None:
        """Sends a response that no cache keeps."""
        self.send_response(status)
        defaults = {"content-type": "text/plain", "cache-control": "no-store"}
        for name, value in (defaults | (headers or {})).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())


ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", "3000"))), Handler).serve_forever()
