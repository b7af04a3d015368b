package im.roost

import org.json.JSONObject
import java.io.File

internal const val STAGED_SUFFIX = ".files"
internal const val MEDIA_SUFFIX = ".media"
private val EXTENSION = Regex("""\.[A-Za-z0-9]{1,16}\z""")

/** The extension of a file's name, with its dot, if it is safe in a path. Some players need it. */
internal fun extensionOf(name: String) = EXTENSION.find(name)?.value

/** A folder beside the store, or a temporary one for a store in memory. */
internal class SideFolder(store: File?, suffix: String) {
    private val path by lazy { store?.let { File("$it$suffix") } ?: File(System.getProperty("java.io.tmpdir"), "roost-${randomId()}") }
    val files get() = path.listFiles().orEmpty().asList()

    fun file(name: String) = File(path, name)

    /** Creates the folder, restricted to its owner. A failure shows when a file is written. */
    fun create() {
        if (path.mkdirs() && path.setExecutable(false, false)) path.setExecutable(true)
    }

    fun erase() {
        if (!path.deleteRecursively()) throw RoostException("storage", "cannot delete $path")
    }
}

/** Makes the outbox's copies and the media cache follow the records that name them. */
internal class StoredFiles(store: File?, mediaBytes: Long, private val conversations: Map<String, ConversationRecord>) {
    val staged = StagedFiles(store)
    val media = MediaCache(store, mediaBytes)
    private val releasedMedia = HashSet<String>()

    /** The copies that the next commit releases, each with its name in the media cache if it moves there. */
    val releasedCopies = ArrayList<Pair<JSONObject, String?>>()

    /** Releases the copies of a removed entry. They move to the media cache if it was stored as the message [sent]. */
    fun releaseCopies(entry: OutboxEntry, sent: Pair<ConversationRecord, Message>?) {
        for ((index, local) in entry.localFiles.withIndex()) {
            val file = sent?.second?.files?.find { it.id == entry.uploaded.getOrNull(index) }
            for ((depth, record) in withThumbnails(listOf(local)).withIndex()) {
                val name = file?.takeIf { depth <= 1 }?.let { mediaName(it, thumbnail = depth == 1) }
                name?.let { sent.first.keepMedia(it, sent.second.seq) }
                releasedCopies += record to name
            }
        }
    }

    /** Moves or deletes the released copies. Call it after a successful commit. */
    fun disposeCopies() {
        for ((record, name) in releasedCopies) {
            if (name != null) media.adopt(staged.fileOf(record), name.also(::releaseMedia))
            staged.fileOf(record).delete()
        }
        releasedCopies.clear()
    }

    /** Has [removeMedia] delete a cached file, unless a message still has it then. */
    fun releaseMedia(name: String) {
        releasedMedia += name
    }

    fun removeMedia() {
        if (releasedMedia.isEmpty()) return
        for (name in releasedMedia - namedMedia()) media.folder.file(name).delete()
        releasedMedia.clear()
    }

    /** Deletes the files that no record names. */
    fun sweep(outbox: Collection<OutboxEntry>) {
        staged.sweep(outbox.flatMap { it.localFiles })
        media.sweep(namedMedia())
    }

    fun erase() = listOf(staged.folder, media.folder).forEach(SideFolder::erase)

    private fun namedMedia() = conversations.values.flatMapTo(HashSet()) { it.media.keys }
}
