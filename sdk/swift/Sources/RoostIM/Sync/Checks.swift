// The limits of docs/reference/limits.md that the client checks, so that an invalid request fails at once, even offline.

func checkID(_ id: String) throws {
    guard (1...64).contains(id.utf8.count) else { throw RoostError(.badRequest, "an ID must have 1 to 64 bytes") }
}

func checkSize(_ name: String, _ size: Int?, _ limit: Int) throws {
    if let size, size > limit { throw RoostError(.tooLarge, "`\(name)` has a size of \(size), and the limit is \(limit)") }
}

extension Limits {
    /// Rejects an oversized request, which would otherwise close every connection that it is retried on.
    func checkFrame(_ operation: String, _ fields: JSON) throws {
        try checkSize("request", (["id": Int.unbounded, operation: fields] as JSON).encoded.count, maxFrameBytes)
    }

    func checkEntry(_ operation: Outgoing.Operation, _ fields: JSON, files: [LocalFile]) throws {
        let mentions: [String] = fields.get("mentions") ?? []
        var data: [String: String] = fields.get("data") ?? [:]
        if let sources = data["roost.sources"], sources.utf8.count <= 16_384 { data["roost.sources"] = nil }
        for id in mentions + [fields.get("to") ?? fields.get("conversation") ?? ""] { try checkID(id) }
        try checkSize("body", fields.bodyBytes.count, maxBodyBytes)
        try checkSize("content_type", fields.get("content_type", as: String.self)?.utf8.count, maxContentTypeBytes)
        try checkSize("reaction", fields.get("reaction", as: String.self)?.utf8.count, 64)
        try checkSize("mentions", mentions.count, 50)
        try checkSize("data", data.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }, 2_048)
        try checkSize("files", files.count + (fields.get("files", as: [JSON].self)?.count ?? 0), 10)
        for (name, limit) in [("ttl_ms", 3_650 * dayMs), ("seq", .unbounded), ("reply_to", .unbounded), ("thread", .unbounded)] {
            guard (1...limit).contains(fields.get(name) ?? 1) else { throw RoostError(.badRequest, "`\(name)` must be 1 to \(limit)") }
        }
        for file in files.flatMap(\.withThumbnails) {
            guard (file.width == nil) == (file.height == nil) else { throw RoostError(.badRequest, "set both `width` and `height`") }
            try checkSize("name", file.name.utf8.count, 255)
            try checkSize("content_type", file.contentType.utf8.count, 128)
            try checkSize("file", Disk.size(of: file.url), 100 << 20)
        }
        try checkFrame(operation.rawValue, fields)
    }
}
