import Foundation

/// Simulates iOS background time, following Apple's documentation of `ProcessInfo.performExpiringActivity`.
final class SimulatedSystem: @unchecked Sendable {
    private let lock = NSLock()
    private var running: [UUID: @Sendable (Bool) -> Void] = [:]
    private var isExhausted = false

    /// iOS may suspend an app in the background while this is 0.
    var activities: Int { lock.withLock { running.count } }

    func perform(_ block: @escaping @Sendable (Bool) -> Void) {
        let id = UUID()
        let isDenied = lock.withLock {
            running[id] = block
            return isExhausted
        }
        Thread.detachNewThread { [self] in
            block(isDenied)
            lock.withLock { running[id] = nil }
        }
    }

    /// Ends the running activities, and denies further ones.
    func expire() async {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            Thread.detachNewThread { [self] in
                lock.withLock { isExhausted = true }
                for block in lock.withLock({ running.values }) { block(true) }
                continuation.resume()
            }
        }
    }
}
