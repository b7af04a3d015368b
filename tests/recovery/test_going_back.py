"""Recovery, restores and wrong clocks, one fault at a time."""

from __future__ import annotations

import json
import re
import time
import zipfile
from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest
from harness.clocks import DAY, HOUR, Clock
from harness.ledger import create_group, send
from harness.links import remove_table
from harness.nodes import SMALL_MEMORY, Node, until
from launcher import default_binary, request

from recovery import breaks
from recovery.site import Site, await_log_saved, await_verdict, new_site, verdict


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    """Three running nodes."""
    with new_site(tmp_path) as it:
        yield it


@pytest.fixture
def pair(tmp_path: Path) -> Iterator[tuple[Node, Node, Clock]]:
    """A single node on a clock that can be set, and one without data."""
    old, new = (Node(default_binary(), tmp_path / name, SMALL_MEMORY) for name in ("old", "new"))
    (clock := Clock(tmp_path)).drive(old)
    yield old.serve(), new, clock
    old.kill()
    new.kill()


def strike(site: Site, *chosen: breaks.Break) -> None:
    """Breaks the site, and starts what is left."""
    breaks.strike(site, list(chosen), Random(1))  # noqa: S311
    site.start()


def test_recover_takes_newer_backups_and_reuses_no_id(site: Site) -> None:
    site.schedule_backups()
    site.leave_behind(site.c)
    await_log_saved(site.a)
    saved = len(site.sent)
    unsaved = site.chat(at=site.a)
    site.lose(site.a, site.b)
    site.start()
    found = await_verdict(site.c, "no_quorum")
    assert (found["next"], found["node"]) == ("roost status", 1)
    assert [it["code"] for it in found["findings"] if it["severity"] == "degraded"] == []
    command = found["last_resort"]["command"]
    assert "node replace" not in site.c.run_failing("status")
    assert "no node can join" in site.c.run_failing("node", "replace", "1")

    site.saved.rename(hidden := site.saved.with_name("unmounted"))
    assert "--without-backups" in site.c.run_failing("recover", "--yes")
    hidden.rename(site.saved)
    said = site.obey(command)
    assert "are used" in said
    assert "Checklist" in said
    assert site.follow(site.c) is site.c
    assert site.chat(at=site.c) != unsaved
    assert site.assert_history(site.c) == len(site.sent) - saved - 5
    until("the backups go on", lambda: site.c.attempt("status").returncode == 0)


def test_backups_that_recover_gave_up_are_named_by_restore(site: Site) -> None:
    site.schedule_backups()
    site.leave_behind(site.c)
    site.a.run("user", "suspend", "eve")
    await_log_saved(site.a)
    site.lose(site.a, site.b)
    site.c.run("recover", "--yes", "--without-backups")
    site.start()
    until("it serves", site.serving)
    assert site.c.api.call("GET", "/v1/users/eve/suspension")["suspended"]
    until("a new chain", lambda: len(list(site.saved.glob("*.backup.sealed"))) > 1)
    new = Node(site.c.binary, site.folder / "new", f"--backup-key={site.c.data}/keys/backup.key")
    said = new.attempt("restore", site.saved, "--check", *new.settings).stderr
    assert "with entries that this state lacks" in said


def test_a_single_corrupt_store_continues_from_its_backups_and_its_log(
    pair: tuple[Node, Node, Clock], tmp_path: Path
) -> None:
    node = pair[0]
    group = create_group(node.api, ["ann"])
    node.run("backup", "schedule", f"to={tmp_path / 'saved'}", "log=1h")
    until("a backup", lambda: node.status()["backups"]["state"] == "ok")
    send(node.api, group, "ann", "only in the log")
    node.kill()
    remove_table(node)
    node.run_failing("serve", *node.identity, "--verify-store=true")
    assert verdict(node)["next"] == f"roost recover --data {node.data}"
    node.run("recover", "--yes")
    assert [it["body"] for it in node.serve().api.history(group, None)] == ["only in the log"]


def test_a_resumed_node_does_not_vote(site: Site) -> None:
    steps = breaks.memory_snapshot(site, Random())  # noqa: S311
    next(steps)
    site.a.kill()
    next(steps, None)
    site.b.start()
    site.c.start()
    until("it is noticed", lambda: "older copy" in site.c.output())
    assert not site.serving()
    site.a.start()
    assert site.assert_history(until("sends work", site.serving)) == 0
    until("it has rejoined", lambda: "is ready: node 4" in site.c.output())


def test_two_moved_nodes_meet_through_the_third(site: Site) -> None:
    strike(site, breaks.two_moved)
    until("all is well", lambda: site.b.attempt("status").returncode == 0)


def test_a_cluster_that_has_moved_is_told_to_set_its_peers(site: Site) -> None:
    for node in site.nodes:
        node.kill()
        breaks.move(node)
    site.start()
    addresses = ",".join(node.address for node in site.nodes)

    def advice() -> str | None:
        said = site.c.attempt("status", "--addr", addresses).stderr
        return said if said.count("has moved from") == len(site.nodes) - 1 else None

    said = until("both other nodes are found", advice)
    assert "--peers" in said
    assert "roost recover" not in said


def test_a_full_disk_has_a_command_for_its_own_machine(site: Site) -> None:
    site.b.stop()
    site.b.settings.append("--min-free=900000GiB")
    site.b.start()
    command = f"roost check --data {site.b.data}"
    until("the command", lambda: verdict(site.a)["next"] == command)
    assert verdict(site.a)["node"] == 2
    sample = 'roost_finding{code="disk_full",level="outage",node="2",name=""}'
    until(
        "the leader shows it",
        lambda: sample.encode() in site.a.api.request_once("GET", "/metrics")[1],
    )


def test_a_voter_without_space_is_named_when_sends_depend_on_it(site: Site) -> None:
    def last_resort() -> str:
        return str(await_verdict(site.c, "no_space_for_state")["last_resort"]["command"])

    strike(site, breaks.no_space)
    assert last_resort().endswith("node-1 --drop 3")
    # The leader of a new term cannot even commit its first entry.
    term = site.a.status()["term"]
    site.a.kill()
    site.c.kill()
    site.start()
    assert not verdict(site.c)["sends"]
    assert last_resort().endswith("node-1 --drop 3")
    assert site.a.status()["term"] > term
    assert site.assert_history(site.follow(site.c)) == 0


def test_a_node_without_raft_answers(site: Site) -> None:
    breaks.strike(site, [breaks.one_corrupt], Random())  # noqa: S311
    site.a.stop()
    site.b.stop()
    site.c.start()
    assert "needs a peer's state" in await_verdict(site.c, "no_quorum")["reason"]
    assert request(site.c.address, "GET", "/healthz")[0] == 503
    site.c.run("health", "--live")
    site.start()
    await_verdict(site.c, "ok")


def test_a_moved_node_is_found_while_it_repairs_itself(site: Site) -> None:
    breaks.strike(site, [breaks.two_corrupt, breaks.two_moved], Random())  # noqa: S311
    site.c.start()
    assert "needs a peer's state" in await_verdict(site.c, "no_quorum")["reason"]


@pytest.mark.nightly
def test_an_outdated_node_refers_to_the_peer_that_still_runs(site: Site) -> None:
    strike(site, breaks.one_lost, breaks.old_copy)
    assert site.follow(site.c) is site.b
    site.assert_history(site.b)


def test_a_node_with_another_backup_key_says_so(site: Site) -> None:
    # Until the cluster has a key, it would adopt this one.
    site.schedule_backups()
    (site.b.data / "keys/backup.key").write_text("7" * 64)
    site.a.run("backup", "schedule", "keep=3")
    until("a warning", lambda: "holds a different key" in site.a.attempt("status").stderr)
    until("the summary", lambda: "at risk" in site.a.run_failing("status"))
    assert (site.b.data / "keys/backup.key").read_text() == "7" * 64


def test_machines_that_boot_in_1970_serve_and_name_their_clocks(site: Site) -> None:
    strike(site, breaks.boot_in_1970)
    assert await_verdict(site.b, "clock_behind")["sends"]
    assert site.assert_history(site.a) == 0


def test_an_expired_token_stays_expired_until_the_clock_is_accepted(
    pair: tuple[Node, Node, Clock],
) -> None:
    node, _, clock = pair
    node.stop()
    clock.set(-90 * DAY)
    token = node.token("--backend", "shop", "--ttl", "1h")
    clock.set(0)
    create_group(node.serve().api, ["ann"])
    node.stop()
    clock.set(-90 * DAY)
    node.start()
    command = await_verdict(node, "clock_behind")["last_resort"]["command"]
    assert node.api.metric("roost_clock_wrong") == 1
    assert request(node.address, "GET", "/v1/users/ann/queue", token=token)[0] == 401
    assert command.startswith("roost node accept-clock")
    node.run("node", "accept-clock")
    await_verdict(node, "ok")
    assert request(node.address, "GET", "/v1/users/ann/queue", token=token)[0] == 200


def test_the_clusters_certificates_warn_a_year_ahead(pair: tuple[Node, Node, Clock]) -> None:
    node, _, clock = pair
    metric = "roost_cluster_certificate_expiry_timestamp_seconds"
    end = until("it is known", lambda: node.api.metric(metric))
    node.stop()
    clock.set(end - 360 * DAY - time.time())
    node.serve()
    until("a warning", lambda: "rotate-ca start" in node.attempt("status").stderr)
    node.run("keys", "rotate-ca", "start")
    node.run("keys", "rotate-ca", "finish")
    until("it is renewed", lambda: node.api.metric(metric) > end + 10 * 365 * DAY)


def test_an_ambiguous_time_is_refused_with_its_candidates(
    pair: tuple[Node, Node, Clock], tmp_path: Path
) -> None:
    old, new, clock = pair
    group, saved = create_group(old.api, ["ann"]), tmp_path / "saved"
    old.run("backup", "schedule", f"to={saved}", "log=10s")
    until("a backup", lambda: old.status()["backups"]["state"] == "ok")
    time.sleep(1)
    for ahead_s, body in (8 * HOUR, "ahead"), (0, "before"):
        clock.set(ahead_s)
        time.sleep(2)
        old.authorize(old.token("--admin"))
        send(old.api, group, "ann", body)
        await_log_saved(old)
    moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    send(old.api, group, "ann", "after")
    await_log_saved(old)
    assert json.loads(old.run("backup", "list", "--json"))[0]["until_ms"] < (time.time() + 9) * 1e3
    old.stop()

    restore = ["restore", saved, "--until", moment, *new.identity]
    candidates = re.findall(r"--until-entry (\d+)", new.run_failing(*restore))
    assert len(candidates) == 2
    assert "Checklist" in new.attempt(*restore, "--until-entry", candidates[1]).stderr
    assert [it["body"] for it in new.serve().api.history(group, None)] == ["ahead", "before"]
    assert "paused=no" in new.run_failing("status")
    until("the metric", lambda: new.api.metric("roost_backup_paused"))


def test_a_support_bundle_has_no_message_token_or_key(
    pair: tuple[Node, Node, Clock], tmp_path: Path
) -> None:
    node, bundle = pair[0], tmp_path / "support.zip"
    (node.data / "roost.toml").write_text(
        '# hunter1\noutbound_proxy = "http://user:hunter2@127.0.0.1:9"\nlog_keep_entries = 77\n'
    )
    send(node.api, create_group(node.api, ["ann"]), "ann", "hunter3")
    node.run("webhook", "set", "shop", "http://user:hunter4@127.0.0.1:9/hunter5")
    node.run("backup", tmp_path / "saved", "--encrypt")
    keys = [it.read_text() for it in node.data.rglob("*.key")]
    secrets = ["hunter", node.admin_token[-40:], "eyJ", "PRIVATE"]
    secrets += [max(key.splitlines(), key=len) for key in keys]
    for wanted in "metrics-1.txt", "data/identity.toml":
        node.run("status", "--bundle", bundle)
        with zipfile.ZipFile(bundle) as files:
            assert {wanted, "verdict.json"} <= set(files.namelist())
            text = "".join(files.read(name).decode() for name in files.namelist())
        assert "log_keep_entries = 77" in text
        assert not [it for it in secrets if it in text]
        node.stop()
