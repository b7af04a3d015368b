import Foundation

/// Opens, closes and replaces the database, and recovers from its failures. See "A failing store" in docs/clients.md.
extension Store {
    private static let bytesKeptOnFailure = 256 << 10

    /// Opens and loads the database, and applies its inbox. The caller must hold the store's lock.
    func open() throws {
        isOpen = true
        guard !isInMemory, !isDetached else {
            if opened == nil { opened = try Database(nil) }
            return
        }
        do {
            let database = try openFile()
            opened = database
            try load(database)
            try applyInbox()
        } catch let error as RoostError where error.code == .storeCorrupt || error.code == .badFrame {
            try replace(after: error)
        }
    }

    /// Releases the file. Changes that it lacks stay in memory, and still count unless another client writes meanwhile.
    func close() {
        guard isOpen else { return }
        if !isDetached { try? flush() }
        isOpen = false
        guard !isInMemory, !isDetached else { return }
        held = opened?.held ?? held
        opened?.close()
        opened = nil
    }

    /// Continues in memory, since the file cannot be opened.
    func detach() throws {
        (isOpen, isDetached, storedCommit) = (true, true, nil)
        log.add("the store cannot be opened")
        try startEmpty(in: Database())
    }

    /// Whether `attach` is likely to succeed. The caller must hold the store's lock.
    func canAttach() -> Bool {
        do {
            let database = try openFile()
            defer { database.close() }
            _ = try Header(in: database, user: user)
            return true
        } catch {
            return [.storeCorrupt, .badFrame].contains(RoostError(error, otherwise: .storage).code)
        }
    }

    /// Replaces what is in memory with the file, except the outbox and the drafts.
    func attach() throws {
        isDetached = false
        do {
            try open()
        } catch {
            try detach()
            throw error
        }
    }

    /// Sets a corrupt file aside. The new one gets the device, the outbox and the drafts, if those were readable.
    func replace(after error: RoostError) throws {
        opened?.close()
        opened = nil
        log.add("the store was corrupt")
        if !Disk.isMissing(files.database) { try Disk.move(files.database, to: files.corrupt) }
        let lost = "Unsent messages, read positions and until_delivered messages may be lost"
        loss.set(RoostError(.storeCorrupt, "the store was corrupt (\(error.message)), and is now \(files.corrupt.path). \(lost)"))
        try create()
        try startEmpty(in: Database(files.database))
        try? Disk.remove(files.media)
    }

    /// Closes the store, and empties the views.
    func unload() {
        opened?.close()
        (isOpen, opened, held) = (false, nil, nil)
        setContents(entries: [], conversations: [])
        onCommit?(Commit(isReload: true))
    }

    func erase() throws {
        unload()
        try files.erase()
    }

    /// Tries to commit what is only in memory. With `evicts`, it makes room if that fails.
    func recover(evicts: Bool, onScreen: [String: Int]) throws {
        try flush()
        guard !isDurable, evicts else { return }
        try? Disk.remove(files.media)
        let target = max(evictableBytes / 2, Self.bytesKeptOnFailure)
        try evict(above: target, downTo: target, onScreen: onScreen)
        try flush()
        try flush { try $0.compact(files.database) }
    }

    private func flush(_ attempt: (Database) throws -> Void = { try $0.flush() }) throws {
        guard let opened, opened.held != nil else { return }
        try attempt(opened)
        if isDurable { publishCommit() }
    }

    private var emptyHeader: Header {
        Header(user: user, device: header.device, logoutKey: header.logoutKey, clockOffset: header.clockOffset)
    }

    private func openFile() throws -> Database {
        if files.isLoggedOut, !isLoggingOut { try files.erase() }
        try Database.finishCompaction(of: files.database)
        if Disk.isMissing(files.database) {
            guard Disk.isMissing(files.corrupt) else { throw RoostError(.storeCorrupt, "its replacement failed") }
            guard storedCommit == nil else { throw RoostError(.closed, "another client has logged out") }
            try create()
        }
        return try Database(files.database)
    }

    private func create() throws {
        var first = emptyHeader
        first.commit = .random(in: 0 ... .unbounded)
        try Database.create(files.database, first: first.json)
    }

    private func startEmpty(in database: Database) throws {
        let (unsaved, drafts) = (entries.all.array, conversations.compactMapValues(\.draft))
        (opened, held, header) = (database, nil, emptyHeader)
        setContents(entries: [], conversations: [])
        try carryOver(unsaved, drafts.map { ($0.key, $0.value) })
    }

    private func load(_ database: Database) throws {
        let stored = try Header(in: database, user: user)
        guard stored.commit != storedCommit else {
            (database.held, held) = (held, nil)
            return
        }
        (header.device, header.logoutKey) = (stored.device, stored.logoutKey)
        let (unsaved, drafts) = (entries[.uncommitted].array, unsavedDrafts.map { ($0, conversations[$0]?.draft) })
        let outbox = try database.read(Space.outbox).map { try Outgoing(key: $0.key, $0.value, folder: files.outbox) }
        // If the rest is corrupt, its replacement gets these.
        entries.replaceAll(with: outbox)
        for var entry in unsaved where self.entry(entry.id) == nil {
            entry.key = entries.nextKey
            entries[id: entry.id] = entry
        }
        let list = try database.read(Space.conversations).map { try ConversationRecord(key: $0.key, $0.value) }
        guard outbox.count + list.count == stored.records else { throw RoostError(.storeCorrupt, "records are missing") }
        let isFirst = storedCommit == nil
        (header, storedCommit, held) = (stored, stored.commit, nil)
        setContents(entries: outbox, conversations: list)
        deleteUnusedMedia(sparingDownloads: !isFirst)
        if unsaved.isEmpty, drafts.isEmpty { onCommit?(Commit(isReload: true)) } else { try carryOver(unsaved, drafts) }
    }

    /// Adds outbox entries and drafts to a store that was just loaded or created.
    private func carryOver(_ unsaved: [Outgoing], _ drafts: [(String, SavedDraft?)]) throws {
        try transaction {
            for var entry in unsaved where self.entry(entry.id) == nil {
                (entry.key, entry.isDurable) = (entries.nextKey, false)
                try save(entry)
            }
            for (id, draft) in drafts { setDraft(draft, in: id) }
            commit.isReload = true
        }
    }

    /// Applies and deletes what notification handlers have stored. See "Notification handlers" in docs/clients.md.
    private func applyInbox() throws {
        guard let pages = try database.read(Space.inbox).map(\.value).nonEmpty else { return }
        try transaction {
            try database.delete(Space.inbox, from: 0, to: .unbounded)
            for page in pages where page.get("turn") == storedCommit {
                // Memory may be ahead of the position that the handler found in the file.
                let items = try page.require("items", as: [JSON].self).filter { $0.get("seq") ?? 0 > after }
                // The node sends a page again that does not fit or is malformed.
                guard items.first?.get("seq") == after + 1, (try? items.map(Event.init(item:))) != nil else { continue }
                if !page.flag("cache_valid") { doubtNewerRows() }
                header.replayAfter = header.replayAfter ?? after
                _ = try apply(items: items) { header.isListStale = true }
                header.updateResumeToken(from: page)
            }
        }
        log.add("inbox: \(pages.count) pages")
    }
}
