"""Mocks of webhook receivers, an identity provider, S3 and ACME. They check no credentials."""

from __future__ import annotations

import base64
import datetime
import json

import jwt
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from recovery.s3 import Store

from loopback import Authority, Json, Request, Response, Server


class Receiver(Server):
    """A webhook, bot, filter or collector that accepts everything."""

    def __init__(self, authority: Authority) -> None:
        super().__init__(authority.context("h2"))
        self.bodies = b""

    async def handle(self, request: Request) -> Response:
        """Records the request body."""
        self.bodies += request.body
        return Response(200)


class Provider(Server):
    """An identity provider, with one of its tokens."""

    def __init__(self, authority: Authority) -> None:
        super().__init__(authority.context("http/1.1"))
        self._key = ec.generate_private_key(ec.SECP256R1())
        claims = {"sub": "ann", "iss": self.url, "aud": "roost", "exp": 4_000_000_000}
        self.token = jwt.encode(claims, self._key, "ES256", {"kid": "one"})

    async def handle(self, _: Request) -> Response:
        """Serves the JWKS."""
        key = json.loads(jwt.algorithms.ECAlgorithm.to_jwk(self._key.public_key()))
        return Response.of(200, {"keys": [key | {"kid": "one"}]})


class Bucket(Server):
    """The S3 mock, over TLS."""

    def __init__(self, authority: Authority) -> None:
        super().__init__(authority.context("http/1.1"))
        self._store = Store()
        self.objects = self._store.objects

    async def handle(self, request: Request) -> Response:
        """Stores, removes, reads or lists."""
        method = request.method
        return Response(*self._store.serve(method, request.target, request.headers, request.body))


class Acme(Server):
    """An ACME CA that issues certificates without a challenge."""

    def __init__(self, authority: Authority) -> None:
        super().__init__(authority.context("h2"))
        self._chain = b""

    def _issue(self, body: bytes) -> None:
        payload = json.loads(base64.urlsafe_b64decode(json.loads(body)["payload"] + "=="))
        csr = x509.load_der_x509_csr(base64.urlsafe_b64decode(payload["csr"] + "=="))
        now, day = datetime.datetime.now(datetime.timezone.utc), datetime.timedelta(days=1)
        name = x509.Name.from_rfc4514_string("CN=Test")
        builder = x509.CertificateBuilder(
            name, name, csr.public_key(), 1, now - day, now + 90 * day, list(csr.extensions)
        )
        signed = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256())
        self._chain = signed.public_bytes(serialization.Encoding.PEM)

    async def handle(self, request: Request) -> Response:
        """Serves one document as the ACME directory, account and order."""
        if request.path == "/finalize":
            self._issue(request.body)
        links = "newNonce", "newAccount", "newOrder", "finalize", "certificate"
        state: Json = {name: f"{self.url}/{name}" for name in links}
        state |= {"status": "valid" if self._chain else "ready", "authorizations": []}
        body = {"/certificate": self._chain, "/newNonce": b""}.get(
            request.path, json.dumps(state).encode()
        )
        return Response(200, body, {"replay-nonce": "once", "location": f"{self.url}/order"})
