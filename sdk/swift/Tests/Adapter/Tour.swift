import Foundation
import PlainSocket
import RoostIM

/// Uses the typed methods that no other request reaches, from the main actor as an app does.
@MainActor struct Tour {
    private struct Failure: Error {
        let line: Int
    }

    private let fields: JSON
    private let folder: URL

    /// Takes `nodes`, a `folder`, and `tokens` for the users sam and sue.
    init(_ fields: JSON) throws {
        self.fields = fields
        folder = URL(fileURLWithPath: try fields.require("folder"))
    }

    func run() async throws {
        try json()
        let (sam, sue) = try await (open("sam"), open("sue"))
        let group = try await sam.createConversation(members: [], name: "Lunch", terms: Terms(join: .anyone))
        try await sue.join(group)
        try await messages(sam, sue, in: group)
        try await files(sam, sue, in: group)
        try await settings(sam, sue, in: group)
        try await people(sam, sue)
        await sam.close()
        await sue.close()
        for await status in sam.status { try check(status == .closed) }
        try await cancellation()
        try await outboxWork()
    }

    private func json() throws {
        let text = #"{"a": [1, -2, 2.5e1, true, null, {}], "b": "\ufeff \ud83d\ude00\ud83d\n\"\\\/\u0000", "c": 18446744073709551615}"#
        let value = try JSON(parsing: text)
        try check(value["a"] == .array([.int(1), .int(-2), .double(25), .bool(true), .null, [:]]))
        try check(value.get("b") == "\u{feff} 😀\u{fffd}\n\"\\/\0" && value["c"] == .int(9_007_199_254_740_991))
        try check(JSON(parsing: value.text) == value)
        let cut = text.indices.map { String(text[..<$0]) }
        for bad in cut + ["[1,]", "[1 2]", "{1:2}", "nan", "{}x", #""\x""#, String(repeating: "[", count: 100_000)] {
            try check((try? JSON(parsing: bad)) == nil)
        }
    }

    private func messages(_ sam: Roost, _ sue: Roost, in group: String) async throws {
        var draft = Draft("你")
        draft.isStreaming = true
        let seq = try await sam.send(draft, to: .conversation(group)).sent().seq
        try check(await sam.append("好", to: seq, in: group, offset: 3) == 6)
        let message = try await first(in: sue.history(.conversation(group))) { $0.messages.last?.body == "你好" }.messages[0]
        try await sam.edit(seq, in: group, body: "你好!")
        try await sue.report(message, in: group, reason: "spam")
        try await sue.react(to: seq, in: group, with: "👍")
        try await sue.read(seq, in: group)
        try await sue.sync()
        try check(await sue.readers(of: seq, in: group).users == ["sue"])
        try check(await sue.reactions(to: seq, in: group).reactions.map(\.texts) == [["👍"]])
        try check(await sue.unreadCount() == 0)
        let events = await sue.events()
        try await sam.signal("offer", in: group, data: ["sdp": "v=0"], to: "sue")
        try await first(in: events) { if case .signal(let signal) = $0 { signal.data == ["sdp": "v=0"] } else { false } }
    }

    private func files(_ sam: Roost, _ sue: Roost, in group: String) async throws {
        let (source, target) = (folder.appendingPathComponent("a, b.bin"), folder.appendingPathComponent("copy"))
        for content in [Data(), Data(repeating: 7, count: 1_048_577)] {
            try content.write(to: source)
            var file = LocalFile(source)
            (file.thumbnail, file.width, file.height, file.duration) = (LocalFile(source), 640, 480, .seconds(2))
            let seq = try await sam.send(Draft(localFiles: [file]), to: .conversation(group)).sent().seq
            let sent = try await first(in: sue.history(.conversation(group))) { $0.messages.last?.seq == seq }.messages.last!.files[0]
            try check(sent.name == "a, b.bin" && sent.width == 640 && sent.durationMs == 2_000)
            var forward = Draft()
            forward.files = [RemoteFile(sent.id, conversation: group, seq: seq)]
            let forwarded = try await sue.send(forward, to: .user("sue")).sent()
            for isThumbnail in [false, true] {
                try await sue.download(
                    RemoteFile(sent.id, conversation: forwarded.conversation, seq: forwarded.seq), to: target, thumbnail: isThumbnail)
                try check(Data(contentsOf: target) == content)
            }
        }
    }

    private func settings(_ sam: Roost, _ sue: Roost, in group: String) async throws {
        try check(await sam.changeConversation(group, name: "Dinner").done)
        try await sam.setRetention(.ttl(.seconds(3_600)), in: group)
        try await sam.pin(1, in: group)
        try await sam.ban("eve", in: group)
        try check(await sam.bannedUsers(in: group) == ["eve"])
        try await sam.mute("sue", in: group, until: Date(timeIntervalSinceNow: 3_600))
        try await expectError(.forbidden) { try await sue.send("hello?", to: .conversation(group)).sent() }
        try await sam.setRole(.admin, of: "sue", in: group)
        try await sue.arrange(group, pinned: true)
        try await sue.setNotifications(false, in: group, mentions: true)
        try await sue.sync()
        let summary = sue.conversations.value[0]
        try check(summary.name == "Dinner" && summary.retention == .ttl(.seconds(3_600)) && summary.pins == [1])
        try check(summary.role == .admin && summary.pinned && summary.mentionsOnly && !summary.notifications)
    }

    private func people(_ sam: Roost, _ sue: Roost) async throws {
        try await sam.setProfile(name: "Sam")
        try check(await sam.fetchProfiles(["sam", "sue"]).mapValues(\.name) == ["sam": "Sam"])
        try await sam.setRelation(to: "sue", contact: true, remark: "Susan")
        try check(await sam.relations().relations.map(\.contact) == [.asked])
        try await sue.block("sam")
        try await sue.report(user: "sam")
        try await expectError(.blocked) { try await sam.send("hello?", to: .user("sue")).sent() }
        try await sam.setPush(deviceToken: Data([0, 171, 255]), service: "ios")
    }

    /// A cancelled call ends, and a cancelled change stays in the outbox. A closed client is deallocated.
    private func cancellation() async throws {
        weak var status: Live<Status>?
        do {
            let roost = try await open("without a token")
            let tasks = [Task { try await roost.block("eve") }, Task { try await roost.recall(1, in: "g") }]
            try await first(in: roost.pendingChanges) { !$0.isEmpty }
            try await first(in: roost.status) { "\($0)".contains("token_failed") }
            for task in tasks {
                task.cancel()
                guard case .failure(is CancellationError) = await task.result else { throw Failure(line: #line) }
            }
            try check(roost.pendingChanges.value.map(\.operation) == [.recall])
            try await roost.history(.user("sam"), around: .min, thread: .max, maxLength: .max).older(.max)
            await roost.close()
            status = roost.status
        }
        while status != nil { try await Task.sleep(for: .milliseconds(50)) }
    }

    /// A send costs the same in a short and a long outbox.
    private func outboxWork() async throws {
        let (short, long) = try await (allocatedBytes(backlog: 40), allocatedBytes(backlog: 900))
        FileHandle.standardError.write(Data("\(short) bytes allocated with a short outbox, and \(long) with a long one\n".utf8))
        try check(long < short * 2)
    }

    /// What it takes to accept 40 messages behind a backlog, and then to send 40.
    private func allocatedBytes(backlog: Int) async throws -> Int {
        var options = Roost.Options()
        options.socket = { PlainSocket($0) }
        let (gate, token) = (AsyncStream.makeStream(of: Void.self), try fields["tokens"].require("sue", as: String.self))
        let roost = try await Roost.open(nodes: fields.require("nodes"), user: "sue", store: nil, options: options) {
            for await _ in gate.stream {}
            return token
        }
        let chat = Chat.user("nobody-\(backlog)")
        let (list, history) = try await (roost.list(), roost.history(chat))
        var receipts: [Receipt] = []
        for number in 0..<backlog { receipts.append(try await roost.send("\(number)", to: chat)) }
        var accepted = Timeline()
        let bytes = try await Allocations.bytes {
            for number in backlog..<backlog + 40 { try await roost.send("\(number)", to: chat) }
            accepted = history.timeline
            gate.continuation.finish()
            try await receipts[39].sent()
        }
        await list.close()
        await roost.close()
        // A published list stays as it was.
        try check(accepted.pending.map(\.body) == (0..<backlog + 40).map { "\($0)" })
        return bytes
    }

    private func open(_ user: String) async throws -> Roost {
        var options = Roost.Options()
        options.socket = { PlainSocket($0) }
        return try await Roost.open(
            nodes: fields.require("nodes"), user: user, store: folder.appendingPathComponent(user), options: options
        ) {
            try fields["tokens"].require(user)
        }
    }

    @discardableResult private nonisolated func first<Values: AsyncSequence & Sendable>(
        in values: Values, line: Int = #line, where isWanted: @Sendable (Values.Element) -> Bool
    ) async throws -> Values.Element {
        for try await value in values where isWanted(value) { return value }
        throw Failure(line: line)
    }

    private func expectError(_ code: RoostError.Code, line: Int = #line, _ action: @MainActor () async throws -> Void) async throws {
        do { try await action() } catch let error as RoostError where error.code == code { return }
        throw Failure(line: line)
    }

    private func check(_ condition: Bool, line: Int = #line) throws {
        if !condition { throw Failure(line: line) }
    }
}
