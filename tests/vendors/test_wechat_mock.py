"""Validates the WeChat API mock against the wechatpy client."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from typing import Any

import pytest
from wechatpy import WeChatClient, WeChatClientException, parse_message

from loopback import Authority
from wechat import PICTURES, WeChat, xml


def client_of(wechat: WeChat, authority: Authority, secret: str) -> Any:
    client = WeChatClient(wechat.app_id, secret)
    client.API_BASE_URL = f"{wechat.url}/cgi-bin/"
    client._http.trust_env, client._http.verify = False, str(authority.file)
    # wechatpy's own token method hard-codes WeChat's URL.
    params = {"grant_type": "client_credential", "appid": wechat.app_id, "secret": secret}
    client.fetch_access_token = lambda: client._fetch_access_token(
        f"{wechat.url}/cgi-bin/token", params
    )
    return client


def error_of(call: Callable[..., object], *arguments: object) -> int:
    with pytest.raises(WeChatClientException) as raised:
        call(*arguments)
    return int(raised.value.errcode)


def test_the_client_of_wechatpy_works_against_the_mock(authority: Authority) -> None:
    with closing(WeChat(authority)) as wechat:
        client, phone = client_of(wechat, authority, wechat.secret), wechat.phones["ann"]
        send, picture = client.message.send_text, PICTURES["png"] + bytes(range(256))
        assert error_of(client_of(wechat, authority, "wrong").fetch_access_token) == 40125
        assert [error_of(send, "nobody", "hi"), error_of(send, "ann", "hi")] == [40003, 45015]

        wechat.record_action({"FromUserName": "ann"})
        assert [error_of(send, "ann", text) for text in ("", "汉" * 683)] == [44004, 45002]
        media_id = client.media.upload("image", ("a.png", picture))["media_id"]
        assert client.media.download(media_id).content == picture
        client.message.send_image("ann", media_id)
        wechat.expire_token()
        for text in "一二三四":
            send("ann", text)
        assert wechat.errors[-1] == 42001
        assert error_of(send, "ann", "五") == 45047
        assert phone.shown == [picture, *"一二三四"]

        wechat.record_action({"FromUserName": "ann", "Event": "CLICK"})
        for text in "123":
            send("ann", text)
        assert error_of(send, "ann", "4") == 45047
        wechat.record_action({"FromUserName": "ann", "Event": "unsubscribe"})
        assert error_of(send, "ann", "5") == 43004


def test_wechatpy_reads_the_callbacks_of_these_tests() -> None:
    fields = {"FromUserName": "ann", "MsgType": "text", "Content": "<好]]>&amp;", "MsgId": 7}
    message = parse_message(xml(fields))
    assert (message.source, message.content, message.id) == ("ann", "<好]]>&amp;", 7)
