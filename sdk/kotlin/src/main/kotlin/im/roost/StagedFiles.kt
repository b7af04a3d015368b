package im.roost

import org.json.JSONObject
import java.io.File
import java.io.IOException
import java.io.InputStream

private const val MAX_FILE_BYTES = 100L shl 20
private const val MAX_TOTAL_BYTES = 256L shl 20

internal fun withThumbnails(files: List<JSONObject>) = files.flatMap { file -> generateSequence(file) { it.optJSONObject("thumbnail") } }

internal fun sizeOf(files: List<JSONObject>) = withThumbnails(files).sumOf { it.getLong("size") }

internal fun File.writeSynced(source: InputStream) = outputStream().use { sink -> source.copyTo(sink).also { sink.fd.sync() } }

/**
 * Private copies of the files attached to unsent messages, so that uploads do not depend on the originals. Each copy is named after its upload's
 * `client_id`, and keeps its extension.
 */
internal class StagedFiles(store: File?) {
    val folder = SideFolder(store, STAGED_SUFFIX)

    fun fileOf(record: JSONObject) = folder.file(record.getString("client_id") + record.text("extension").orEmpty())

    fun describe(record: JSONObject): LocalFile = with(record) {
        val (width, height) = long("width")?.toInt() to long("height")?.toInt()
        val thumbnail = optJSONObject("thumbnail")?.let(::describe)
        LocalFile(fileOf(record), getString("content_type"), getString("name"), width, height, long("duration_ms"), thumbnail)
    }

    /** Copies all files or none, and returns their metadata records. [used] is the size of the outbox's other files. Blocks the thread. */
    fun add(files: List<LocalFile>, used: Long): List<JSONObject> = onDisk {
        val records = files.map(::record)
        if (used + sizeOf(records) > MAX_TOTAL_BYTES) throw RoostException("outbox_full", "the files in the outbox would exceed 256 MiB")
        folder.create()
        try {
            for ((source, record) in files.flatMap { generateSequence(it, LocalFile::thumbnail) }.zip(withThumbnails(records))) {
                val size = source.file.inputStream().use(fileOf(record)::writeSynced)
                if (size != record.getLong("size")) throw IOException("${source.file} changed while it was copied")
            }
        } catch (error: IOException) {
            remove(records)
            throw error
        }
        records
    }

    /** Deletes copies, best effort. [sweep] removes any that remain. */
    fun remove(records: List<JSONObject>) = withThumbnails(records).forEach { fileOf(it).delete() }

    /** Deletes every copy that is not in [records]. */
    fun sweep(records: List<JSONObject>) = (folder.files - withThumbnails(records).map(::fileOf).toSet()).forEach(File::delete)

    private fun record(local: LocalFile): JSONObject = with(local) {
        if (!file.isFile) throw IOException("$file is no file")
        val fields = mapOf(
            "client_id" to randomId(),
            "extension" to (extensionOf(file.name) ?: extensionOf(name)),
            "size" to file.length(),
            "name" to name,
            "content_type" to contentType,
            "width" to width,
            "height" to height,
            "duration_ms" to durationMs,
            "thumbnail" to thumbnail?.let(::record),
        )
        wellFormed(json(fields)).also { checkFile(it, MAX_FILE_BYTES) }
    }
}
