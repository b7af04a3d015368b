import Foundation

/// The implementation behind `Roost`. It owns the store, connection, outbox and views, and decides when to connect and hold the store's
/// lock.
@RoostActor final class Engine: ConnectionManagerDelegate, StoreAccessDelegate {
    private static let idleTickMs = 1_000

    let options: Roost.Options
    let store: Store
    let access: StoreAccess
    let connections: ConnectionManager
    let http: HTTP
    let transfers: Transfers
    let logouts: PendingLogouts
    let outbox: Outbox
    let sender: Sender
    let calls: Calls
    let views: Views
    let media: MediaFetcher
    let ephemeral: EphemeralState
    let listeners: Listeners
    let status = Live(Status.connecting(nil))
    let isCatchingUp = Live(true)
    let isDurable = Live(true)
    /// The queue position that was reached in the foreground. Acknowledging more would cancel notifications.
    var displayedSeq = 0
    /// The running jobs that have their own time limit.
    var jobs: [String: Promise<Void>] = [:]
    /// Until then, the profiles at the top of the list are not read again, so that a return to the app is cheap.
    var listProfilesUntilMs = Int.min
    private(set) var session: Session?
    private var progress: [Double] = []

    init(nodes: [URL], store: Store, tokens: Tokens, options: Roost.Options) {
        self.options = options
        self.store = store
        access = StoreAccess(store: store, options: options)
        connections = ConnectionManager(nodes: nodes, tokens: tokens, store: store, options: options)
        http = HTTP(nodes: nodes, tokens: tokens, session: options.session, monitor: store.monitor)
        transfers = Transfers(http)
        logouts = PendingLogouts(http: http, folder: store.files.folder, store: store)
        outbox = Outbox(store: store, access: access)
        calls = Calls(store: store, connections: connections, access: access)
        sender = Sender(store: store, connections: connections, outbox: outbox, calls: calls, transfers: transfers)
        views = Views(store)
        media = MediaFetcher(store: store, access: access, views: views, transfers: transfers)
        ephemeral = EphemeralState(store)
        listeners = Listeners(store.monitor)
    }

    var isInBackground: Bool { access.isInBackground }

    func start() async throws {
        store.onCommit = { [weak self] in self?.committed($0) }
        access.delegate = self
        connections.delegate = self
        try await access.start()
        store.monitor.onChange = { [weak self] in self?.update() }
        logouts.start()
        update()
        Task { try await runTimer() }
    }

    func setBackground(_ isOn: Bool) {
        (access.isInBackground, access.stalledMs) = (isOn, 0)
        if !isOn { return reconnect() }
        update()
        store.monitor.signal()
    }

    func reconnect() {
        guard !store.monitor.isClosed else { return }
        connections.wake()
        http.wake()
        access.stalledMs = 0
        if needsConnection { reacquire() }
        update()
        store.monitor.signal()
    }

    /// Closes the client. `finish` runs after all work has stopped, while the store's lock is still held.
    func shutDown(finish: () throws -> Void) rethrows {
        guard !store.monitor.isClosed else { return }
        store.monitor.close()
        stopWork(.closed)
        logouts.stop()
        http.cancelAll()
        outbox.close()
        defer {
            access.release(.closed)
            if store.isInMemory { try? store.files.erase() }
            ephemeral.advance(on: nil)
            report(.closed)
            for window in views.windows { views.close(window) }
            views.list.close()
            let finishers = [
                status.finish, isCatchingUp.finish, store.loss.finish, isDurable.finish, views.outbox.finish,
                views.pendingChanges.finish, sender.uploadProgress.finish, ephemeral.presence.finish, ephemeral.profiles.finish,
                ephemeral.typing.finish,
            ]
            for end in finishers { end() }
        }
        try finish()
    }

    func didTakeOver() { connections.expectLateConnect() }

    func willConnect() async { await logouts.logOutPreviousLogin() }

    func serve(_ connection: Connection, connected: JSON) async throws {
        store.freshProfiles = [:]
        http.prefer(connection.node)
        guard try await Resumption(engine: self, connection: connection, connected: connected).resume() else { return }
        if !store.isLoggingOut { try await logouts.reclaim(on: connection) }
        logouts.start()
        let session = try Session(engine: self, connection: connection, connected: connected)
        self.session = session
        defer { if self.session === session { self.session = nil } }
        connection.onPush = { [weak self] in self?.handle($0) }
        connections.setReady()
        try await session.run()
    }

    private func handle(_ push: JSON) {
        ephemeral.handle(push)
        views.replies.handle(push["piece"])
        if let signal: Signal = push.get("signal"), !listeners.isCongested { listeners.emit([.signal(signal)]) }
    }

    private func committed(_ commit: Commit) {
        if commit.isReload { displayedSeq = 0 }
        ephemeral.committed(commit)
        views.committed(commit)
        outbox.committed(commit)
    }

    func disconnect() {
        connections.stop()
        sender.stop()
    }

    func stopWork(_ reason: RoostError) {
        disconnect()
        for job in jobs.values { job.fail(reason) }
        // Another client has logged out, and may have logged in as someone else.
        if reason.code == .closed || reason.code == .storeWrongUser { shutDown { store.unload() } }
    }

    private func reacquire() {
        do { _ = try access.tryAcquire() } catch { connections.lastError = RoostError(error, otherwise: .storage) }
    }

    /// Ticks while the client may have work: more slowly while it is idle, and never while it is suspended.
    private func runTimer() async throws {
        let monitor = store.monitor
        while true {
            try await monitor.wait { [self] in store.isOpen || !isInBackground || access.hasYielded && needsConnection }
            if isIdle, (try? await withTimeout(ms: Self.idleTickMs) { try await monitor.wait { !self.isIdle } }) == nil {
                try monitor.check()
                tick(elapsedMs: Self.idleTickMs)
            } else {
                try await sleep(ms: tickMs)
                try monitor.check()
                tick(elapsedMs: tickMs)
            }
        }
    }

    private var isIdle: Bool {
        !isInBackground && connections.online?.isIdle == true && connections.isCurrent && store.isDurable && !store.header.isListStale
            && session?.hasPendingAck == false && views.streaming.isEmpty && store.due.isEmpty
    }

    private func tick(elapsedMs: Int) {
        connections.tick(elapsedMs: elapsedMs, hasBacklog: session?.hasBacklog ?? true)
        access.tick()
        if !access.isInBackground {
            reacquire()
        } else if access.hasYielded, needsConnection {
            _ = try? access.tryAcquire(requestHandover: false)
        }
        let counts = [store.entries.count, calls.count, store.due.filter { $0.pendingReadSeq > 0 }.count]
        let current = counts.map(Double.init) + [sender.uploadProgress.value.values.reduce(0, +)]
        access.stalledMs = current == progress ? access.stalledMs + tickMs : 0
        progress = current
        store.monitor.signal()
    }

    private var needsConnection: Bool {
        if !access.isInBackground || !jobs.isEmpty { return true }
        // One chunk of an upload can take longer than a request.
        guard access.stalledMs < (sender.isUploading ? 60_000 : 25_000), !connections.isReplaced else { return false }
        return calls.count > 0 || session?.hasPendingAck == true || store.entries.all.contains { $0.error == nil }
            || store.due.contains { $0.pendingReadSeq > 0 }
    }

    private func update() {
        guard !store.monitor.isClosed else { return }
        access.recover(isOnline: connections.online != nil) { views.onScreen }
        handleFault()
        guard !store.monitor.isClosed else { return }
        if store.isOpen, needsConnection {
            connections.start()
            do { try sender.advance() } catch { handleFault() }
        } else if store.isOpen, access.activeCalls == 0 {
            // A store that fails stays open, to be tried again.
            if store.isDurable { access.release(RoostError(.storeLocked, "the client is idle")) } else { disconnect() }
        }
        connections.reportBackground()
        views.publish()
        views.replies.advance(onScreen: views.streaming, on: connections.online)
        ephemeral.advance(on: connections.online)
        isCatchingUp.set(!connections.isCurrent)
        let offline: Status =
            isInBackground && (!store.isOpen || !needsConnection && !store.isDurable) ? .suspended : .connecting(connections.lastError)
        report(connections.isReplaced ? .replaced : connections.online.map { .online(node: $0.node) } ?? offline)
    }

    private func report(_ new: Status) {
        if isDurable.value != store.isDurable { store.log.add(store.isDurable ? "durable" : "not durable") }
        isDurable.set(store.isDurable)
        guard new != status.value else { return }
        switch new {
        case .connecting(let error): store.log.add("connecting \(error?.code.rawValue ?? "")")
        case .online(let node): store.log.add("online \(node.host ?? "") \(node.port.map(String.init) ?? "")")
        case .suspended, .replaced, .closed: store.log.add("\(new)")
        }
        status.set(new)
    }

    private func handleFault() {
        guard let fault = store.fault else { return }
        store.fault = nil
        connections.fail(fault)
        guard fault.code == .storeCorrupt, store.isOpen else { return }
        do { try store.replace(after: fault) } catch { access.release(RoostError(error, otherwise: .storage)) }
    }
}
