/// Publishes the conversation list and the timelines, with pending writes applied and expired messages hidden.
@RoostActor final class Views {
    let list = ListOrder()
    let outbox = Live<[Outgoing]>([])
    let pendingChanges = Live<[Outgoing]>([])
    let replies: StreamedReplies
    private(set) var windows: [Window] = []

    private let store: Store
    /// For each row that expiry affects, the time range in which it stays as published; and a range that is within all of those.
    private var rowValidity: [String: Range<Int>] = [:]
    private var listValidity = Int.min..<Int.max
    /// The unsent messages, by conversation.
    private var pending: [String: EntryList] = [:]
    private var published = (sends: EntryList(), changes: EntryList())

    init(_ store: Store) {
        self.store = store
        replies = StreamedReplies(store.monitor)
    }

    var streaming: Set<StreamedReplies.MessageKey> {
        Set(windows.flatMap { window in window.streaming.map { key(of: $0.value, in: window) } })
    }

    /// By conversation, the lowest `seq` that eviction must spare for timelines at the newest message. Other timelines rely on memory.
    var onScreen: [String: Int] {
        Dictionary(windows.filter { !$0.hasNewer && $0.thread == nil }.map { ($0.conversation ?? "", $0.floor) }, uniquingKeysWith: min)
    }

    /// A message that an open timeline shows, which may not be stored.
    func message(_ seq: Int, in id: String) -> Message? {
        let shown = windows.filter { $0.conversation == id }.map(\.visible)
        return shown.compactMap { messages in messages.index(ofSeq: seq).map { messages[$0] } }.first
    }

    func open(_ window: Window) {
        windows.append(window)
        publish(window)
        store.touch(window.conversation)
    }

    func close(_ window: Window) {
        windows.removeAll { $0 === window }
        window.timeline.finish()
        store.touch(window.conversation)
    }

    func committed(_ commit: Commit) {
        let changed = commit.entries.compactMap { id, old in old ?? store.entry(id) }
        let (sends, changes) = (store.entries[.sends], store.entries[.changes])
        if sends != published.sends { outbox.change { sends.array } }
        if changes != published.changes { pendingChanges.change { changes.array } }
        published = (sends, changes)
        var ids = commit.conversations.union(changed.compactMap { store.conversation(of: $0.chat) })
        var candidates = ids
        if commit.changesPeers || commit.isReload {
            candidates.formUnion(Array(pending.keys) + store.entries[.sends].compactMap { store.conversation(of: $0.chat) })
        }
        for id in candidates {
            let entries = unsent(in: id, to: peer(of: id))
            if entries != pending[id] ?? EntryList() { ids.insert(id) }
            pending[id] = entries.isEmpty ? nil : entries
        }
        if commit.isReload { ids.formUnion(list.all.value.map(\.id) + store.conversations.keys) }
        list.update(ids, place: place)
        for window in windows { window.committed(commit) }
        publish()
    }

    func publish() {
        let now = store.now
        if !listValidity.contains(now) {
            listValidity = rowValidity.values.filter { $0.contains(now) }.reduce(Int.min..<Int.max) { $0.clamped(to: $1) }
            list.update(Set(rowValidity.filter { !$0.value.contains(now) }.keys), place: place)
        }
        for window in windows { publish(window) }
    }

    func publish(_ window: Window) {
        // The error can be ignored here, since the store records it as its `fault`.
        try? window.refresh()
        var timeline = Timeline()
        if let conv = window.conv {
            (timeline.conversation, timeline.reads, timeline.messages) = (conv.id, conv.reads, window.visible)
            for (seq, message) in window.streaming {
                guard let index = timeline.messages.index(ofSeq: seq), let text = replies.text(at: key(of: message, in: window))
                else { continue }
                timeline.messages[index].json["body"] = text.json
            }
            applyChanges(in: conv.id, to: &timeline.messages)
        }
        (timeline.hasOlder, timeline.hasNewer, timeline.isLoading) = (window.hasOlder, window.hasNewer, window.missingPage != nil)
        if !window.hasNewer {
            let user = if case .user(let user) = window.chat { user } else { window.conversation.flatMap(peer) }
            timeline.unsent = unsent(in: window.conversation, to: user, thread: window.thread)
        }
        window.timeline.set(timeline)
    }

    private func key(of message: Message, in window: Window) -> StreamedReplies.MessageKey {
        .init(conversation: window.conversation ?? "", seq: message.seq, editedAtMs: message.editedAtMs)
    }

    /// The user whose messages go to this conversation.
    private func peer(of id: String) -> String? {
        store.conversations[id]?.peer.flatMap { store.conversation(of: .user($0)) == id ? $0 : nil }
    }

    private func unsent(in conversation: String?, to user: String?, thread: Int? = nil) -> EntryList {
        let chats = [conversation.map(Chat.conversation), user.map(Chat.user)].compactMap { $0 }
        return chats.reduce(EntryList()) { $0.merged(with: store.entries[.sendsTo(.init($1), thread: thread)]) }
    }

    private func applyChanges(in id: String, to messages: inout [Message]) {
        guard !store.entries[.changesIn(.conversation(id))].isEmpty else { return }
        for seq in messages.map(\.seq) {
            for change in store.entries[.changesOf(.conversation(id), seq: seq)] { change.apply(to: &messages) }
        }
    }

    /// A conversation's row and its place in the list, if it is listed.
    private func place(of id: String) -> ListOrder.Place? {
        rowValidity[id] = nil
        guard let conv = store.conversations[id], var summary = conv.summary, !summary.hidden else { return nil }
        guard store.entries[.changesOf(.conversation(id), seq: nil)].isEmpty else { return nil }
        if conv.pendingReadSeq > 0 { summary.markRead(to: conv.pendingReadSeq) }
        if summary.json.has("last") {
            let (last, now) = (Message(unchecked: summary.json["last"]), store.now)
            let expiry = conv.expiry(of: last)
            let start = expiry > now ? Int.min : expiry
            var end = expiry > now ? expiry : .unbounded
            if expiry <= now || !store.entries[.changesIn(.conversation(id))].isEmpty {
                var newest = ((try? store.messages(in: conv, limit: pageSize)) ?? [last]).filter { conv.expiry(of: $0) > now }
                applyChanges(in: id, to: &newest)
                summary.json["last"] = newest.last?.json ?? .null
                end = min(end, newest.last.map(conv.expiry) ?? end)
            }
            if start > .min || end < .unbounded {
                rowValidity[id] = start..<end
                listValidity = listValidity.clamped(to: start..<end)
            }
        }
        let senders = conv.profiles.filter { conv.senders[$0.key] != nil && $0.value != .empty }
        let row = ListRow(conversation: summary, draft: conv.draft, senders: senders, unsent: pending[id] ?? EntryList())
        return ListOrder.Place(order: (summary.pinned ? 0 : 1, -conv.sortKey, id), row: row)
    }
}

extension Outgoing {
    /// Shows the effect of a change that the server has not confirmed.
    fileprivate func apply(to messages: inout [Message]) {
        guard let index = seq.flatMap(messages.index(ofSeq:)) else { return }
        switch operation {
        case .recall: messages.remove(at: index)
        case .edit:
            if let body { messages[index].json.merge(["body": body, "body_base64": JSON.null, "streaming": false]) }
            if fields.has("data") { messages[index].json["data"] = fields["data"] }
            if fields.flag("interrupted") { messages[index].json.merge(["interrupted": true, "streaming": false]) }
        case .react:
            let (text, isOn): (String, Bool) = (fields.get("reaction") ?? "", fields.flag("on"))
            let old = messages[index].reactions.first { text.isSame(as: $0.text) }
            if isOn != old?.mine ?? false { messages[index].setReaction(text, count: (old?.count ?? 0) + (isOn ? 1 : -1), mine: isOn) }
        case .send, .leave: break
        }
    }
}
