"""Randomized import and export tests that compare each user's view and permissions.

ROOST_TEST_SEED is the first seed, and ROOST_TEST_ALL tries more.
"""

import json
import os
import time
from pathlib import Path
from random import Random

import jwt
import pytest
from websockets.sync.client import connect

from .support import T0, Json, NodeFactory, SingleNode, direct, member, message, room, title

FIRST_SEED = int(os.environ.get("ROOST_TEST_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + (20 if os.environ.get("ROOST_TEST_ALL") else 2))
USERS = [f"u{number}" for number in range(7)]
DAY_MS = 86_400_000


def random_permissions(rng: Random) -> Json:
    """Random group permissions."""
    roles = {
        name: rng.choice(["members", "members", "admins"]) for name in ("write", "add", "change")
    }
    return roles | {
        "history": rng.choice(["all", "joined"]),
        "join": rng.choice(["added", "anyone"]),
    }


def candidate_operations(rng: Random, other: str, seq: int) -> list[tuple[str, Json]]:
    """Operations in a conversation. Some will be refused."""
    on, text = rng.random() < 0.7, f"t{rng.randrange(10_000)}"
    extras: list[Json] = [
        {},
        {},
        {"reply_to": seq},
        {"thread": seq},
        {"mentions": [other]},
        {"silent": True},
        {"ttl_ms": DAY_MS},
        {"data": {"k": text}, "content_type": "x/y"},
    ]
    return [
        *(("send", {"body": text, **extra}) for extra in extras),
        *(("arrange", {name: on}) for name in ("pinned", "hidden", "unread")),
        ("arrange", {"cleared_to": seq}),
        ("edit", {"seq": seq, "body": text}),
        ("recall", {"seq": seq}),
        ("react", {"seq": seq, "reaction": rng.choice("ab"), "on": on}),
        *[("pin", {"seq": seq, "on": on})] * 2,
        ("read", {"seq": seq}),
        *[("add_members", {"members": [other]})] * 3,
        ("remove_members", {"members": [other]}),
        ("leave", {}),
        ("set_role", {"user": other, "role": rng.choice(["owner", "admin", "member"])}),
        ("mute", {"user": other, "until_ms": int(time.time() * 1000) + DAY_MS}),
        ("ban", {"user": other, "on": on}),
        ("set_notifications", {"on": on, "mentions": not on and rng.random() < 0.5}),
        ("change_conversation", {"terms": random_permissions(rng), "data": {"topic": text}}),
    ]


def create_random_group(node: SingleNode, rng: Random, number: int) -> None:
    """Number 0 is a channel, and number 1 has expiring messages."""
    owner, *members = rng.sample(USERS, 5)
    retention = {"ttl_ms": 9 * DAY_MS} if number == 1 else "forever"
    node.act(
        owner,
        "create_conversation",
        kind="group" if number else "channel",
        name=f"g{number}",
        members=members,
        terms=random_permissions(rng),
        retention=retention,
    )


def run_random_operations(node: SingleNode, rng: Random) -> None:
    """Runs random operations as random users, until each kind has succeeded."""
    for number in range(4):
        create_random_group(node, rng, number)
    untried = {name for name, _ in candidate_operations(rng, "", 0)} | {
        "file",
        "stream",
        "set_relation",
        "set_profile",
    }
    for step in range(20_000):
        if step > 500 and not untried:
            return
        if step > 500 and step % 250 == 0:
            # Groups shrink at random, until moderation almost never succeeds.
            create_random_group(node, rng, step)
        user, other = rng.sample(USERS, 2)
        chats = node.listed(user)
        if not chats or rng.random() < 0.02:
            node.act(user, "send", to=other, body="hello")
            continue
        chat = rng.choice(chats)
        name, fields = rng.choice(
            [
                *candidate_operations(rng, other, rng.randint(1, chat["tail"] + 1)),
                (
                    "set_relation",
                    {
                        "user": other,
                        rng.choice(["contact", "contact", "blocked"]): rng.random() < 0.6,
                        "remark": "pal",
                    },
                ),
                ("set_profile", {"name": f"n{step}", "data": {"a": "b"}}),
                ("file", {}),
                ("stream", {"streaming": True, "body": "so"}),
            ]
        )
        if name == "file":
            fields = {"files": [node.upload(user, rng.randbytes(9))]}
        response = node.act(
            user, "send" if name in ("file", "stream") else name, conversation=chat["id"], **fields
        )
        if "error" in response:
            continue
        untried.discard(name)
        if name == "file":
            node.act(
                other,
                "send",
                to=user,
                files=[
                    {"id": fields["files"][0], "conversation": chat["id"], "seq": response["seq"]}
                ],
            )
        elif name == "stream":
            end = {"body": "so far", **rng.choice([{}, {"interrupted": True}, {"final": True}])}
            assert "error" not in node.call(
                "PATCH", f"/v1/conversations/{chat['id']}/messages/{response['seq']}", end
            )
    pytest.fail(f"never succeeded: {untried}")


def probe_permissions(node: SingleNode) -> Json:
    """Probes each user's permissions, and returns the outcomes. This modifies the cluster."""
    outcomes: Json = {}
    groups = sorted(
        (
            it
            for it in node.call("GET", "/v1/conversations")["conversations"]
            if it["kind"] != "direct"
        ),
        key=title,
    )

    def attempt(user: str, where: str, operation: str, **fields: object) -> None:
        name = f"{user} {operation} {where}"
        outcomes[name] = (
            node.act(user, operation, client_id=name, **fields).get("error", {}).get("code")
        )

    for user in USERS:
        outcomes[f"{user} uploads"] = bool(node.upload(user, b"x"))
        for other in USERS:
            attempt(user, f"to {other}", "send", to=other, body="x")
        for group in groups:
            attempt(user, title(group), "join", conversation=group["id"])
            # Re-add the user to expose restrictions that outlast a membership.
            node.call("PUT", f"/v1/conversations/{group['id']}/members/{user}")
        outcomes[f"{user} sees"] = node.texts(user)
        for chat in sorted(node.listed(user), key=title):
            for it in node.history(user, chat):
                if it["sender"] == user:
                    attempt(
                        user,
                        f"{title(chat)} {it['client_id']}",
                        "edit",
                        conversation=chat["id"],
                        seq=it["seq"],
                        body="y",
                    )
            attempt(user, title(chat), "send", conversation=chat["id"], body="x")
            attempt(
                user,
                title(chat),
                "add_members",
                conversation=chat["id"],
                members=[f"friend-{user}"],
            )
            attempt(
                user, title(chat), "change_conversation", conversation=chat["id"], data={"by": user}
            )
    return outcomes


def connects(node: SingleNode, token: str, device: str) -> bool:
    """Whether a token is accepted."""
    with connect(f"ws://{node.address}/v1/ws", proxy=None) as socket:
        socket.send(
            json.dumps(
                {"id": 1, "connect": {"token": token, "device": {"id": device, "kind": "app"}}}
            )
        )
        return "ok" in json.loads(socket.recv())


def assert_equivalent(left: SingleNode, right: SingleNode) -> None:
    """Compares what users see, and then what they may do."""
    for user in USERS:
        assert left.view(user) == right.view(user), user
    assert probe_permissions(left) == probe_permissions(right)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_cluster_equals_its_exported_copy(start: NodeFactory, tmp_path: Path, seed: int) -> None:
    (tmp_path / "secret").write_text("s" * 64)
    old, new = (start("--token-secrets", str(tmp_path / "secret")) for _ in range(2))
    run_random_operations(old, rng := Random(seed))
    times = {"iat": int(time.time()) - 1, "exp": int(time.time()) + 3600}
    tokens = [
        (jwt.encode({"sub": user, "device": device, **times}, "s" * 64), device)
        for user in USERS
        for device in ("phone", "web")
    ]
    suspended, signed_out, device_revoked, limited, deleted = rng.sample(USERS, 5)
    old.run("user", "suspend", suspended)
    old.run("user", "sign-out", signed_out)
    old.run("user", "sign-out", device_revoked, "--device=phone")
    old.run("user", "delete", deleted, "--messages", rng.choice(["keep", "remove"]))
    assert "error" not in old.call("PUT", f"/v1/users/{limited}/file-quota", {"quota_bytes": 1})
    old.export_to(new)
    new.run("import", "all.jsonl", "--verify")
    before, after = (
        [connects(node, token, device) for token, device in tokens] for node in (old, new)
    )
    assert (after, before.count(False)) == (before, 7)
    assert_equivalent(old, new)


def mutate_source(source: list[Json], rng: Random, number: int) -> None:
    """Makes one random change in the old system."""
    chat = rng.choice([it["conversation"] for it in source if "conversation" in it])
    user, earlier = rng.choice(chat.get("users", USERS)), rng.randrange(number)
    chat_messages = [it for it in source if it.get("message", {}).get("conversation") == chat["id"]]
    member_key = member(chat["id"], user)["member"].items()
    extras: list[Json] = [
        {},
        {"thread": earlier},
        {"reply_to": earlier},
        {"mentions": [rng.choice(USERS)]},
        {"pinned": True},
        {"files": [{"path": "a", "name": f"{earlier}.txt"}]},
        {"at_ms": T0 + 1000 * earlier},
    ]
    match rng.randrange(12):
        case 0 if chat_messages:
            source.remove(rng.choice(chat_messages))
        case 1 if chat_messages:
            rng.choice(chat_messages)["message"] |= {
                "body": f"edit {number}",
                "edited_at_ms": T0 + 1000 * number,
            }
        case 2 if chat_messages:
            rng.choice(chat_messages)["message"]["reactions"] = [{"reaction": "a", "user": user}]
        case 3 | 4:
            source[:] = [it for it in source if not member_key <= it.get("member", {}).items()]
            fields: list[Json] = [
                {"read": earlier},
                {"cleared_to": earlier},
                {"role": "admin"},
                {"joined_at_ms": T0 + 1000 * earlier},
            ]
            source += [
                member(chat["id"], user, **it) for it in rng.sample(fields, rng.random() < 0.8)
            ]
        case 5:
            source[USERS.index(user)] = {"user": {"id": user, "name": f"n{number}"}}
            chat |= {"terms": random_permissions(rng)} if chat["kind"] == "group" else {}
        case _:
            source.append(message(chat["id"], number, user, **rng.choice(extras)))


@pytest.mark.parametrize("seed", SEEDS)
def test_a_hold_changes_and_a_cutover_equal_a_clean_import(start: NodeFactory, seed: int) -> None:
    migrated, clean, rng = start(), start(), Random(seed)
    (migrated.folder / "a").write_text("a")
    source: list[Json] = [{"user": {"id": user}} for user in USERS]
    source += [room(f"g{number}") for number in range(3)] + [
        direct(user, "u0", user) for user in USERS[1:4]
    ]
    # The last one corrects a finished import.
    dumps = {300: ["--hold"], 320: ["--hold", "--reload"], 340: ["--reload"], 350: ["--reload"]}
    for number in range(1, 341 + 10 * (seed % 2)):
        mutate_source(source, rng, number)
        if number in dumps:
            migrated.load(rng.sample(source, len(source)), *dumps[number])
    migrated.load(source, "--verify")
    clean.load(source)
    assert_equivalent(migrated, clean)
