/// Makes an edit depend on the version of the message that the user saw, so that it cannot replace a later edit unnoticed.
@RoostActor final class EditConditions {
    private static let maxRecorded = 1_000

    private let store: Store
    /// This client's last stored edit of each message, whose result the store or the caller may not know yet.
    private var stored: [(chat: Chat, seq: Int?, id: String)] = []

    init(_ store: Store) { self.store = store }

    /// Sets `version`, unless the caller has, and `follows`.
    func apply(to edit: inout Outgoing) throws {
        let (chat, seq, key) = (edit.chat, edit.seq, edit.key)
        let conv = store.conversation(of: chat).flatMap { store.conversations[$0] }
        let message = try conv.flatMap { try store.message(seq ?? 0, in: $0) }
        // A message last edited before 0.1.5 has no version.
        let lacksVersion = message?.editedAtMs != nil && message?.version == 0
        if lacksVersion, edit.fields["version"] == .int(0) { edit.fields["version"] = .null }
        if !edit.fields.has("version") {
            guard let message, !lacksVersion, !message.streaming, !edit.fields.flag("interrupted") else { return }
            edit.fields["version"] = .int(message.version)
        }
        let previous = store.entries[.changesOf(chat, seq: seq)].reversed().first { $0.key < key && $0.operation == .edit }
        let follows = previous?.id ?? stored.last { $0.chat == chat && $0.seq == seq }?.id
        edit.fields["follows"] = follows?.json ?? .null
    }

    /// Makes an edit that met a conflict depend on the version that the device has now.
    func renew(_ edit: inout Outgoing) throws {
        let refused = edit.fields["version"]
        for name in ["version", "follows"] { edit.fields[name] = .null }
        let unconditional = edit.fields
        try apply(to: &edit)
        // If the device knows no later version, the same condition would fail again.
        if edit.fields["version"] == refused { edit.fields = unconditional }
    }

    func recordStored(_ edit: Outgoing) {
        stored.append((edit.chat, edit.seq, edit.id))
        if stored.count > Self.maxRecorded { stored.removeFirst() }
    }
}
