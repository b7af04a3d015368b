package im.roost

import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.withTimeoutOrNull
import okhttp3.HttpUrl
import okhttp3.OkHttpClient
import org.json.JSONObject
import java.io.File
import java.io.IOException
import java.util.concurrent.ConcurrentSkipListMap

internal const val LOGOUT_MS = 5_000L

/**
 * Persists and retries the logouts that no node has confirmed, such as those made offline. Each is a file with a logout key, which can remove its
 * device without a token. See "Logout" in docs/clients.md.
 */
internal class PendingLogouts(parent: File?, private val client: OkHttpClient?) {
    private val folder = parent?.resolve("roost-logouts")

    /** The file names of the saved logouts, newest first. */
    private val names get() = folder?.list().orEmpty().sortedDescending()

    fun save(name: String, meta: Meta, nodes: List<HttpUrl>) {
        val key = meta.logoutKey ?: return
        val logout = json("version" to 1, "key" to key, "user" to meta.user, "device" to meta.device, "nodes" to nodes.map { "$it" })
        unsaved[name] = logout
        if (unsaved.size > MAX_PENDING) unsaved.remove(unsaved.keys.first())
        (folder ?: return).mkdirs()
        try {
            if (read(name) == null) folder.resolve(name).writeSynced("$logout".byteInputStream())
            unsaved.remove(name)
            (names - name).drop(MAX_PENDING - 1).forEach(::remove)
        } catch (_: IOException) {
            // The logout stays in memory, so this process can still send it.
        }
    }

    /**
     * Sends the logouts that [shouldSend] selects, first to [nodes] and then to the nodes recorded with each. Returns whether all were confirmed, and
     * throws a retryable error if one reached no node. With [isLastAttempt], a refused logout is dropped.
     */
    suspend fun send(nodes: List<HttpUrl>, isLastAttempt: Boolean = false, shouldSend: (JSONObject) -> Boolean): Boolean = coroutineScope {
        val results = (unsaved.keys + names).mapNotNull { name ->
            val logout = (unsaved[name] ?: read(name))?.takeIf(shouldSend) ?: return@mapNotNull null
            val addresses = (nodes.map { "$it" } + logout.texts("nodes")).distinct()
            async { post(addresses, logout.getString("key"))?.also { if (it || isLastAttempt) remove(name) } }
        }.awaitAll()
        if (null in results) throw connectionLost("no node confirmed an earlier logout")
        false !in results
    }

    /** Returns true if a node confirmed the logout, false if it was refused, and null if no node answered. */
    private suspend fun post(nodes: List<String>, key: String): Boolean? {
        var result: Boolean? = null
        for (node in nodes) {
            val http = Http(listOf(node), client, timeoutS = 30, fetchToken = null)
            try {
                if (withTimeoutOrNull(LOGOUT_MS) { http.post("v1/logout", json("key" to key)) } != null) return true
            } catch (error: RoostException) {
                if (!error.isRetryable) result = false
            } finally {
                http.close()
            }
        }
        return result
    }

    /** Reads a saved logout. Returns null if another client is still writing the file or has removed it. */
    private fun read(name: String) = runCatching { JSONObject(File(folder, name).readText()) }
        .getOrNull()?.takeIf { it.long("version") == 1L && it.text("key") != null }

    private fun remove(name: String) {
        unsaved.remove(name)
        folder?.resolve(name)?.delete()
    }

    private companion object {
        const val MAX_PENDING = 32

        /** The logouts that exist only in memory, because there is no folder or writing failed. */
        val unsaved: MutableMap<String, JSONObject> = ConcurrentSkipListMap()
    }
}
