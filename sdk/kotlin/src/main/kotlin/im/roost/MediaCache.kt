package im.roost

import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.withContext
import java.io.File
import java.net.URLEncoder

/**
 * A stored message's file at [index], or its [thumbnail], from the media cache. If it is not there, this downloads it, until it is cancelled.
 *
 * Open the file at once, and do not change it: the cache may delete it later.
 */
public suspend fun Roost.media(conversation: String, seq: Long, index: Int = 0, thumbnail: Boolean = false): File = engine.run {
    require(index >= 0) { "index must not be negative" }
    fun missing() = RoostException("not_found", "the store has no such message or file")
    fun find() = cache.conversations[conversation]?.let { conv ->
        cache.read { cache.message(conv, seq) }?.let(Message::fromJson)?.takeIf { conv.expiry(it) > cache.now }?.files?.getOrNull(index)
    }

    val attachment = access.withStore { find() } ?: throw missing()
    val (media, name) = cache.files.media to mediaName(attachment, thumbnail)
    val file = media.folder.file(name)
    withContext(Dispatchers.IO) {
        if (!file.exists()) {
            media.folder.create()
            download(attachment.id, file, conversation, seq, thumbnail = thumbnail)
            media.trim(sparing = name)
        }
        file.setLastModified(System.currentTimeMillis())
    }
    access.withStore {
        // The message may have been recalled during the download.
        if (find()?.id != attachment.id) {
            cache.write { cache.files.releaseMedia(name) }
            throw missing()
        }
        if (seq !in cache.conversations[conversation]?.media?.get(name).orEmpty()) cache.write { cache.markDirty(conversation).keepMedia(name, seq) }
    }
    file.takeIf { it.exists() } ?: throw RoostException("storage", "the media cache has no room for the file")
}

internal fun mediaName(file: Attachment, thumbnail: Boolean) =
    URLEncoder.encode(file.id, "UTF-8").let { if (thumbnail) "t-$it" else "f-$it${extensionOf(file.name).orEmpty()}" }

/**
 * A bounded folder with the files of stored messages. A file's modification time is that of its last use. The conversations' records say which
 * messages each belongs to. See "The offline cache" in docs/clients.md.
 */
internal class MediaCache(store: File?, private val maxBytes: Long) {
    val folder = SideFolder(store, MEDIA_SUFFIX)

    /** Takes over the outbox's copy of a sent file, best effort. */
    fun adopt(copy: File, name: String) {
        folder.create()
        if (copy.renameTo(folder.file(name))) trim(sparing = name)
    }

    /** Deletes the least recently used files, until the rest fits. */
    fun trim(sparing: String) {
        val files = folder.files.map { Triple(it, it.length(), it.lastModified()) }
        var total = files.sumOf { it.second }
        for ((file, size) in files.sortedBy { it.third }) {
            if (total > maxBytes && file.name != sparing && !isPartial(file) && file.delete()) total -= size
        }
    }

    /** Deletes every file that is not [wanted], and the downloads that were interrupted over an hour ago. */
    fun sweep(wanted: Set<String> = emptySet()) {
        val abandonedAt = System.currentTimeMillis() - 3_600_000
        for (file in folder.files) if (file.name !in wanted && (!isPartial(file) || file.lastModified() < abandonedAt)) file.delete()
    }

    private fun isPartial(file: File) = file.name.startsWith("roost-")
}
