package im.roost

import java.text.SimpleDateFormat
import java.util.Date
import java.util.Locale
import java.util.TimeZone

/** The recent events, for a bug report. Write only states, names of operations, error codes and numbers: an error's message may quote content. */
internal class DebugLog {
    private val lines = ArrayDeque<Pair<Long, String>>()

    @Synchronized fun add(event: String) {
        if (lines.size == MAX_LINES) lines.removeAt(0)
        lines += System.currentTimeMillis() to event
    }

    @Synchronized fun text(): String {
        val format = SimpleDateFormat("yyyy-MM-dd'T'HH:mm:ss.SSS'Z'", Locale.ROOT).apply { timeZone = TimeZone.getTimeZone("UTC") }
        val platform = listOf("java.vm.name", "java.vm.version", "os.name").joinToString(" ") { System.getProperty(it).orEmpty() }
        return "Roost for Kotlin ${KotlinVersion.CURRENT} on $platform, store version ${Meta.VERSION}" +
            lines.joinToString("") { (time, event) -> "\n${format.format(Date(time))} $event" }
    }

    private companion object {
        const val MAX_LINES = 500
    }
}
