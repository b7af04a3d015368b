package im.roost

import java.io.File
import java.io.IOException
import java.util.zip.CRC32

/** One user's store in an SQLite [file], which [connect] opens. Auxiliary files, such as locks, have that file's path as their prefix. */
public class SqlStore(private val file: File, private val connect: (File) -> Database = ::JdbcDatabase) : Store() {
    private var connection: Database? = null
    private val database get() = connection ?: openDatabase()
    private var isWriting = false
    private var failedCommits = 0

    /** While it runs, the file may not grow. */
    private var growthPause: Cooldown? = null
    override val path get() = file

    override fun size(space: Long, keys: LongRange) = guarded {
        val sql = "SELECT coalesce(sum(length(CAST(value AS BLOB))), 0) $RANGE"
        database.query(sql, listOf(space, keys.first, keys.last)).first().first().toLong()
    }

    override fun read(space: Long, keys: LongRange, limit: Int, ascending: Boolean) = guarded {
        val sql = "SELECT key, value, checksum $RANGE ORDER BY key ${if (ascending) "ASC" else "DESC"} LIMIT ?"
        database.query(sql, listOf(space, keys.first, keys.last, limit.toLong())).map { (number, value, sum) ->
            val key = number.toLongOrNull()
            if (key == null || sum.toLongOrNull() != checksum(space, key, value)) throw RoostException(CORRUPT, "$file has a wrong checksum")
            key to value
        }
    }

    override fun put(space: Long, key: Long, value: String) =
        write("INSERT OR REPLACE INTO records VALUES (?, ?, ?, ?)", space, key, value, checksum(space, key, value))

    override fun delete(space: Long, keys: LongRange) = write("DELETE $RANGE", space, keys.first, keys.last)

    override fun commit() {
        if (isWriting) write("COMMIT")
        isWriting = false
        failedCommits = 0
        if (growthPause?.hasElapsed == true) limitGrowth(false)
    }

    override fun rollback() {
        // After some errors SQLite has rolled back by itself.
        if (isWriting) runCatching { write("ROLLBACK") }
        isWriting = false
    }

    /**
     * Empties the write-ahead log, and makes the next commits reuse the pages that eviction frees. The log could otherwise accept pages for which the
     * file has no room, and could then never be emptied. If that does not help, the file may grow again.
     */
    override fun conserveSpace() {
        runCatching { connection?.query("PRAGMA wal_checkpoint(TRUNCATE)", emptyList()) }
        limitGrowth(failedCommits++ == 0)
    }

    override fun setAside() = guarded {
        disconnect()
        for (suffix in SUFFIXES) {
            val (old, aside) = File("$file$suffix") to File("$file.corrupt$suffix")
            aside.delete()
            if (old.exists() && !old.renameTo(aside)) throw IOException("cannot rename $old")
        }
        File("$file.corrupt")
    }

    override fun close(erase: Boolean) = guarded {
        disconnect()
        val files = if (erase) SUFFIXES.flatMap { listOf(File("$file$it"), File("$file.corrupt$it")) } else emptyList()
        for (entry in files) if (!entry.delete() && entry.exists()) throw IOException("cannot delete $entry")
    }

    private fun limitGrowth(isOn: Boolean) {
        // SQLite raises a lower limit to the current size.
        runCatching { connection?.query("PRAGMA max_page_count = ${if (isOn) 1 else MAX_PAGES}", emptyList()) }
        growthPause = if (isOn) Cooldown().apply { start(60_000) } else null
    }

    private fun openDatabase(): Database {
        // SQLite would treat a file that was truncated to nothing as a new database.
        if (file.isFile && file.length() == 0L) throw RoostException(CORRUPT, "$file is empty")
        val isNew = !file.exists()
        try {
            // On a full disk, the log's index has no room. With an exclusive lock, SQLite keeps it in memory.
            return runCatching { openDatabase(isExclusive = false) }.getOrElse { openDatabase(isExclusive = true) }
        } catch (error: Exception) {
            if (isNew && file.length() == 0L) file.delete()
            throw error
        }
    }

    private fun openDatabase(isExclusive: Boolean): Database {
        val opened = connect(file)
        try {
            if (isExclusive) opened.query("PRAGMA locking_mode = EXCLUSIVE", emptyList())
            // Checksums cannot reveal records lost with a damaged page. Small files get an integrity check; large ones rely on Cache's record count.
            val integrity = if (file.length() > CHECKED_BYTES) "ok" else opened.query("PRAGMA integrity_check(1)", emptyList()).first().first()
            if (integrity != "ok") throw RoostException(CORRUPT, "$file is damaged: $integrity")
            for (pragma in listOf("journal_mode = WAL", "secure_delete = ON")) opened.query("PRAGMA $pragma", emptyList())
            for (sql in listOf("PRAGMA synchronous = FULL", SCHEMA)) opened.execute(sql, emptyList())
        } catch (error: Exception) {
            opened.close()
            throw error
        }
        connection = opened
        return opened
    }

    private fun disconnect() {
        rollback()
        connection.also { connection = null }?.close()
    }

    private fun write(sql: String, vararg arguments: Any) = guarded {
        if (!isWriting) database.execute("BEGIN", emptyList())
        isWriting = true
        database.execute(sql, arguments.asList())
    }

    /** SQLite has no checksums of its own. */
    private fun checksum(space: Long, key: Long, value: String) = CRC32().apply { update("$space $key $value".toByteArray()) }.value

    private inline fun <T> guarded(action: () -> T): T = try {
        action()
    } catch (error: RoostException) {
        throw error
    } catch (error: Exception) {
        val isCorrupt = CORRUPTION.any { it in error.message.orEmpty() }
        throw RoostException(if (isCorrupt) CORRUPT else "storage", "$file: ${error.message}", cause = error)
    }

    private companion object {
        const val CHECKED_BYTES = 1 shl 16
        const val MAX_PAGES = (1 shl 30) - 1
        const val RANGE = "FROM records WHERE space = ? AND key BETWEEN ? AND ?"
        const val SCHEMA = "CREATE TABLE IF NOT EXISTS records " +
            "(space INTEGER, key INTEGER, value TEXT, checksum INTEGER, PRIMARY KEY (space, key)) WITHOUT ROWID"
        val SUFFIXES = listOf("-wal", "-shm", "-journal", "")

        /** Fragments of SQLite's error messages for corruption, which every driver passes through. */
        val CORRUPTION = listOf("image is malformed", "malformed database", "not a database", "unsupported file format", "no such column")
    }
}
