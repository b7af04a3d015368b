package im.roost

import kotlinx.coroutines.delay
import java.io.Closeable
import java.io.File
import java.io.RandomAccessFile
import java.util.Collections

/**
 * A lock that gives one client at a time access to a store, across processes. It uses three empty files: the holder locks `.lock`, and also
 * `.foreground` while in the foreground. A waiting client locks `.wanted` to request a handover.
 */
internal class StoreLock(private val store: File) {
    private var held: Closeable? = null
    private var foreground: Closeable? = null

    /** Whether the last [acquire] had to wait for another client. */
    var wasContended = false
        private set
    val isHeld get() = held != null
    val isHandoverRequested get() = isLocked("wanted")

    fun setForeground(isOn: Boolean) {
        if (!isOn) foreground?.close()
        foreground = if (isOn) foreground ?: tryLock("foreground") else null
    }

    /** Takes the lock, or throws `store_locked`. With [requestHandover], it requests a handover from a background holder, and waits for that. */
    suspend fun acquire(requestHandover: Boolean) {
        store.absoluteFile.parentFile?.mkdirs()
        // Probing creates both files. Do that now, since the disk may be full later.
        listOf("wanted", "foreground").forEach(::isLocked)
        val deadline = Cooldown().apply { start(10_000) }
        val grace = Cooldown().apply { start(GRACE_MS) }
        var request: Closeable? = null
        try {
            wasContended = false
            while (tryLock("lock").also { held = it } == null) {
                if (!isLocked("foreground")) grace.start(GRACE_MS)
                if (!requestHandover || deadline.hasElapsed || grace.hasElapsed) throw locked()
                wasContended = true
                request = request ?: tryLock("wanted")
                delay(25)
            }
        } finally {
            request?.close()
        }
    }

    fun release() {
        setForeground(false)
        held?.close()
        held = null
    }

    private fun isLocked(suffix: String) = tryLock(suffix)?.close() == null

    private fun tryLock(suffix: String): Closeable? = onDisk {
        // Never open a lock file twice in one process: closing the second descriptor would release the first one's lock.
        val path = "${store.canonicalPath}.$suffix".takeIf(claimed::add) ?: return null
        var file: RandomAccessFile? = null
        val lock = Closeable {
            runCatching { file?.close() }
            claimed.remove(path)
        }
        var isLocked = false
        try {
            isLocked = RandomAccessFile(path, "rw").also { file = it }.channel.tryLock() != null
        } finally {
            if (!isLocked) lock.close()
        }
        lock.takeIf { isLocked }
    }

    private companion object {
        const val GRACE_MS = 300L
        val claimed: MutableSet<String> = Collections.synchronizedSet(HashSet())
    }
}
