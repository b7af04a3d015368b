// A JSON parser and serializer. Foundation's differ between platforms and versions; this one behaves on a phone as it does in tests.

extension JSON {
    package init(parsing text: String) throws {
        var text = text
        self = try text.withUTF8 { try JSON(parsing: $0) }
    }

    init(parsing bytes: UnsafeBufferPointer<UInt8>) throws {
        var parser = Parser(bytes: bytes)
        self = try parser.value(depth: 0)
        guard parser.peek() == nil else { throw parser.malformed }
    }

    package var text: String { String(decoding: encoded, as: UTF8.self) }

    var encoded: [UInt8] {
        var output: [UInt8] = []
        output.reserveCapacity(256)
        write(to: &output)
        return output
    }

    private func write(to output: inout [UInt8]) {
        switch self {
        case .null: output += "null".utf8
        case .bool(let value): output += String(value).utf8
        case .int(let value): output += String(value).utf8
        case .double(let value): output += (value.isFinite ? String(value) : "null").utf8
        case .string(var value):
            output.append(quote)
            value.withUTF8 { escape($0, to: &output) }
            output.append(quote)
        case .array(let values):
            output.append(UInt8(ascii: "["))
            for (index, value) in values.enumerated() {
                if index > 0 { output.append(UInt8(ascii: ",")) }
                value.write(to: &output)
            }
            output.append(UInt8(ascii: "]"))
        case .object(let fields):
            output.append(UInt8(ascii: "{"))
            for (index, field) in fields.enumerated() {
                if index > 0 { output.append(UInt8(ascii: ",")) }
                JSON.string(field.key).write(to: &output)
                output.append(UInt8(ascii: ":"))
                field.value.write(to: &output)
            }
            output.append(UInt8(ascii: "}"))
        }
    }
}

private let quote: UInt8 = 0x22
private let backslash: UInt8 = 0x5c

private func escape(_ bytes: UnsafeBufferPointer<UInt8>, to output: inout [UInt8]) {
    var rest = bytes
    while let index = rest.firstIndex(where: { $0 < 0x20 || $0 == quote || $0 == backslash }) {
        let byte = rest[index]
        output += rest[..<index]
        output.append(backslash)
        output += byte < 0x20 ? Array("u00\(byte >> 4)\(String(byte & 15, radix: 16))".utf8) : [byte]
        rest = UnsafeBufferPointer(rebasing: rest[(index + 1)...])
    }
    output += rest
}

private struct Parser {
    static let maxDepth = 64

    let bytes: UnsafeBufferPointer<UInt8>
    var offset = 0

    var malformed: RoostError { RoostError(.badFrame, "malformed JSON at byte \(offset)") }

    /// The next character after white space.
    mutating func peek() -> Unicode.Scalar? {
        while offset < bytes.count, bytes[offset] <= 0x20 { offset += 1 }
        return offset < bytes.count ? Unicode.Scalar(bytes[offset]) : nil
    }

    mutating func value(depth: Int) throws -> JSON {
        guard depth < Self.maxDepth else { throw malformed }
        if peek() == "\"" { return .string(try string()) }
        if consume("{") {
            var fields = [String: JSON](minimumCapacity: 6)
            while !consume("}") {
                guard fields.isEmpty || consume(",") else { throw malformed }
                let key = try string()
                guard consume(":") else { throw malformed }
                fields[key] = try value(depth: depth + 1)
            }
            return .object(fields)
        }
        guard consume("[") else { return try literal() }
        var values: [JSON] = []
        while !consume("]") {
            guard values.isEmpty || consume(",") else { throw malformed }
            values.append(try value(depth: depth + 1))
        }
        return .array(values)
    }

    private mutating func consume(_ character: Unicode.Scalar) -> Bool {
        guard peek() == character else { return false }
        offset += 1
        return true
    }

    private mutating func read(until isEnd: (Unicode.Scalar) -> Bool) -> String {
        let start = offset
        while offset < bytes.count, !isEnd(Unicode.Scalar(bytes[offset])) { offset += 1 }
        return String(decoding: UnsafeBufferPointer(rebasing: bytes[start..<offset]), as: UTF8.self)
    }

    private mutating func literal() throws -> JSON {
        let word = read { $0 <= " " || $0 == "," || $0 == "]" || $0 == "}" }
        if let number = Int(word) { return .int(max(-.unbounded, min(number, .unbounded))) }
        if let flag = Bool(word) { return .bool(flag) }
        if word == "null" { return .null }
        if UInt64(word) != nil { return .int(.unbounded) }
        guard let number = Double(word), number.isFinite else { throw malformed }
        return .double(number)
    }

    private mutating func string() throws -> String {
        guard consume("\"") else { throw malformed }
        var text = ""
        while true {
            text += read { $0 == "\"" || $0 == "\\" }
            if consume("\"") { return text }
            // Consecutive escapes are decoded together, since two may be a surrogate pair.
            var units: [UInt16] = []
            repeat { units.append(try escaped()) } while offset < bytes.count && bytes[offset] == backslash
            text += String(decoding: units, as: UTF16.self)
        }
    }

    private mutating func escaped() throws -> UInt16 {
        offset += 2
        guard offset <= bytes.count else { throw malformed }
        switch Unicode.Scalar(bytes[offset - 1]) {
        case "\"", "\\", "/": return UInt16(bytes[offset - 1])
        case "b": return 8
        case "t": return 9
        case "n": return 10
        case "f": return 12
        case "r": return 13
        case "u" where offset + 4 <= bytes.count:
            guard let unit = UInt16(String(decoding: bytes[offset..<offset + 4], as: UTF8.self), radix: 16) else { throw malformed }
            offset += 4
            return unit
        default: throw malformed
        }
    }
}
