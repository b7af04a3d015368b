/// The engine's operations that have a deadline: `sync`, `close` and `logout`.
extension Engine {
    func sync(timeoutMs: Int) async throws {
        try await runJob(timeoutMs: timeoutMs) { [self] in
            let entries = Set(store.entries.all.map(\.id))
            let positions = store.due.filter { $0.pendingReadSeq > 0 }
            try await connections.withConnection { connection in
                try await wait(on: connection) { [store] in
                    !store.entries.all.contains { $0.error == nil && entries.contains($0.id) }
                        && positions.allSatisfy { old in
                            store.conversations[old.id].map { $0.pendingReadSeq == 0 || $0.summary?.read ?? 0 > old.pendingReadSeq } ?? true
                        }
                }
                try await catchUp(on: connection)
            }
        }
    }

    func close() async {
        if session?.hasPendingAck == true {
            // Send the pending acknowledgement first, or the user gets push notifications for messages already seen.
            setBackground(true)
            try? await withTimeout(ms: 500) { try await self.store.monitor.wait { self.session?.hasPendingAck != true } }
        }
        shutDown {}
    }

    /// Makes the logout outlast the app's end, as far as the disk allows. The store must be open.
    func recordLogout() {
        store.isLoggingOut = true
        if !store.isInMemory { try? store.files.markLoggedOut() }
        if let key = store.header.logoutKey { try? logouts.record(key) }
    }

    func logout() async throws -> Bool {
        try await access.withStore {
            let deadline = monotonicMs() + 5_000
            recordLogout()
            // Also remove the push token directly: there may be no logout key yet, and a proxy may not forward `/v1/logout`.
            var isTokenCleared = false
            if store.header.logoutKey == nil || connections.online != nil {
                let timeout = store.header.logoutKey == nil ? 5_000 : 2_500
                isTokenCleared = (try? await runJob(timeoutMs: timeout) { _ = try await self.calls.call("set_push", [:]) }) != nil
                // If the client is closed, the store's mark has another one erase it.
                do { try await access.acquire() } catch let error as RoostError where error.code == .closed {}
            }
            guard let key = store.header.logoutKey else {
                try shutDown { try access.erase() }
                return isTokenCleared
            }
            try? logouts.record(key)
            try shutDown { try access.erase() }
            // Try again, since erasing the store may have freed space on a full disk.
            try? logouts.record(key)
            let sent: Void? = try? await withTimeout(ms: max(2_500, deadline - monotonicMs())) {
                while !(await self.logouts.send(key)) { try await sleep(ms: max(500, self.logouts.retryAfterMs)) }
            }
            return sent != nil || isTokenCleared
        }
    }

    /// Keeps the client connected for an operation, and fails if the store is released meanwhile.
    private func runJob(timeoutMs: Int, _ operation: @escaping @RoostActor () async throws -> Void) async throws {
        let (id, outcome) = (randomID(), Promise<Void>())
        jobs[id] = outcome
        let work = Task {
            do {
                try await access.acquire()
                outcome.succeed(try await operation())
            } catch {
                outcome.fail(error)
            }
        }
        defer {
            work.cancel()
            jobs[id] = nil
            store.monitor.signal()
        }
        try await withTimeout(ms: timeoutMs) { try await outcome.value() }
    }

    private func catchUp(on connection: Connection) async throws {
        let tail = try await connection.tail(linearizable: true)
        try await wait(on: connection) { [store, connections] in connections.isCurrent && store.header.replayAfter ?? store.after >= tail }
        guard let reader = session?.summaries else { return }
        let (invalidations, now) = (reader.invalidations, store.now)
        let due = store.due.filter { $0.isStale || $0.refreshAt <= now }
        try await wait(on: connection) { [store, views] in
            reader.scannedInvalidations >= invalidations && views.windows.allSatisfy { $0.missingPage == nil }
                && !store.due.contains { $0.needsBackfill || $0.needsProfiles }
                && due.allSatisfy { old in
                    store.conversations[old.id].map { $0.key != old.key || $0.refreshCount != old.refreshCount } ?? true
                }
        }
    }

    private func wait(on connection: Connection, until isMet: @escaping @RoostActor () -> Bool) async throws {
        try await store.monitor.wait { connection.ended != nil || isMet() }
        try connection.check()
    }
}
