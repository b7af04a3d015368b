"""Tests the blocking and asyncio HTTP clients, including while nodes are killed."""

from __future__ import annotations

import asyncio
import json
import queue
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from cluster import HOST, Cluster, free_port, until

from roost_im import (
    AsyncBackend,
    Backend,
    BadRequest,
    Changed,
    Client,
    ClientIdReused,
    Event,
    Forbidden,
    MessageItem,
    NotAMember,
    NotFound,
    Policies,
    Reaction,
    Refused,
    Terms,
    Unauthorized,
    Unreachable,
    UserLimits,
)

Named = Callable[[str], str]


def test_calls_apply_exactly_once_while_nodes_are_killed(cluster: Cluster, named: Named) -> None:
    ann, ben = named("ann"), named("ben")
    backend = cluster.backend
    room = backend.create_conversation([ann, ben])
    sent = [str(number) for number in range(60)]

    async def run() -> None:
        async with AsyncBackend(cluster.addresses, token=cluster.token("a", "--backend")) as calls:
            sends = (calls.send(text, sender=ann, conversation=room) for text in sent)
            await asyncio.gather(*sends)

    thread = threading.Thread(target=asyncio.run, args=(run(),))
    thread.start()
    cluster.kill(cluster.leader())
    for text in sent:
        backend.send(text, sender=ben, conversation=room)
    thread.join()

    page = backend.queue(ann, limit=500)
    messages = [item.message for item in page.items if isinstance(item, MessageItem)]
    assert [one.text for one in messages if one.sender == ben] == sent
    assert sorted(int(one.text) for one in messages if one.sender == ann) == list(range(60))
    assert [one.seq for one in messages] == list(range(1, 121))


def test_a_frozen_node_does_not_hold_up_a_call(cluster: Cluster, named: Named) -> None:
    follower = (cluster.leader() + 1) % 3
    nodes = cluster.addresses[follower:] + cluster.addresses[:follower]
    with Backend(nodes, token=cluster.token("b", "--backend")) as backend:
        with cluster.frozen(follower):
            sent = backend.send("hi", sender=named("ann"), to=named("ben"))
        assert sent.seq == 1


def test_a_backend_reads_back_what_it_creates(cluster: Cluster, named: Named) -> None:
    ann, ben, cleo = named("ann"), named("ben"), named("cleo")
    backend = cluster.backend
    room = backend.create_conversation([ann, ben], name="Lunch", ttl_ms=60_000, client_id=ann)
    assert (
        backend.create_conversation([ann, ben], name="Lunch", ttl_ms=60_000, client_id=ann) == room
    )
    backend.add_member(room, cleo)
    backend.remove_member(room, ben)
    found = backend.conversation(room)
    assert (found.name, found.ttl_ms) == ("Lunch", 60_000)
    assert {(member.user, member.role) for member in found.members} == {
        (ann, "owner"),
        (cleo, "member"),
    }
    backend.send(b"\xff\x00", sender=ann, conversation=room)
    last = backend.queue(cleo).items[-1]
    assert isinstance(last, MessageItem)
    assert last.message.body == b"\xff\x00"
    assert backend.devices(ann) == []

    backend.send("a slip", sender=cleo, conversation=room)
    backend.recall(room, 2)
    assert [message.seq for message in backend.history(room).items] == [1]
    [seen] = backend.conversations(cleo, newest_first=True).items
    assert (seen.id, seen.role, seen.unread) == (room, "member", 1)
    assert [(member.user, member.read) for member in backend.members(room).items] == [
        (ann, 1),
        (cleo, 0),
    ]
    backend.delete_conversation(room)
    with pytest.raises(NotFound):
        backend.conversation(room)


def test_a_backend_acts_with_a_users_permissions(cluster: Cluster, named: Named) -> None:
    ann, ben = named("ann"), named("ben")
    backend = cluster.backend
    room = backend.send("lunch?", sender=ann, to=ben).conversation
    backend.send(f"{ben} is away", sender=ben, conversation=room, reply_to=1, system=True)
    backend.act(ben, "react", conversation=room, seq=1, reaction="+1")
    backend.act(ann, "edit", conversation=room, seq=1, body="Lunch?")
    question, note = backend.history(room).items
    assert (question.text, question.reactions) == ("Lunch?", (Reaction("+1", 1),))
    assert question.edited_at_ms is not None
    assert (note.reply_to, note.system) == (1, True)
    assert [one.unread for one in backend.conversations(ann).items] == [0]
    assert backend.act(ben, "read", conversation=room, seq=2)["seq"] == 2
    backend.act(ben, "typing", conversation=room)
    with pytest.raises(Forbidden):
        backend.act(ben, "edit", conversation=room, seq=1, body="No lunch")


def test_a_backend_renames_and_moderates_a_group(cluster: Cluster, named: Named) -> None:
    ann, ben, cleo = named("ann"), named("ben"), named("cleo")
    backend = cluster.backend
    room = backend.create_conversation([ann, ben, cleo])
    terms = Terms(write="admins", history="joined")
    changed = backend.change_conversation(room, name="Lunch", data={"color": "red"}, terms=terms)
    assert changed == Changed(1, done=True)
    assert not backend.change_conversation(room, version=0, name="Dinner").done
    backend.set_role(room, ben, "admin")
    backend.mute(room, cleo, until_ms=32_503_680_000_000)
    [muted] = [one for one in backend.members(room).items if one.muted_until_ms is not None]
    assert (muted.user, muted.muted_until_ms) == (cleo, 32_503_680_000_000)
    backend.mute(room, cleo, on=False)
    assert {one.muted_until_ms for one in backend.members(room).items} == {None}
    backend.ban(room, cleo)
    found = backend.conversation(room)
    assert (found.name, found.data, found.terms) == ("Lunch", {"color": "red"}, terms)
    assert (found.version, found.banned) == (1, [cleo])
    assert [(member.user, member.role) for member in found.members] == [
        (ann, "owner"),
        (ben, "admin"),
    ]
    backend.ban(room, cleo, on=False)
    assert backend.conversation(room).banned == []
    backend.act(ann, "set_relation", user=ben, contact=True)
    assert backend.act(ben, "relations")["relations"] == [{"user": ann, "contact": "asks"}]


def test_a_user_is_exported_deleted_and_recreated(cluster: Cluster, named: Named) -> None:
    ann, ben = named("ann"), named("ben")
    backend = cluster.backend
    room = backend.create_conversation([ann, ben])
    backend.set_retention(room, "until_delivered")
    with Client(cluster.addresses, token=cluster.token_of(ann)) as client:
        assert client.conversation(room).retention == "until_delivered"
        client.set_retention(room, 60_000)
        assert client.conversation(room).retention == 60_000
    backend.send("hi", sender=ann, conversation=room)
    backend.send("ho", sender=ben, conversation=room)
    assert backend.dry_run_retention(room, "forever") == 0
    with Backend(cluster.addresses, token=cluster.token("p", "--admin")) as calls:
        lines = calls.export_user(ann)
        written = [line["message"]["body"] for line in lines if line["kind"] == "message"]
        assert written == ["hi"]
        with pytest.raises(NotFound):
            calls.deletion(ann)
        assert calls.delete_user(ann, keep_messages=False).messages == "remove"
        until("the user is gone", lambda: calls.deletion(ann).done)
        assert [member.user for member in backend.conversation(room).members] == [ben]
        with pytest.raises(Refused):
            backend.send("hi", sender=ben, to=ann)
        calls.restore_user(ann)
        backend.send("hi", sender=ben, to=ann)


def test_an_administrator_sets_policies(cluster: Cluster, named: Named) -> None:
    ann, ben = named("ann"), named("ben")
    with Backend(cluster.addresses, token=cluster.token("p", "--admin")) as calls:
        assert calls.policies() == Policies()
        wanted = Policies(direct="contacts", user_rate=None, profiles="back_end")
        calls.set_policies(wanted)
        try:
            assert calls.policies() == wanted
            with (
                Client(cluster.addresses, token=cluster.token_of(ann)) as client,
                pytest.raises(Forbidden),
            ):
                client.send("hi", to=ben)
        finally:
            calls.set_policies(Policies())


def test_a_backend_long_polls_the_event_feed(cluster: Cluster, named: Named) -> None:
    ann, ben = named("ann"), named("ben")
    room = cluster.backend.create_conversation([ann, ben])

    async def hear(cursor: str) -> list[Event]:
        async with AsyncBackend(cluster.addresses, token=cluster.token("e", "--backend")) as calls:
            # The long poll outlasts the normal response timeout.
            heard = asyncio.create_task(calls.events(cursor, wait_s=60, conversation=room))
            await asyncio.sleep(6)
            await calls.send("hi", sender=ann, conversation=room)
            return (await heard).events

    [event] = asyncio.run(hear(cluster.backend.events().next))
    assert event.kind == "message"
    assert event.message is not None
    assert event.message.text == "hi"


def test_a_webhook_is_created_replayed_and_removed(cluster: Cluster, named: Named) -> None:
    ann, hook = named("ann"), named("hook")
    told: queue.Queue[str] = queue.Queue()

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            call = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            for event in call["events"]:
                told.put(event["message"].get("body"))
            self.send_response(204)
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    receiver = HTTPServer((HOST, free_port()), Receiver)
    threading.Thread(target=receiver.serve_forever, daemon=True).start()
    url = f"http://{HOST}:{receiver.server_port}/"
    with Backend(cluster.addresses, token=cluster.token("w", "--admin")) as calls:
        secret = calls.set_webhook(hook, url, kinds=["message"], max_bot_chain=7)
        assert secret is not None
        assert calls.set_webhook(hook, url, kinds=["message"]) is None
        assert calls.renew_webhook_secret(hook) != secret
        cluster.backend.send(hook, sender=ann, to=named("ben"))
        assert told.get(timeout=30) == hook
        calls.replay_webhook(hook)
        # The feed may be older than this test.
        until("it is called again", lambda: told.get(timeout=30) == hook)

        def counted() -> bool:
            [found] = [found for found in calls.webhooks() if found.id == hook]
            assert (found.max_bot_chain, found.dropped) == (7, None)
            return (found.url, found.paused, found.lag) == (url, None, 0) and found.taken > 1

        until("the node that calls has counted both", counted)
        calls.remove_webhook(hook)
        assert hook not in [found.id for found in calls.webhooks()]
    receiver.shutdown()
    receiver.server_close()


def test_a_lost_phone_a_sign_out_and_a_suspension(cluster: Cluster, named: Named) -> None:
    ann, backend = named("ann"), cluster.backend

    def connects(token: str, device: str) -> bool:
        try:
            with Client(cluster.addresses, token=token, device=device) as client:
                return client.unread() == 0
        except Unauthorized:
            return False

    first = backend.create_token(ann).token
    assert connects(first, "phone")
    assert connects(first, "laptop")
    backend.remove_device(ann, "phone", revoke=True)
    assert (connects(first, "phone"), connects(first, "laptop")) == (False, False)
    between = backend.create_token(ann).token
    assert connects(between, "laptop")
    backend.sign_out(ann)
    assert not connects(between, "laptop")
    second = backend.create_token(ann).token
    assert connects(second, "laptop")
    backend.suspend(ann)
    assert backend.suspended_since_ms(ann)
    assert not connects(second, "laptop")
    backend.suspend(ann, on=False)
    assert backend.suspended_since_ms(ann) is None
    with Backend(cluster.addresses, token=cluster.token(issuer := named("ops"), "--admin")) as ops:
        third = ops.create_token(ann).token
        assert connects(third, "laptop")
        ops.revoke_name(issuer)
    assert not connects(third, "laptop")
    assert connects(backend.create_token(ann).token, "laptop")


def test_a_users_own_limits(cluster: Cluster, named: Named) -> None:
    ann = named("ann")
    for limits in (UserLimits(user_rate=7), UserLimits()):
        cluster.backend.set_user_limits(ann, limits)
        assert cluster.backend.user_limits(ann) == limits


def test_notifications_for_mentions_only(cluster: Cluster, named: Named) -> None:
    ann = named("ann")
    room = cluster.backend.create_conversation([ann])
    with Client(cluster.addresses, token=cluster.token(ann)) as client:
        for mentions in (True, False):
            client.set_notifications(room, on=False, mentions=mentions)
            shown = client.conversation(room)
            assert (shown.notifications, shown.mentions_only) == (False, mentions)
            client.set_notifications(room, on=True)


def test_refusals_are_typed(cluster: Cluster, named: Named) -> None:
    ann, ben = named("ann"), named("ben")
    backend = cluster.backend
    room = backend.create_conversation([ann])
    backend.send("hi", sender=ann, conversation=room, client_id="1")
    refusals: list[tuple[type[Refused], Callable[[], object]]] = [
        (ClientIdReused, lambda: backend.send("ho", sender=ann, conversation=room, client_id="1")),
        (NotAMember, lambda: backend.send("hi", sender=ben, conversation=room)),
        (BadRequest, lambda: backend.create_token("")),
        (Forbidden, lambda: Backend(cluster.addresses, token=cluster.token(ann)).devices(ann)),
        (Unauthorized, lambda: Backend(cluster.addresses, token="no token").devices(ann)),
    ]
    for kind, call in refusals:
        with pytest.raises(kind) as refusal:
            call()
        assert refusal.value.code
        assert not refusal.value.retry


def test_an_unreachable_cluster_times_out() -> None:
    with (
        Backend(f"127.0.0.1:{free_port()}", token="t", timeout=0.5) as backend,
        pytest.raises(Unreachable),
    ):
        backend.devices("ann")
