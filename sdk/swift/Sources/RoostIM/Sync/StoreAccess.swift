@RoostActor protocol StoreAccessDelegate: AnyObject {
    /// The store is about to be released.
    func stopWork(_ reason: RoostError)
    /// The store is about to be replaced.
    func disconnect()
    /// Another client has handed the store over to this one.
    func didTakeOver()
}

/// Manages when this client holds the store: opens it under its lock, and in the background releases it when another client asks or the
/// process is about to be suspended. It also retries a store that fails.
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
    private var failures = 0
    private var retryAtMs = Int.min

    init(store: Store, options: Roost.Options) {
        self.store = store
        lock = store.isInMemory ? nil : StoreLock(store: store.files.database)
        activity = options.expiringActivity
        isInBackground = options.inBackground
    }

    /// Opens the store for the first time, or continues in memory if the disk refuses.
    func start() async throws {
        do {
            try Disk.createFolder(store.files.folder)
            if !store.isInMemory { StoreFiles.eraseLoggedOut(in: store.files.folder) }
            try await acquire()
        } catch let error as RoostError where error.code == .storage && !store.isInMemory {
            try store.detach()
            updateForegroundState()
        }
    }

    /// Retries a failing store, with backoff. See "A failing store" in docs/clients.md.
    func recover(isOnline: Bool, onScreen: () -> [String: Int]) {
        if store.isDurable { (failures, retryAtMs) = (0, .min) }
        guard store.isOpen, !store.isDurable, monotonicMs() >= retryAtMs else { return }
        do {
            if store.isDetached { attach() } else { try store.recover(evicts: failures == 0 || isOnline, onScreen: onScreen()) }
        } catch {
            if store.report(error).code != .storeCorrupt { release(RoostError(error, otherwise: .storage)) }
        }
        guard !store.isDurable else { return }
        retryAtMs = monotonicMs() + min(1_000 << min(failures, 4), 15_000)
        failures += 1
    }

    private func attach() {
        try? Disk.createFolder(store.files.folder)
        guard (try? lock?.tryLock(requestHandover: true)) == true else { return }
        if store.canAttach() {
            delegate?.disconnect()
            try? store.attach()
        }
        if store.isDetached { lock?.release() } else { updateForegroundState() }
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
        guard try store.isDetached || lock?.tryLock(requestHandover: requestHandover) ?? true else {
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
        guard store.isOpen, !store.isDetached, isInBackground, lock?.isRequested == true, store.entries[.uncommitted].isEmpty else {
            return
        }
        release(RoostError(.storeLocked, "another client took over the store"))
        hasYielded = true
    }

    /// Updates the foreground lock that other clients probe, and requests background time while holding the store in the background.
    private func updateForegroundState(isHeld: Bool = false) {
        guard isHeld || store.isOpen else { return }
        lock?.setForeground(!isInBackground && !store.isDetached)
        guard isInBackground else {
            backgroundTime = nil
            return
        }
        guard backgroundTime == nil else { return }
        backgroundTime = BackgroundTime(activity) { [weak self] in
            guard let self, isInBackground else { return }
            release(.backgroundTimeEnded)
            store.monitor.signal()
        }
    }
}
