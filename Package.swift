// swift-tools-version: 6.0
// The Swift SDK of sdk/swift. Swift Package Manager only finds a manifest at a repository's root.
import PackageDescription

let library = Target.target(name: "RoostIM", path: "sdk/swift/Sources/RoostIM")
let hello = Target.executableTarget(name: "Hello", dependencies: ["RoostIM"], path: "sdk/swift/Examples/Hello")

let package = Package(
    name: "roost",
    platforms: [.iOS(.v16), .macOS(.v13)],
    products: [.library(name: "RoostIM", targets: ["RoostIM"])],
    targets: [library, hello]
)

#if os(Linux)
library.dependencies = ["CSQLite"]
hello.dependencies += ["PlainSocket"]
package.products += [.library(name: "PlainSocket", targets: ["PlainSocket"])]
package.targets += [
    .systemLibrary(name: "CSQLite", path: "sdk/swift/Sources/CSQLite", providers: [.apt(["libsqlite3-dev"])]),
    .target(name: "PlainSocket", dependencies: ["RoostIM"], path: "sdk/swift/Sources/PlainSocket"),
    .executableTarget(name: "Adapter", dependencies: ["RoostIM", "PlainSocket"], path: "sdk/swift/Tests/Adapter"),
]
#endif
