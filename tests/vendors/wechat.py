"""WeChat's side of a bridge: callbacks that wechatpy signs and encrypts, and a mock of the API."""

from __future__ import annotations

import email
import itertools
import json
import re
import secrets
import string
import time
from collections import defaultdict, deque
from dataclasses import dataclass, field
from urllib.parse import urlencode

from launcher import until
from wechatpy.constants import WeChatErrorCode as Code
from wechatpy.crypto import WeChatCrypto
from wechatpy.utils import WeChatSigner

from loopback import Authority, Gate, Json, Request, Response, Server
from nodes import Cluster, secret, unique
from roost_im import Message, Sent

MAX_TEXT_BYTES = 2048
#: The reply allowance after an event or a message: a count, and its validity in seconds.
EVENT_ALLOWANCE, MESSAGE_ALLOWANCE = (3, 60), (5, 48 * 3600)
OPENING_EVENTS = {"subscribe", "SCAN", "CLICK", "scancode_push", "scancode_waitmsg"}
PICTURES = {"png": b"\x89PNG\r\n\x1a\n", "jpg": b"\xff\xd8\xff\xe0", "gif": b"GIF89a"}

_message_ids = itertools.count(24_000_000_000_000_000)


def random_string(length: int) -> str:
    """Random letters and digits, as WeChat's console makes them."""
    return "".join(secrets.choice(string.ascii_letters + string.digits) for _ in range(length))


def sign(*parts: str) -> str:
    """The signature of a request."""
    signer = WeChatSigner()
    signer.add_data(*parts)
    return str(signer.signature)


def xml(fields: Json) -> str:
    """Encodes a callback's fields as XML."""

    def content(value: object) -> str:
        if isinstance(value, dict):
            return "".join(f"<{name}>{content(it)}</{name}>\n" for name, it in value.items())
        if isinstance(value, str):
            return f"<![CDATA[{value.replace(']]>', ']]]]><![CDATA[>')}]]>"
        return str(value)

    return f"<xml>{content(fields)}</xml>"


@dataclass
class Phone:
    """A follower, as WeChat knows it."""

    #: The texts and pictures that it was sent.
    shown: list[str | bytes] = field(default_factory=list)
    #: The remaining replies and expiry time of each allowance.
    windows: dict[tuple[int, int], tuple[int, float]] = field(default_factory=dict)
    is_subscribed: bool = True
    #: Scripted responses to the next replies.
    script: deque[int | Response] = field(default_factory=deque)
    #: Blocks the response to an accepted reply.
    gate: Gate = field(default_factory=Gate)

    def spend(self) -> int:
        """Counts a reply; returns the error code if none is allowed."""
        if not self.is_subscribed:
            return int(Code.REQUIRE_SUBSCRIBE)
        current = sorted(it for it, (_, deadline) in self.windows.items() if time.time() < deadline)
        for trigger in current:
            remaining, deadline = self.windows[trigger]
            if remaining:
                self.windows[trigger] = remaining - 1, deadline
                return 0
        return int(Code.OUT_OF_RESPONSE_COUNT_LIMIT if current else Code.OUT_OF_RESPONSE_TIME_LIMIT)


class WeChat(Server):
    """The API of one official account."""

    def __init__(self, authority: Authority) -> None:
        super().__init__(authority.context("http/1.1"))
        self.app_id, self.secret = f"wx{secrets.token_hex(8)}", secret(secrets.token_hex(16))
        self.token, self.aes_key = secret(random_string(24)), secret(random_string(43))
        self.phones: defaultdict[str, Phone] = defaultdict(Phone)
        self.media: dict[str, Response] = {}
        self.media_gate = Gate()
        #: The error code that all requests get.
        self.failure = 0
        #: Every error code that it has answered with.
        self.errors: list[int] = []
        self.token_requests = 0
        self._access_tokens = [secret(random_string(96))]

    def expire_token(self) -> None:
        """Expires the current access token early."""
        self._access_tokens.append(secret(random_string(96)))

    def record_action(self, fields: Json) -> None:
        """Updates the mock's state for a follower's action, before its callback is sent."""
        phone, event = self.phones[fields["FromUserName"]], fields.get("Event")
        if event in ("subscribe", "unsubscribe"):
            phone.is_subscribed = event == "subscribe"
        if event is None or event in OPENING_EVENTS:
            replies, seconds = trigger = EVENT_ALLOWANCE if event else MESSAGE_ALLOWANCE
            phone.windows[trigger] = replies, time.time() + seconds

    def query(self, token: str = "", skew_s: int = 0) -> dict[str, str]:
        """The parameters of every request to the bridge."""
        timestamp, nonce = str(int(time.time()) + skew_s), str(secrets.randbelow(10**10))
        signature = sign(token or self.token, timestamp, nonce)
        return {"signature": signature, "timestamp": timestamp, "nonce": nonce}

    def encrypt(
        self, document: str, *, token: str = "", key: str = "", app_id: str = "", skew_s: int = 0
    ) -> tuple[dict[str, str], bytes]:
        """A callback's query and body in encrypted mode. Arguments override the valid values."""
        query = self.query(token, skew_s)
        crypto = WeChatCrypto(token or self.token, key or self.aes_key, app_id or self.app_id)
        body = crypto.encrypt_message(document, query["nonce"], query["timestamp"])
        (signature,) = re.findall(r"<MsgSignature><!\[CDATA\[(\w+)", body)
        return query | {"encrypt_type": "aes", "msg_signature": signature}, body.encode()

    def _error(self, code: int, request: Request) -> Response:
        self.errors.append(int(code))
        # The error echoes credentials, which the node must not log or return.
        text = f"{request.target} {request.body[:300]!r}"
        return Response.of(200, {"errcode": int(code), "errmsg": text})

    async def handle(self, request: Request) -> Response:
        """Checks the credentials, and calls the route."""
        token = request.query.get("access_token")
        if self.failure:
            return self._error(self.failure, request)
        if request.path in ("/cgi-bin/token", "/cgi-bin/stable_token"):
            return self._grant(request)
        if request.path.startswith("/videos/"):
            assert token is None
            return self.media[request.path]
        if token != self._access_tokens[-1]:
            is_old = token in self._access_tokens
            code = Code.EXPIRED_ACCESS_TOKEN if is_old else Code.INVALID_CREDENTIAL
            return self._error(code if token else Code.MISSING_ACCESS_TOKEN, request)
        routes = {
            "POST /cgi-bin/message/custom/send": self._send,
            "POST /cgi-bin/media/upload": self._upload,
            "GET /cgi-bin/media/get": self._download,
        }
        return await routes[f"{request.method} {request.path}"](request)

    def _grant(self, request: Request) -> Response:
        is_stable = request.path.endswith("stable_token")
        params = json.loads(request.body) if is_stable else request.query
        assert params["grant_type"] == "client_credential"
        assert not params.get("force_refresh"), "this would end the tokens of other nodes"
        self.token_requests += 1
        if params["appid"] != self.app_id:
            return self._error(Code.INVALID_APP_ID, request)
        if params["secret"] != self.secret:
            return self._error(Code.INVALID_APP_SECRET, request)
        if not is_stable:
            self.expire_token()
        return Response.of(200, {"access_token": self._access_tokens[-1], "expires_in": 7200})

    async def _send(self, request: Request) -> Response:
        assert not re.search(rb"(?<!\\)(\\\\)*\\u", request.body), "WeChat shows escapes as text"
        message = json.loads(request.body)
        phone = self.phones.get(message["touser"])
        if phone is None:
            return self._error(Code.INVALID_OPENID, request)
        if phone.script:
            step = phone.script.popleft()
            return step if isinstance(step, Response) else self._error(step, request)
        content: str | bytes
        if message["msgtype"] == "image":
            media = self.media.get(message["image"]["media_id"])
            content, code = (media.body, 0) if media else (b"", Code.INVALID_MEDIA_ID)
        else:
            content = message["text"]["content"]
            code = self._validate_text(message["text"]["content"])
        if code := code or phone.spend():
            return self._error(code, request)
        phone.shown.append(content)
        await phone.gate.wait_open()
        return Response.of(200, {"errcode": 0, "errmsg": "ok"})

    @staticmethod
    def _validate_text(text: str) -> int:
        if len(text.encode()) > MAX_TEXT_BYTES:
            return int(Code.OUT_OF_CONTENT_SIZE_LIMIT)
        return int(Code.RISKY_CONTENT if "<risky>" in text else 0 if text else Code.EMPTY_CONTENT)

    async def _upload(self, request: Request) -> Response:
        assert request.query["type"] == "image"
        head = f"Content-Type: {request.headers['content-type']}\r\n\r\n".encode()
        _, part = email.message_from_bytes(head + request.body).walk()
        assert part.get_param("name", header="content-disposition") == "media"
        content = part.get_payload(decode=True)
        assert isinstance(content, bytes)
        magic_bytes = PICTURES.get(str(part.get_filename()).rpartition(".")[2])
        if not (magic_bytes and content.startswith(magic_bytes)):
            return self._error(Code.INVALID_FILE_TYPE, request)
        return Response.of(
            200, {"type": "image", "media_id": self.store_media(content, "image/png")}
        )

    async def _download(self, request: Request) -> Response:
        await self.media_gate.wait_open()
        media = self.media.get(request.query["media_id"])
        return media or self._error(Code.INVALID_MEDIA_ID, request)

    def store_media(self, content: bytes, content_type: str) -> str:
        """Stores temporary media, and returns its ID. A video is at an address of its own."""
        media_id, media = random_string(64), Response(200, content, {"content-type": content_type})
        if content_type.startswith("video/"):
            self.media[f"/videos/{media_id}"] = media
            media = Response.of(200, {"video_url": f"{self.url}/videos/{media_id}"})
        self.media[media_id] = media
        return media_id


class Bridge:
    """An official account with its own user, `shop`, and its own mock."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.wechat = cluster, WeChat(cluster.authority)
        self.name, self.shop = unique("account"), unique("shop")
        self.path = f"/v1/wechat/{self.name}"

    def set(self, **changes: object) -> Response:
        """Configures the bridge over HTTP."""
        wechat = self.wechat
        settings = {"user": self.shop, "app_id": wechat.app_id, "secret": wechat.secret}
        settings |= {"token": wechat.token, "aes_key": wechat.aes_key, "url": wechat.url}
        return self.cluster.call("PUT", self.path, settings | changes)

    def close(self) -> None:
        """Removes the bridge, and closes its mock."""
        self.cluster.call("DELETE", self.path)
        self.wechat.close()

    def post(self, query: dict[str, str], body: bytes, node: int = 0) -> Response:
        """Posts a callback to a node."""
        target = f"{self.path}?{urlencode(query)}"
        return self.cluster.http(node, "POST", target, body, {"content-type": "text/xml"})

    def status(self) -> Json:
        """The bridge's status at the leader."""
        listed = self.cluster.call("GET", "/v1/wechat", node=self.cluster.leader()).json()
        return dict(next(it for it in listed["accounts"] if it["name"] == self.name))

    def callbacks(self, outcome: str) -> float:
        """How many callbacks the nodes have counted with this outcome."""
        return self.cluster.metric("wechat_callbacks_total", name=self.name, outcome=outcome)

    def inbox(self, *, own: bool = False) -> list[Message]:
        """The messages sent to `shop`; with `own`, also those that it sent."""
        found, after, more = [], 0, True
        while more:
            query = {"after": after}
            page = self.cluster.backend.request("GET", f"/v1/users/{self.shop}/queue", query=query)
            for item in page["items"]:
                after = item["seq"]
                if item["kind"] == "message" and (own or item["message"]["sender"] != self.shop):
                    found.append(Message.parse(item["conversation"], item["message"]))
            more = page["more"]
        return found

    def texts(self) -> list[tuple[str, str | bytes | None]]:
        """The senders and bodies of the text messages in the inbox."""
        return [(it.sender, it.body) for it in self.inbox() if it.content_type is None]


class Follower:
    """Somebody who follows an official account."""

    def __init__(self, bridge: Bridge) -> None:
        self.bridge, self.openid = bridge, f"o6_{random_string(20)}-{random_string(4)}"
        self.user = f"wx-{bridge.name}-{self.openid}"
        self.path = f"{bridge.path}/followers/{self.openid}"
        self.phone = bridge.wechat.phones[self.openid]
        self._last_event_s = 0

    def build_callback(self, kind: str, **fields: object) -> Json:
        """Builds a callback's fields without sending it."""
        at_s = int(time.time())
        if kind == "event":
            # Keep event times distinct: WeChat's timestamps have a resolution of one second.
            at_s = self._last_event_s = max(at_s, self._last_event_s + 1)
        else:
            fields = {"MsgId": next(_message_ids), **fields}
        common = {"ToUserName": "gh_97417a04a28d", "FromUserName": self.openid, "MsgType": kind}
        callback = {**common, "CreateTime": max(at_s, self._last_event_s), **fields}
        self.bridge.wechat.record_action(callback)
        return callback

    def deliver(self, callback: Json, node: int = 0) -> Json:
        """Makes a callback, with a new nonce and ciphertext. It must be accepted."""
        query, body = self.bridge.wechat.encrypt(xml(callback))
        response = self.bridge.post(query | {"openid": self.openid}, body, node)
        assert (response.status, response.body) == (200, b"")
        return callback

    def send_text(self, text: str, node: int = 0) -> Json:
        """Sends a text message to the official account."""
        return self.deliver(self.build_callback("text", Content=text), node)

    def event(self, name: str, **fields: object) -> Json:
        """Sends an event callback, such as a subscription or a click."""
        return self.deliver(self.build_callback("event", Event=name, **fields))

    def reply(self, text: str) -> Sent:
        """Sends a message from the account's user to the follower's user."""
        return self.bridge.cluster.backend.send(text, sender=self.bridge.shop, to=self.user)

    def expect_replies(self, *expected: str | bytes) -> None:
        """Waits until the phone shows exactly these replies, and forgets them."""
        shown = self.phone.shown
        until(f"the follower sees {expected!r:.300}", lambda: len(shown) >= len(expected))
        assert shown == list(expected), f"it sees {shown!r:.300}"
        shown.clear()

    def expect_lines(self, *expected: str) -> None:
        """Waits until the phone shows exactly these lines, however replies were merged."""

        def lines() -> list[str]:
            return [line for text in self.phone.shown for line in str(text).split("\n")]

        until(f"the follower reads {expected!r:.300}", lambda: len(lines()) >= len(expected))
        assert lines() == list(expected), f"it reads {lines()!r:.300}"
        self.phone.shown.clear()

    def state(self) -> Json:
        """The follower's state in the HTTP API."""
        return dict(self.bridge.cluster.backend.request("GET", self.path))

    def expect_status(self, **expected: object) -> None:
        """Waits until the state has these values."""
        until(f"the follower has {expected}", lambda: expected.items() <= self.state().items())

    def exhaust_allowance(self) -> None:
        """Sends a message and receives five replies, so that further replies are held."""
        self.send_text("你好")
        for number in "一二三四五":
            self.reply(number)
            self.expect_replies(number)
        self.expect_status(allowance=0, held="allowance_spent", waiting=0)
