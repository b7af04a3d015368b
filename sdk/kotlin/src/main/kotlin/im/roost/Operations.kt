// Typed wrappers around Roost.call for the operations of the client protocol.
package im.roost

/**
 * Replaces a message's [body], its [data], or both. If the message has changed since [version], by default the stored one, this fails with
 * `already_exists` and the edit stays in [Roost.pendingChanges]; see [Outgoing.isConflict].
 */
public suspend fun Roost.edit(conversation: String, seq: Long, body: String? = null, data: Map<String, String>? = null, version: Long? = null) {
    callIn(conversation, "edit", "seq" to seq, "body" to body, "data" to data, "version" to version)
}

/** Withdraws a message for everybody. */
public suspend fun Roost.recall(conversation: String, seq: Long) {
    callIn(conversation, "recall", "seq" to seq)
}

/** Adds or removes a reaction. */
public suspend fun Roost.react(conversation: String, seq: Long, reaction: String, on: Boolean = true) {
    callIn(conversation, "react", "seq" to seq, "reaction" to reaction, "on" to on)
}

/** Stops a streamed reply, and keeps its text so far. */
public suspend fun Roost.stop(conversation: String, seq: Long) {
    callIn(conversation, "edit", "seq" to seq, "interrupted" to true, "final" to true)
}

/** Creates a group or channel that the user owns, and returns its ID. */
public suspend fun Roost.createConversation(
    members: List<String>,
    name: String? = null,
    kind: ConversationKind = ConversationKind.GROUP,
    retention: Retention? = null,
    picture: String? = null,
    data: Map<String, String>? = null,
    terms: NewTerms? = null,
): String {
    val fields = mapOf("kind" to kind.wire, "members" to members, "name" to name, "retention" to retention)
    return call("create_conversation", fields + mapOf("picture" to picture, "data" to data, "terms" to terms)).getString("conversation")
}

/** Adds users to a group or channel. */
public suspend fun Roost.addMembers(conversation: String, members: List<String>) {
    callIn(conversation, "add_members", "members" to members)
}

/** Removes members, as the owner or an admin. */
public suspend fun Roost.removeMembers(conversation: String, members: List<String>) {
    callIn(conversation, "remove_members", "members" to members)
}

/** Leaves a group or channel. Its messages are then deleted from the local store. */
public suspend fun Roost.leave(conversation: String) {
    callIn(conversation, "leave")
}

/** A page of members with their read positions. Pass its `next` as [after]. */
public suspend fun Roost.members(conversation: String, after: String? = null): MembersPage =
    MembersPage.fromJson(callIn(conversation, "members", "after" to after))

/** The newest replies, or those below [before], in the thread that starts at [seq]. */
public suspend fun Roost.thread(conversation: String, seq: Long, before: Long? = null): HistoryPage =
    HistoryPage.fromJson(callIn(conversation, "history", "thread" to seq, "before" to before))

/** Searches the user's messages on the server. Pass a page's `next` as [after]. */
public suspend fun Roost.search(
    text: String,
    conversation: String? = null,
    sender: String? = null,
    after: String? = null,
    fromMs: Long? = null,
    toMs: Long? = null,
    listed: Boolean? = null,
): SearchPage = SearchPage.fromJson(
    callIn(conversation, "search", "text" to text, "sender" to sender, "after" to after, "from_ms" to fromMs, "to_ms" to toMs, "listed" to listed),
)

/** Joins a group or channel that is open to anyone. */
public suspend fun Roost.join(conversation: String) {
    callIn(conversation, "join")
}

/** Blocks or unblocks a user. */
public suspend fun Roost.block(user: String, on: Boolean = true) {
    call("set_relation", mapOf("user" to user, "blocked" to on))
}

/** Requests, accepts or ends a [contact], with a [text] for the request. [remark] is a private name for that user. */
public suspend fun Roost.setRelation(user: String, contact: Boolean? = null, text: String? = null, remark: String? = null) {
    call("set_relation", mapOf("user" to user, "contact" to contact, "text" to text, "remark" to remark))
}

/** A page of contacts and blocked users. Pass its `next` as [after]. */
public suspend fun Roost.relations(after: String? = null): RelationsPage = RelationsPage.fromJson(call("relations", mapOf("after" to after)))

/** Reports a user to the moderators. */
public suspend fun Roost.reportUser(user: String, reason: String? = null) {
    call("report", mapOf("user" to user, "reason" to reason))
}

/** Reports a message. Pass its [sender] and [text] as shown, in case it has changed since. */
public suspend fun Roost.reportMessage(conversation: String, seq: Long, reason: String? = null, sender: String? = null, text: String? = null) {
    callIn(conversation, "report", "seq" to seq, "reason" to reason, "sender" to sender, "text" to text)
}

/** Pins, hides, marks as unread or clears a conversation, on all of the user's devices. */
public suspend fun Roost.arrange(
    conversation: String,
    pinned: Boolean? = null,
    hidden: Boolean? = null,
    unread: Boolean? = null,
    clearedTo: Long? = null,
) {
    callIn(conversation, "arrange", "pinned" to pinned, "hidden" to hidden, "unread" to unread, "cleared_to" to clearedTo)
}

/** Turns a conversation's notifications on or off. With [mentions], those that mention the user stay on. */
public suspend fun Roost.setNotifications(conversation: String, on: Boolean, mentions: Boolean? = null) {
    callIn(conversation, "set_notifications", "on" to on, "mentions" to mentions)
}

/** Changes the given details. With [version], it does so only if that is still current. */
public suspend fun Roost.changeConversation(
    conversation: String,
    name: String? = null,
    picture: String? = null,
    data: Map<String, String>? = null,
    terms: NewTerms? = null,
    version: Long? = null,
): ConversationVersion = ConversationVersion.fromJson(
    callIn(
        conversation,
        "change_conversation",
        "name" to name,
        "picture" to picture,
        "data" to data,
        "terms" to terms,
        "version" to version,
    ),
)

/** Sets how long the server keeps messages, including existing ones. In a direct conversation, a shorter time covers only later ones. */
public suspend fun Roost.setRetention(conversation: String, retention: Retention) {
    callIn(conversation, "set_retention", "retention" to retention)
}

/** Sets a member's role, as the owner. */
public suspend fun Roost.setRole(conversation: String, user: String, role: Role) {
    callIn(conversation, "set_role", "user" to user, "role" to role.wire)
}

/** Stops a member from writing, or allows it again. */
public suspend fun Roost.mute(conversation: String, user: String, on: Boolean = true, untilMs: Long? = null) {
    callIn(conversation, "mute", "user" to user, "on" to on, "until_ms" to untilMs)
}

/** Removes a user and prevents rejoining, or lifts the ban. */
public suspend fun Roost.ban(conversation: String, user: String, on: Boolean = true) {
    callIn(conversation, "ban", "user" to user, "on" to on)
}

/** Pins or unpins a message for all members. */
public suspend fun Roost.pin(conversation: String, seq: Long, on: Boolean = true) {
    callIn(conversation, "pin", "seq" to seq, "on" to on)
}

/** A page of the members who have read a message, or with [unread] of the others. */
public suspend fun Roost.readers(conversation: String, seq: Long, unread: Boolean = false, after: String? = null): ReadersPage =
    ReadersPage.fromJson(callIn(conversation, "readers", "seq" to seq, "unread" to unread, "after" to after))

/** A page of the members who reacted to a message. */
public suspend fun Roost.reactions(conversation: String, seq: Long, after: String? = null): ReactionsPage =
    ReactionsPage.fromJson(callIn(conversation, "reactions", "seq" to seq, "after" to after))

/** Sends a signal to the members' connected devices, or only [to] one member's. It is never stored. */
public suspend fun Roost.signal(conversation: String, type: String, data: Map<String, String>? = null, to: String? = null) {
    callIn(conversation, "signal", "type" to type, "data" to data, "to" to to)
}

/** The users who are banned from a conversation, for its owner and admins. */
public suspend fun Roost.bannedUsers(conversation: String): List<String> = callIn(conversation, "conversation").texts("banned")

/** A page of the server's list, which includes hidden conversations. Pass its `next` as [after]. */
public suspend fun Roost.fetchConversations(after: String? = null, label: String? = null): ConversationsPage =
    ConversationsPage.fromJson(call("conversations", mapOf("order" to "activity", "after" to after, "label" to label)))

/**
 * The server's count of the messages that the list shows as unread, in all conversations or in those with [label]. Without [muted], it leaves out the
 * conversations whose notifications are off.
 */
public suspend fun Roost.unreadCount(label: String? = null, muted: Boolean = true): Long =
    call("unread", mapOf("label" to label, "muted" to muted.takeUnless { it })).getLong("unread")

/** Adds text to a streaming message at [offset], in bytes of UTF-8. Returns the offset to continue from. */
public suspend fun Roost.append(conversation: String, seq: Long, offset: Long, body: String): Long =
    callIn(conversation, "append", "seq" to seq, "offset" to offset, "body" to body).getLong("offset")

/** Reads up to 32 profiles once. Users without one are omitted. */
public suspend fun Roost.fetchProfiles(users: List<String>): Map<String, Profile> {
    val found = call("profiles", mapOf("users" to users))
    return users.filter(found::has).associateWith { Profile.fromJson(found.getJSONObject(it)) }
}

/** Replaces the user's whole profile. */
public suspend fun Roost.setProfile(name: String? = null, picture: String? = null, data: Map<String, String>? = null) {
    call("set_profile", mapOf("name" to name, "picture" to picture, "data" to data))
}

/** Registers this device's push [token] with the push sender named [service]. Null unregisters it. */
public suspend fun Roost.setPush(token: String?, service: String? = null) {
    call("set_push", mapOf("token" to token, "service" to service))
}

private suspend fun Roost.callIn(conversation: String?, operation: String, vararg fields: Pair<String, Any?>) =
    call(operation, mapOf("conversation" to conversation, *fields))
