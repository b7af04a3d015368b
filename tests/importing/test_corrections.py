"""Tests the data kept and the diagnostics printed by cutovers, reloads, skips and exports."""

import json
import zipfile
from concurrent.futures import ThreadPoolExecutor

import pytest
from launcher import until

from .support import T0, Json, Site, Start, direct, member, message, room

GROUP = [room("g"), member("g", "ann")]


def test_a_reload_and_a_cancel_keep_uploaded_files(start: Start) -> None:
    site = start("--file-quota=1MiB")
    (site.folder / "a").write_bytes(bytes(600_000))

    def files() -> list[tuple[str, str]]:
        listed = site.call("GET", "/v1/files?user=ann")["files"]
        return [(it["file"]["id"], it["state"]) for it in listed]

    site.load([*GROUP, message("g", 1, files=[{"path": "a"}])], "--hold")
    held = files()
    site.run("import", "cancel", "g")
    until("the file is an unsent upload", lambda: files() == [(held[0][0], "unsent")])
    for body, flag in ("old", "--hold"), ("new", "--reload"):
        site.load([*GROUP, message("g", 1, body=body, files=[{"path": "a"}])], flag)
    assert files() == held
    site.call("DELETE", f"/v1/files/{held[0][0]}")
    assert "removed" in site.load(
        [*GROUP, message("g", 1, files=[{"path": "a"}])], "--reload", ok=False
    )


def test_a_cutover_counts_what_it_deletes_and_asks_only_if_that_is_much(site: Site) -> None:
    chat = [direct("d", "ann", "bob"), *(message("d", n) for n in (1, 2, 3))]
    site.load([*GROUP, *chat, *(message("g", n) for n in range(90))], "--hold")
    later = [*GROUP, *chat, *(message("g", n) for n in range(30, 125))]
    said = site.load(later, "--reload", "--skip-invalid", ok=False)
    assert "30 of 93" in said
    assert "--allow-loss" in said
    said = site.load([*GROUP, *chat[:2], *(message("g", n) for n in range(90))], "--reload")
    assert "d loses 2 messages: 2, 3" in said
    site.load(later, "--reload", "--allow-loss")
    site.load(later, "--verify")


def test_a_conversation_that_stays_held_fails_the_cutover_with_its_users(site: Site) -> None:
    site.load([direct("d", "cy", "bob"), message("d", 1, "cy")], "--hold")
    for flag in "--reload", "--verify":
        assert "bob and cy" in site.load([*GROUP, message("g", 1)], flag, ok=False)
    site.run("user", "delete", "bob", "--messages=keep")
    assert "bob" not in site.run("import", "status")
    site.run("import", "cancel", "--all")
    assert site.texts("ann") == ["m1"]


def test_members_times_profiles_and_the_whole_import_can_be_corrected(site: Site) -> None:
    def lines(name: str, user: str, at_ms: int) -> list[Json]:
        return [
            {"user": {"id": "ann", "name": name}},
            *GROUP,
            member("g", user, read=0),
            message("g", 1, at_ms=at_ms),
        ]

    site.load(lines("Zoe", "former", T0))
    assert "also has the member former" in site.load(
        [*GROUP, message("g", 1, at_ms=T0)], "--verify", ok=False
    )
    assert site.ask("former", "read", conversation=site.listed("ann")[0]["id"], seq=1)["seq"] == 1
    for right in lines("Zoe", "bob", T0), lines("Zoë", "bob", T0), lines("Zoë", "bob", T0 + 1):
        assert "--reload" in site.load(right, ok=False)
        site.load(right, "--reload")
        site.load(right, "--verify")
    assert (site.texts("former"), site.texts("bob")) == ([], ["m1"])
    site.ask("ann", "set_profile", name="Mine")
    assert "ann keeps its own profile" in site.load(right, "--reload")
    assert "--allow-loss" in site.command("import", "cancel", "--all").said
    site.run("import", "cancel", "--all", "--allow-loss")
    assert site.texts("bob") == []


USES: dict[str, Json] = {
    "send": {"body": "hi"},
    "recall": {"seq": 1},
    "edit": {"seq": 1, "body": "x"},
    "arrange": {"cleared_to": 1},
    "leave": {},
}


@pytest.mark.parametrize("operation", USES)
def test_a_conversation_in_use_is_never_replaced(site: Site, operation: str) -> None:
    site.load([*GROUP, message("g", 1)])
    assert "error" not in site.ask(
        "ann", operation, conversation=site.listed("ann")[0]["id"], **USES[operation]
    )
    before = site.view("ann")
    site.load([*GROUP, message("g", 1)], "--reload")
    assert "in use" in site.load([*GROUP, message("g", 1), message("g", 2)], "--reload", ok=False)
    site.run("import", "cancel", "--all", "--allow-loss")
    assert site.view("ann") == before


def test_an_empty_conversation_takes_its_history_and_keeps_its_id(site: Site) -> None:
    site.ask("ann", "create_conversation", kind="direct", members=["bob"])
    site.run("group", "create", "--as=ann", "--key=k", "eve")
    site.load(GROUP)
    ids = {it["id"] for it in site.listed("ann")}
    lines = [*GROUP, room("k"), member("k", "ann"), direct("d", "ann", "bob")]
    lines += [message("g", 1), message("k", 2), message("d", 3)]
    assert "k loses 1 members: eve" in site.load(lines)
    site.load(lines, "--verify")
    for chat in ids:
        assert site.ask("ann", "send", conversation=chat, body="new")["seq"] == 2
    assert (site.texts("ann"), site.texts("eve")) == (["m1", "m2", "m3", *["new"] * 3], [])


def test_a_repeat_brings_back_nothing_that_was_erased(site: Site) -> None:
    lines = [*GROUP, message("g", 1), direct("d", "cy", "bob"), message("d", 1, "cy")]
    site.load(lines)
    site.call("DELETE", f"/v1/conversations/{site.listed('ann')[0]['id']}")
    assert "g was deleted after its import" in site.load(lines, "--reload")
    site.run("user", "delete", "bob", "--messages=remove")
    site.run("user", "restore", "bob")
    site.load(lines, "--reload", "--skip-invalid")
    assert site.texts("ann") + site.texts("bob") == []
    site.load(lines, "--skip-invalid", "--reimport-deleted")
    assert (site.texts("ann"), site.texts("bob")) == (["m1"], [])


def test_a_bad_optional_field_costs_only_itself(site: Site) -> None:
    (site.folder / "a").write_text("a")
    lines = [
        room("g", name="好" * 90, picture={"path": "lost"}),
        member("g", "ann", role="boss", joined_at_ms="0000-00-00"),
        message("g", 1, files=[{"path": "lost"}, {"path": "a"}]),
        message(
            "g",
            2,
            thread=1,
            mentions=list(range(60)),
            reactions=[{"reaction": "x"}, {"reaction": "y", "user": "ann"}],
        ),
        message("g", 3, body="half \ud83d", colour="red"),
        message("g", 4, at_ms=None),
        *(direct("d1", "bob"), direct("d2", "bob", "cy"), direct("d3", "cy", "bob")),
        *(message(f"d{n}", n, "cy") for n in (1, 2, 3)),
    ]
    site.load(lines, ok=False)
    assert "messages left out: 1" in site.load(lines, "--skip-invalid")
    site.load(lines, "--skip-invalid", "--verify")
    first, second, third = site.history("ann", site.listed("ann")[0])
    assert (len(first["files"]), second["thread"], len(second["reactions"])) == (1, 1, 1)
    assert third["body"] == "half \ufffd"
    assert (site.texts("bob"), site.texts("cy")) == (["m1", "m2", "m3"], ["m2", "m3"])


def test_skipping_gives_nobody_more_access(site: Site) -> None:
    doubts: list[Json] = [
        {"cleared_to": 1, "joined_at_ms": "0000"},
        {"cleared_to": "?"},
        {"cleared_to": []},
        {"clearedTo": 1},
    ]
    lines = [
        room("g", terms={"history": "joind"}),
        message("g", 1),
        member("g", "late", joined_at_ms=1),
    ]
    lines += [member("g", "muted", muted_until_ms="soon"), message("g", 2, expires_at_ms="soon")]
    lines += [{"relation": {"user": "u0", "other": "ann", "blocked": "yes"}}]
    for n, fields in enumerate(doubts):
        lines += [
            direct(f"d{n}", "ann", f"u{n}"),
            message(f"d{n}", 1),
            member(f"d{n}", f"u{n}", **fields),
        ]
    torn = json.dumps(member("d0", "ann", cleared_to=1))[:-1]
    assert "cannot be skipped" in site.load([*lines, torn], "--skip-invalid", ok=False)
    site.load(lines, "--skip-invalid")
    assert [site.texts(user) for user in ("late", "u0", "u1", "u2", "u3")] == [[]] * 5
    assert site.texts("muted") == ["m1"]
    assert "error" in site.ask(
        "muted", "send", conversation=site.listed("muted")[0]["id"], body="x"
    )
    assert "error" in site.ask("ann", "send", to="u0", body="x")


def test_an_export_keeps_a_boundary_within_one_millisecond(site: Site, start: Start) -> None:
    guest, new = member("g", "guest", joined_at_ms=T0, joined_after=1), start()
    site.load(
        [
            room("g", terms={"history": "joined"}),
            guest,
            *(message("g", n, at_ms=T0) for n in (1, 2)),
        ]
    )
    site.move_to(new)
    assert new.texts("guest") == ["m2"]


def test_shared_files_and_merged_deleted_users_can_be_exported_again(start: Start) -> None:
    first, second, third = (start("--file-quota=1MiB") for _ in range(3))
    file = first.upload("shop", bytes(600_000))
    for number in range(5):
        assert "seq" in first.ask("shop", "send", to=f"u{number}", files=[file])
    for site, user in (first, "ann"), (second, "bob"):
        site.load(
            [
                {
                    "user": {
                        "id": "deleted-99",
                        "stand_in": True,
                        "deleted_at_ms": T0 + ord(user[0]),
                    }
                },
                direct("d", "deleted-99", "desk"),
                message("d", 1, "deleted-99", body=user),
            ]
        )
    first.move_to(second)
    first.move_to(second)
    second.move_to(third)
    assert third.texts("desk") == ["ann", "bob"]
    assert all(
        "error" in third.ask("desk", "send", to=it["with"], body="x") for it in third.listed("desk")
    )


def test_the_creator_reads_an_archived_slack_channel(site: Site) -> None:
    with zipfile.ZipFile(site.folder / "slack.zip", "w") as export:
        channel = {"id": "C1", "name": "old", "creator": "U1", "is_archived": True, "members": []}
        export.writestr("channels.json", json.dumps([channel]))
        export.writestr(
            "old/2020-09-13.json", json.dumps([{"user": "U2", "ts": "1600000000.1", "text": "hi"}])
        )
    site.run("import", "slack", "slack.zip")
    assert site.texts("U1") == ["hi"]


def test_a_typo_or_a_skipped_message_gives_no_more_access(site: Site) -> None:
    times = [message("g", 5, at_ms=T0), message("g", 2, sender=""), message("g", 7)]
    members = [member("g", "bob", lfet=True), member("g", "cy", cleared_to=2)]
    site.load(
        [*GROUP, *members, *times, {"user": {"id": "cy", "file_quota": "1KB"}}], "--skip-invalid"
    )
    assert (site.texts("bob"), site.texts("cy"), site.upload("cy", b"x")) == ([], ["m7"], None)


def test_a_direct_conversation_with_a_wrong_user_fails_until_it_is_cancelled(site: Site) -> None:
    site.load([direct("d", "ann", "bob"), message("d", 1)])
    site.load([direct("d", "ann", "eve"), message("d", 1)], "--prefix=other-")
    right = [direct("d", "ann", "cy"), message("d", 1)]
    assert "ann and bob" in site.load(right, "--reload", ok=False)
    site.load(right, "--skip-invalid")
    assert "another user" in site.load(right, "--verify", ok=False)
    site.run("import", "cancel", site.listed("bob")[0]["id"])
    site.load(right, "--verify")
    assert [site.texts(user) for user in ("bob", "cy", "eve")] == [[], ["m1"], ["m1"]]


def test_a_reload_fails_for_an_imported_relation_that_the_input_lacks(site: Site) -> None:
    right: list[Json] = [{"relation": {"user": "ann", "other": "cy", "contact": True}}]
    site.load([*right, {"relation": {"user": "ann", "other": "bob", "contact": True}}])
    assert "error" not in site.ask("ann", "set_relation", user="eve", blocked=True)
    assert "ann also has `contact` for bob" in site.load(right)
    assert "for bob" in site.load([{"user": {"id": "ann", "name": "Ann"}}], "--reload")
    for flag in "--reload", "--verify":
        assert "ann also has `contact` for bob" in site.load(right, flag, ok=False)
    site.ask("ann", "set_relation", user="bob", contact=False)
    site.load(right, "--reload")


@pytest.mark.parametrize("first", ["--hold", "--reload"])
def test_other_bytes_in_a_file_of_the_same_size_are_reloaded(site: Site, first: str) -> None:
    lines = [room("g", picture={"path": "p.png"}), member("g", "ann")]
    lines += [message("g", 1), message("g", 2, files=[{"path": "a"}])]
    for name in "a", "p.png":
        (site.folder / name).write_text("old")
    site.load(lines, first)
    for name in "a", "p.png":
        (site.folder / name).write_text("new")
        assert "--reload" in site.load(lines, ok=False)
        assert "to reload" in site.load(lines, "--reload")
        site.load(lines, "--verify")
    assert "to reload" not in site.load(lines, "--reload")


def test_an_empty_group_keeps_its_members_through_a_hold_and_its_mutes(site: Site) -> None:
    group = {"kind": "group", "owner": "ann", "members": ["bob"], "key": "g", "client_id": "g"}
    site.call("POST", "/v1/conversations", group)
    (chat,) = site.listed("bob")
    site.load([*GROUP, message("g", 1)], "--hold")
    assert site.listed("bob") == [chat]
    site.ask("ann", "mute", conversation=chat["id"], user="bob", until_ms=2 * T0)
    assert "mutes" in site.load([*GROUP, member("g", "bob"), message("g", 1)], ok=False)


def test_a_reload_fails_for_a_quota_that_it_does_not_change(site: Site) -> None:
    site.load([{"user": {"id": "cy", "file_quota": 1000}}])
    corrected = [{"user": {"id": "cy", "file_quota": 2000}}]
    assert "roost file quota" in site.load(corrected, "--reload", ok=False)
    site.call("PUT", "/v1/users/cy/file-quota", {"quota_bytes": 2000})
    site.load(corrected, "--reload")


def test_a_ban_made_during_an_import_is_kept(site: Site) -> None:
    site.run("group", "create", "--as=ann", "--key=k", "eve")
    (chat,) = site.listed("ann")
    lines = [*GROUP, *(message("g", n) for n in range(1, 1500))]
    lines += [room("k"), member("k", "ann"), member("k", "eve"), message("k", 1500)]
    (site.folder / "in.jsonl").write_text("\n".join(map(json.dumps, lines)))
    with ThreadPoolExecutor() as pool:
        running = pool.submit(site.command, "import", "in.jsonl", "--rate=200")
        until("the import has begun", lambda: site.call("GET", "/v1/imports")["imports"])
        site.ask("ann", "ban", conversation=chat["id"], user="eve")
    assert not running.result().ok
    assert "has bans" in running.result().said
    assert site.listed("eve") == []
    assert "k loses 1 bans: eve" in site.load(lines, "--reload")


def test_a_reload_keeps_the_kept_messages_of_a_deleted_user(site: Site) -> None:
    lines = [*GROUP, member("g", "bob"), message("g", 1, "bob"), message("g", 2), message("g", 3)]
    site.load(lines)
    site.run("user", "delete", "bob", "--messages=keep")
    assert "messages of a deleted user" in site.load(lines, "--reload", "--skip-invalid")
    assert site.texts("ann") == ["m1", "m2", "m3"]


def test_a_wrong_user_who_has_written_fails_the_corrected_file(site: Site) -> None:
    site.load([direct("d", "ann", "eve"), message("d", 1)])
    site.ask("eve", "send", to="ann", body="who?")
    assert "ann and eve" in site.load([direct("d", "ann", "bob"), message("d", 1)], ok=False)


def test_two_wrong_users_are_recognized_by_the_first_message(site: Site) -> None:
    site.load([direct("d", "eve", "max"), message("d", 1, "eve")])
    assert "eve and max" in site.load([direct("d", "ann", "bob"), message("d", 1)], ok=False)
    site.load([direct("d", "ann", "bob"), message("d", 2)])


def test_a_reload_reports_a_changed_remark_and_the_relations_of_dropped_users(site: Site) -> None:
    def remark(text: str) -> Json:
        return {"relation": {"user": "ann", "other": "bob", "remark": text}}

    site.load([remark("Bbo"), {"relation": {"user": "eve", "other": "max", "contact": True}}])
    assert "does not change a remark" in site.load([remark("Bob")], "--reload", ok=False)
    site.ask("ann", "set_relation", user="bob", remark="Bob")
    for flag in "--reload", "--verify":
        assert "the relations of eve" in site.load([remark("Bob")], flag)


def test_a_user_deleted_during_a_reload_keeps_its_messages(site: Site) -> None:
    kept = [room("k"), member("k", "cy"), member("k", "bob"), message("k", 1, "bob")]
    site.load(kept)
    version = site.call("POST", "/v1/import-lookup", {})["id_counter"]
    lines = [*GROUP, *(message("g", n) for n in range(1, 1500)), *kept, message("k", 1500, "cy")]
    (site.folder / "in.jsonl").write_text("\n".join(map(json.dumps, lines)))
    with ThreadPoolExecutor() as pool:
        running = pool.submit(site.command, "import", "in.jsonl", "--reload", "--rate=200")
        until("the import has begun", lambda: site.call("GET", "/v1/imports")["imports"])
        site.run("user", "delete", "bob", "--messages=keep")
    assert not running.result().ok
    assert "bob was deleted meanwhile" in running.result().said
    outdated = {"discard": [site.listed("cy")[0]["id"]], "if_id_counter": version}
    assert "error" not in site.call("POST", "/v1/imports", outdated)
    assert site.texts("cy") == ["m1"]
