import Dispatch

/// The actor of all clients. It has its own queue, so that disk access blocks neither the main thread nor Swift's thread pool.
@globalActor public actor RoostActor {
    public static let shared = RoostActor()
    private static let executor = QueueExecutor()

    public nonisolated var unownedExecutor: UnownedSerialExecutor { Self.executor.asUnownedSerialExecutor() }
}

private final class QueueExecutor: SerialExecutor {
    private let queue = DispatchQueue(label: "im.roost", qos: .userInitiated, autoreleaseFrequency: .workItem)

    func enqueue(_ job: UnownedJob) {
        queue.async { job.runSynchronously(on: self.asUnownedSerialExecutor()) }
    }

    func asUnownedSerialExecutor() -> UnownedSerialExecutor { UnownedSerialExecutor(ordinary: self) }
}
