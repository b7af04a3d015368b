@RoostActor protocol StoreAccessDelegate: AnyObject {
    /// The store is about to be released.
    func stopWork(_ reason: RoostError)
    /// Another client has handed the store over to this one.
    func didTakeOver()
}

/// Manages when this client holds the store: opens it under its lock, and in the background releases it when another client asks or the
/// process is about to be suspended.
@RoostActor final class StoreAccess {
    var isInBackground: Bool { didSet { updateForegroundState() } }
    weak var delegate: (any StoreAccessDelegate)?
    /// The number of calls that need the store.
    private(set) var activeCalls = 0
    /// Whether this client handed the store to another. Its unfinished work continues when the store is free.
    private(set) var hasYielded = false
    /// How long background work has made no progress.
    var stalledMs = 0

    private let store: Store
    private let lock: StoreLock?
    private let activity: ExpiringActivity?
    private var isWaiting = false
    private var backgroundTime: BackgroundTime?

    init(store: Store, options: Roost.Options) {
        self.store = store
        lock = store.isInMemory ? nil : StoreLock(store: store.file)
        activity = options.expiringActivity
        isInBackground = options.inBackground
    }

    /// Runs an operation with the store open. A handover or the end of background time can still close the store meanwhile.
    func withStore<Value: Sendable>(_ operation: @RoostActor () async throws -> Value) async throws -> Value {
        activeCalls += 1
        defer {
            activeCalls -= 1
            store.monitor.signal()
        }
        try await acquire()
        return try await operation()
    }

    func acquire() async throws {
        for _ in 0..<200 {
            try store.monitor.check()
            if try tryAcquire() { return store.monitor.signal() }
            try await sleep(ms: 50)
        }
        throw RoostError(.storeLocked, "another client does not release the store")
    }

    func tryAcquire(requestHandover: Bool = true) throws -> Bool {
        guard !store.isOpen else { return true }
        guard try lock?.tryLock(requestHandover: requestHandover) ?? true else {
            isWaiting = true
            return false
        }
        if isWaiting { delegate?.didTakeOver() }
        (isWaiting, hasYielded) = (false, false)
        if requestHandover { stalledMs = 0 }
        updateForegroundState(isHeld: true)
        do {
            try store.open()
        } catch {
            release(RoostError(error, otherwise: .storage))
            throw error
        }
        return true
    }

    func release(_ reason: RoostError) {
        delegate?.stopWork(reason)
        store.close()
        lock?.release()
        backgroundTime = nil
    }

    func erase() throws {
        try store.erase()
        lock?.removeFiles()
    }

    func tick() {
        updateForegroundState()
        guard store.isOpen, isInBackground, lock?.isRequested == true else { return }
        release(RoostError(.storeLocked, "another client took over the store"))
        hasYielded = true
    }

    /// Updates the foreground lock that other clients probe, and requests background time while holding the store in the background.
    private func updateForegroundState(isHeld: Bool = false) {
        guard isHeld || store.isOpen else { return }
        lock?.setForeground(!isInBackground)
        guard isInBackground else {
            backgroundTime = nil
            return
        }
        guard backgroundTime == nil else { return }
        backgroundTime = BackgroundTime(activity) { [weak self] in
            guard let self, isInBackground else { return }
            release(RoostError(.timeout, "the system's time for background work has ended"))
            store.monitor.signal()
        }
    }
}
