import Foundation

/// The recent events, for a bug report. Write only states, operations' names, error codes and numbers: a message may quote content.
@RoostActor final class DebugLog {
    private static let maxLines = 500

    private var lines: ArraySlice<(date: Date, event: String)> = []

    var text: String {
        let format = ISO8601DateFormatter()
        format.formatOptions.insert(.withFractionalSeconds)
        let title = "Roost for Swift on \(ProcessInfo.processInfo.operatingSystemVersionString), store version \(Header.version)"
        return ([title] + lines.map { "\(format.string(from: $0.date)) \($0.event)" }).joined(separator: "\n")
    }

    func add(_ event: String) {
        if lines.count == Self.maxLines { lines.removeFirst() }
        lines.append((Date(), event))
    }
}
