/// Assembles the partial text of the streamed replies on screen from pushed pieces, and fills gaps with `partial` requests.
@RoostActor final class StreamedReplies {
    struct Place: Hashable {
        let conversation: String
        let seq: Int
    }

    private struct Reply {
        var text: [UInt8] = []
        var askAtMs = Int.min
        var isAsking = false
    }

    private let monitor: Monitor
    private var replies: [Place: Reply] = [:]

    init(_ monitor: Monitor) { self.monitor = monitor }

    func text(at place: Place) -> String? { replies[place]?.text.nonEmpty.map { String(decoding: $0, as: UTF8.self) } }

    func advance(onScreen: Set<Place>, on connection: Connection?) {
        replies = Dictionary(uniqueKeysWithValues: onScreen.map { ($0, replies[$0] ?? Reply()) })
        guard let connection else { return }
        for (place, reply) in replies where !reply.isAsking && reply.askAtMs <= monotonicMs() {
            replies[place] = Reply(text: reply.text, askAtMs: monotonicMs() + 3_000, isAsking: true)
            Task {
                let partial = try? await connection.request("partial", ["conversation": place.conversation, "seq": place.seq])
                replies[place]?.isAsking = false
                append(partial?.get("body") ?? "", offset: 0, at: place)
                monitor.signal()
            }
        }
    }

    func handle(_ piece: JSON) {
        guard let id: String = piece.get("conversation"), let seq: Int = piece.get("seq"), let offset: Int = piece.get("offset") else {
            return
        }
        let place = Place(conversation: id, seq: seq)
        let fits = append(piece.get("body") ?? "", offset: offset, at: place)
        replies[place]?.askAtMs = fits ? monotonicMs() + 3_000 : .min
    }

    /// Appends a piece's new bytes. Returns false if the piece starts beyond the known text.
    @discardableResult private func append(_ body: String, offset: Int, at place: Place) -> Bool {
        guard let length = replies[place]?.text.count, offset <= length else { return false }
        replies[place]?.text += body.utf8.dropFirst(length - offset)
        return true
    }
}
