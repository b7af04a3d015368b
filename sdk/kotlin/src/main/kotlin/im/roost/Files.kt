// Resumable uploads and downloads.
package im.roost

import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.withContext
import okhttp3.MediaType
import okhttp3.Request
import okhttp3.RequestBody
import okhttp3.Response
import org.json.JSONObject
import java.io.File
import java.io.RandomAccessFile
import java.util.concurrent.ConcurrentHashMap
import java.util.concurrent.atomic.AtomicLong
import java.util.zip.CRC32
import kotlin.io.encoding.Base64

private const val MIN_CHUNK = 1 shl 14
private const val INITIAL_CHUNK = 1 shl 18
private const val MAX_CHUNK = 1 shl 22

/** The running downloads, by their partial file. */
private val downloads = ConcurrentHashMap<File, CompletableDeferred<Unit>>()

/**
 * Uploads a file for [Roost.send]. It continues through outages until it is cancelled.
 *
 * @param clientId pass the same one again to resume after a cancellation or restart.
 * @param onProgress is called on a background thread.
 */
public suspend fun Roost.upload(
    file: File,
    contentType: String = "application/octet-stream",
    name: String = file.name,
    clientId: String = randomId(),
    width: Int? = null,
    height: Int? = null,
    durationMs: Long? = null,
    thumbnail: Attachment? = null,
    onProgress: (sent: Long, total: Long) -> Unit = { _, _ -> },
): Attachment = transfer { http ->
    val details = json("name" to name, "content_type" to contentType, "width" to width, "height" to height, "duration_ms" to durationMs)
    val metadata = json(details.fields() + mapOf("client_id" to clientId, "thumbnail" to thumbnail?.id)).fields()
    val (id, size) = uploadFile(http, file, metadata, onProgress)
    Attachment.fromJson(details.put("id", id).put("size", size).put("thumbnail", thumbnail != null))
}

/** Returns the file's ID and size. It blocks. */
internal suspend fun uploadFile(http: Http, file: File, metadata: Map<String, Any>, onProgress: (Long, Long) -> Unit) =
    onDisk { RandomAccessFile(file, "r") }.use { source ->
        val upload = Upload(http, source, metadata)
        do {
            http.retry { upload.step() }
            onProgress(upload.offset, upload.size)
        } while (upload.offset < upload.size)
        upload.id to upload.size
    }

/**
 * Downloads a file to [target], which appears once it is complete. It continues through outages until it is cancelled.
 *
 * Pass the context that grants access to the file: a message ([conversation] and [seq]), or the picture of a [conversation] or [profile].
 */
public suspend fun Roost.download(
    id: String,
    target: File,
    conversation: String? = null,
    seq: Long? = null,
    profile: String? = null,
    thumbnail: Boolean = false,
    onProgress: (received: Long) -> Unit = {},
): Unit = transfer { http ->
    val query = mapOf("conversation" to conversation, "seq" to seq, "profile" to profile, "thumbnail" to thumbnail)
    val path = "v1/files/${segment(id.removePrefix("roost-file:"))}"
    val name = listOf(target.name, "$path $thumbnail").joinToString("-") { "${CRC32().apply { update(it.toByteArray()) }.value}" }
    val partial = File(target.absoluteFile.parentFile, "roost-$name.part")
    while (true) downloads.putIfAbsent(partial, CompletableDeferred())?.await() ?: break
    try {
        onDisk { RandomAccessFile(partial, "rw").use { fetch(http, path, query, it, onProgress) } }
        if (!partial.renameTo(target)) throw RoostException("storage", "cannot write $target")
    } finally {
        // Keep the partial file if the client is closing, so that the next client can resume the download.
        if (!engine.isClosing.get() || engine.isLoggingOut) partial.delete()
        downloads.remove(partial)?.complete(Unit)
    }
}

/** A URL for an image loader or player, which needs no token for at least five minutes. See [download] for the arguments. */
public suspend fun Roost.fileUrl(
    id: String,
    conversation: String? = null,
    seq: Long? = null,
    profile: String? = null,
    thumbnail: Boolean = false,
): String = engine.run {
    val fileRef = json("conversation" to conversation, "seq" to seq, "profile" to profile, "thumbnail" to thumbnail)
    fileUrls.get(fileRef.put("id", id.removePrefix("roost-file:")))
}

/** Signed URLs, which are reused for half of their validity. */
internal class FileUrls(private val http: Http) {
    private val cached = HashMap<String, Pair<String, Long>>()

    suspend fun get(file: JSONObject): String {
        val now = System.currentTimeMillis()
        cached.values.removeAll { it.second < now }
        val (url) = cached.getOrPut("$file") {
            val ok = http.retry { http.post("v1/file-urls", json("files" to listOf(file))) }
            (ok.texts("urls").firstOrNull() ?: throw RoostException("not_found", "the file is not visible there")) to now + ok.getLong("valid_ms") / 2
        }
        return "${http.preferred.first()}".removeSuffix("/") + url
    }
}

private suspend fun fetch(http: Http, path: String, query: Map<String, Any?>, sink: RandomAccessFile, onProgress: (Long) -> Unit) {
    val received = AtomicLong()
    http.retry {
        // Request the last byte again: the partial file may be complete, and an empty range is invalid.
        sink.seek(maxOf(0, sink.length() - 1))
        val request = Request.Builder().apply { if (sink.filePointer > 0) header("Range", "bytes=${sink.filePointer}-") }
        http.requestOnce(path, request, query, progress = received::get) { response -> copy(response, sink) { onProgress(it.also(received::set)) } }
    }
    sink.fd.sync()
}

private fun copy(response: Response, sink: RandomAccessFile, onProgress: (Long) -> Unit) {
    if (response.code() != 206) onDisk { sink.setLength(0) }
    val source = checkNotNull(response.body()).byteStream()
    val buffer = ByteArray(1 shl 16)
    while (true) {
        val count = source.read(buffer)
        if (count < 0) return
        onDisk { sink.write(buffer, 0, count) }
        onProgress(sink.filePointer)
    }
}

private class Upload(private val http: Http, private val source: RandomAccessFile, private val metadata: Map<String, Any>) {
    val size = source.length()
    var id = ""
    var offset = 0L
    private var isOffsetKnown = false
    private var chunk = INITIAL_CHUNK
    private var maxChunkSize = MAX_CHUNK

    suspend fun step() {
        if (!isOffsetKnown) {
            val before = offset
            create()
            if (offset > before || offset == size) return
        }
        append()
    }

    private suspend fun create() {
        val header = metadata.entries.joinToString(",") { "${it.key} ${Base64.encode(it.value.toString().toByteArray())}" }
        val request = tus().header("Upload-Length", "$size").header("Upload-Metadata", header).post(RequestBody.create(null, ByteArray(0)))
        http.requestOnce("v1/uploads", request) {
            id = it.header("Location")?.substringAfterLast('/') ?: throw missingHeader("Location")
            updateOffset(it)
        }
    }

    private suspend fun append() {
        val attemptedSize = chunk
        val bytes = ByteArray(minOf(attemptedSize - offset % attemptedSize, size - offset).toInt())
        onDisk { source.apply { seek(offset) }.readFully(bytes) }
        val body = RequestBody.create(MediaType.parse("application/offset+octet-stream"), bytes)
        val startedMs = monotonicMs()
        // Assume that the request fails. On success, both values are overwritten below.
        isOffsetKnown = false
        chunk = maxOf(MIN_CHUNK, attemptedSize / 4)
        val expected = if (attemptedSize > MIN_CHUNK) setOf(409, 413) else setOf(409)
        http.requestOnce("v1/uploads/$id", tus().header("Upload-Offset", "$offset").patch(body), expected = expected) {
            // The nodes accepted the length, so this is a proxy's limit for one request.
            if (it.code() == 413) maxChunkSize = attemptedSize / 2
            if (it.isSuccessful) updateOffset(it) else throw connectionLost("HTTP ${it.code()}")
        }
        chunk = (if (monotonicMs() - startedMs < 1_000) attemptedSize * 2 else attemptedSize / 2).coerceIn(MIN_CHUNK, maxChunkSize)
    }

    private fun updateOffset(response: Response) {
        offset = response.header("Upload-Offset")?.toLongOrNull()?.takeIf { it in 0..size } ?: throw missingHeader("Upload-Offset")
        isOffsetKnown = true
    }

    private fun tus() = Request.Builder().header("Tus-Resumable", "1.0.0")

    private fun missingHeader(header: String) = RoostException("other", "the response has no valid $header; a proxy may have removed it")
}

private suspend fun <T> Roost.transfer(action: suspend (Http) -> T) = engine.run { withContext(Dispatchers.IO) { action(http) } }
