/// An open timeline. Iterating yields its current state and each newer one. It closes when its last reference and iterator are gone.
@RoostActor public final class History {
    private let engine: Engine
    private let window: Window
    private nonisolated let live: Live<Timeline>

    init(engine: Engine, window: Window) {
        self.engine = engine
        self.window = window
        live = window.timeline
        engine.views.open(window)
    }

    deinit {
        Task { @RoostActor [engine, window] in engine.views.close(window) }
    }

    /// The current state. Any thread may read it.
    public nonisolated var timeline: Timeline { live.value }

    /// Shows older messages. Offline it returns with the stored ones, and the others follow once the client connects.
    public func older(_ count: Int = 50) async throws { try await extend { window.extendOlder(by: count) } }

    /// Shows newer messages, while the timeline `hasNewer`.
    public func newer(_ count: Int = 50) async throws { try await extend { window.extendNewer(by: count) } }

    /// Stops updates, and ends all iterations.
    public func close() { engine.views.close(window) }

    private var isOpen: Bool { engine.views.windows.contains { $0 === window } }

    private func extend(_ change: @RoostActor () -> Void) async throws {
        try await engine.access.withStore {
            guard isOpen else { throw RoostError(.closed, "the history is closed") }
            change()
            engine.views.publish(window)
            try await engine.store.monitor.wait { [self] in window.missingPage == nil || engine.connections.online == nil || !isOpen }
        }
    }
}

extension History: AsyncSequence {
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let owner: History
        fileprivate var values: AsyncStream<Timeline>.Iterator

        public mutating func next() async -> Timeline? {
            defer { withExtendedLifetime(owner) {} }
            return await values.next()
        }
    }

    public nonisolated func makeAsyncIterator() -> AsyncIterator { AsyncIterator(owner: self, values: live.makeAsyncIterator()) }
}
