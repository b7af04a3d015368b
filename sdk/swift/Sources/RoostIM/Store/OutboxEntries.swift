/// The outbox's entries in memory, with the indexes that spare each change a walk over all of them.
struct OutboxEntries {
    /// A `Chat` that tells apart users whose names differ only in Unicode normalization.
    enum Address: Hashable {
        case conversation(String)
        case user([UInt8])

        init(_ chat: Chat) {
            switch chat {
            case .conversation(let id): self = .conversation(id)
            case .user(let user): self = .user(Array(user.utf8))
            }
        }
    }

    enum Group: Hashable {
        case all, sends, changes, failedChanges, uncommitted
        /// The sends in one thread, or with `nil` all.
        case sendsTo(Address, thread: Int?)
        /// The changes that have no error.
        case changesIn(Chat)
        /// The changes of one message that have no error. A leave has no message.
        case changesOf(Chat, seq: Int?)
        /// The entries with neither a response nor an error.
        case queue(Address, withdraws: Bool)
    }

    /// The first entry of each queue. No other can be next in its lane.
    private(set) var heads = EntryList()
    private(set) var fileBytes = 0
    private var byID: [String: Outgoing] = [:]
    private var groups: [Group: EntryList] = [:]
    /// The IDs that have a response on the current connection.
    private var answered: Set<String> = []

    var count: Int { byID.count }
    var isEmpty: Bool { byID.isEmpty }
    var all: EntryList { self[.all] }
    var nextKey: Int { (all.last?.key ?? 0) + 1 }

    subscript(group: Group) -> EntryList { groups[group] ?? EntryList() }

    subscript(id id: String) -> Outgoing? {
        get { byID[id] }
        set {
            if let old = byID[id] { index(old, isAdded: false) }
            byID[id] = newValue
            if let newValue { index(newValue, isAdded: true) }
        }
    }

    mutating func setAnswered(_ id: String, _ isAnswered: Bool) {
        let entry = byID[id]
        if let entry { reindexQueue(entry, isAdded: false) }
        if isAnswered { answered.insert(id) } else { answered.remove(id) }
        if let entry { reindexQueue(entry, isAdded: true) }
    }

    mutating func replaceAll(with entries: [Outgoing]) {
        (heads, fileBytes, byID, groups) = (EntryList(), 0, [:], [:])
        for entry in entries { self[id: entry.id] = entry }
    }

    private mutating func index(_ entry: Outgoing, isAdded: Bool) {
        fileBytes += isAdded ? entry.fileBytes : -entry.fileBytes
        for group in Self.groups(of: entry) { set(entry, in: group, isAdded) }
        reindexQueue(entry, isAdded: isAdded)
    }

    private mutating func reindexQueue(_ entry: Outgoing, isAdded: Bool) {
        guard entry.error == nil, !answered.contains(entry.id) else { return }
        let queue = Group.queue(Address(entry.chat), withdraws: entry.withdraws)
        if let head = self[queue].first { heads.remove(head) }
        set(entry, in: queue, isAdded)
        if let head = self[queue].first { heads.insert(head) }
    }

    private mutating func set(_ entry: Outgoing, in group: Group, _ isMember: Bool) {
        var list = self[group]
        if isMember { list.insert(entry) } else { list.remove(entry) }
        groups[group] = list.isEmpty ? nil : list
    }

    private static func groups(of entry: Outgoing) -> [Group] {
        var groups: [Group] = entry.isDurable ? [.all] : [.all, .uncommitted]
        guard entry.operation == .send else {
            let waiting: [Group] = [.changesIn(entry.chat), .changesOf(entry.chat, seq: entry.seq)]
            return groups + [.changes] + (entry.error == nil ? waiting : [.failedChanges])
        }
        groups += [.sends, .sendsTo(Address(entry.chat), thread: nil)]
        if let thread: Int = entry.fields.get("thread") { groups.append(.sendsTo(Address(entry.chat), thread: thread)) }
        return groups
    }
}
