"""Tests the data kept and the diagnostics printed by cutovers, reloads, skips and exports."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from launcher import until

from .support import T0, Json, NodeFactory, SingleNode, direct, member, message, room

GROUP = [room("g"), member("g", "ann")]


def test_a_reload_and_a_cancel_keep_uploaded_files(start: NodeFactory) -> None:
    node = start("--file-quota=1MiB")
    (node.folder / "a").write_bytes(bytes(600_000))

    def files() -> list[tuple[str, str]]:
        listed = node.call("GET", "/v1/files?user=ann")["files"]
        return [(it["file"]["id"], it["state"]) for it in listed]

    node.load([*GROUP, message("g", 1, files=[{"path": "a"}])], "--hold")
    held = files()
    node.run("import", "cancel", "g")
    until("the file is an unsent upload", lambda: files() == [(held[0][0], "unsent")])
    for body, flag in ("old", "--hold"), ("new", "--reload"):
        node.load([*GROUP, message("g", 1, body=body, files=[{"path": "a"}])], flag)
    assert files() == held
    node.call("DELETE", f"/v1/files/{held[0][0]}")
    assert "removed" in node.load(
        [*GROUP, message("g", 1, files=[{"path": "a"}])], "--reload", ok=False
    )


def test_a_cutover_reports_deletions_and_large_ones_need_allow_loss(node: SingleNode) -> None:
    chat = [direct("d", "ann", "bob"), *(message("d", n) for n in (1, 2, 3))]
    node.load([*GROUP, *chat, *(message("g", n) for n in range(90))], "--hold")
    later = [*GROUP, *chat, *(message("g", n) for n in range(30, 125))]
    output = node.load(later, "--reload", "--skip-invalid", ok=False)
    assert "30 of 93" in output
    assert "--allow-loss" in output
    output = node.load([*GROUP, *chat[:2], *(message("g", n) for n in range(90))], "--reload")
    assert "d loses 2 messages: 2, 3" in output
    node.load(later, "--reload", "--allow-loss")
    node.load(later, "--verify")


def test_a_conversation_that_stays_held_fails_the_cutover_with_its_users(node: SingleNode) -> None:
    node.load([direct("d", "cy", "bob"), message("d", 1, "cy")], "--hold")
    for flag in "--reload", "--verify":
        assert "bob and cy" in node.load([*GROUP, message("g", 1)], flag, ok=False)
    node.run("user", "delete", "bob", "--messages=keep")
    assert "bob" not in node.run("import", "status")
    node.run("import", "cancel", "--all")
    assert node.texts("ann") == ["m1"]


def test_members_times_profiles_and_the_whole_import_can_be_corrected(node: SingleNode) -> None:
    def lines(name: str, user: str, at_ms: int) -> list[Json]:
        return [
            {"user": {"id": "ann", "name": name}},
            *GROUP,
            member("g", user, read=0),
            message("g", 1, at_ms=at_ms),
        ]

    node.load(lines("Zoe", "former", T0))
    assert "also has the member former" in node.load(
        [*GROUP, message("g", 1, at_ms=T0)], "--verify", ok=False
    )
    assert node.act("former", "read", conversation=node.listed("ann")[0]["id"], seq=1)["seq"] == 1
    for correct in lines("Zoe", "bob", T0), lines("Zoë", "bob", T0), lines("Zoë", "bob", T0 + 1):
        assert "--reload" in node.load(correct, ok=False)
        node.load(correct, "--reload")
        node.load(correct, "--verify")
    assert (node.texts("former"), node.texts("bob")) == ([], ["m1"])
    node.act("ann", "set_profile", name="Mine")
    assert "ann keeps its own profile" in node.load(correct, "--reload")
    assert "--allow-loss" in node.command("import", "cancel", "--all").output
    node.run("import", "cancel", "--all", "--allow-loss")
    assert node.texts("bob") == []


USER_OPERATIONS: dict[str, Json] = {
    "send": {"body": "hi"},
    "recall": {"seq": 1},
    "edit": {"seq": 1, "body": "x"},
    "arrange": {"cleared_to": 1},
    "leave": {},
}


@pytest.mark.parametrize("operation", USER_OPERATIONS)
def test_a_conversation_in_use_is_never_replaced(node: SingleNode, operation: str) -> None:
    node.load([*GROUP, message("g", 1)])
    assert "error" not in node.act(
        "ann", operation, conversation=node.listed("ann")[0]["id"], **USER_OPERATIONS[operation]
    )
    before = node.view("ann")
    node.load([*GROUP, message("g", 1)], "--reload")
    assert "in use" in node.load([*GROUP, message("g", 1), message("g", 2)], "--reload", ok=False)
    node.run("import", "cancel", "--all", "--allow-loss")
    assert node.view("ann") == before


def test_an_empty_conversation_takes_its_history_and_keeps_its_id(node: SingleNode) -> None:
    node.act("ann", "create_conversation", kind="direct", members=["bob"])
    node.run("group", "create", "--as=ann", "--key=k", "eve")
    node.load(GROUP)
    ids = {it["id"] for it in node.listed("ann")}
    lines = [*GROUP, room("k"), member("k", "ann"), direct("d", "ann", "bob")]
    lines += [message("g", 1), message("k", 2), message("d", 3)]
    assert "k loses 1 members: eve" in node.load(lines)
    node.load(lines, "--verify")
    for chat in ids:
        assert node.act("ann", "send", conversation=chat, body="new")["seq"] == 2
    assert (node.texts("ann"), node.texts("eve")) == (["m1", "m2", "m3", *["new"] * 3], [])


def test_a_reimport_does_not_restore_deleted_data(node: SingleNode) -> None:
    lines = [*GROUP, message("g", 1), direct("d", "cy", "bob"), message("d", 1, "cy")]
    node.load(lines)
    node.call("DELETE", f"/v1/conversations/{node.listed('ann')[0]['id']}")
    assert "g was deleted after its import" in node.load(lines, "--reload")
    node.run("user", "delete", "bob", "--messages=remove")
    node.run("user", "restore", "bob")
    node.load(lines, "--reload", "--skip-invalid")
    assert node.texts("ann") + node.texts("bob") == []
    node.load(lines, "--skip-invalid", "--reimport-deleted")
    assert (node.texts("ann"), node.texts("bob")) == (["m1"], [])


def test_an_invalid_optional_field_is_skipped_without_its_record(node: SingleNode) -> None:
    (node.folder / "a").write_text("a")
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
    node.load(lines, ok=False)
    assert "messages left out: 1" in node.load(lines, "--skip-invalid")
    node.load(lines, "--skip-invalid", "--verify")
    first, second, third = node.history("ann", node.listed("ann")[0])
    assert (len(first["files"]), second["thread"], len(second["reactions"])) == (1, 1, 1)
    assert third["body"] == "half \ufffd"
    assert (node.texts("bob"), node.texts("cy")) == (["m1", "m2", "m3"], ["m2", "m3"])


def test_skipping_gives_nobody_more_access(node: SingleNode) -> None:
    ambiguous_fields: list[Json] = [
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
    for n, fields in enumerate(ambiguous_fields):
        lines += [
            direct(f"d{n}", "ann", f"u{n}"),
            message(f"d{n}", 1),
            member(f"d{n}", f"u{n}", **fields),
        ]
    truncated_line = json.dumps(member("d0", "ann", cleared_to=1))[:-1]
    assert "cannot be skipped" in node.load([*lines, truncated_line], "--skip-invalid", ok=False)
    node.load(lines, "--skip-invalid")
    assert [node.texts(user) for user in ("late", "u0", "u1", "u2", "u3")] == [[]] * 5
    assert node.texts("muted") == ["m1"]
    assert "error" in node.act(
        "muted", "send", conversation=node.listed("muted")[0]["id"], body="x"
    )
    assert "error" in node.act("ann", "send", to="u0", body="x")


def test_an_export_keeps_a_boundary_within_one_millisecond(
    node: SingleNode, start: NodeFactory
) -> None:
    guest, new = member("g", "guest", joined_at_ms=T0, joined_after=1), start()
    node.load(
        [
            room("g", terms={"history": "joined"}),
            guest,
            *(message("g", n, at_ms=T0) for n in (1, 2)),
        ]
    )
    node.export_to(new)
    assert new.texts("guest") == ["m2"]


def test_shared_files_and_merged_deleted_users_can_be_exported_again(start: NodeFactory) -> None:
    first, second, third = (start("--file-quota=1MiB") for _ in range(3))
    file = first.upload("shop", bytes(600_000))
    for number in range(5):
        assert "seq" in first.act("shop", "send", to=f"u{number}", files=[file])
    for node, user in (first, "ann"), (second, "bob"):
        node.load(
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
    first.export_to(second)
    first.export_to(second)
    second.export_to(third)
    assert third.texts("desk") == ["ann", "bob"]
    assert all(
        "error" in third.act("desk", "send", to=it["with"], body="x") for it in third.listed("desk")
    )


def test_a_typo_or_a_skipped_message_gives_no_more_access(node: SingleNode) -> None:
    times = [message("g", 5, at_ms=T0), message("g", 2, sender=""), message("g", 7)]
    members = [member("g", "bob", lfet=True), member("g", "cy", cleared_to=2)]
    node.load(
        [*GROUP, *members, *times, {"user": {"id": "cy", "file_quota": "1KB"}}], "--skip-invalid"
    )
    assert (node.texts("bob"), node.texts("cy"), node.upload("cy", b"x")) == ([], ["m7"], None)


def test_a_direct_conversation_with_a_wrong_user_fails_until_it_is_cancelled(
    node: SingleNode,
) -> None:
    node.load([direct("d", "ann", "bob"), message("d", 1)])
    node.load([direct("d", "ann", "eve"), message("d", 1)], "--prefix=other-")
    correct = [direct("d", "ann", "cy"), message("d", 1)]
    assert "ann and bob" in node.load(correct, "--reload", ok=False)
    node.load(correct, "--skip-invalid")
    assert "another user" in node.load(correct, "--verify", ok=False)
    node.run("import", "cancel", node.listed("bob")[0]["id"])
    node.load(correct, "--verify")
    assert [node.texts(user) for user in ("bob", "cy", "eve")] == [[], ["m1"], ["m1"]]


def test_a_reload_fails_for_an_imported_relation_that_the_input_lacks(node: SingleNode) -> None:
    correct: list[Json] = [{"relation": {"user": "ann", "other": "cy", "contact": True}}]
    node.load([*correct, {"relation": {"user": "ann", "other": "bob", "contact": True}}])
    assert "error" not in node.act("ann", "set_relation", user="eve", blocked=True)
    assert "ann also has `contact` for bob" in node.load(correct)
    assert "for bob" in node.load([{"user": {"id": "ann", "name": "Ann"}}], "--reload")
    for flag in "--reload", "--verify":
        assert "ann also has `contact` for bob" in node.load(correct, flag, ok=False)
    node.act("ann", "set_relation", user="bob", contact=False)
    node.load(correct, "--reload")


@pytest.mark.parametrize("first", ["--hold", "--reload"])
def test_other_bytes_in_a_file_of_the_same_size_are_reloaded(node: SingleNode, first: str) -> None:
    lines = [room("g", picture={"path": "p.png"}), member("g", "ann")]
    lines += [message("g", 1), message("g", 2, files=[{"path": "a"}])]
    for name in "a", "p.png":
        (node.folder / name).write_text("old")
    node.load(lines, first)
    for name in "a", "p.png":
        (node.folder / name).write_text("new")
        assert "--reload" in node.load(lines, ok=False)
        assert "to reload" in node.load(lines, "--reload")
        node.load(lines, "--verify")
    assert "to reload" not in node.load(lines, "--reload")


def test_an_empty_group_keeps_its_members_through_a_hold_and_its_mutes(node: SingleNode) -> None:
    group = {"kind": "group", "owner": "ann", "members": ["bob"], "key": "g", "client_id": "g"}
    node.call("POST", "/v1/conversations", group)
    (chat,) = node.listed("bob")
    node.load([*GROUP, message("g", 1)], "--hold")
    assert node.listed("bob") == [chat]
    node.act("ann", "mute", conversation=chat["id"], user="bob", until_ms=2 * T0)
    assert "mutes" in node.load([*GROUP, member("g", "bob"), message("g", 1)], ok=False)


def test_a_reload_fails_for_a_quota_that_it_does_not_change(node: SingleNode) -> None:
    node.load([{"user": {"id": "cy", "file_quota": 1000}}])
    corrected = [{"user": {"id": "cy", "file_quota": 2000}}]
    assert "roost file quota" in node.load(corrected, "--reload", ok=False)
    node.call("PUT", "/v1/users/cy/file-quota", {"quota_bytes": 2000})
    node.load(corrected, "--reload")


def test_a_ban_made_during_an_import_is_kept(node: SingleNode) -> None:
    node.run("group", "create", "--as=ann", "--key=k", "eve")
    (chat,) = node.listed("ann")
    lines = [*GROUP, *(message("g", n) for n in range(1, 1500))]
    lines += [room("k"), member("k", "ann"), member("k", "eve"), message("k", 1500)]
    (node.folder / "in.jsonl").write_text("\n".join(map(json.dumps, lines)))
    with ThreadPoolExecutor() as pool:
        import_task = pool.submit(node.command, "import", "in.jsonl", "--rate=200")
        until("the import has begun", lambda: node.call("GET", "/v1/imports")["imports"])
        node.act("ann", "ban", conversation=chat["id"], user="eve")
    assert not import_task.result().ok
    assert "has bans" in import_task.result().output
    assert node.listed("eve") == []
    assert "k loses 1 bans: eve" in node.load(lines, "--reload")


def test_a_reload_keeps_the_kept_messages_of_a_deleted_user(node: SingleNode) -> None:
    lines = [*GROUP, member("g", "bob"), message("g", 1, "bob"), message("g", 2), message("g", 3)]
    node.load(lines)
    node.run("user", "delete", "bob", "--messages=keep")
    assert "messages of a deleted user" in node.load(lines, "--reload", "--skip-invalid")
    assert node.texts("ann") == ["m1", "m2", "m3"]


def test_a_wrong_user_who_has_written_fails_the_corrected_file(node: SingleNode) -> None:
    node.load([direct("d", "ann", "eve"), message("d", 1)])
    node.act("eve", "send", to="ann", body="who?")
    assert "ann and eve" in node.load([direct("d", "ann", "bob"), message("d", 1)], ok=False)


def test_two_wrong_users_are_recognized_by_the_first_message(node: SingleNode) -> None:
    node.load([direct("d", "eve", "max"), message("d", 1, "eve")])
    assert "eve and max" in node.load([direct("d", "ann", "bob"), message("d", 1)], ok=False)
    node.load([direct("d", "ann", "bob"), message("d", 2)])


def test_a_reload_reports_a_changed_remark_and_the_relations_of_dropped_users(
    node: SingleNode,
) -> None:
    def remark(text: str) -> Json:
        return {"relation": {"user": "ann", "other": "bob", "remark": text}}

    node.load([remark("Bbo"), {"relation": {"user": "eve", "other": "max", "contact": True}}])
    assert "does not change a remark" in node.load([remark("Bob")], "--reload", ok=False)
    node.act("ann", "set_relation", user="bob", remark="Bob")
    for flag in "--reload", "--verify":
        assert "the relations of eve" in node.load([remark("Bob")], flag)


def test_a_user_deleted_during_a_reload_keeps_its_messages(node: SingleNode) -> None:
    kept = [room("k"), member("k", "cy"), member("k", "bob"), message("k", 1, "bob")]
    node.load(kept)
    version = node.call("POST", "/v1/import-lookup", {})["id_counter"]
    lines = [*GROUP, *(message("g", n) for n in range(1, 1500)), *kept, message("k", 1500, "cy")]
    (node.folder / "in.jsonl").write_text("\n".join(map(json.dumps, lines)))
    with ThreadPoolExecutor() as pool:
        import_task = pool.submit(node.command, "import", "in.jsonl", "--reload", "--rate=200")
        until("the import has begun", lambda: node.call("GET", "/v1/imports")["imports"])
        node.run("user", "delete", "bob", "--messages=keep")
    assert not import_task.result().ok
    assert "bob was deleted meanwhile" in import_task.result().output
    outdated = {"discard": [node.listed("cy")[0]["id"]], "if_id_counter": version}
    assert "error" not in node.call("POST", "/v1/imports", outdated)
    assert node.texts("cy") == ["m1"]


def test_a_reload_fails_for_a_contact_request_that_differs(node: SingleNode) -> None:
    def contact_request(user: str, other: str, text: str = "hi") -> Json:
        return {"relation": {"user": user, "other": other, "asked": True, "text": text}}

    node.load([contact_request("ann", "bob")])
    node.load([contact_request("ann", "bob")], "--reload")
    assert "`text` for bob" in node.load(
        [contact_request("ann", "bob", "hello")], "--reload", ok=False
    )
    assert "`asked` for bob" in node.load([contact_request("bob", "ann")], "--reload", ok=False)
    for flag in "--reload", "--verify":
        node.load([contact_request("ann", "bob"), contact_request("bob", "ann")], flag)
        assert "`contact` for bob" in node.load([contact_request("ann", "bob")], flag, ok=False)
