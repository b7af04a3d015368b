"""What crosses a site's link besides text, with real nodes and commands."""

from __future__ import annotations

import json
import os
import time
from datetime import datetime, timezone
from urllib.parse import urlparse

import pytest
from harness.clocks import HOUR, Clock
from harness.nodes import Node, until
from harness.wire import Json, Refused
from launcher import Relay, default_binary

from sites.pair import Fleet, bodies, finding, own, say

MIB = 1 << 20


def send_file(node: Node, user: str, conversation: str, content: bytes) -> str:
    file = node.api.call("POST", f"/v1/files?user={user}&name=log.bin", content)["file"]["id"]
    say(node, user, "a file", conversation=conversation, files=[{"id": file}])
    return str(file)


def place_of(node: Node, user: str, conversation: str, file: str) -> str:
    """The URL at which a user downloads a file, once its message is there."""

    def find() -> list[int]:
        messages = node.api.history(conversation, None)
        return [it["seq"] for it in messages if any(f["id"] == file for f in it.get("files", []))]

    seq = until("the message has arrived", find)[0]
    return f"/v1/files/{file}?user={user}&conversation={conversation}&seq={seq}"


def is_waiting(node: Node, path: str) -> bool:
    status, body = node.api.request_once("GET", path)
    return status == 503 and json.loads(body)["error"]["reason"] == "file_waiting"


def download(node: Node, path: str) -> bytes:
    until("the bytes have arrived", lambda: not is_waiting(node, path))
    status, body = node.api.request_once("GET", path)
    assert status == 200, body
    return body


def summary(node: Node, user: str, conversation: str) -> Json:
    listed = node.api.act(user, "conversations")["conversations"]
    return next((it for it in listed if it["id"] == conversation), {})


def members(node: Node, conversation: str) -> list[str]:
    page = node.api.call("GET", f"/v1/conversations/{conversation}/members")
    return [it["user"] for it in page["members"]]


@pytest.mark.parametrize("fleet", ["fjall", "sled"], indirect=True)
def test_files_travel_both_ways_and_large_ones_come_down_on_request(fleet: Fleet) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    contents = [os.urandom(size) for size in (2 * MIB + 5, 0, MIB, MIB + 1)]
    fleet.cut()
    up, empty = (send_file(ship, "ann", group, it) for it in contents[:2])
    small, large = (send_file(hub, "cleo", group, it) for it in contents[2:])
    assert download(ship, place_of(ship, "bob", group, up)) == contents[0]
    fleet.mend()
    assert download(hub, place_of(hub, "cleo", group, up)) == contents[0]
    assert download(hub, place_of(hub, "cleo", group, empty)) == b""
    paths = [place_of(ship, "bob", group, it) for it in (small, large)]
    until("nothing is on its way", lambda: own(ship)["waiting_files"] == 0)
    fleet.cut()
    assert ship.api.request_once("GET", paths[0]) == (200, contents[2])
    assert is_waiting(ship, paths[1])
    assert own(ship)["waiting_files"] == 1
    fleet.mend()
    assert download(ship, paths[1]) == contents[3]
    hub.api.call("DELETE", f"/v1/files/{large}")
    until("it is removed there too", lambda: ship.api.request_once("GET", paths[1])[0] == 404)
    for node in hub, ship:
        node.assert_consistent()


def test_text_overtakes_a_file_which_resumes_after_a_cut_a_crash_and_a_drop(fleet: Fleet) -> None:
    fleet.link = Relay([fleet.hub.address], bytes_per_s=100_000, window=8)
    fleet.url = f"https://{fleet.link.addresses[0]}"
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    content = os.urandom(MIB + MIB // 2)
    path = place_of(hub, "cleo", group, send_file(ship, "ann", group, content))
    time.sleep(2)
    say(ship, "bob", "urgent", conversation=group)
    fleet.shows(hub, ["welcome", "a file", "urgent"])
    assert is_waiting(hub, path)
    fleet.cut()
    for node in hub, ship:
        node.crash()
        node.serve()
    hub.run("site", "remove", "ship", "ann", "bob")
    fleet.mend()
    assert download(hub, path) == content
    fleet.shows(ship, [])


def test_an_uploader_deletes_a_file_that_only_a_forward_has_brought_up(fleet: Fleet) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    ann = {"Authorization": f"Bearer {ship.token('ann')}"}
    fleet.cut()
    file, never_up = (send_file(ship, "ann", group, it) for it in (b"secret", b"draft"))
    say(
        ship,
        "bob",
        "look",
        conversation=group,
        files=[{"id": file, "conversation": group, "seq": 2}],
    )
    ship.api.act("ann", "recall", conversation=group, seq=2, client_id="r")
    assert ship.api.request_once("DELETE", f"/v1/files/{never_up}", None, ann)[0] == 200
    fleet.mend()
    path = place_of(hub, "cleo", group, file)
    assert download(hub, path) == b"secret"
    assert ship.api.request_once("DELETE", f"/v1/files/{file}", None, ann)[0] == 200
    until("it is removed there too", lambda: hub.api.request_once("GET", path)[0] == 404)
    fleet.settle()
    assert own(ship)["refused"] == 0


def test_a_held_export_has_the_time_of_writing_and_outlasts_missing_files(fleet: Fleet) -> None:
    fleet.link = Relay([fleet.hub.address], bytes_per_s=100_000, window=8)
    fleet.url = f"https://{fleet.link.addresses[0]}"
    hub, ship, group = fleet.hub, fleet.ship, fleet.group
    hub.run("hold", "place", "--user", "ann")
    fleet.join().cut()
    file = send_file(ship, "ann", group, os.urandom(8 * MIB))
    written = [*ship.api.history(group, None)][-1]["at_ms"]
    before_arrival = datetime.fromtimestamp(written // 1000 + 1, timezone.utc).isoformat()
    time.sleep(2)
    fleet.mend()
    path = place_of(hub, "cleo", group, file)

    def exported(name: str) -> Json:
        out = fleet.folder / name / "export.jsonl"
        out.parent.mkdir()
        done = hub.attempt("export", group, "--until", before_arrival, "--out", str(out))
        assert done.returncode == 0, done.stderr
        assert file in done.stderr
        lines = (it for line in out.read_text().splitlines() for it in json.loads(line).values())
        return next(it for it in lines if it.get("body") == "a file")

    assert exported("waiting")["written_at_ms"] == written
    ship.api.act("ann", "recall", conversation=group, seq=2, client_id="r")
    whole = f"/v1/files/{file}"
    until("the hub has given it up", lambda: hub.api.request_once("GET", whole)[0] == 404)
    assert not is_waiting(hub, path)
    assert exported("recalled")["loss"] == "recalled"


def test_the_hub_refuses_a_file_that_does_not_fit_its_quota(fleet: Fleet) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    hub.run("file", "quota", "ann", "10kB")
    send_file(ship, "ann", group, bytes(20_000))
    until("it is refused", lambda: "quota" in ship.run("site", "refused"))
    assert bodies(hub, group) == bodies(ship, group) == ["welcome"]


def test_changes_take_effect_at_once_and_reach_the_hub(fleet: Fleet) -> None:
    hub, ship, group = fleet.hub, fleet.ship, fleet.group
    fleet.create("dan")
    fleet.join().cut()
    act = ship.api.act
    act("ann", "add_members", conversation=group, members=["dan"])
    act("ann", "change_conversation", conversation=group, name="Deck")
    act("ann", "pin", conversation=group, seq=1, on=True)
    act("ann", "set_profile", name="Ann Lee")
    act("ann", "set_relation", user="cleo", blocked=True)
    act("bob", "report", conversation=group, seq=1, reason="rude")
    act("bob", "leave", conversation=group)
    with pytest.raises(Refused, match="not found"):
        act("ann", "add_members", conversation=group, members=["nobody"])

    def check(node: Node) -> None:
        assert members(node, group) == ["ann", "cleo", "dan"]
        assert [summary(node, "ann", group)[it] for it in ("name", "pins")] == ["Deck", [1]]
        assert node.api.act("bob", "profiles", users=["ann"])["ann"]["name"] == "Ann Lee"
        assert node.api.act("ann", "relations")["relations"][0]["blocked"]
        assert [it["reason"] for it in node.api.call("GET", "/v1/reports")["reports"]] == ["rude"]

    check(ship)
    fleet.mend()
    fleet.settle()
    check(hub)
    check(ship)


def test_the_hub_undoes_the_changes_that_its_policies_refuse(fleet: Fleet) -> None:
    hub, ship, group = fleet.hub, fleet.ship, fleet.group
    fleet.create("dan")
    fleet.join().cut()
    ship.api.act("ann", "add_members", conversation=group, members=["dan"])
    ship.api.act("ann", "set_profile", name="Captain")
    hub.run("policy", "add=contacts", "profiles=back_end")
    fleet.mend()
    until("both are refused", lambda: own(ship)["refused"] == 2)
    fleet.settle()
    assert members(hub, group) == members(ship, group) == ["ann", "bob", "cleo"]
    assert ship.api.act("bob", "profiles", users=["ann"]) == {}
    listed = map(json.loads, ship.run("site", "refused", "--json").splitlines())
    assert [(it["action"], it["conversation"]) for it in listed] == [
        ("add", group),
        ("profile", None),
    ]


def test_a_read_position_follows_its_person(fleet: Fleet) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    assert summary(ship, "ann", group)["unread"] == 1
    ship.api.act("ann", "read", conversation=group, seq=1)
    until("it has gone up", lambda: summary(hub, "ann", group)["unread"] == 0)
    hub.api.act("bob", "read", conversation=group, seq=1)
    until("it has come down", lambda: summary(ship, "bob", group)["unread"] == 0)


def test_a_backlog_notifies_once_for_each_conversation_and_for_mentions(fleet: Fleet) -> None:
    hub, group, clock = fleet.hub, fleet.group, Clock(fleet.folder)
    clock.set(0)
    fleet.ship = ship = Node(default_binary(), fleet.folder / "clocked")
    clock.drive(ship)
    fleet.stack.callback(ship.kill)
    ship.serve()
    fleet.join().cut()
    ship.api.act("ann", "read", conversation=group, seq=1)
    for body, mentions in ("one", []), ("two", []), ("three", ["ann"]), ("four", []):
        say(hub, "cleo", body, conversation=group, mentions=mentions)
    ship.kill()
    clock.set(HOUR)
    ship.serve()
    fleet.mend()
    fleet.shows(ship, ["welcome", "one", "two", "three", "four"])
    asked = (ship.api.act("ann", "notification", conversation=group, seq=it) for it in range(2, 6))
    assert [it["notify"] for it in asked] == [True, False, True, False]


def test_a_guest_belongs_to_a_site_until_its_end_also_without_the_link(fleet: Fleet) -> None:
    hub, ship = fleet.join().hub, fleet.ship
    hub.run("user", "guest", "cleo", "--until=10s")
    hub.run("site", "add", "ship", "cleo")
    until("the guest has arrived", lambda: "cleo" in own(ship)["people"])
    fleet.cut()
    token = {"Authorization": f"Bearer {ship.token('cleo')}"}
    until("it has ended", lambda: ship.api.request_once("GET", "/v1/files", None, token)[0] == 401)


def test_a_site_has_its_own_incoming_webhooks(fleet: Fleet) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    create = ["webhook", "incoming", "create", group, "--name=Bilge"]
    assert "--as" in ship.run_failing(*create)
    assert "not one of the site's people" in ship.run_failing(*create, "--as=cleo")
    assert "only a site" in hub.run_failing(*create, "--as=ann")
    fleet.cut()
    path = urlparse(ship.run(*create, "--as=ann").strip()).path
    assert ship.api.request_once("POST", path, b'{"text": "Pump 2 runs"}')[0] == 200
    fleet.mend()
    fleet.shows(hub, ["welcome", "Pump 2 runs"])
    *_, message = hub.api.history(group, None)
    assert (message["sender"], message["data"]) == ("ann", {"roost.bot": "Bilge"})
    seq = say(ship, "bob", "forged", conversation=group, data={"roost.bot": "Bilge"})["seq"]
    assert "data" not in [*ship.api.history(group, None)][-1]
    ship.api.act("bob", "edit", conversation=group, seq=seq, client_id="e", data={"roost.bot": "B"})
    assert "data" not in [*ship.api.history(group, None)][-1]
    hub.run("site", "remove", "ship", "ann")
    until("Ann has gone home", lambda: own(ship)["people"] == ["bob"])
    assert ship.api.request_once("POST", path, b'{"text": "again"}')[0] == 404


def test_a_hold_names_the_sites_that_have_not_heard_and_then_keeps_their_recalls(
    fleet: Fleet,
) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    fleet.cut()
    assert "ship" in hub.attempt("hold", "place", "--user", "ann").stderr
    fleet.mend()
    until("it has heard", lambda: not hub.api.call("GET", "/v1/holds").get("missed_sites"))
    fleet.cut()
    seq = say(ship, "ann", "never mind", conversation=group)["seq"]
    ship.api.act("ann", "recall", conversation=group, seq=seq, client_id="r")
    fleet.mend()
    fleet.settle()
    assert bodies(hub, group) == ["welcome"]
    assert hub.api.call("GET", "/v1/holds")["preserved"] == 1


@pytest.mark.parametrize("choice", ["--trust", "--discard"])
def test_a_restored_hub_counts_what_only_its_site_has_and_needs_a_choice(
    fleet: Fleet, choice: str
) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    restore = fleet.back_up(hub)
    file = send_file(hub, "cleo", group, b"the plan")
    fleet.shows(ship, ["welcome", "a file"])
    until("the file has come down", lambda: own(ship)["waiting_files"] == 0)
    say(ship, "ann", "answer", conversation=group)
    fleet.shows(hub, ["welcome", "a file", "answer"])
    fleet.settle()
    restore()
    until("the site has counted", lambda: (own(hub)["lost"] or {}).get("count") == 1)
    until("the finding says so", lambda: "--trust" in str(finding(hub, "site_paused")))
    assert "ship still has: 1" in hub.run("site", "status")
    assert "after the backup: 1." in hub.run_failing("site", "resume", "ship")
    assert bodies(hub, group) == ["welcome"]
    hub.run("site", "resume", "ship", choice)
    for node in hub, ship:
        fleet.shows(node, ["welcome", *["a file"] * (choice == "--trust"), "answer"])
    until("it is settled", lambda: own(hub)["lost"] is None and own(hub)["waiting_files"] == 0)
    if choice == "--trust":
        assert download(hub, place_of(hub, "bob", group, file)) == b"the plan"


def test_a_site_with_a_full_disk_sends_its_writes_and_files(fleet: Fleet) -> None:
    hub, ship, group = fleet.join().hub, fleet.ship, fleet.group
    fleet.cut()
    content = os.urandom(MIB)
    file = send_file(ship, "ann", group, content)
    say(hub, "cleo", "needs space", conversation=group)
    ship.kill()
    ship.settings.append("--min-free=900000GiB")
    finding(ship.serve(), "disk_full")
    fleet.mend()
    assert download(hub, place_of(hub, "cleo", group, file)) == content
    assert bodies(ship, group) == ["welcome", "a file"]
    ship.kill()
    ship.settings.pop()
    fleet.shows(ship.serve(), ["welcome", "a file", "needs space"])
