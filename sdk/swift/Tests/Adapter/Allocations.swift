import Foundation

/// Measures work without a clock: counts the bytes of the Swift objects and arrays that the process allocates, through the hook that the
/// runtime has for profilers.
enum Allocations {
    private typealias Allocate = @convention(c) (UnsafeRawPointer?, Int, Int) -> UnsafeMutableRawPointer?

    // Guards `total`.
    private static let lock = NSLock()
    private nonisolated(unsafe) static var total = 0
    private static let original = hook.pointee

    private static var hook: UnsafeMutablePointer<Allocate> { variable("_swift_allocObject") }

    @MainActor static func bytes(during work: () async throws -> Void) async rethrows -> Int {
        let isHooked: UnsafeMutablePointer<Bool> = variable("_swift_enableSwizzlingOfAllocationAndRefCountingFunctions_forInstrumentsOnly")
        let (start, original) = (lock.withLock { total }, original)
        install()
        isHooked.pointee = true
        defer { (isHooked.pointee, hook.pointee) = (false, original) }
        try await work()
        return lock.withLock { total } - start
    }

    private static func install() {
        hook.pointee = { type, size, alignment in
            // `withLock` might allocate its closure.
            Allocations.lock.lock()
            Allocations.total += size
            Allocations.lock.unlock()
            return Allocations.original(type, size, alignment)
        }
    }

    private static func variable<Value>(_ name: String) -> UnsafeMutablePointer<Value> {
        dlsym(nil, name).assumingMemoryBound(to: Value.self)
    }
}
