import Foundation

/// Fans events out to the application's `Events` sequences.
@RoostActor final class Listeners {
    /// A weak reference, so that a listener ends when the application drops its sequence.
    private struct Slot {
        weak var listener: Listener?
    }

    private let monitor: Monitor
    private var slots: [Slot] = []

    init(_ monitor: Monitor) { self.monitor = monitor }

    var isEmpty: Bool { slots.allSatisfy { $0.listener == nil } }
    /// Whether a consumer has fallen behind. For backpressure, further events are then not buffered, but replayed later from the server.
    var isCongested: Bool { slots.contains { $0.listener?.waiting.count ?? 0 >= 1_000 } }

    func add() -> Listener {
        let listener = Listener(monitor)
        slots = slots.filter { $0.listener != nil } + [Slot(listener: listener)]
        return listener
    }

    func emit(_ events: [Event]) {
        for slot in slots { slot.listener?.waiting += events }
        monitor.signal()
    }
}

/// One consumer's queue. It takes events from the actor in batches, since switching threads costs more than an event.
final class Listener: @unchecked Sendable {
    @RoostActor fileprivate var waiting: [Event] = []
    @RoostActor private var isAwaited = false
    private let monitor: Monitor
    // Guards `batch`.
    private let lock = NSLock()
    private var batch: ArraySlice<Event> = []

    fileprivate init(_ monitor: Monitor) { self.monitor = monitor }

    @RoostActor var isDrained: Bool { monitor.isClosed || isAwaited && waiting.isEmpty }

    func next() async -> Event? {
        while !Task.isCancelled {
            if let event = lock.withLock({ batch.popFirst() }) { return event }
            guard await refill() else { break }
        }
        return nil
    }

    @RoostActor private func refill() async -> Bool {
        isAwaited = true
        try? await monitor.wait { !self.waiting.isEmpty }
        isAwaited = false
        let new = waiting
        waiting = []
        lock.withLock { batch = ArraySlice(Array(batch) + new) }
        monitor.signal()
        return !new.isEmpty
    }
}
