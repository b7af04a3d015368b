/// Deletes expired messages, and evicts cached ones. Both skip conversations (rows) with a stale summary, whose retention may have changed.
extension Store {
    /// Deletes expired messages by a node's clock, since the device's may be wrong.
    func purge(nodeTime: Int) throws {
        let due = rows.values.filter { !$0.isStale && $0.purgeAt <= nodeTime }
        guard !due.isEmpty else { return }
        try transaction {
            for row in due { try update(row.id) { try purge(&$0, nodeTime: nodeTime) } }
        }
    }

    /// If the cache exceeds `limit`, trims it to three quarters of that, least recently opened conversations first. It spares the messages
    /// from each `seq` in `onScreen` up, and those up to `keptTo`, which may exist only on this device.
    func evict(limit: Int, onScreen: [String: Int]) throws {
        var size = rows.values.reduce(0) { $0 + ($1.keptTo == .unbounded ? 0 : $1.bytes) }
        guard size > limit else { return }
        func state(_ row: Row) -> [Int?] { [row.bytes, onScreen[row.id]] }
        let candidates = rows.values.filter { !$0.isStale && $0.keptTo != .unbounded && $0.evictedAt != state($0) }
        let order = candidates.sorted { ($0.openedAt, $0.rank) < ($1.openedAt, $1.rank) }.map(\.id)
        guard !order.isEmpty else { return }
        try transaction {
            for spared in [pageSize, 1] {
                for id in order where size > limit / 4 * 3 {
                    try update(id) { row in
                        let oldest = min(try messages(in: row, limit: spared).first?.seq ?? 0, row.tail, onScreen[id] ?? .max)
                        let freed = try database.delete(row.key, from: row.keptTo + 1, to: oldest - 1)
                        size -= freed
                        row.bytes -= freed
                        if freed > 0 { row.from = max(row.from, oldest) }
                        if spared == 1 { row.evictedAt = state(row) }
                    }
                }
            }
        }
    }

    private func purge(_ row: inout Row, nodeTime: Int) throws {
        var (next, remaining, after) = (Int.unbounded, 0, 0)
        while let batch = try messages(in: row, from: after + 1, limit: 200, newest: false).nonEmpty {
            for message in batch {
                after = message.seq
                let expiry = row.expiry(of: message)
                if expiry <= nodeTime {
                    try withdraw(after, mayBeReply: message.thread != nil, in: &row)
                } else {
                    next = min(next, expiry)
                    remaining += 1
                }
            }
        }
        row.purgeAt = max(next, nodeTime + 10 * remaining)
    }
}
