"""Mocks of Web Push, APNs and FCM. They verify tokens with PyJWT, and decrypt with `http_ece`."""

from __future__ import annotations

import base64
import functools
import json
import re
import secrets
import time
from collections import deque
from dataclasses import dataclass, field
from pathlib import Path
from typing import ClassVar
from urllib.parse import parse_qsl

import http_ece
import jwt
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from launcher import HOST, until

from loopback import Gate, Json, Request, Response, Server, pem
from nodes import Cluster, secret, unique
from roost_im import Client, Sent

MAX_PAYLOAD_BYTES = 4096
#: The delay before a message causes a notification, in seconds.
GRACE_S = 5


def encode(data: bytes) -> str:
    """As base64url, without padding."""
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def point(key: ec.EllipticCurvePrivateKey) -> str:
    """The public key, as browsers write it."""
    return encode(key.public_key().public_bytes(Encoding.X962, PublicFormat.UncompressedPoint))


@dataclass
class Notification:
    """A validated push request, normalized across the three services."""

    #: `title` and `body`; empty for an update of the badge.
    alert: Json
    #: The event's fields, as strings.
    fields: dict[str, str]
    collapse: str | None
    ttl_s: float
    payload: Json
    headers: dict[str, str]
    at: float = field(default_factory=time.monotonic)


def strings(fields: Json) -> dict[str, str]:
    """Fields as FCM carries them."""
    return {name: it if isinstance(it, str) else json.dumps(it) for name, it in fields.items()}


class Device:
    """An installation of an app, as its push service knows it."""

    def __init__(self, sender: Sender, user: str, name: str) -> None:
        self.sender, self.user, self.name = sender, user, name
        self.address = secrets.token_hex(32)
        self.key, self.auth = ec.generate_private_key(ec.SECP256R1()), secrets.token_bytes(16)
        self.attempts: list[Notification] = []
        self.accepted: list[Notification] = []
        #: Scripted responses to the next attempts, and the default after those; `None` accepts.
        self.script: deque[Response] = deque()
        self.response: Response | None = None
        self.gate = Gate()
        sender.devices[self.address] = self

    def connect(self) -> Client:
        """Connects, as the app does in the foreground."""
        cluster = self.sender.cluster
        token = cluster.backend.create_token(self.user).token
        return Client(cluster.addresses, token=token, device=self.name, timeout=60)

    def register(self) -> Device:
        """Connects, calls `set_push`, and disconnects."""
        with self.connect() as client:
            client.set_push(self.sender.token(self), service=self.sender.name)
        return self

    def stored_token(self) -> str | None:
        """The push token that the cluster stores for this device."""
        listed = self.sender.cluster.backend.request("GET", f"/v1/users/{self.user}/devices")
        (own,) = (it for it in listed["devices"] if it["id"] == self.name)
        return (own.get("push") or {}).get("token")

    def write(self, text: str, ttl_ms: int | None = None) -> Sent:
        """Sends its user a direct message."""
        return self.sender.cluster.backend.send(text, sender="ann", to=self.user, ttl_ms=ttl_ms)

    def alerts(self) -> list[Notification]:
        """The accepted notifications that show something."""
        return [it for it in self.accepted if it.alert]

    def bodies(self) -> list[str]:
        """The bodies of the visible notifications."""
        return [it.alert["body"] for it in self.alerts()]

    def expect_alerts(self, *bodies: str) -> list[Notification]:
        """Waits until the device has received exactly these notifications in total."""
        until(f"{self.user} gets {bodies}", lambda: len(self.alerts()) >= len(bodies))
        assert self.bodies() == list(bodies), f"{self.sender.name} has sent {self.bodies()}"
        return self.alerts()

    def expect_attempts(self, times: int = 1) -> None:
        """Waits for this many delivery attempts."""
        until(f"{self.user} is tried {times} times", lambda: len(self.attempts) >= times)


class Sender(Server):
    """A mock push service, with helpers for the cluster's sender that calls it."""

    kind: ClassVar[str]
    protocols: ClassVar[tuple[str, ...]] = ("h2", "http/1.1")
    #: The service's answers to a notification, to a dead token and to wrong credentials.
    accepted: ClassVar[Response]
    dead: ClassVar[Response]
    rejected: ClassVar[Response]

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster.authority.context(*self.protocols))
        self.cluster, self.name = cluster, unique(self.kind.replace("_", ""))
        self.path = f"/v1/push/{self.name}"
        self.devices: dict[str, Device] = {}
        #: The credentials that requests came with.
        self.authorizations: set[str] = set()

    def settings(self) -> Json:
        """The settings that point a sender at this mock."""
        raise NotImplementedError

    def token(self, device: Device) -> str:
        """The push token that a device registers."""
        return device.address

    def read(self, request: Request) -> tuple[Device, Notification] | Response:
        """Checks a request as the service does."""
        raise NotImplementedError

    async def handle(self, request: Request) -> Response:
        """Records a notification, and returns the device's scripted response."""
        assert request.method == "POST"
        read = self.read(request)
        if isinstance(read, Response):
            return read
        device, notification = read
        self.authorizations.add(request.headers["authorization"])
        response = device.script.popleft() if device.script else device.response
        device.attempts.append(notification)
        if device.gate.is_closed:
            # It counts as accepted only if the sender is still waiting, which is unknown here.
            await device.gate.wait_open()
            return response or Response(503)
        if response is None:
            device.accepted.append(notification)
        return response or self.accepted

    def set(self, **changes: object) -> Response:
        """Configures the sender over HTTP, by default with previews."""
        settings = {"kind": self.kind, "preview": True, **self.settings(), **changes}
        return self.cluster.call("PUT", self.path, settings)

    def flags(self, folder: Path) -> list[str]:
        """The sender's settings as flags of `roost push set`."""
        flags = ["--kind", self.kind.replace("_", "-")]
        for name, value in self.settings().items():
            flags.append(f"--{name.replace('_', '-')}")
            if name in ("key", "service_account"):
                file = folder / f"{self.name}.{name}"
                file.write_text(value if name == "key" else json.dumps(value, indent=2))
                flags.append(str(file))
            elif value is not True:
                flags.append(",".join(value) if name == "hosts" else value)
        return flags

    def device(self, user: str = "", name: str = "phone") -> Device:
        """A registered device, by default of a new user."""
        return Device(self, user or unique("bob"), name).register()

    def status(self) -> Json:
        """The sender's status at the leader."""
        listed = self.cluster.call("GET", "/v1/push", node=self.cluster.leader()).json()
        return dict(next(it for it in listed["senders"] if it["name"] == self.name))

    def expect_status(self, **expected: object) -> None:
        """Waits until the status has these values."""
        until(f"{self.name} has {expected}", lambda: expected.items() <= self.status().items())

    def close(self) -> None:
        """Removes the sender, and ends the mock."""
        self.cluster.call("DELETE", self.path)
        super().close()


class WebPush(Sender):
    """A push service of RFC 8030, with the browsers behind it."""

    kind = "web_push"
    accepted, dead, rejected = Response(201), Response(410), Response(403)
    subject = "mailto:ops@shop.example"

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.key = ec.generate_private_key(ec.SECP256R1())
        secret(encode(self.key.private_numbers().private_value.to_bytes(32, "big")))
        #: The key that the browsers subscribed with.
        self.public_key = point(self.key)

    def settings(self) -> Json:
        """The sender's settings, with an imported VAPID key."""
        hosts = {"hosts": [f"{HOST}:{self.port}"], "allow_private": True}
        return {"subject": self.subject, "key": secret(pem(self.key)), **hosts}

    def token(self, device: Device, origin: str = "") -> str:
        """A `PushSubscription`."""
        keys = {"p256dh": point(device.key), "auth": encode(device.auth)}
        endpoint = f"{origin or self.url}/push/{device.address}"
        return json.dumps({"endpoint": endpoint, "expirationTime": None, "keys": keys})

    def read(self, request: Request) -> tuple[Device, Notification] | Response:
        """Verifies a request (RFC 8292) and decrypts it (RFC 8291)."""
        headers, device = request.headers, self.devices[request.path.removeprefix("/push/")]
        ((token, key),) = re.findall(r"^vapid t=(\S+), ?k=(\S+)$", headers["authorization"])
        if key != self.public_key:
            return self.rejected
        public = ec.EllipticCurvePublicKey.from_encoded_point(
            ec.SECP256R1(), base64.urlsafe_b64decode(key + "=")
        )
        origin = f"https://{headers.get(':authority') or headers['host']}"
        claims = jwt.decode(secret(token), public, ["ES256"], audience=origin, subject=self.subject)
        assert claims["sub"]
        assert claims["exp"] <= time.time() + 24 * 3600
        assert headers["content-encoding"] == "aes128gcm"
        assert headers["urgency"] in ("very-low", "low", "normal", "high")
        assert re.fullmatch(r"[\w-]{1,32}", headers["topic"])
        assert len(request.body) <= MAX_PAYLOAD_BYTES
        plain = http_ece.decrypt(request.body, private_key=device.key, auth_secret=device.auth)
        payload = json.loads(plain)
        alert = {name: payload[name] for name in ("title", "body") if name in payload}
        return device, Notification(
            alert, strings(payload), headers["topic"], int(headers["ttl"]), payload, headers
        )


class Apns(Sender):
    """Apple's service, which speaks only HTTP/2."""

    kind, protocols = "apns", ("h2",)
    accepted = Response(200)
    #: The timestamp is later than any registration.
    dead = Response.of(410, {"reason": "Unregistered", "timestamp": 4_000_000_000_000})
    rejected = Response.of(403, {"reason": "InvalidProviderToken"})
    key_id, team_id, topic = "ABC123DEFG", "DEF123GHIJ", "com.shop.app"

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.key = ec.generate_private_key(ec.SECP256R1())
        secret(encode(self.key.private_numbers().private_value.to_bytes(32, "big")))

    def settings(self) -> Json:
        """The sender's settings, with the contents of a `.p8` file."""
        ids = {"key_id": self.key_id, "team_id": self.team_id, "topic": self.topic}
        return {"key": secret(pem(self.key)), "url": self.url, **ids}

    def read(self, request: Request) -> tuple[Device, Notification] | Response:
        """Validates a request according to Apple's "Sending notification requests to APNs"."""
        headers, device = request.headers, self.devices[request.path.removeprefix("/3/device/")]
        assert ":authority" in headers, "not HTTP/2"
        scheme, token = headers["authorization"].split()
        assert scheme.lower() == "bearer"
        try:
            claims = jwt.decode(
                secret(token), self.key.public_key(), ["ES256"], issuer=self.team_id
            )
        except jwt.InvalidSignatureError:
            return self.rejected
        assert jwt.get_unverified_header(token)["kid"] == self.key_id
        assert claims["iat"] > time.time() - 3600
        assert (headers["apns-topic"], headers["apns-push-type"]) == (self.topic, "alert")
        assert headers["apns-priority"] in ("5", "10")
        assert len(headers.get("apns-collapse-id", "")) <= 64
        assert len(request.body) <= MAX_PAYLOAD_BYTES
        payload = json.loads(request.body)
        ttl_s = max(0, int(headers["apns-expiration"]) - time.time())
        alert, collapse = payload["aps"].get("alert", {}), headers.get("apns-collapse-id")
        fields = strings(payload["roost"])
        return device, Notification(alert, fields, collapse, ttl_s, payload, headers)


def fcm_error(status: int, name: str, code: str = "") -> Response:
    """A Google API error, optionally with an FCM error code."""
    details = [{"@type": "type.googleapis.com/google.firebase.fcm.v1.FcmError", "errorCode": code}]
    error = {"code": status, "message": "…", "status": name, "details": details if code else []}
    return Response.of(status, {"error": error})


@functools.cache
def rsa_key(_: str) -> rsa.RSAPrivateKey:
    """An RSA key, cached by name because generation is slow."""
    return rsa.generate_private_key(65537, 2048)


class Fcm(Sender):
    """Firebase Cloud Messaging, and Google's token service."""

    kind = "fcm"
    accepted = Response.of(200, {"name": "projects/shop-1/messages/1"})
    dead = fcm_error(404, "NOT_FOUND", "UNREGISTERED")
    rejected = fcm_error(403, "PERMISSION_DENIED")
    project, email = "shop-1", "push@shop-1.iam.example"

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.key = rsa_key("own")
        #: The access tokens that are valid.
        self.access_tokens: set[str] = set()
        #: The token service's response during a simulated outage.
        self.outage: Response | None = None

    def account(self, **changes: object) -> Json:
        """A service account's JSON key."""
        return {
            "type": "service_account",
            "project_id": self.project,
            "private_key_id": "5d1c" * 10,
            "private_key": secret(pem(self.key)),
            "client_email": self.email,
            "client_id": "104729" * 3,
            "token_uri": f"{self.url}/token",
            **changes,
        }

    def settings(self) -> Json:
        """The sender's settings, with this mock as both FCM and the token service."""
        return {"service_account": self.account(), "url": self.url}

    def _grant(self, request: Request) -> Response:
        """Handles a JWT grant (RFC 7523), expecting the claims that google-auth sends."""
        form = dict(parse_qsl(request.body.decode()))
        assert form["grant_type"] == "urn:ietf:params:oauth:grant-type:jwt-bearer"
        assertion, audience = secret(form["assertion"]), "https://oauth2.googleapis.com/token"
        try:
            claims = jwt.decode(
                assertion, self.key.public_key(), ["RS256"], audience=audience, issuer=self.email
            )
        except jwt.InvalidSignatureError:
            # The error echoes a credential, which the node must not log or return.
            return Response.of(400, {"error": "invalid_grant", "error_description": assertion})
        assert jwt.get_unverified_header(assertion)["kid"] == self.account()["private_key_id"]
        assert claims["scope"] == "https://www.googleapis.com/auth/firebase.messaging"
        assert claims["exp"] - claims["iat"] <= 3600
        self.access_tokens.add(token := secret(f"ya29.{secrets.token_urlsafe(48)}"))
        return Response.of(200, {"access_token": token, "expires_in": 3599, "token_type": "Bearer"})

    def read(self, request: Request) -> tuple[Device, Notification] | Response:
        """Validates a `projects.messages.send` request."""
        if request.path == "/token":
            return self.outage or self._grant(request)
        assert request.path == f"/v1/projects/{self.project}/messages:send"
        if request.headers["authorization"].removeprefix("Bearer ") not in self.access_tokens:
            return fcm_error(401, "UNAUTHENTICATED")
        message = json.loads(request.body)["message"]
        alert, data, android = message.get("notification", {}), message["data"], message["android"]
        compact = json.dumps([alert, data], ensure_ascii=False, separators=(",", ":"))
        assert len(compact.encode()) <= MAX_PAYLOAD_BYTES
        reserved = "from$|notification$|message_type$|google|gcm"
        assert all(isinstance(data[name], str) and not re.match(reserved, name) for name in data)
        collapse, ttl_s = android.get("collapse_key"), int(android["ttl"].removesuffix("s"))
        notification = Notification(alert, data, collapse, ttl_s, message, request.headers)
        return self.devices[message["token"]], notification
