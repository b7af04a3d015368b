/// 128 random bits in hexadecimal.
func randomID() -> String {
    let halves = (0..<2).map { _ in String(UInt64.random(in: 0...UInt64.max), radix: 16) }
    return halves.map { String(repeating: "0", count: 16 - $0.count) + $0 }.joined()
}

private let crcTable = (0..<UInt32(256)).map { byte in
    (0..<8).reduce(byte) { (crc: UInt32, _) -> UInt32 in crc & 1 == 0 ? crc >> 1 : 0xedb8_8320 ^ (crc >> 1) }
}

/// The CRC-32 of zlib.
func crc32(_ bytes: some Sequence<UInt8>, continuing previous: UInt32 = 0) -> UInt32 {
    let table = crcTable
    return ~bytes.reduce(~previous) { table[Int(UInt8(truncatingIfNeeded: $0) ^ $1)] ^ ($0 >> 8) }
}

extension Array {
    func chunks(of size: Int) -> [[Element]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0..<Swift.min($0 + size, count)]) }
    }
}

extension Collection {
    var nonEmpty: Self? { isEmpty ? nil : self }
}
