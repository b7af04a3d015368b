/// Presence, watched profiles and typing indicators.
@RoostActor final class EphemeralState {
    let presence = Live<[String: Set<String>]>([:])
    let profiles = Live<[String: Profile]>([:])
    let typing = Live<[String: Set<String>]>([:])

    private let store: Store
    private var connection: Connection?
    private var watched: Set<String> = []
    private var subscribed: Set<String> = []
    /// The pushes that arrive while watches are requested, which may be newer than the responses.
    private var pushesDuringWatch: [JSON]?
    private var typingUntil: [String: [String: Int]] = [:]
    private var typedAt: [String: Int] = [:]

    init(_ store: Store) { self.store = store }

    func watch(_ users: Set<String>) throws {
        try checkSize("users", users.count, 5_000)
        for user in users { try checkID(user) }
        watched = users
        store.monitor.signal()
    }

    func sendTyping(in conversation: String) {
        typedAt = typedAt.filter { monotonicMs() - $0.value < 3_000 }
        guard let connection, typedAt[conversation] == nil, (try? checkID(conversation)) != nil else { return }
        typedAt[conversation] = monotonicMs()
        connection.start("typing", ["conversation": conversation])
    }

    func advance(on online: Connection?) {
        typingUntil = typingUntil.compactMapValues { $0.filter { $0.value > monotonicMs() }.nonEmpty }
        typing.set(typingUntil.mapValues { Set($0.keys) })
        if connection !== online {
            (connection, subscribed, pushesDuringWatch) = (online, [], nil)
            presence.set([:])
        }
        guard let online, subscribed != watched, pushesDuringWatch == nil else { return }
        (subscribed, pushesDuringWatch) = (watched, [])
        Task {
            do { try await subscribe(on: online) } catch { online.end(error) }
        }
    }

    func stopTyping(_ user: String, in conversation: String) { typingUntil[conversation]?[user] = nil }

    func handle(_ push: JSON) {
        if let id: String = push["typing"].get("conversation"), let user: String = push["typing"].get("user") {
            typingUntil[id, default: [:]][user] = monotonicMs() + 5_000
        } else if let user: String = push["presence"].get("user"), let device: String = push["presence"].get("device") {
            pushesDuringWatch?.append(push)
            presence.update { $0[user] = push["presence"].flag("online") ? $0[user]?.union([device]) : $0[user]?.subtracting([device]) }
        } else if let user: String = push["profile"].get("user"), let profile: Profile = push["profile"].get("profile") {
            pushesDuringWatch?.append(push)
            mergeProfiles([user: profile])
        }
    }

    func committed(_ commit: Commit) {
        let conversations =
            commit.isReload
            ? store.conversations.values.sorted { $0.applied < $1.applied } : commit.conversations.compactMap { store.conversations[$0] }
        profiles.update { byUser in
            if commit.isReload { byUser = [:] }
            for (user, stored) in conversations.flatMap(\.profiles) {
                let profile = (store.freshProfiles[user] ?? stored).nonEmpty
                if byUser[user] != profile { byUser[user] = profile }
            }
        }
    }

    private func subscribe(on connection: Connection) async throws {
        var (devices, found) = ([String: Set<String>](), [String: Profile]())
        // An empty list cancels the previous subscriptions.
        for users in [[]] + Array(subscribed).chunks(of: 32) {
            let online = try? await connection.retrying("presence", ["users": users])
            let fetchedProfiles = try? await connection.retrying("profiles", ["users": users, "watch": true])
            try connection.check()
            for user in users {
                devices[user] = Set(online?.get(user, as: [JSON].self)?.compactMap { $0.get("device", as: String.self) } ?? [])
                found[user] = fetchedProfiles.map { $0.get(user) ?? .empty }
            }
        }
        presence.set(devices)
        mergeProfiles(found)
        let pushes = pushesDuringWatch ?? []
        pushesDuringWatch = nil
        for push in pushes { handle(push) }
    }

    private func mergeProfiles(_ found: [String: Profile]) {
        store.freshProfiles.merge(found) { $1 }
        profiles.update { byUser in
            for (user, profile) in found { byUser[user] = profile.nonEmpty }
        }
        // The error can be ignored here, since the store records it as its `fault`.
        try? store.saveProfiles()
    }
}

extension Profile {
    /// The placeholder for a user without a profile.
    static let empty = Profile(unchecked: [:])

    fileprivate var nonEmpty: Profile? { self == .empty ? nil : self }
}
