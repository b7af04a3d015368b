/// The events since this sequence was created, for one consumer. It ends when the client is closed.
public struct Events: AsyncSequence, Sendable {
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let listener: Listener

        public mutating func next() async -> Event? { await listener.next() }
    }

    let listener: Listener

    /// Whether the consumer has handled every event so far.
    @RoostActor package var isDrained: Bool { listener.isDrained }

    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(listener: listener) }
}
