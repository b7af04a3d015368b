import Foundation
import RoostIM

/// The adapter's requests to one client.
@RoostActor final class Client {
    let roost: Roost
    private let system: SimulatedSystem
    /// The events that the adapter prints.
    private let forwarded: Events?
    private var histories: [String: History] = [:]
    private var events: Events?
    private var lists: [String: (list: ConversationList, length: Int)] = [:]

    init(_ roost: Roost, system: SimulatedSystem, forwarded: Events?) {
        self.roost = roost
        self.system = system
        self.forwarded = forwarded
    }

    func perform(_ operation: String, _ fields: JSON) async throws -> JSON? {
        let (id, seq): (String, Int) = (fields.get("conversation") ?? "", fields.get("seq") ?? 0)
        let file = RemoteFile(fields.get("file") ?? "", conversation: id, seq: seq)
        switch operation {
        case "send":
            let sent = try await send(fields).sent()
            return ["conversation": sent.conversation, "seq": sent.seq]
        case "accept": return ["client_id": try await send(fields).id]
        case "retry": try await roost.retry(fields.require("client_id"))
        case "discard": return ["done": try await roost.discard(fields.require("client_id"))]
        case "create": return ["conversation": try await roost.createConversation(members: fields.require("members"))]
        case "edit": try await roost.edit(seq, in: id, body: fields.get("body"), version: fields.get("version"))
        case "recall": try await roost.recall(seq, in: id)
        case "react": try await roost.react(to: seq, in: id, with: fields.require("reaction"), on: fields.get("on") ?? true)
        case "stop": try await roost.stop(seq, in: id)
        case "read": try await roost.read(seq, in: id)
        case "add_members": try await roost.addMembers(fields.require("members"), to: id)
        case "remove_members": try await roost.removeMembers(fields.require("members"), from: id)
        case "leave": try await roost.leave(id)
        case "members": return ["users": try await roost.members(of: id).members.map(\.user)]
        case "thread": return try await timeline(["name": UUID().uuidString, "conversation": id, "thread": seq, "older": 50])
        case "search": return ["messages": try await roost.search(fields.require("text")).hits.map(\.message.snapshot)]
        case "history": return ["count": HistoryPage(json: try await roost.call("history", ["conversation": id]))!.messages.count]
        case "call": return try await roost.call(fields.require("name"), fields["fields"])
        case "unread": return ["unread": try await roost.unreadCount(label: fields.get("label"), muted: fields.get("muted") ?? true)]
        case "set_terms": try await roost.changeConversation(id, terms: Terms(react: .admins, slowMs: fields.get("slow_ms")))
        case "set_profile": try await roost.setProfile(name: fields.get("name"))
        case "set_push": try await roost.setPush(token: fields.get("token"), service: fields.get("service"))
        case "typing": roost.sendTyping(in: id)
        case "watch": try roost.watch(Set(fields.require("users", as: [String].self)))
        case "upload": return try await upload(fields)
        case "download": try await roost.download(file, to: URL(fileURLWithPath: fields.require("path")))
        case "file_url": return ["url": try await roost.url(of: file).absoluteString]
        case "view": return try await view(fields)
        case "timeline": return try await timeline(fields)
        case "list": return try list(fields.require("name"), length: fields.require("length"))
        case "draft": try await roost.setDraft(SavedDraft(json: fields), in: id)
        case "media":
            let url = try await roost.media(of: seq, in: id, index: fields.get("index") ?? 0, thumbnail: fields.flag("thumbnail"))
            return ["path": url.path, "sha256": try sha256(of: url)]
        case "log": return ["text": roost.debugLog()]
        case "sync":
            try await roost.sync(timeout: .milliseconds(fields.get("timeout_ms") ?? 25_000))
            // Another thread prints the events, and a script may kill the process after this answer.
            while forwarded?.isDrained == false { try await Task.sleep(for: .milliseconds(5)) }
        case "background": roost.background()
        case "foreground": roost.foreground()
        case "reconnect": roost.reconnect()
        case "logout": return ["done": try await roost.logout()]
        case "close": await roost.close()
        case "expire": await system.expire()
        case "take_events": return ["seqs": try await takeEvents(fields.require("count"))]
        default: fatalError("unknown operation \(operation)")
        }
        return nil
    }

    private func send(_ fields: JSON) async throws -> Receipt {
        var draft = Draft(fields.get("body") ?? "", replyTo: fields.get("reply_to"), thread: fields.get("thread"))
        draft.mentions = fields.get("mentions") ?? []
        draft.bytes = fields.get("body_base64", as: String.self).flatMap { Data(base64Encoded: $0) }
        draft.contentType = fields.get("content_type")
        draft.files = (fields.get("files", as: [Attachment].self) ?? []).map { RemoteFile($0.id) }
        draft.data = fields.get("data") ?? [:]
        draft.isSilent = fields.flag("silent")
        draft.ttl = fields.get("ttl_ms", as: Int.self).map { .milliseconds($0) }
        for path in fields.get("paths", as: [String].self) ?? [] {
            var file = LocalFile(URL(fileURLWithPath: path))
            file.thumbnail = fields.get("thumbnail").map { LocalFile(URL(fileURLWithPath: $0)) }
            draft.localFiles.append(file)
        }
        return try await roost.send(draft, to: fields.get("to").map(Chat.user) ?? .conversation(fields.require("conversation")))
    }

    private func upload(_ fields: JSON) async throws -> JSON {
        let file = try await roost.upload(LocalFile(URL(fileURLWithPath: fields.require("path"))), clientId: fields.get("client_id")) {
            sent, _ in
            emit(["seen": ["kind": "progress", "sent": sent] as JSON])
        }
        return ["id": file.id, "name": file.name, "content_type": file.contentType, "size": file.size]
    }

    /// A listener that reads only when it is asked to.
    private func takeEvents(_ count: Int) async -> [Int] {
        let events = events ?? roost.events()
        self.events = events
        var seqs: [Int] = []
        for await case .received(_, let message) in events.prefix(count) { seqs.append(message.seq) }
        return seqs
    }

    private func timeline(_ fields: JSON) async throws -> JSON {
        let name: String = try fields.require("name")
        if histories[name] == nil {
            let chat = try fields.get("to").map(Chat.user) ?? .conversation(fields.require("conversation"))
            histories[name] = try await roost.history(
                chat, around: fields.get("around"), thread: fields.get("thread"), maxLength: fields.get("max_length"))
        }
        if let count: Int = fields.get("older") { try await histories[name]?.older(count) }
        if let count: Int = fields.get("newer") { try await histories[name]?.newer(count) }
        return histories[name]!.timeline.snapshot
    }

    private func list(_ name: String, length: Int) -> JSON {
        let (list, shown) = lists[name] ?? (roost.list(length: length), length)
        list.more(length - shown)
        lists[name] = (list, max(length, shown))
        return ["conversations": list.window.rows.map(\.snapshot), "has_more": list.window.hasMore]
    }

    private func sha256(of file: URL) throws -> String {
        let (process, output) = (Process(), Pipe())
        process.executableURL = URL(fileURLWithPath: "/usr/bin/sha256sum")
        (process.standardInput, process.standardOutput) = (try FileHandle(forReadingFrom: file), output)
        try process.run()
        return String(decoding: output.fileHandleForReading.readDataToEndOfFile().prefix(64), as: UTF8.self)
    }

    private func view(_ fields: JSON) async throws -> JSON {
        for one in roost.conversations.value where fields.get("timelines") != false {
            let peer = one.terms?.managed == true ? nil : one.peer
            if histories[one.id] == nil { histories[one.id] = try await roost.history(peer.map(Chat.user) ?? .conversation(one.id)) }
            if let count: Int = fields.get("older"), count > 0 { try await histories[one.id]?.older(count) }
        }
        let rows = roost.list(length: .max).window.rows
        precondition(rows.map(\.conversation) == roost.conversations.value)
        let summaries = rows.map { one in
            var summary = one.snapshot
            summary.merge((histories[one.id]?.timeline ?? Timeline()).snapshot)
            return summary
        }
        let status = roost.status.value
        let error: RoostError? = if case .connecting(let error) = status { error } else { nil }
        return [
            "conversations": summaries, "outbox": (roost.outbox.value + roost.pendingChanges.value).map(\.snapshot),
            "status": String("\(status)".prefix { $0 != "(" }), "error": error?.description, "catching_up": roost.isCatchingUp.value,
            "loss": roost.storeLoss.value?.message, "names": roost.profiles.value.compactMapValues(\.name), "activities": system.activities,
            "durable": roost.isDurable.value,
            "typing": roost.typing.value.mapValues { $0.sorted() }, "presence": roost.presence.value.mapValues { $0.sorted() },
        ]
    }
}

// These use the typed properties, so that the tests cover them.

extension Conversation {
    var snapshot: JSON {
        [
            "id": id, "name": name, "role": role, "with": peer, "tail": tail, "read": read, "unread": unread, "mentions": mentions,
            "member_count": memberCount, "cleared_to": clearedTo, "pinned": pinned, "pins": pins, "marked_unread": markedUnread,
            "last": last?.snapshot, "label": label, "may": may, "terms": ["react": terms?.react, "slow_ms": terms?.slowMs] as JSON,
        ]
    }
}

extension ListRow {
    var snapshot: JSON {
        var row = conversation.snapshot
        row.merge(["draft": draft, "unsent": pending.map { $0.body ?? "" }, "senders": senders.compactMapValues(\.name)])
        return row
    }
}

extension Timeline {
    var snapshot: JSON {
        [
            "messages": messages.map(\.snapshot), "pending": pending.map { $0.body ?? "" }, "reads": reads, "has_older": hasOlder,
            "has_newer": hasNewer,
        ]
    }
}

extension Message {
    var snapshot: JSON {
        let reactions: [JSON] = reactions.map { ["text": $0.text, "count": $0.count, "mine": $0.mine] }
        let files: [JSON] = files.map { ["id": $0.id, "name": $0.name, "size": $0.size] }
        return [
            "seq": seq, "sender": sender, "body": body, "body_base64": bodyBase64, "client_id": clientId, "thread": thread,
            "expires_at_ms": expiresAtMs, "reply_count": replyCount, "streaming": streaming, "reactions": reactions, "files": files,
            "version": version,
        ]
    }
}

extension Outgoing {
    var snapshot: JSON {
        [
            "operation": operation.rawValue, "client_id": id, "body": body, "error": error?.code.rawValue,
            "paths": localFiles.map(\.url.path), "conflict": isConflict, "durable": isDurable, "limit": limited?.limit,
        ]
    }
}
