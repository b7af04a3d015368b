import Foundation

/// Operations of docs/protocol.md that bypass the outbox: each waits in memory until a node answers or its task is cancelled. For the next
/// page of a list, pass its `next` as `after`.
extension Roost {
    /// Performs any operation, with the protocol's field names.
    @discardableResult public func call(_ operation: String, _ fields: JSON = [:]) async throws -> JSON {
        try await engine.calls.call(operation, fields)
    }

    // MARK: Conversations

    /// Creates a group or channel that the user owns, and returns its ID.
    public func createConversation(
        members: [String], name: String? = nil, kind: ConversationKind = .group, retention: Retention? = nil, picture: String? = nil,
        data: [String: String]? = nil, terms: Terms? = nil
    ) async throws -> String {
        let fields: JSON = [
            "members": members, "name": name, "kind": kind, "retention": retention, "picture": picture, "data": data, "terms": terms,
        ]
        return try await call("create_conversation", fields).require("conversation")
    }

    /// Changes the given details. If `version` is outdated, nothing changes and the result is not `done`.
    @discardableResult public func changeConversation(
        _ conversation: String, name: String? = nil, picture: String? = nil, data: [String: String]? = nil, terms: Terms? = nil,
        version: Int? = nil
    ) async throws -> ConversationVersion {
        let fields: JSON = [
            "conversation": conversation, "name": name, "picture": picture, "data": data, "terms": terms, "version": version,
        ]
        return try await call("change_conversation", fields).decoded()
    }

    /// Sets how long messages are kept, including existing ones. In a direct conversation, a shorter time covers only later ones.
    public func setRetention(_ retention: Retention, in conversation: String) async throws {
        try await call("set_retention", ["conversation": conversation, "retention": retention])
    }

    /// Sets how a conversation appears on all of this user's devices.
    public func arrange(_ conversation: String, pinned: Bool? = nil, hidden: Bool? = nil, unread: Bool? = nil, clearedTo: Int? = nil)
        async throws
    {
        try await call(
            "arrange", ["conversation": conversation, "pinned": pinned, "hidden": hidden, "unread": unread, "cleared_to": clearedTo])
    }

    /// Turns a conversation's notifications on or off. With `mentions`, those still notify.
    public func setNotifications(_ on: Bool, in conversation: String, mentions: Bool? = nil) async throws {
        try await call("set_notifications", ["conversation": conversation, "on": on, "mentions": mentions])
    }

    /// The server's count of the messages that the list shows as unread, in all conversations or in those with `label`.
    /// Without `muted`, it leaves out the conversations whose notifications are off.
    public func unreadCount(label: String? = nil, muted: Bool = true) async throws -> Int {
        try await call("unread", ["label": label, "muted": muted]).require("unread")
    }

    // MARK: Members

    /// Joins a conversation that is open to anyone.
    public func join(_ conversation: String) async throws { try await call("join", ["conversation": conversation]) }

    public func members(of conversation: String, after: String? = nil, limit: Int? = nil) async throws -> MembersPage {
        try await call("members", ["conversation": conversation, "after": after, "limit": limit]).decoded()
    }

    public func addMembers(_ members: [String], to conversation: String) async throws {
        try await call("add_members", ["conversation": conversation, "members": members])
    }

    public func removeMembers(_ members: [String], from conversation: String) async throws {
        try await call("remove_members", ["conversation": conversation, "members": members])
    }

    /// Sets a member's role. Appointing a new owner makes this user an admin.
    public func setRole(_ role: Role, of user: String, in conversation: String) async throws {
        try await call("set_role", ["conversation": conversation, "user": user, "role": role])
    }

    /// Stops a member from writing.
    public func mute(_ user: String, in conversation: String, until: Date? = nil, on: Bool = true) async throws {
        try await call("mute", ["conversation": conversation, "user": user, "until_ms": until?.ms, "on": on])
    }

    /// Removes a user and prevents adding them again.
    public func ban(_ user: String, in conversation: String, on: Bool = true) async throws {
        try await call("ban", ["conversation": conversation, "user": user, "on": on])
    }

    /// The banned users. Only the owner and admins can see them.
    public func bannedUsers(in conversation: String) async throws -> [String] {
        try await call("conversation", ["conversation": conversation]).get("banned") ?? []
    }

    // MARK: Messages

    /// Pins a message for all members.
    public func pin(_ seq: Int, in conversation: String, on: Bool = true) async throws {
        try await call("pin", ["conversation": conversation, "seq": seq, "on": on])
    }

    /// The members who have read a message, or with `unread` the others.
    public func readers(of seq: Int, in conversation: String, unread: Bool = false, after: String? = nil) async throws -> ReadersPage {
        try await call("readers", ["conversation": conversation, "seq": seq, "unread": unread, "after": after]).decoded()
    }

    /// The members who reacted to a message.
    public func reactions(to seq: Int, in conversation: String, after: String? = nil) async throws -> ReactionsPage {
        try await call("reactions", ["conversation": conversation, "seq": seq, "after": after]).decoded()
    }

    /// Searches on the server. `history(_:around:)` opens a hit.
    public func search(
        _ text: String, in conversation: String? = nil, sender: String? = nil, from: Date? = nil, to: Date? = nil, after: String? = nil,
        limit: Int? = nil, listed: Bool? = nil
    ) async throws -> SearchPage {
        let fields: JSON = [
            "text": text, "conversation": conversation, "sender": sender, "from_ms": from?.ms, "to_ms": to?.ms, "after": after,
            "limit": limit, "listed": listed,
        ]
        return try await call("search", fields).decoded()
    }

    /// Continues a streaming message at an offset in UTF-8, and returns the offset for the next piece.
    public func append(_ body: String, to seq: Int, in conversation: String, offset: Int) async throws -> Int {
        try await call("append", ["conversation": conversation, "seq": seq, "offset": offset, "body": body]).require("offset")
    }

    /// Sends data to connected members, without storing it.
    public func signal(_ type: String, in conversation: String, data: [String: String]? = nil, to user: String? = nil) async throws {
        try await call("signal", ["conversation": conversation, "type": type, "data": data, "to": user])
    }

    // MARK: People

    /// Replaces the whole profile. A picture is a URL, or `roost-file:` and an upload's ID.
    public func setProfile(name: String?, picture: String? = nil, data: [String: String]? = nil) async throws {
        try await call("set_profile", ["name": name, "picture": picture, "data": data])
    }

    /// Reads profiles once. Users without one are omitted.
    public func fetchProfiles(_ users: [String]) async throws -> [String: Profile] {
        var found: [String: Profile] = [:]
        for batch in users.chunks(of: 32) {
            let response = try await call("profiles", ["users": batch])
            for user in batch { found[user] = response.get(user) }
        }
        return found
    }

    /// Refuses a user's direct messages, contact requests and invitations.
    public func block(_ user: String, on: Bool = true) async throws { try await call("set_relation", ["user": user, "blocked": on]) }

    /// Requests, accepts or removes a contact, or sets this user's own name for it.
    public func setRelation(to user: String, contact: Bool? = nil, text: String? = nil, remark: String? = nil) async throws {
        try await call("set_relation", ["user": user, "contact": contact, "text": text, "remark": remark])
    }

    /// The contacts, requests and blocks.
    public func relations(after: String? = nil, limit: Int? = nil) async throws -> RelationsPage {
        try await call("relations", ["after": after, "limit": limit]).decoded()
    }

    /// Reports a user to the moderators.
    public func report(user: String, reason: String? = nil) async throws { try await call("report", ["user": user, "reason": reason]) }

    /// Reports a message. The report includes its sender and text, since the server may no longer have the message.
    public func report(_ message: Message, in conversation: String, reason: String? = nil) async throws {
        try await call(
            "report", ["conversation": conversation, "seq": message.seq, "reason": reason, "sender": message.sender, "text": message.body])
    }
}
