// Typed forms of Roost.call.
package im.roost

/** Replaces a message's [body], its [data], or both. */
public suspend fun Roost.edit(conversation: String, seq: Long, body: String? = null, data: Map<String, String>? = null) {
    callIn(conversation, "edit", "seq" to seq, "body" to body, "data" to data)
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
): String {
    val fields = mapOf("kind" to kind.wire, "members" to members, "name" to name, "retention" to retention)
    return call("create_conversation", fields).getString("conversation")
}

/** Adds users to a group or channel. */
public suspend fun Roost.addMembers(conversation: String, members: List<String>) {
    callIn(conversation, "add_members", "members" to members)
}

/** Removes members, as the owner or an admin. */
public suspend fun Roost.removeMembers(conversation: String, members: List<String>) {
    callIn(conversation, "remove_members", "members" to members)
}

/** Leaves a group or channel, whose messages then leave the store. */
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
public suspend fun Roost.search(text: String, conversation: String? = null, sender: String? = null, after: String? = null): SearchPage =
    SearchPage.fromJson(callIn(conversation, "search", "text" to text, "sender" to sender, "after" to after))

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
