// An empty file marks a store whose logout has begun, so that the store is erased even if the process ends first. See "Logout" in docs/clients.md.
package im.roost

import java.io.File

private const val MARK_SUFFIX = ".roost-logout"

private val Store.logoutMark get() = path?.let { File("$it$MARK_SUFFIX") }

/** If this fails, the logout continues, and erases the store itself. */
internal fun Store.markLoggedOut() {
    runCatching { logoutMark?.createNewFile() }
}

/** Closes and erases the store with its files, and then its mark. The caller holds its lock. */
internal fun Store.erase() {
    close(erase = true)
    for (suffix in listOf(STAGED_SUFFIX, MEDIA_SUFFIX)) path?.let { SideFolder(it, suffix).erase() }
    logoutMark?.delete()
}

internal fun Store.eraseIfLoggedOut() {
    if (logoutMark?.exists() == true) erase()
}

/** Erases the marked stores in [folder] that no client holds, best effort. */
internal suspend fun eraseLoggedOut(folder: File?) {
    for (name in folder?.list().orEmpty().filter { it.endsWith(MARK_SUFFIX) }) {
        val file = File(folder, name.removeSuffix(MARK_SUFFIX))
        val lock = StoreLock(file)
        try {
            orNull {
                lock.acquire(requestHandover = false)
                SqlStore(file).eraseIfLoggedOut()
            }
        } finally {
            lock.release()
        }
    }
}
