import Foundation

/// An immutable list of outbox entries, in the order of their keys. A changed list shares all but one path of its tree with the original,
/// so that publishing it copies nothing. See Okasaki and Gill, "Fast Mergeable Integer Maps".
struct EntryList: Sequence, Equatable, Sendable {
    private var root: Node?

    init() {}

    private init(root: Node?) { self.root = root }

    var isEmpty: Bool { root == nil }
    var first: Outgoing? { root?.first }
    var last: Outgoing? { root?.last }
    /// The entries as the public API has them. The first reader builds the array.
    var array: [Outgoing] { root?.array { Array(self) } ?? [] }

    /// The entries of both lists, which must have no key in common.
    func merged(with other: EntryList) -> EntryList { EntryList(root: root.map { $0.merged(with: other.root) } ?? other.root) }

    mutating func insert(_ entry: Outgoing) { root = Node(entry).merged(with: root) }

    mutating func remove(_ entry: Outgoing) { root = root?.without(entry.key) }

    func makeIterator() -> AnyIterator<Outgoing> {
        var stack = root.map { [$0] } ?? []
        return AnyIterator {
            while let node = stack.popLast() {
                switch node.content {
                case .leaf(let entry): return entry
                case .branch(let low, let high): stack += [high, low]
                }
            }
            return nil
        }
    }
}

/// A subtree whose keys equal `key`, except in the lowest `bits`. The keys determine its shape.
private final class Node: Equatable, @unchecked Sendable {
    enum Content: Equatable {
        indirect case leaf(Outgoing)
        case branch(low: Node, high: Node)
    }

    // Guards each node's `built`.
    private static let lock = NSLock()

    let content: Content
    private let key: Int
    private let bits: Int
    private let count: Int
    private var built: [Outgoing]?

    init(_ entry: Outgoing) { (content, key, bits, count) = (.leaf(entry), entry.key, 0, 1) }

    private init(_ low: Node, _ high: Node) {
        (content, key, bits, count) = (.branch(low: low, high: high), low.key, low.bitsDiffering(from: high), low.count + high.count)
    }

    static func == (a: Node, b: Node) -> Bool { a === b || a.count == b.count && a.content == b.content }

    var first: Outgoing {
        switch content {
        case .leaf(let entry): entry
        case .branch(let low, _): low.first
        }
    }

    var last: Outgoing {
        switch content {
        case .leaf(let entry): entry
        case .branch(_, let high): high.last
        }
    }

    func array(_ build: () -> [Outgoing]) -> [Outgoing] {
        Self.lock.withLock {
            let array = built ?? build()
            built = array
            return array
        }
    }

    func merged(with other: Node?) -> Node {
        guard let other else { return self }
        if bits < other.bits { return other.merged(with: self) }
        guard case .branch(let low, let high) = content, bitsDiffering(from: other) <= bits else {
            return key < other.key ? Node(self, other) : Node(other, self)
        }
        if case .branch(let otherLow, let otherHigh) = other.content, bits == other.bits {
            return Node(low.merged(with: otherLow), high.merged(with: otherHigh))
        }
        return isHigh(other.key) ? Node(low, high.merged(with: other)) : Node(low.merged(with: other), high)
    }

    func without(_ removed: Int) -> Node? {
        guard case .branch(let low, let high) = content else { return key == removed ? nil : self }
        return isHigh(removed) ? high.without(removed).map { Node(low, $0) } ?? low : low.without(removed).map { Node($0, high) } ?? high
    }

    private func isHigh(_ key: Int) -> Bool { (key >> (bits - 1)) & 1 == 1 }

    private func bitsDiffering(from other: Node) -> Int { Int.bitWidth - (key ^ other.key).leadingZeroBitCount }
}
