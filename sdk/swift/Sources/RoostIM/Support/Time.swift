import Foundation

/// The period of a client's timer. Timeouts count its ticks, since the process may have been suspended.
let tickMs = 250
let dayMs = 86_400_000

func wallClockMs() -> Int { Int(Date().timeIntervalSince1970 * 1_000) }

private let origin = ContinuousClock.now

func monotonicMs() -> Int { origin.duration(to: .now).ms }

@RoostActor func sleep(ms: Int) async throws {
    try await Task.sleep(nanoseconds: UInt64(max(0, min(ms, 365 * dayMs))) * 1_000_000)
    try Task.checkCancellation()
}

/// Exponential backoff with jitter.
func backoffMs(_ failures: Int, limit: Int = 15_000) -> Int {
    let longest = min(100 << min(failures, 20), limit)
    return Int.random(in: longest / 2...longest)
}

extension Duration {
    var ms: Int { Int(max(0, min(self / .milliseconds(1), Double(Int.unbounded))).rounded()) }
}

extension Date {
    init(ms: Int) { self.init(timeIntervalSince1970: Double(ms) / 1_000) }

    var ms: Int { Int(max(0, min(timeIntervalSince1970 * 1_000, Double(Int.unbounded)))) }
}
