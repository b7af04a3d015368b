/// A JSON value. In a dictionary literal, fields that are `nil` are omitted.
public enum JSON: Hashable, Sendable {
    case null
    case bool(Bool)
    case int(Int)
    case double(Double)
    case string(String)
    case array([JSON])
    case object([String: JSON])

    /// A field of an object, or `null`. Assigning `null` removes it.
    public subscript(key: String) -> JSON {
        get { fields[key] ?? .null }
        set {
            var fields = fields
            self = .null  // Avoids a copy of the dictionary.
            fields[key] = newValue == .null ? nil : newValue
            self = .object(fields)
        }
    }

    /// The fields of an object. Other values have none.
    public var fields: [String: JSON] {
        if case .object(let fields) = self { fields } else { [:] }
    }

    /// A field, or `nil` if it is absent or has another type.
    public func get<Value: JSONConvertible>(_ key: String, as type: Value.Type = Value.self) -> Value? {
        fields[key].flatMap(Value.init(json:))
    }

    package func require<Value: JSONConvertible>(_ key: String, as type: Value.Type = Value.self) throws -> Value {
        guard let value: Value = get(key) else { throw RoostError(.badFrame, "`\(key)` is missing or malformed") }
        return value
    }

    package func decoded<Value: JSONConvertible>() throws -> Value {
        guard let value = Value(json: self) else { throw RoostError(.badFrame, "malformed \(Value.self)") }
        return value
    }

    package func flag(_ key: String) -> Bool { self[key] == .bool(true) }

    package func has(_ key: String) -> Bool { self[key] != .null }

    package mutating func merge(_ other: JSON) {
        for (key, value) in other.fields { self[key] = value }
    }
}

/// A type with a representation in JSON.
public protocol JSONConvertible: Sendable {
    init?(json: JSON)
    var json: JSON { get }
}

/// An enumeration of the protocol, to which later versions may add values.
public protocol WireEnum: JSONConvertible, RawRepresentable where RawValue == String {
    static var unknown: Self { get }
}

extension WireEnum {
    public init?(json: JSON) {
        guard case .string(let name) = json else { return nil }
        self = Self(rawValue: name) ?? .unknown
    }

    public var json: JSON { .string(rawValue) }
}

extension JSON: JSONConvertible, ExpressibleByDictionaryLiteral {
    public init(json: JSON) { self = json }

    public init(dictionaryLiteral elements: (String, (any JSONConvertible)?)...) {
        var fields = [String: JSON](minimumCapacity: elements.count)
        for (key, value) in elements { fields[key] = value?.json }
        self = .object(fields)
    }

    public var json: JSON { self }
}

extension Bool: JSONConvertible {
    public init?(json: JSON) {
        guard case .bool(let value) = json else { return nil }
        self = value
    }

    public var json: JSON { .bool(self) }
}

extension Int: JSONConvertible {
    public init?(json: JSON) {
        guard case .int(let value) = json else { return nil }
        self = value
    }

    public var json: JSON { .int(self) }

    /// Stands for infinity, as in docs/clients.md. Parsed integers are clamped to it, so adding two cannot overflow.
    static let unbounded = (1 << 53) - 1
}

extension String: JSONConvertible {
    public init?(json: JSON) {
        guard case .string(let value) = json else { return nil }
        self = value
    }

    public var json: JSON { .string(self) }

    /// Compares bytes, as the server does. `==` equates different Unicode spellings, which are different users.
    func isSame(as other: String?) -> Bool { other?.utf8.elementsEqual(utf8) ?? false }
}

extension Array: JSONConvertible where Element: JSONConvertible {
    public init?(json: JSON) {
        guard case .array(let values) = json else { return nil }
        self = values.compactMap(Element.init(json:))
        if count != values.count { return nil }
    }

    public var json: JSON { .array(map(\.json)) }
}

extension Dictionary: JSONConvertible where Key == String, Value: JSONConvertible {
    public init?(json: JSON) {
        guard case .object(let fields) = json else { return nil }
        self = fields.compactMapValues(Value.init(json:))
    }

    public var json: JSON { .object(mapValues(\.json)) }
}
