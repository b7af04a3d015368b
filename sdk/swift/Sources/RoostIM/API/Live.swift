import Foundation

/// An observable value. Iterating yields the current value and then each newer one, until its owner is closed.
/// A slow consumer skips to the newest.
public final class Live<Value: Sendable & Equatable>: AsyncSequence, @unchecked Sendable {
    public typealias Element = Value

    // Guards all three variables.
    private let lock = NSLock()
    private var current: @Sendable () -> Value
    private var observers: [UUID: AsyncStream<Value>.Continuation] = [:]
    private var isFinished = false

    init(_ value: Value) { current = { value } }

    deinit { finish() }

    /// The current value. Any thread may read it.
    public var value: Value { lock.withLock { current }() }

    public func makeAsyncIterator() -> AsyncStream<Value>.Iterator {
        let (stream, observer) = AsyncStream.makeStream(of: Value.self, bufferingPolicy: .bufferingNewest(1))
        let id = UUID()
        observer.onTermination = { [weak self] _ in self?.remove(id) }
        let isOver = lock.withLock {
            observer.yield(current())
            observers[id] = observer
            return isFinished
        }
        if isOver { observer.finish() }
        return stream.makeAsyncIterator()
    }

    @RoostActor func set(_ new: Value) {
        let isChanged = new != value
        let all = lock.withLock {
            current = { new }
            return observers
        }
        for observer in all.values where isChanged { observer.yield(new) }
    }

    /// Sets a value that differs from the last one, and that is built only if somebody reads it.
    @RoostActor func change(to build: @escaping @Sendable () -> Value) {
        let all = lock.withLock {
            current = build
            return observers
        }
        for observer in all.values { observer.yield(build()) }
    }

    @RoostActor func update(_ change: (inout Value) -> Void) {
        var new = value
        change(&new)
        set(new)
    }

    func finish() {
        let all = lock.withLock {
            isFinished = true
            return observers
        }
        for observer in all.values { observer.finish() }
    }

    private func remove(_ id: UUID) {
        _ = lock.withLock { observers.removeValue(forKey: id) }
    }
}
