/// The writes that work offline, keep their order and survive a restart.
///
/// `send` returns once the message is on disk or, while the store fails, once a node has it. The others show their effect at once, and
/// return when the server has confirmed it. Cancelling their task ends only the wait.
extension Roost {
    /// Puts a text into the outbox.
    @discardableResult public func send(_ body: String, to chat: Chat) async throws -> Receipt { try await send(Draft(body), to: chat) }

    /// Puts a message and copies of its local files into the outbox.
    @discardableResult public func send(_ draft: Draft, to chat: Chat) async throws -> Receipt {
        let receipt = try await engine.outbox.accept(.send, in: chat, draft.fields, files: draft.localFiles)
        try await engine.outbox.waitUntilStored(receipt)
        return receipt
    }

    /// Replaces a message's body, its data or both. If that field has changed meanwhile, this throws `alreadyExists` and the edit stays
    /// in `pendingChanges`; see `Outgoing.isConflict`.
    public func edit(_ seq: Int, in conversation: String, body: String? = nil, data: [String: String]? = nil) async throws {
        try await edit(seq, in: conversation, body: body, data: data, version: nil)
    }

    /// Edits a message unless it has changed since `version`, which the user saw when editing began. `nil` means the stored one.
    public func edit(_ seq: Int, in conversation: String, body: String? = nil, data: [String: String]? = nil, version: Int?) async throws {
        try await change(.edit, in: conversation, ["seq": seq, "body": body, "data": data, "version": version])
    }

    /// Deletes a message for everyone.
    public func recall(_ seq: Int, in conversation: String) async throws { try await change(.recall, in: conversation, ["seq": seq]) }

    /// Adds or removes a reaction.
    public func react(to seq: Int, in conversation: String, with reaction: String, on: Bool = true) async throws {
        try await change(.react, in: conversation, ["seq": seq, "reaction": reaction, "on": on])
    }

    /// Stops a streamed reply, and keeps its text so far.
    public func stop(_ seq: Int, in conversation: String) async throws {
        try await change(.edit, in: conversation, ["seq": seq, "interrupted": true, "final": true])
    }

    /// Leaves a group or channel, after its waiting messages.
    public func leave(_ conversation: String) async throws { try await change(.leave, in: conversation, [:]) }

    /// Queues a failed entry of `outbox` or `pendingChanges` again, and waits for its outcome.
    public func retry(_ id: String) async throws {
        _ = try await engine.access.withStore { try engine.outbox.retry(id) }.response.value()
    }

    /// Removes an outbox entry. Returns false if the entry is gone, or if the server may already have received it.
    @discardableResult public func discard(_ id: String) async throws -> Bool {
        try await engine.access.withStore { try engine.outbox.discard(id) }
    }

    private func change(_ operation: Outgoing.Operation, in conversation: String, _ fields: JSON) async throws {
        _ = try await engine.outbox.accept(operation, in: .conversation(conversation), fields).response.value()
    }
}
