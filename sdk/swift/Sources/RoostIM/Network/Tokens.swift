/// Caches the access token. Concurrent callers share one call to the application's token provider.
@RoostActor final class Tokens {
    private let provider: @Sendable () async throws -> String
    private var current: Promise<String>?

    init(_ provider: @escaping @Sendable () async throws -> String) { self.provider = provider }

    func get() async throws -> String {
        if let current { return try await current.value() }
        let promise = Promise<String>()
        current = promise
        Task {
            do {
                promise.succeed(try await withTimeout(ms: 60_000) { try await self.provider() })
            } catch {
                if current === promise { current = nil }
                promise.fail(RoostError(.tokenFailed, "\(error)"))
            }
        }
        return try await promise.value()
    }

    func reject(_ token: String) {
        if case .success(token) = current?.result { current = nil }
    }

    /// Fails an unfinished token request, which may hang on the previous network.
    func abandonPending() {
        guard current?.result == nil else { return }
        current?.fail(RoostError(.tokenFailed, "the network changed"))
        current = nil
    }
}
