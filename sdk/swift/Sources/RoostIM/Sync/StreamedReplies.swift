/// Assembles the partial text of the streamed replies on screen from pushed pieces, and fills gaps with `partial` requests.
@RoostActor final class StreamedReplies {
    /// One run of a streaming message. Regenerating it starts another, with a new `editedAtMs`.
    struct MessageKey: Hashable {
        let conversation: String
        let seq: Int
        let editedAtMs: Int?
    }

    private struct Reply {
        var text: [UInt8] = []
        var fetchAtMs = Int.min
        var isFetching = false
    }

    private let monitor: Monitor
    private var replies: [MessageKey: Reply] = [:]

    init(_ monitor: Monitor) { self.monitor = monitor }

    func text(at key: MessageKey) -> String? { replies[key]?.text.nonEmpty.map { String(decoding: $0, as: UTF8.self) } }

    func advance(onScreen: Set<MessageKey>, on connection: Connection?) {
        replies = Dictionary(uniqueKeysWithValues: onScreen.map { ($0, replies[$0] ?? Reply()) })
        guard let connection else { return }
        for (key, reply) in replies where !reply.isFetching && reply.fetchAtMs <= monotonicMs() {
            replies[key] = Reply(text: reply.text, fetchAtMs: monotonicMs() + 3_000, isFetching: true)
            Task {
                let partial = try? await connection.request("partial", ["conversation": key.conversation, "seq": key.seq])
                replies[key]?.isFetching = false
                if let partial, partial.flag("streaming"), partial.get("edited_at_ms") == key.editedAtMs {
                    append(partial.get("body") ?? "", offset: 0, at: key)
                }
                monitor.signal()
            }
        }
    }

    func handle(_ piece: JSON) {
        guard let id: String = piece.get("conversation"), let seq: Int = piece.get("seq"), let offset: Int = piece.get("offset") else {
            return
        }
        let key = MessageKey(conversation: id, seq: seq, editedAtMs: piece.get("edited_at_ms"))
        let isContiguous = append(piece.get("body") ?? "", offset: offset, at: key)
        replies[key]?.fetchAtMs = isContiguous ? monotonicMs() + 3_000 : .min
    }

    /// Appends a piece's new bytes. Returns false if the piece starts beyond the known text.
    @discardableResult private func append(_ body: String, offset: Int, at key: MessageKey) -> Bool {
        guard let length = replies[key]?.text.count, offset <= length else { return false }
        replies[key]?.text += body.utf8.dropFirst(length - offset)
        return true
    }
}
