// Client-side validation, which rejects a request that a node would reject. The constants are the limits in docs/reference/limits.md that the
// `connect` response does not report.
package im.roost

import org.json.JSONObject
import java.nio.CharBuffer
import java.nio.charset.CodingErrorAction
import kotlin.io.encoding.Base64

private const val MAX_MENTIONS = 50L
private const val MAX_FILES = 10L
private const val MAX_DATA_BYTES = 2_048L
private const val MAX_SOURCES_BYTES = 16_384
private const val MAX_REACTION_BYTES = 64L
private const val MAX_FILE_NAME_BYTES = 255L
private const val MAX_FILE_TYPE_BYTES = 128L
private const val MAX_TTL_MS = 3_650 * 86_400_000L
private const val ENVELOPE_BYTES = 128
private val IDEMPOTENT = setOf("send", "create_conversation", "edit", "recall")

internal fun isId(id: String) = size(id) in 1..64 && isUnicode(id)

private fun isUnicode(text: String) = text.toByteArray().decodeToString() == text

/** A request's fields, with a `client_id` where that makes retries safe. */
internal fun requestFields(operation: String, fields: Map<String, Any?>): JSONObject {
    val request = json(fields)
    if (operation in IDEMPOTENT && !request.has("client_id")) request.put("client_id", randomId())
    // Reject malformed IDs first: replacing a lone surrogate could yield another user's ID.
    val users = listOfNotNull(request.text("to"), request.text("user")) +
        listOf("members", "mentions").flatMap { request.optJSONArray(it)?.elements().orEmpty() }
    if (!users.all { isUnicode("$it") }) throw RoostException("bad_request", "an ID is not valid Unicode")
    return wellFormed(request)
}

/** Replaces lone surrogates with U+FFFD. SQLite drivers encode them differently, and a retry from the store must have the same bytes. */
internal fun wellFormed(request: JSONObject): JSONObject {
    val encoder = Charsets.UTF_8.newEncoder().onMalformedInput(CodingErrorAction.REPLACE).replaceWith("\uFFFD".toByteArray())
    return JSONObject(Charsets.UTF_8.decode(encoder.encode(CharBuffer.wrap(request.toString()))).toString())
}

internal fun checkMessage(fields: JSONObject, limits: Limits, localFiles: Int) {
    val mentions = fields.optJSONArray("mentions")?.elements().orEmpty()
    val ids = listOfNotNull(fields.text("to"), fields.text("conversation")) + mentions
    if (ids.any { size(it) !in 1..limits.maxIdBytes }) throw RoostException("bad_request", "an ID has 1 to ${limits.maxIdBytes} bytes")
    if ((fields.long("ttl_ms") ?: 1) !in 1..MAX_TTL_MS) throw RoostException("bad_request", "ttl must be between 1 ms and 3,650 days")
    checkLimit("bytes of body", fields.text("body_base64")?.let { Base64.decode(it).size } ?: size(fields.text("body")), limits.maxBodyBytes)
    checkLimit("bytes of content type", size(fields.text("content_type")), limits.maxContentTypeBytes)
    val data = fields.optJSONObject("data")?.strings().orEmpty().filterNot { it.key == "roost.sources" && size(it.value) <= MAX_SOURCES_BYTES }
    checkLimit("bytes of data", data.entries.sumOf { size(it.key + it.value) }, MAX_DATA_BYTES)
    checkLimit("bytes of reaction", size(fields.text("reaction")), MAX_REACTION_BYTES)
    checkLimit("mentions", mentions.size, MAX_MENTIONS)
    checkLimit("files", (fields.optJSONArray("files")?.length() ?: 0) + localFiles, MAX_FILES)
    checkFrame(fields, limits)
}

/** Checks the field types of an edit, recall, reaction or leave, which the views apply before the server has validated it. */
internal fun checkChange(operation: String, fields: JSONObject) {
    val isValid = fields.text("conversation") != null && !fields.has("to") && (operation == "leave") == (fields.long("seq") == null) &&
        (operation != "react" || fields.text("reaction") != null) && fields.optJSONObject("data")?.fields().orEmpty().values.all { it is String }
    if (!isValid) throw RoostException("bad_request", "a field of $operation is missing or has the wrong type")
}

internal fun checkFile(file: JSONObject, maxBytes: Long) {
    if (file.has("width") != file.has("height") || listOf("width", "height", "duration_ms").any { file.optLong(it) shr 32 != 0L }) {
        throw RoostException("bad_request", "width and height go together, and they and the duration have 32 bits")
    }
    checkLimit("bytes of file", file.getLong("size"), maxBytes)
    checkLimit("bytes of file name", size(file.text("name")), MAX_FILE_NAME_BYTES)
    checkLimit("bytes of content type", size(file.text("content_type")), MAX_FILE_TYPE_BYTES)
}

/** Rejects an oversized request, which would otherwise close every connection that it is retried on. */
internal fun checkFrame(fields: JSONObject, limits: Limits) = checkLimit("bytes of request", size(fields), limits.maxFrameBytes - ENVELOPE_BYTES)

private fun size(value: Any?) = value?.toString()?.toByteArray()?.size ?: 0

private fun checkLimit(what: String, count: Number, limit: Long) {
    if (count.toLong() > limit) throw RoostException("too_large", "$count $what exceed the limit of $limit")
}
