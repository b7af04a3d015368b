import Foundation

/// Runs a block on another thread with `false`, and keeps the process awake until it returns.
/// Runs it (again) with `true` if the process is about to be suspended regardless.
package typealias ExpiringActivity = @Sendable (@escaping @Sendable (Bool) -> Void) -> Void

/// Delays the process's suspension while this object exists. iOS kills an app that is suspended with a lock in a shared container.
final class BackgroundTime {
    #if os(iOS)
    static let system: ExpiringActivity? = { ProcessInfo.processInfo.performExpiringActivity(withReason: "im.roost.store", using: $0) }
    #else
    static let system: ExpiringActivity? = nil
    #endif

    private let lifetime = DispatchGroup()

    /// `onExpiry` must release this object.
    init(_ activity: ExpiringActivity?, onExpiry: @escaping @RoostActor () -> Void) {
        lifetime.enter()
        activity? { [lifetime] isExpired in
            if isExpired { Task { @RoostActor in onExpiry() } }
            lifetime.wait()
        }
    }

    deinit { lifetime.leave() }
}
