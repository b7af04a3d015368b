"""Who is typing and who is online, told at whichever node they and their watchers are."""

from checks import check, refused


def news(c, name, device, online, kind="app"):
    """The push that a device came or went."""
    return {"user": c.user(name), "device": device, "kind": kind, "online": online}


@check
async def typing_is_shown_to_members_at_every_node(c):
    alice = await c.connect("alice")
    mallory = await c.connect("mallory")
    others = [await c.connect("bob", node=c.node + 1), await c.connect("carol", node=c.node + 2)]
    group = await c.group(alice, "bob", "carol")
    assert await alice.request("typing", conversation=group) == {}
    for other in others:
        shown = await other.notice("typing")
        assert shown == {"conversation": group, "user": c.user("alice")}, shown
    await refused("not_a_member", mallory.request("typing", conversation=group))
    await refused("not_found", mallory.request("typing", conversation="g-none"))
    assert alice.notices.empty() and mallory.notices.empty()


@check
async def presence_tells_who_is_online_and_then_who_comes_and_goes(c):
    group = {"kind": "group", "owner": c.user("alice"), "client_id": c.client_id()}
    group["members"] = [c.user("bob"), c.user("carol")]
    status, made = await c.cluster.call(
        c.node, "POST", "/v1/conversations", group, c.cluster.admin_token
    )
    assert status == 200, made
    alice = await c.connect("alice")
    bob = await c.connect("bob", node=c.node + 1, device="phone")
    names = [c.user("bob"), c.user("carol")]
    online = await alice.request("presence", users=names)
    assert set(online) == set(names) and online[c.user("carol")] == [], online
    [phone] = online[c.user("bob")]
    assert phone["device"] == "phone" and phone["kind"] == "app" and phone["since_ms"] > 0, phone

    web = await c.connect("carol", node=c.node + 2, device="browser", device_kind="web")
    assert await alice.notice("presence") == news(c, "carol", "browser", True, "web")
    await c.connect("carol", device="shop", device_kind="official_account")
    # Bob moves to another node: he was never gone.
    await c.connect("bob", node=c.node, device="phone")
    assert (await bob.wait_closed()).code == 4002
    await web.close()
    assert await alice.notice("presence") == news(c, "carol", "browser", False, "web")
    assert len((await alice.request("presence", users=names))[c.user("bob")]) == 1
