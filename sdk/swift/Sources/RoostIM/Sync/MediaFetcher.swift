import Foundation

/// Gets the files of messages through the media cache.
@RoostActor final class MediaFetcher {
    private let store: Store
    private let access: StoreAccess
    private let views: Views
    private let transfers: Transfers
    private let locks = KeyedMutex()

    init(store: Store, access: StoreAccess, views: Views, transfers: Transfers) {
        self.store = store
        self.access = access
        self.views = views
        self.transfers = transfers
    }

    func file(_ index: Int, of seq: Int, in id: String, thumbnail: Bool) async throws -> URL {
        let file = try await access.withStore { try find(index, of: seq, in: id).file }
        let name = file.cacheName(thumbnail: thumbnail)
        let target = store.mediaFile(name)
        return try await locks.run(name) {
            // The file may be deleted again before it is recorded, if another client takes the store meanwhile.
            while true {
                let isNew = Disk.isMissing(target)
                if isNew {
                    try Disk.createFolder(store.files.media)
                    try await transfers.download(RemoteFile(file.id, conversation: id, seq: seq), thumbnail: thumbnail, to: target) {
                        _, _ in
                    }
                }
                do {
                    try await access.withStore { try record(name, for: find(index, of: seq, in: id).message, in: id, isNew: isNew) }
                } catch {
                    // The message may have been recalled during the download.
                    if isNew { try? Disk.remove(target) }
                    throw error
                }
                if !Disk.isMissing(target) { return target }
            }
        }
    }

    private func find(_ index: Int, of seq: Int, in id: String) throws -> (message: Message, file: Attachment) {
        guard let conv = store.conversations[id],
            let message = try views.message(seq, in: id) ?? store.message(seq, in: conv),
            conv.expiry(of: message) > store.now, message.files.indices.contains(index)
        else { throw RoostError(.notFound, "the store and the open timelines have no such message or file") }
        return (message, message.files[index])
    }

    private func record(_ name: String, for message: Message, in id: String, isNew: Bool) throws {
        guard isNew || store.conversations[id]?.media[name]?.seqs.contains(message.seq) != true else {
            // The next commit saves the time of this use.
            return store.update(id) { $0.keepMedia(name, for: message) }
        }
        try store.transaction {
            store.update(id) { $0.keepMedia(name, for: message) }
            store.commit.addsMedia = true
        }
    }
}
