import Foundation

/// The durable queue of pending writes: sends, and "changes" (edits, recalls, reactions and leaves). It stores entries and reports their
/// outcomes to callers; `Sender` transmits them. See "The outbox" in docs/clients.md.
@RoostActor final class Outbox {
    static let maxEntries = 1_000
    static let maxFileBytes = 256 << 20

    let conditions: EditConditions

    private let store: Store
    private let access: StoreAccess
    private let enqueueLock = KeyedMutex()
    private var outcomes: [String: (entry: Outgoing, promise: Promise<JSON>)] = [:]
    /// The files of the entry that is being accepted.
    private var copying: [LocalFile] = []
    /// The copies of removed entries, until the store is durable.
    private var releasedFiles: [LocalFile] = []
    private var mayHaveUnusedFiles = true

    init(store: Store, access: StoreAccess) {
        self.store = store
        self.access = access
        conditions = EditConditions(store)
    }

    func accept(_ operation: Outgoing.Operation, in chat: Chat, _ request: JSON, files: [LocalFile] = []) async throws -> Receipt {
        let id = randomID()
        var fields = request
        fields.merge(chat.fields)
        fields["client_id"] = id.json
        try store.header.limits.checkEntry(operation, fields, files: files)
        let size = try files.flatMap(\.withThumbnails).reduce(0) { try $0 + Disk.size(of: $1.url) }
        return try await enqueueLock.run("") {
            try await access.withStore {
                try evictFailedChange()
                guard store.entries.count < Self.maxEntries, store.entries.fileBytes + size <= Self.maxFileBytes else {
                    throw RoostError(.outboxFull, "the outbox holds at most \(Self.maxEntries) entries and \(Self.maxFileBytes >> 20) MiB")
                }
                let copies = files.map(planCopy)
                copying = copies.flatMap(\.withThumbnails)
                defer { copying = [] }
                do {
                    try await copy(files.flatMap(\.withThumbnails))
                    var entry = Outgoing(
                        id: id, operation: operation, chat: chat, fields: fields, localFiles: copies, isDurable: false,
                        key: store.entries.nextKey, atMs: store.now, fileBytes: size)
                    if operation == .edit { try conditions.apply(to: &entry) }
                    try store.transaction { try store.save(entry) }
                    return receipt(for: entry)
                } catch {
                    for file in copying { try? Disk.remove(file.url) }
                    throw error
                }
            }
        }
    }

    /// While the store fails, only a node's response or a later commit accepts a message.
    func waitUntilStored(_ receipt: Receipt) async throws {
        guard store.entry(receipt.id)?.isDurable == false else { return }
        try await store.monitor.wait { [store] in store.entry(receipt.id)?.isDurable == true || receipt.response.result != nil }
        if store.entry(receipt.id)?.isDurable != true { _ = try receipt.response.result?.get() }
    }

    func retry(_ id: String) throws -> Receipt {
        guard var entry = store.entry(id) else { throw RoostError(.notFound, "the outbox has no such entry") }
        if let error = entry.error {
            if error.code == .restored { throw error }
            if entry.isConflict { try conditions.renew(&entry) }
            (entry.error, entry.firstAttemptMs, entry.fileIDs, entry.lastLimit) = (nil, nil, [], nil)
            try store.transaction { try store.save(entry) }
        }
        return receipt(for: entry)
    }

    func discard(_ id: String) throws -> Bool {
        guard let entry = store.entry(id), entry.firstAttemptMs == nil || entry.error != nil else { return false }
        try remove(id, with: RoostError(.discarded, "the entry was discarded"))
        return true
    }

    func confirm(_ id: String, _ response: JSON) { outcomes.removeValue(forKey: id)?.promise.succeed(response) }

    /// Marks an entry as failed. A change whose caller is still waiting is removed instead, and the caller gets the error.
    /// A conflict always stays, so that the user's text is not lost.
    func fail(_ id: String, _ error: RoostError) throws {
        if isAwaitedChange(id), error.code != .alreadyExists { return try remove(id, with: error) }
        try store.transaction { try store.updateEntry(id) { $0.error = error } }
    }

    func isAwaitedChange(_ id: String) -> Bool { outcomes[id].map { $0.entry.operation != .send && $0.promise.isAwaited } ?? false }

    func reject(_ id: String, _ error: RoostError) { outcomes.removeValue(forKey: id)?.promise.fail(error) }

    func committed(_ commit: Commit) {
        guard store.isOpen else { return }
        reportOutcomes(of: commit)
        for (id, old) in commit.entries where store.entry(id) == nil { releasedFiles += old?.localFiles ?? [] }
        // A reload may bring removed entries back.
        if commit.isReload { (releasedFiles, mayHaveUnusedFiles) = ([], true) }
        // Until then, the file may still have the entries that name them.
        guard store.isDurable else { return }
        for file in releasedFiles.flatMap(\.withThumbnails) { try? Disk.remove(file.url) }
        releasedFiles = []
        if mayHaveUnusedFiles { deleteUnusedFiles() }
    }

    private func reportOutcomes(of commit: Commit) {
        for (id, response) in commit.confirmed { confirm(id, response) }
        for id in commit.isReload ? Array(outcomes.keys) : Array(commit.entries.keys) {
            if let error = store.entry(id)?.error { reject(id, error) }
        }
        if commit.isReload {
            for (id, outcome) in outcomes where store.entry(id) == nil { settleHandedOver(outcome.entry) }
        }
    }

    func close() {
        for id in outcomes.keys { reject(id, .closed) }
    }

    /// Drops a failed change from a full outbox, since the application may never discard those.
    private func evictFailedChange() throws {
        guard store.entries.count >= Self.maxEntries else { return }
        guard let failed = store.entries[.failedChanges].first else { return }
        try store.transaction { try store.removeEntry(failed.id) }
    }

    private func receipt(for entry: Outgoing) -> Receipt {
        let promise = outcomes[entry.id]?.promise ?? Promise()
        outcomes[entry.id] = (entry, promise)
        return Receipt(id: entry.id, response: promise)
    }

    private func remove(_ id: String, with error: RoostError) throws {
        try store.transaction { try store.removeEntry(id) }
        reject(id, error)
    }

    /// Reports the outcome of an entry that another client sent or discarded while it held the store.
    private func settleHandedOver(_ entry: Outgoing) {
        guard entry.operation == .send else { return confirm(entry.id, [:]) }
        guard let conv = store.conversation(of: entry.chat).flatMap({ store.conversations[$0] }),
            let message = try? store.messages(in: conv, limit: Self.maxEntries).last(where: { $0.clientId == entry.id })
        else { return reject(entry.id, RoostError(.handedOver, "another client of this store has sent or discarded the message")) }
        confirm(entry.id, message.confirmation(in: conv.id))
    }

    private func planCopy(_ file: LocalFile) -> LocalFile {
        var copy = file
        let suffix = fileExtension(of: file.url.lastPathComponent).nonEmpty ?? fileExtension(of: file.name)
        copy.url = store.files.outbox.appendingPathComponent(randomID() + suffix)
        copy.thumbnail = file.thumbnail.map(planCopy)
        return copy
    }

    /// Copies files until none is missing: another client may take the store meanwhile, and delete copies that no entry refers to yet.
    private func copy(_ originals: [LocalFile]) async throws {
        while let (original, copy) = zip(originals, copying).first(where: { Disk.isMissing($1.url) }) {
            do {
                try await Disk.copy(original.url, to: copy.url)
            } catch {
                // The disk may be full, unless the original is gone.
                _ = try Disk.size(of: original.url)
                for file in [copy.url, store.files.media] { try? Disk.remove(file) }
                try await Disk.copy(original.url, to: copy.url)
            }
            try await access.acquire()
        }
        for copy in copying { _ = try Disk.size(of: copy.url) }
    }

    private func deleteUnusedFiles() {
        mayHaveUnusedFiles = false
        let used = Set((store.entries.all.flatMap(\.localFiles).flatMap(\.withThumbnails) + copying).map(\.url.lastPathComponent))
        for file in Disk.list(store.files.outbox) where !used.contains(file.lastPathComponent) { try? Disk.remove(file) }
    }
}
