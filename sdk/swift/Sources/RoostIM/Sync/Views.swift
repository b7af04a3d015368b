/// Publishes the conversation list and the timelines, with pending writes applied and expired messages hidden.
@RoostActor final class Views {
    let conversations = Live<[Conversation]>([])
    let outbox = Live<[Outgoing]>([])
    let pendingChanges = Live<[Outgoing]>([])
    let replies: StreamedReplies
    private(set) var windows: [Window] = []

    private let store: Store
    /// The time range in which no expiry changes the published list.
    private var listValidity = 0..<0
    /// The pending edits, recalls, reactions and leaves, by conversation.
    private var changes: [Chat: [Outgoing]] = [:]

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
        let before = changes
        if commit.changesOutbox || commit.isReload {
            outbox.set(store.entries.filter { $0.operation == .send })
            pendingChanges.set(store.entries.filter { $0.operation != .send })
            changes = Dictionary(grouping: pendingChanges.value.filter { $0.error == nil }, by: \.chat)
        }
        if commit.isReload || !commit.conversations.isEmpty || changes != before { listValidity = 0..<0 }
        for window in windows { window.committed(commit) }
        publish()
    }

    func publish() {
        if !listValidity.contains(store.now) { publishList() }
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
            for change in changes[.conversation(conv.id)] ?? [] { change.apply(to: &timeline.messages) }
        }
        (timeline.hasOlder, timeline.hasNewer, timeline.isLoading) = (window.hasOlder, window.hasNewer, window.missingPage != nil)
        if !window.hasNewer { timeline.pending = outbox.value.filter { belongs($0, to: window) } }
        window.timeline.set(timeline)
    }

    private func key(of message: Message, in window: Window) -> StreamedReplies.MessageKey {
        .init(conversation: window.conversation ?? "", seq: message.seq, editedAtMs: message.editedAtMs)
    }

    private func belongs(_ entry: Outgoing, to window: Window) -> Bool {
        guard window.thread == nil || entry.fields.get("thread") == window.thread else { return false }
        if case (.user(let recipient), .user(let other)) = (entry.chat, window.chat) { return recipient.isSame(as: other) }
        return window.conversation != nil && store.conversation(of: entry.chat) == window.conversation
    }

    private func publishList() {
        let now = store.now
        var (start, end) = (Int.min, Int.max)
        var list: [(order: (Int, Int, String), summary: Conversation)] = []
        for conv in store.conversations.values {
            let waiting = changes[.conversation(conv.id)] ?? []
            guard var summary = conv.summary, !summary.hidden, !waiting.contains(where: { $0.operation == .leave }) else { continue }
            if conv.pendingReadSeq > 0 { summary.markRead(to: conv.pendingReadSeq) }
            if summary.json.has("last") {
                let last = Message(unchecked: summary.json["last"])
                let expiry = conv.expiry(of: last)
                if expiry > now { end = min(end, expiry) } else { start = max(start, expiry) }
                if expiry <= now || !waiting.isEmpty {
                    var newest = ((try? store.messages(in: conv, limit: pageSize)) ?? [last]).filter { conv.expiry(of: $0) > now }
                    for change in waiting { change.apply(to: &newest) }
                    summary.json["last"] = newest.last?.json ?? .null
                    end = min(end, newest.last.map(conv.expiry) ?? end)
                }
            }
            list.append(((summary.pinned ? 0 : 1, -conv.sortKey, conv.id), summary))
        }
        listValidity = start..<end
        conversations.set(list.sorted { $0.order < $1.order }.map(\.summary))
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
