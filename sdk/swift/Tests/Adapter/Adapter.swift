import Foundation
import FoundationNetworking
import PlainSocket
import RoostIM

/// The Swift SDK's test adapter: runs requests from stdin, and prints results and events. See tests/sdk/README.md. It runs on the SDK's
/// actor, so that calls start in input order.
@main @RoostActor enum Adapter {
    private static var clients: [String: Client] = [:]
    private static var tokens: [CheckedContinuation<String, Never>] = []

    @MainActor static func main() async throws { try await serve() }

    private static func serve() async throws {
        let lines = AsyncStream.makeStream(of: String.self)
        Thread.detachNewThread {
            while let line = readLine() { lines.continuation.yield(line) }
            lines.continuation.finish()
        }
        for await text in lines.stream {
            let line = try JSON(parsing: text)
            for (operation, fields) in line.fields where operation != "id" {
                switch operation {
                case "token": tokens.removeFirst().resume(returning: try fields.decoded())
                case "start": try await open(fields, listens: true)
                default: Task { @RoostActor in await respond(to: line["id"], operation, fields) }
                }
            }
        }
        for client in clients.values { await client.roost.close() }
        // `exit` would clean up libraries that other threads still use.
        _exit(0)
    }

    private static func respond(to id: JSON, _ operation: String, _ fields: JSON) async {
        do {
            var result: JSON?
            switch operation {
            case "open": try await open(fields, listens: fields.flag("listen"))
            case "receive": result = try await receive(fields)
            case "finish_logouts":
                let folder = URL(fileURLWithPath: try fields.require("folder"))
                result = ["done": try await Roost.finishLogouts(in: folder, nodes: fields.get("nodes") ?? [])]
            case "tour": try await Tour(fields).run()
            default: result = try await clients[fields.get("client") ?? ""]!.perform(operation, fields)
            }
            emit(["id": id, "ok": result ?? .object([:])])
        } catch {
            emit(["id": id, "error": "\(error)"])
        }
    }

    private static func options(_ fields: JSON, system: SimulatedSystem) -> Roost.Options {
        var options = Roost.Options(inBackground: fields.flag("background"), device: fields.get("device"))
        options.cacheBytes = fields.get("cache_bytes") ?? options.cacheBytes
        options.mediaBytes = fields.get("media_bytes") ?? options.mediaBytes
        options.expiringActivity = { system.perform($0) }
        if fields.flag("url_session") {
            // Linux's handshake lacks this header.
            let configuration = URLSessionConfiguration.ephemeral
            configuration.httpAdditionalHeaders = ["Connection": "Upgrade"]
            options.session = URLSession(configuration: configuration)
        } else {
            options.socket = { PlainSocket($0) }
        }
        return options
    }

    private static func receive(_ fields: JSON) async throws -> JSON {
        let received = try await Roost.receive(
            nodes: fields.require("nodes"), user: fields.require("user"), store: URL(fileURLWithPath: fields.require("store")),
            options: options(fields, system: SimulatedSystem()), timeout: .milliseconds(fields.get("timeout_ms") ?? 4_000)
        ) { await token(fields) }
        let messages = received.map { one in
            var message = one.message.snapshot
            message["conversation"] = one.conversation.json
            return message
        }
        return ["messages": messages]
    }

    private static func open(_ fields: JSON, listens: Bool) async throws {
        let system = SimulatedSystem()
        let options = options(fields, system: system)
        let store = fields.get("store", as: String.self).map { URL(fileURLWithPath: $0) }
        let roost = try await Roost.open(nodes: fields.require("nodes"), user: fields.require("user"), store: store, options: options) {
            await token(fields)
        }
        let events = listens ? roost.events() : nil
        clients[fields.get("client") ?? ""] = Client(roost, system: system, forwarded: events)
        if let events { forwardEvents(events, status: roost.status) }
    }

    private static func token(_ fields: JSON) async -> String {
        if let token: String = fields.get("token") { return token }
        return await withCheckedContinuation {
            tokens.append($0)
            emit(["token": true])
        }
    }

    private nonisolated static func forwardEvents(_ events: Events, status: Live<Status>) {
        Task {
            for await case .online in status { return emit(["online": true]) }
        }
        Task {
            func emitEvent(_ kind: String, _ id: String, _ fields: JSON) {
                var fields = fields
                fields.merge(["kind": kind, "conversation": id])
                emit(["seen": fields])
            }
            for await event in events {
                switch event {
                case .received(let id, let message): emitEvent("message", id, message.json)
                case .edited(let id, let message): emitEvent("edit", id, message.json)
                case .recalled(let id, let seq): emitEvent("recall", id, ["seq": seq])
                case .read(let id, let marker): emitEvent("read", id, marker.json)
                default: break
                }
            }
        }
    }
}

private let output = NSLock()

func emit(_ line: JSON) {
    output.withLock { FileHandle.standardOutput.write(Data("\(line.text)\n".utf8)) }
}
