import Foundation
import RoostIM

/// A WebSocket for trials and tests on Linux, with blocking calls and without TLS.
public final class PlainSocket: WebSocket, @unchecked Sendable {
    private struct Failure: Error {
        let reason: String
    }

    private let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    private let reader = Worker()
    private let writer = Worker()
    /// Used by the handshake, and then only by `reader`.
    private var buffer: ArraySlice<UInt8> = []
    private var refusal: WebSocketRefusal?

    public init(_ url: URL) {
        let opened = DispatchSemaphore(value: 0)
        reader.add { opened.wait() }
        writer.add { [self] in
            do { try handshake(url) } catch { cancel() }
            opened.signal()
        }
    }

    deinit {
        reader.add(nil)
        writer.add(nil)
        close(descriptor)
    }

    public func send(_ text: String) async throws { try await writer.run { try self.writeFrame(opcode: 1, Array(text.utf8)) } }

    public func receive() async throws -> String { try await reader.run { try self.readMessage() } }

    public func cancel() {
        shutdown(descriptor, Int32(SHUT_RDWR))
        // The socket may not have begun to connect.
        writer.add { shutdown(self.descriptor, Int32(SHUT_RDWR)) }
    }

    private func handshake(_ url: URL) throws {
        let (host, port) = (url.host ?? "", url.port ?? 80)
        var (hints, on) = (addrinfo(), Int32(1))
        var found: UnsafeMutablePointer<addrinfo>?
        hints.ai_family = AF_INET
        guard url.scheme == "ws", getaddrinfo(host, "\(port)", &hints, &found) == 0, let found else { throw Failure(reason: "no address") }
        defer { freeaddrinfo(found) }
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &on, 4)
        guard connect(descriptor, found.pointee.ai_addr, found.pointee.ai_addrlen) == 0 else { throw Failure(reason: "unreachable") }
        let key = Data((0..<16).map { _ in UInt8.random(in: 0...255) }).base64EncodedString()
        let lines = [
            "GET \(url.path) HTTP/1.1", "Host: \(host):\(port)", "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13",
            "Sec-WebSocket-Key: \(key)", "Sec-WebSocket-Protocol: roost.v1.json", "\r\n",
        ]
        try write(Array(lines.joined(separator: "\r\n").utf8))
        var head: [UInt8] = []
        while head.suffix(4) != [13, 10, 13, 10] { head += try read(1) }
        guard !head.starts(with: "HTTP/1.1 101".utf8) else { return }
        buffer = []
        let response = String(decoding: head, as: UTF8.self).components(separatedBy: "\r\n")
        let retryAfter = response.first { $0.lowercased().hasPrefix("retry-after:") }.map { String($0.dropFirst("retry-after:".count)) }
        refusal = WebSocketRefusal(status: Int(response[0].dropFirst("HTTP/1.1 ".count).prefix(3)) ?? 0, retryAfter: retryAfter)
        throw Failure(reason: "upgrade refused")
    }

    private func readMessage() throws -> String {
        if let refusal { throw refusal }
        var message: [UInt8] = []
        while true {
            let head = try read(2)
            let length = head[1] < 126 ? Int(head[1]) : try read(head[1] == 126 ? 2 : 8).reduce(0) { $0 << 8 | Int($1) }
            guard (0...(4 << 20) - message.count).contains(length) else { throw Failure(reason: "message too long") }
            let payload = try read(length)
            switch head[0] & 15 {
            case 0, 1:
                message += payload
                if head[0] >= 128 { return String(decoding: message, as: UTF8.self) }
            case 9: writer.add { try? self.writeFrame(opcode: 10, payload) }
            case 10: break
            default: throw Failure(reason: "closed by the node")
            }
        }
    }

    private func writeFrame(opcode: UInt8, _ payload: [UInt8]) throws {
        let count = payload.count
        let (marker, width): (UInt8, Int) = count < 126 ? (UInt8(count), 0) : count < 65_536 ? (126, 2) : (127, 8)
        var frame: [UInt8] = [128 | opcode, 128 | marker]
        frame += (0..<width).reversed().map { UInt8(truncatingIfNeeded: count >> (8 * $0)) }
        // This mask leaves the payload as it is.
        frame += [0, 0, 0, 0]
        try write(frame + payload)
    }

    private func read(_ count: Int) throws -> [UInt8] {
        while buffer.count < count {
            let more = [UInt8](unsafeUninitializedCapacity: 65_536) { $1 = max(0, recv(descriptor, $0.baseAddress, $0.count, 0)) }
            guard !more.isEmpty else { throw Failure(reason: "not connected") }
            buffer += more
        }
        defer { buffer.removeFirst(count) }
        return Array(buffer.prefix(count))
    }

    private func write(_ bytes: [UInt8]) throws {
        guard Glibc.send(descriptor, bytes, bytes.count, Int32(MSG_NOSIGNAL)) == bytes.count else { throw Failure(reason: "not connected") }
    }
}

/// A thread of its own, since blocked sockets would exhaust Dispatch's pool.
private final class Worker: @unchecked Sendable {
    typealias Job = @Sendable () -> Void

    private let condition = NSCondition()
    private var jobs: [Job?] = []

    init() {
        Thread.detachNewThread {
            while let job = self.next() { job() }
        }
    }

    /// `nil` ends the thread.
    func add(_ job: Job?) {
        condition.withLock { jobs.append(job) }
        condition.signal()
    }

    func run<Value: Sendable>(_ job: @escaping @Sendable () throws -> Value) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in add { continuation.resume(with: Result(catching: job)) } }
    }

    private func next() -> Job? {
        condition.withLock {
            while jobs.isEmpty { condition.wait() }
            return jobs.removeFirst()
        }
    }
}
