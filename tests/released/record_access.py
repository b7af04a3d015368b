"""The part of record_features.py for state machine version 21: governance, sign-in and limits."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

import jwt
from cryptography.hazmat.primitives.asymmetric import ec
from harness.nodes import Node
from harness.wire import Api, Json
from launcher import HOST, free_port, request

CLIENT_ID = "roost"


class Provider(BaseHTTPRequestHandler):
    """An OpenID Connect provider whose codes are the ID tokens themselves."""

    key = ec.generate_private_key(ec.SECP256R1())
    issuer = ""

    @classmethod
    def start(cls) -> None:
        """Serves until the program ends."""
        server = ThreadingHTTPServer((HOST, free_port()), cls)
        cls.issuer = f"http://{HOST}:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def do_GET(self) -> None:
        """Serves its description and its keys, which fit into one document."""
        key = json.loads(jwt.algorithms.ECAlgorithm.to_jwk(self.key.public_key()))
        names = ("authorization_endpoint", "token_endpoint", "jwks_uri")
        addresses = {name: f"{self.issuer}/{name}" for name in names}
        self._respond({"issuer": self.issuer, "keys": [key | {"kid": "one"}], **addresses})

    def do_POST(self) -> None:
        """Redeems a code."""
        form = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self._respond({"id_token": form["code"][0]})

    def _respond(self, body: Json) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


def write_governed(api: Api, half: str) -> list[str]:
    """Uses permissions, labels, keys and versioned edits, and returns the paths that show them."""
    terms = {"recall": "backend", "attach": "admins", "leave": "backend", "slow_ms": 1}
    labels = {"label": "open", "labels": {"pia": "mine"}}
    fields = {"members": ["pia", "rob"], "key": f"case-{half}", "managed": True}
    group = api.call(
        "POST", "/v1/conversations", fields | labels | {"kind": "group", "terms": terms}
    )
    direct = api.call("POST", "/v1/conversations", fields | {"kind": "direct", "key": f"q-{half}"})
    paths = [f"/v1/conversations/{it['conversation']}" for it in (group, direct)]
    api.call("PATCH", paths[1], {"labels": {"rob": "asked"}, "terms": {"clear": "backend"}})
    for conversation in group["conversation"], direct["conversation"]:
        api.act("pia", "send", conversation=conversation, client_id=conversation, body="draft")
    place = {"conversation": direct["conversation"], "seq": 1}
    edited = api.act("pia", "edit", **place, client_id=f"{half}-1", body="typed", version=0)
    api.act(
        "pia", "edit", **place, client_id=f"{half}-2", streaming=True, version=edited["version"]
    )
    api.act("pia", "edit", **place, client_id=f"{half}-3", body="again", data={"run": "2"})
    api.call("PUT", f"/v1/users/busy-{half}/limits", {"user_bytes_per_day": 123_456_789})
    return [
        *(path + part for path in paths for part in ("", "/messages")),
        "/v1/users/pia/conversations?order=activity&label=mine",
        "/v1/users/rob/conversations?order=activity&label=asked",
        f"/v1/users/busy-{half}/limits",
    ]


class Access:
    """Signs people in and revokes tokens. `recorded` has what a later build must still enforce."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self.recorded: dict[str, list[object]] = {"valid": [], "revoked": [], "invitations": []}
        self.recorded["revoked"].append(self._issue(node.admin_token))
        node.api.call("POST", "/v1/revocations/user-tokens")
        provider = {"issuer": Provider.issuer, "client_id": CLIENT_ID, "users": ["staff"]}
        settings = {"url": "https://chat.example.org", "join": ["all"], "provider": provider}
        node.api.call("PUT", "/v1/sign-in/settings", settings)

    def write(self, half: str) -> list[str]:
        """Uses each feature once, and returns the paths that show the result."""
        node = self._node
        for outcome in "valid", "revoked":
            backend = node.token(f"{outcome}-{half}", "--backend", *self._keys())
            self.recorded[outcome].append(self._issue(backend))
        node.api.call("POST", f"/v1/revocations/names/revoked-{half}")

        people = [{"user": f"{state}-{half}", "name": state} for state in ("accepted", "invited")]
        accepted, unused = node.api.call("POST", "/v1/sign-in/invitations", {"people": people})[
            "invitations"
        ]
        self._sign_in({"invitation": accepted["url"].split("#invitation=")[1]})
        self.recorded["invitations"].append(unused)

        started = self._post("/v1/sign-in/start", {"page": "chat"})
        (nonce,) = parse_qs(urlsplit(started["url"]).query)["nonce"]
        claims = {"iss": Provider.issuer, "aud": CLIENT_ID, "exp": 4_000_000_000, "nonce": nonce}
        account = {"sub": f"bound-{half}", "name": "Bound", "groups": ["staff"]}
        code = jwt.encode(claims | account, Provider.key, "ES256", {"kid": "one"})
        self._sign_in({"page": "chat", "code": code, "verifier": started["verifier"]})
        return ["/v1/sign-in/settings", "/v1/conversations?key=all"]

    def _keys(self) -> list[str]:
        return [f"--keys={self._node.data.parent / 'keys'}"]

    def _sign_in(self, proof: Json) -> None:
        self.recorded["valid"].append(self._post("/v1/sign-in", proof | {"device": "pc"})["token"])

    def _issue(self, issuer: str) -> str:
        return str(self._post("/v1/tokens", {"user": "sam"}, issuer)["token"])

    def _post(self, path: str, body: Json, token: str | None = None) -> Json:
        status, text = request(self._node.address, "POST", path, body, token)
        assert status < 300, f"{path}: {text!r}"
        response: Json = json.loads(text)
        return response
