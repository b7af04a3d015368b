import Foundation
import RoostIM

#if os(Linux)
import PlainSocket
#endif

var options = Roost.Options()
#if os(Linux)
options.socket = { PlainSocket($0) }  // Its URLSessionWebSocketTask is broken.
#endif

let (node, token) = (CommandLine.arguments[1], CommandLine.arguments[2])
let roost = try await Roost.open(nodes: [node], user: "ann", store: URL(filePath: "ann.db"), options: options) { token }
try await roost.send("hello", to: .user("bob"))
try await roost.sync()
for one in roost.conversations.value { print("\(one.name ?? one.peer ?? one.id): \(one.last?.body ?? "")") }
await roost.close()
