/// A one-shot result that several tasks can await. Only the first result counts, and a cancelled task stops waiting.
@RoostActor final class Promise<Value: Sendable> {
    private(set) var result: Result<Value, any Error>?
    private var waiters: [Int: CheckedContinuation<Value, any Error>] = [:]
    private var lastID = 0

    var isAwaited: Bool { !waiters.isEmpty }

    func succeed(_ value: Value) { settle(.success(value)) }

    func fail(_ error: any Error) { settle(.failure(error)) }

    func value() async throws -> Value {
        if let result { return try result.get() }
        lastID += 1
        let id = lastID
        return try await withTaskCancellationHandler {
            try await wait(id)
        } onCancel: {
            Task { @RoostActor in self.waiters.removeValue(forKey: id)?.resume(throwing: CancellationError()) }
        }
    }

    private func wait(_ id: Int) async throws -> Value {
        if let result { return try result.get() }
        try Task.checkCancellation()
        return try await withCheckedThrowingContinuation { waiters[id] = $0 }
    }

    private func settle(_ new: Result<Value, any Error>) {
        guard result == nil else { return }
        result = new
        for waiter in waiters.values { waiter.resume(with: new) }
        waiters = [:]
    }
}

/// A condition variable for all of a client's state.
@RoostActor final class Monitor {
    /// Runs once after any number of signals, before the conditions are checked.
    var onChange: (@RoostActor () -> Void)?
    private(set) var signals = 0
    private(set) var isClosed = false
    private var isScheduled = false
    private var waiters: [(isMet: @RoostActor () -> Bool, promise: Promise<Void>)] = []

    func signal() {
        signals += 1
        guard !isScheduled else { return }
        isScheduled = true
        Task {
            isScheduled = false
            if !isClosed { onChange?() }
            for waiter in waiters where isClosed || waiter.isMet() { waiter.promise.succeed(()) }
            waiters.removeAll { $0.promise.result != nil }
        }
    }

    /// The condition holds when this returns.
    func wait(until isMet: @escaping @RoostActor () -> Bool) async throws {
        try check()
        while !isMet() {
            let promise = Promise<Void>()
            waiters.append((isMet, promise))
            defer { promise.succeed(()) }
            try await promise.value()
            try check()
        }
    }

    /// Throws if the client is closed or the task is cancelled.
    func check() throws {
        if isClosed { throw RoostError.closed }
        try Task.checkCancellation()
    }

    func close() {
        isClosed = true
        signal()
    }
}

/// Runs operations with the same key one at a time, in the order of the calls.
@RoostActor final class KeyedMutex {
    private var queues: [String: [Promise<Void>]] = [:]

    func run<Value: Sendable>(_ key: String, _ operation: @RoostActor () async throws -> Value) async throws -> Value {
        let turn = Promise<Void>()
        if queues[key] == nil { turn.succeed(()) }
        queues[key, default: []].append(turn)
        defer {
            queues[key]?.removeAll { $0 === turn }
            if let next = queues[key]?.first { next.succeed(()) } else { queues[key] = nil }
        }
        try await turn.value()
        return try await operation()
    }
}

/// Runs an operation with a timeout. Returns on time even if the operation ignores cancellation.
@RoostActor func withTimeout<Value: Sendable>(
    ms: Int, code: RoostError.Code = .timeout, _ operation: @escaping @RoostActor () async throws -> Value
) async throws -> Value {
    let promise = Promise<Value>()
    let work = Task {
        do { promise.succeed(try await operation()) } catch { promise.fail(error) }
    }
    let timer = Task {
        try await sleep(ms: ms)
        promise.fail(RoostError(code, "no result after \(ms) ms"))
    }
    defer {
        work.cancel()
        timer.cancel()
    }
    return try await promise.value()
}
