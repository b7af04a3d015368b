package im.roost

import org.json.JSONObject
import java.io.IOException

/**
 * An error from the server or the client.
 *
 * @property code one of the server's error codes, or of those in docs/mobile.md.
 * @property isRetryable whether the same request may succeed later.
 * @property retryAfterMs the delay that the node asked for, as in slow mode.
 * @property reason the exact cause, such as `muted`, if the node names one.
 * @property values the reason's values.
 */
public class RoostException internal constructor(
    public val code: String,
    private val detail: String,
    public val isRetryable: Boolean = false,
    public val retryAfterMs: Long = 0,
    cause: Throwable? = null,
    public val reason: String? = null,
    public val values: Map<String, Any> = emptyMap(),
) : RuntimeException("$code: $detail", cause) {
    internal constructor(error: JSONObject) : this(
        error.text("code") ?: "other",
        error.text("message").orEmpty(),
        error.flag("retry"),
        error.long("retry_after_ms") ?: 0,
        reason = error.text("reason"),
        values = error.optJSONObject("values")?.fields().orEmpty(),
    )

    /** The limit that a write must wait for, if this refusal names one. */
    internal val limit get() = when {
        code == "rate_limited" -> values["limit"]?.toString()
        !isRetryable && retryAfterMs > 0 -> if (code == "forbidden") "slow_ms" else code
        else -> null
    }

    internal fun toJson() = json("code" to code, "message" to detail, "reason" to reason, "values" to values.ifEmpty { null })
}

internal fun connectionLost(reason: String, cause: Throwable? = null) = RoostException("connection_lost", reason, isRetryable = true, cause = cause)

internal fun closed() = RoostException("closed", "the client is closed")

internal fun locked() = RoostException("store_locked", "the store is open in another client")

internal fun restored() = RoostException("restored", "the cluster was restored from a backup, which may lack what this refers to")

internal fun unknownDevice() = RoostException("unknown_device", "the cluster no longer knows this device, so its user may have been deleted")

internal fun Throwable.asRoost() = this as? RoostException ?: connectionLost(toString(), this)

/** Reports a disk error as a non-retryable `storage` error, so that it is not mistaken for a network failure. */
internal inline fun <T> onDisk(action: () -> T): T = try {
    action()
} catch (error: IOException) {
    throw RoostException("storage", error.toString(), cause = error)
}

/** Runs a step whose failure needs no handling. */
internal inline fun <T> orNull(action: () -> T): T? = try {
    action()
} catch (_: RoostException) {
    null
}
