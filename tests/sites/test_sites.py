"""Follows docs/sites.md with real nodes and commands, over a fast link that can be cut."""

from __future__ import annotations

import http.client
import json
import socket
import threading
import time
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from harness.clocks import HOUR, Clock
from harness.nodes import Cluster, Node, until
from harness.wire import Device, Json, Refused
from launcher import HOST, default_binary, free_port

from sites.pair import Fleet, bodies, finding, metrics, own, say


def test_three_commands_join_a_site_which_gets_only_what_its_people_may_read(fleet: Fleet) -> None:
    hub, ship = fleet.hub, fleet.ship
    secret = fleet.create("cleo", "dan")
    say(hub, "cleo", "for the shore only", conversation=secret)
    assert b"hub_link" not in ship.api.request_once("GET", "/metrics")[1]
    assert b"roost_site_" not in hub.api.request_once("GET", "/metrics")[1]
    replaced, invitation = fleet.invite(), fleet.invite()
    assert "conversations: 1, messages: 1" in hub.run("site", "add", "ship", "ann", "--dry-run")
    refusal = hub.run_failing("site", "add", "ship", "ann", "xeno", "yuri", "--dry-run")
    assert all(it in refusal for it in ("no user xeno", "no user yuri", "2 of 3"))
    assert own(hub)["people"] == []
    (fleet.folder / "crew.csv").write_text("\ufeffid;name\r\nann;Ann\r\nbob;Bob\r\n")
    hub.run("site", "add", "ship", "--csv", "crew.csv")
    assert "only an empty cluster" in hub.run_failing("site", "join", invitation)
    assert "was replaced" in ship.run_failing("site", "join", replaced)
    ship.run("site", "join", invitation)
    assert "was used" in fleet.new_node("other").run_failing("site", "join", invitation)
    fleet.shows(ship, ["welcome"])
    say(hub, "cleo", "for the shore again", conversation=secret)
    say(hub, "cleo", "later", conversation=fleet.group)
    fleet.shows(ship, ["welcome", "later"])
    assert b"hub_link" in ship.api.request_once("GET", "/metrics")[1]
    assert list(ship.api.conversations(None)) == [fleet.group]
    secret = ship.run("user", "invite", "ann", "--existing").strip().split("/chat#invitation=")[1]
    signed_in = ship.api.call("POST", "/v1/sign-in", {"invitation": secret, "device": "phone"})
    Device(ship.port, signed_in["token"], "phone").close()
    assert "does not belong" in ship.run_failing("user", "invite", "cleo", "--existing")
    with pytest.raises(Refused, match="does not belong"):
        Device(ship.port, ship.token("cleo"), "phone")
    hub.run("site", "remove", "ship", "ann", "bob")
    fleet.shows(ship, [])


def test_a_cluster_that_deletes_delivered_messages_gets_no_site(fleet: Fleet) -> None:
    group = {"kind": "group", "members": ["ann"], "retention": "until_delivered"}
    conversation = fleet.hub.api.call("POST", "/v1/conversations", group)["conversation"]
    assert conversation in fleet.hub.run_failing("site", "invite", "ship")


@pytest.mark.parametrize("fleet", ["fjall", "sled"], indirect=True)
def test_people_chat_without_the_link_and_see_what_has_not_left(fleet: Fleet) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    with closing(Device(ship.port, ship.token("ann"), "phone")) as ann:
        fleet.cut()
        sent = ann.call("send", {"conversation": group, "client_id": "1", "body": "draft"})
        ann.call("edit", {"conversation": group, "seq": 2, "client_id": "2", "body": "aboard"})
        say(ship, "bob", "in a thread", conversation=group, thread=2)
        direct = say(ship, "bob", "psst", to="ann")["conversation"]
        created = {"kind": "group", "members": ["bob", "cleo"], "client_id": "3", "name": "Galley"}
        galley = ann.call("create_conversation", created)["conversation"]
        say(ship, "bob", "soup", conversation=galley)
        with pytest.raises(Refused, match="needs_hub"):
            ann.call("ban", {"conversation": group, "user": "bob", "on": True})
        assert ann.call("ping", {})["site"]["relayed_to_ms"] < sent["at_ms"]
        say(hub, "cleo", "ashore", conversation=group)
        for node in hub, ship:
            assert finding(node, "site_silent")["severity"] == "warning"
            assert node.api.call("GET", "/v1/cluster/verdict")["code"] == "ok"
            assert 10 < time.time() - metrics(node)["last_contact_time_ms"] / 1_000 < 600
        until("the link is down", lambda: metrics(hub)["link_up"] == metrics(ship)["link_up"] == 0)
        assert metrics(ship)["unsent_writes"] == own(ship)["unsent"] > 0
        assert 1 < metrics(ship)["unsent_age_seconds"] < 600
        assert metrics(hub)["behind"] > 0
    ship.crash()
    ship.serve()
    fleet.mend()
    fleet.shows(hub, ["welcome", "ashore", "aboard", "in a thread"])
    fleet.shows(ship, ["welcome", "aboard", "in a thread", "ashore"])
    fleet.settle()
    assert [bodies(hub, direct), bodies(hub, galley)] == [["psst"], ["soup"]]
    *_, root, reply = hub.api.history(group, None)
    assert reply["thread"] == root["seq"]
    assert root["origin"]["id"].startswith("ship.2.")
    with closing(Device(ship.port, ship.token("ann"), "phone")) as ann:
        assert ann.connected["site"]["relayed_to_ms"] >= sent["at_ms"]


class Filter(BaseHTTPRequestHandler):
    """Refuses one word, and rewrites another."""

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"]))).get("body")
        verdicts = {"spam": {"refuse": "no advertisements"}, "damn": {"body": "****"}}
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(verdicts.get(body, {})).encode())


def test_the_hub_refuses_visibly_by_its_bans_filter_and_policies(fleet: Fleet) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    server = fleet.stack.enter_context(ThreadingHTTPServer((HOST, 0), Filter))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://{HOST}:{server.server_port}"
    hub.api.call("PUT", "/v1/filter", {"url": url, "timeout_ms": 5_000})
    fleet.cut()
    hub.api.call("PUT", f"/v1/conversations/{group}/banned/bob", {})
    hub.run("policy", "groups=back_end")
    assert metrics(hub)["access_pending"] == 1
    for user, body in ("bob", "let me stay"), ("ann", "spam"), ("ann", "damn"), ("ann", "fine"):
        say(ship, user, body, conversation=group)
    ship.api.act("ann", "create_conversation", kind="group", members=["bob"], client_id="1")
    fleet.mend()
    for node in hub, ship:
        fleet.shows(node, ["welcome", "****", "fine"])
    with closing(Device(ship.port, ship.token("bob"), "phone", window=100, after=0)) as bob:
        recalls: list[Json] = []
        while not recalls:
            items = bob.receive().get("items", {}).get("items", [])
            recalls = [item["message"] for item in items if item["kind"] == "recall"]
        assert (recalls[0]["sender"], recalls[0]["refused"]) == ("bob", True)
    fleet.settle()
    refused = map(json.loads, ship.run("site", "refused", "--json").splitlines())
    found = [(it["action"], it["text"]) for it in refused]
    assert found == [("send", "let me stay"), ("send", "spam"), ("create", None)]
    assert "no advertisements" in ship.run("site", "refused")
    settled = {"link_up": 1, "unsent_writes": 0, "unsent_age_seconds": 0, "refused_writes": 3}
    until("the ship's metrics", lambda: settled.items() <= metrics(ship).items())
    until("the hub's", lambda: (settled | {"access_pending": 0}).items() <= metrics(hub).items())


def test_a_suspension_ends_a_session_at_the_site_and_a_revocation_the_link(fleet: Fleet) -> None:
    hub, ship = fleet.join().hub, fleet.ship
    with closing(Device(ship.port, ship.token("bob"), "phone")) as bob:
        hub.run("user", "suspend", "bob")
        with pytest.raises(ConnectionError, match="closed the connection"):
            bob.read()
    assert "site ship has heard" in hub.run("erasure", "status")
    hub.run("site", "revoke", "ship")
    say(hub, "cleo", "after the theft", conversation=fleet.group)
    assert "revoked" in finding(ship, "site_stopped")["reason"]
    say(ship, "ann", "still here", conversation=fleet.group)
    assert bodies(ship, fleet.group) == ["welcome", "still here"]
    assert bodies(hub, fleet.group) == ["welcome", "after the theft"]
    assert "site forget ship" in hub.run_failing("erasure", "status")
    invitation = fleet.invite()
    assert "roost site add ship" in ship.run_failing("site", "join", invitation)
    hub.run("site", "add", "ship", "ann")
    ship.run("site", "join", invitation)
    fleet.shows(hub, ["welcome", "after the theft", "still here"])
    hub.run("site", "revoke", "ship")
    assert metrics(hub)["link_up"] == 0
    hub.run("site", "forget", "ship")
    assert metrics(hub) == {}
    hub.run("erasure", "status")


def test_writes_wait_for_a_filter_that_is_down_and_suspensions_do_not(fleet: Fleet) -> None:
    hub, ship = fleet.join().hub, fleet.ship
    down = {"url": f"http://{HOST}:{free_port()}", "otherwise": "refuse"}
    hub.api.call("PUT", "/v1/filter", down)
    say(ship, "ann", "patient", conversation=fleet.group)
    hub.run("user", "suspend", "bob")
    until("it is heard", lambda: ship.api.call("GET", "/v1/users/bob/suspension")["suspended"])
    for node in hub, ship:
        finding(node, "site_backlog")
    hub.api.call("DELETE", "/v1/filter")
    fleet.shows(hub, ["welcome", "patient"])


def test_a_site_of_another_version_stops_visibly_and_keeps_its_writes(fleet: Fleet) -> None:
    is_outdated = threading.Event()

    class Translator(BaseHTTPRequestHandler):
        """Passes requests on to the hub, and can give each call another version."""

        def do_GET(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if is_outdated.is_set() and self.path == "/v1/site-links/ship":
                body = b"\x63" + body[1:]
            with closing(http.client.HTTPConnection(fleet.hub.address)) as hub, suppress(OSError):
                hub.request(self.command, self.path, body, dict(self.headers))
                response = hub.getresponse()
                self.send_response(response.status)
                self.end_headers()
                self.wfile.write(response.read())

        def do_POST(self) -> None:
            self.do_GET()

    server = ThreadingHTTPServer((HOST, 0), Translator)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    fleet.url = f"http://{HOST}:{server.server_port}"
    hub, ship = fleet.join().hub, fleet.ship
    is_outdated.set()
    say(ship, "ann", "kept", conversation=fleet.group)
    for node in hub, ship:
        assert "Upgrade the hub" in finding(node, "site_stopped")["advice"]
    assert bodies(hub, fleet.group) == ["welcome"]
    is_outdated.clear()
    fleet.shows(hub, ["welcome", "kept"])
    for node in hub, ship:
        until("the finding ends", lambda: "cannot exchange" not in node.attempt("status").stdout)  # noqa: B023


def test_a_site_whose_clock_is_ahead_is_named_and_writes_nothing_into_the_future(
    fleet: Fleet,
) -> None:
    hub, clock = fleet.hub, Clock(fleet.folder)
    clock.set(3 * HOUR)
    fleet.ship = Node(default_binary(), fleet.folder / "early")
    clock.drive(fleet.ship)
    fleet.stack.callback(fleet.ship.kill)
    fleet.ship.serve()
    say(fleet.join().ship, "ann", "early", conversation=fleet.group)
    fleet.shows(hub, ["welcome", "early"])
    *_, message = hub.api.history(fleet.group, None)
    assert message["origin"]["written_at_ms"] <= message["at_ms"]
    assert "minutes" in finding(hub, "site_clock")["reason"]
    assert metrics(hub)["clock_ahead_ms"] == pytest.approx(3 * 3_600_000, abs=60_000)


def test_a_restored_site_stops_until_it_joins_again(fleet: Fleet) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    restore = fleet.back_up(ship)
    say(ship, "ann", "before the loss", conversation=group)
    fleet.shows(hub, ["welcome", "before the loss"])
    restore()
    say(ship, "ann", "after it", conversation=group)
    assert finding(ship, "site_stopped")["severity"] == "degraded"
    assert finding(hub, "site_stopped")["next"].startswith("roost site invite ship")
    # It keeps its address, since the new one is closed.
    closed = f"https://{HOST}:{free_port()}"
    ship.run("site", "join", hub.run("site", "invite", "ship", "--url", closed).strip())
    fleet.shows(hub, ["welcome", "before the loss", "after it"])
    fleet.shows(ship, ["welcome", "after it", "before the loss"])
    for node in hub, ship:
        assert node.api.call("GET", "/v1/cluster/verdict")["code"] == "ok"


def test_a_reinstalled_site_fills_and_the_hub_says_what_may_be_lost(fleet: Fleet) -> None:
    fleet.join().ship.kill()
    fleet.ship = fleet.new_node("new-ship")
    fleet.join()
    assert finding(fleet.hub, "site_reinstalled")["next"].startswith("roost site resume ship")
    fleet.hub.run("site", "resume", "ship")
    assert "installed again" not in fleet.hub.run("status")


def test_a_restored_hub_with_a_new_ca_pauses_and_then_gets_the_lost_writes(fleet: Fleet) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    restore = fleet.back_up(hub)
    say(ship, "ann", "after the backup", conversation=group)
    fleet.shows(hub, ["welcome", "after the backup"])
    authority = hub.api.request_once("GET", "/v1/authority")
    fleet.settle()
    restore()
    assert hub.api.request_once("GET", "/v1/authority") != authority
    assert finding(hub, "site_paused")["next"].startswith("roost site resume ship")
    finding(ship, "site_paused")
    assert bodies(hub, group) == ["welcome"]
    hub.run("site", "resume", "ship")
    fleet.shows(hub, ["welcome", "after the backup"])
    say(hub, "cleo", "we are back", conversation=group)
    fleet.shows(ship, ["welcome", "after the backup", "we are back"])


def test_the_link_outlasts_the_loss_of_each_leader(fleet: Fleet) -> None:
    hub, ship = (Cluster(default_binary(), fleet.folder / it, 3) for it in ("hubs", "ships"))
    for cluster in hub, ship:
        fleet.stack.enter_context(cluster.running()).start_upgraded()
    group = {"kind": "group", "members": ["ann", "cleo"]}
    conversation = hub.nodes[0].api.call("POST", "/v1/conversations", group)["conversation"]
    invitation = hub.nodes[1].api.call("POST", "/v1/sites/ship/invitation", {})["invitation"]
    hub.nodes[2].api.call("POST", "/v1/sites/ship/people", {"users": ["ann"]})
    ship.nodes[ship.leader(ship.token)].api.call("PUT", "/v1/hub", {"invitation": invitation})
    until("the site is filled", lambda: list(ship.nodes[0].api.conversations(None)))
    for cluster in hub, ship:
        cluster.nodes.pop(cluster.leader(cluster.token)).kill()
    say(ship.nodes[0], "ann", "up", conversation=conversation)
    until("it arrives", lambda: bodies(hub.nodes[0], conversation) == ["up"])
    say(hub.nodes[1], "cleo", "down", conversation=conversation)
    until("it arrives", lambda: bodies(ship.nodes[1], conversation) == ["up", "down"])


def test_a_site_dials_through_its_proxy(fleet: Fleet) -> None:
    targets = []

    class Tunnel(BaseHTTPRequestHandler):
        def do_CONNECT(self) -> None:
            targets.append(self.path)
            with socket.create_connection((HOST, fleet.hub.port)) as hub:
                self.send_response(200)
                self.end_headers()
                threading.Thread(target=copy, args=(hub, self.connection), daemon=True).start()
                copy(self.connection, hub)

    def copy(source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(1 << 16):
                sink.sendall(data)

    proxy = ThreadingHTTPServer((HOST, 0), Tunnel)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    ship = fleet.new_node("behind", f"--outbound-proxy=http://{HOST}:{proxy.server_port}")
    invitation = fleet.hub.run("site", "invite", "ship", "--url=https://hub.invalid").strip()
    fleet.hub.run("site", "add", "ship", "ann")
    ship.run("site", "join", invitation)
    fleet.shows(ship, ["welcome"])
    assert set(targets) == {"hub.invalid:443"}
