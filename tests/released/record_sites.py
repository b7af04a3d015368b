"""The part of record_features.py for state machine version 22: a team at a hub, and its site."""

import json
from pathlib import Path
from urllib.parse import urlsplit

from harness.nodes import Cluster, Node, until
from harness.wire import Api, Json

CREW = ["ann", "bob"]
#: The longest lifetime of a message.
TEN_YEARS_MS = 3_650 * 86_400_000
#: The year 3000.
FUTURE_MS = 32_503_680_000_000
FILE_BYTES = 3_000


def upload(api: Api, size: int) -> str:
    """Uploads `content(size)` of tests/processes/files.rs as ann, and returns its ID."""
    content = bytes(at % 251 for at in range(size))
    return str(api.call("POST", "/v1/files?user=ann&name=plan.bin", content)["file"]["id"])


def write_team(api: Api, half: str) -> tuple[str, str]:
    """Uses each of a team's features. Returns the group, and the path of its incoming webhook."""
    terms = {"join": "anyone", "listed": True, "notices": True, "quiet_threads": True}
    fields = {"kind": "group", "name": half, "members": [*CREW, "cat"], "terms": terms}
    group = str(api.call("POST", "/v1/conversations", fields)["conversation"])

    def act(user: str, operation: str, **fields: object) -> Json:
        return api.act(user, operation, conversation=group, **fields)

    act("dan", "join")
    files = [upload(api, FILE_BYTES)]
    root = act("ann", "send", client_id=f"{half}-1", body="all", mention_all=True, files=files)
    act("bob", "send", client_id=f"{half}-2", body="quietly", thread=root["seq"])
    api.act("bob", "set_quiet_hours", from_minute=1_320, to_minute=420, time_zone="Europe/Berlin")
    api.call(
        "PUT", f"/v1/users/guest-{half}/guest", {"conversations": [group], "until_ms": FUTURE_MS}
    )
    hook = api.call("POST", "/v1/incoming-webhooks", {"conversation": group, "name": half})
    api.call("PUT", f"/v1/holds/conversations/{group}", {"note": half})
    held = act("cat", "send", client_id=f"{half}-3", body="preserved")
    act("cat", "recall", client_id=f"{half}-4", seq=held["seq"])
    return group, urlsplit(hook["url"]).path


def write_at_site(api: Api, group: str, text: str) -> None:
    """Sends a file with this text, and changes the group."""
    files = [upload(api, FILE_BYTES)]
    sent = api.act("ann", "send", conversation=group, client_id=text, body=text, files=files)
    api.act("bob", "react", conversation=group, seq=sent["seq"], reaction="👍")
    api.act("bob", "read", conversation=group, seq=sent["seq"])
    api.act("bob", "set_profile", name=f"Bob {text}")


def await_settled(hub: Node, site: Node) -> None:
    """Waits until the site has everything, and nothing to send."""

    def is_settled(node: Node) -> bool:
        (link,) = node.api.call("GET", "/v1/sites")["sites"]
        return bool(link["unsent"] == link["incoming"] == 0 and not link.get("waiting_files"))

    until("the site is settled", lambda: is_settled(site) and is_settled(hub))


def reads(node: Node, paths: list[str]) -> list[Json]:
    """Reads with their responses, less the log position."""
    asked: list[Json] = [{"method": "GET", "path": path, "body": None} for path in paths]
    as_bob: Json = {"method": "POST", "path": "/v1/users/bob/requests"}
    asked += [as_bob | {"body": {operation: {}}} for operation in ("browse", "quiet_hours")]
    for read in asked:
        read["response"] = node.api.call(read["method"], read["path"], read["body"])
        for position in "applied", "mark":
            read["response"].pop(position, None)
    return asked


def record_sites(hub: Node, site: Node, folder: Path) -> None:
    """Leaves both killed, with each feature in a checkpoint and in the log after it."""
    hub.api.call("PUT", "/v1/retention", {"retention": {"ttl_ms": TEN_YEARS_MS}})
    shared, hooks = ["/v1/conversations", "/v1/retention", "/v1/users"], []
    at_hub = ["/v1/incoming-webhooks", "/v1/holds"]
    for half, end in ("first", Node.stop), ("second", Node.kill):
        group, hook = write_team(hub.api, half)
        hooks.append(hook)
        path = f"/v1/conversations/{group}"
        shared += [f"{path}/members", f"{path}/messages"]
        at_hub.append(f"{path}/preserved")
        if half == "first":
            invitation = hub.run("site", "invite", "ship").strip()
            hub.run("site", "add", "ship", *CREW)
            site.run("site", "join", invitation)
        until("the group has arrived", lambda: site.api.request_once("GET", path)[0] == 200)  # noqa: B023
        write_at_site(site.api, group, f"sent {half}")
        await_settled(hub, site)
        (folder / "hub.json").write_text(json.dumps(reads(hub, shared + at_hub)))
        end(hub)
        write_at_site(site.api, group, f"unsent {half}")
        (folder / "site.json").write_text(json.dumps(reads(site, shared)))
        end(site)
        if half == "first":
            for node in hub, site:
                node.start()
                node.wait()
    (folder / "hooks.json").write_text(json.dumps(hooks))


def record_hub_and_site(binary: Path, folder: Path, *settings: str) -> None:
    """Writes hub/, site/ and their files into the folder."""
    clusters = [Cluster(binary, folder / f"{it}-cluster", 1, *settings) for it in ("hub", "site")]
    with clusters[0].running() as hub, clusters[1].running() as site:
        for cluster in hub, site:
            cluster.start_upgraded()
        record_sites(hub.nodes[0], site.nodes[0], folder)
    for name, cluster in ("hub", hub), ("site", site):
        keep(cluster.nodes[0], folder / name)


def keep(node: Node, folder: Path) -> None:
    """Moves a stopped node's data, without its keys and its address."""
    for name in "token.key", "token.pub", "node.toml":
        (node.data / name).unlink(missing_ok=True)
    node.data.rename(folder)
