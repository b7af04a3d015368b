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

/** The logouts that no node has confirmed yet: "Logout" in docs/clients.md. */
internal class Logouts(parent: File?, private val client: OkHttpClient?) {
    private val folder = parent?.resolve("roost-logouts")

    /** Newest first. */
    private val names get() = folder?.list().orEmpty().sortedDescending()

    fun save(name: String, meta: Meta, nodes: List<HttpUrl>) {
        val key = meta.logoutKey ?: return
        val logout = json("version" to 1, "key" to key, "user" to meta.user, "device" to meta.device, "nodes" to nodes.map { "$it" })
        unsaved[name] = logout
        if (unsaved.size > KEPT) unsaved.remove(unsaved.keys.first())
        (folder ?: return).mkdirs()
        try {
            if (read(name) == null) folder.resolve(name).writeSynced("$logout".byteInputStream())
            unsaved.remove(name)
            (names - name).drop(KEPT - 1).forEach(::remove)
        } catch (_: IOException) {
            // This process still has it.
        }
    }

    /**
     * Tries the chosen logouts at [nodes], and then at their own. Returns whether all were confirmed.
     *
     * It throws a retryable error if one reached no node. With [isLastTry], one that was refused is forgotten.
     */
    suspend fun send(nodes: List<HttpUrl>, isLastTry: Boolean = false, isChosen: (JSONObject) -> Boolean): Boolean = coroutineScope {
        val results = (unsaved.keys + names).mapNotNull { name ->
            val logout = (unsaved[name] ?: read(name))?.takeIf(isChosen) ?: return@mapNotNull null
            val addresses = (nodes.map { "$it" } + logout.texts("nodes")).distinct()
            async { post(addresses, logout.getString("key"))?.also { if (it || isLastTry) remove(name) } }
        }.awaitAll()
        if (null in results) throw lost("no node confirmed an earlier logout")
        false !in results
    }

    /** False if it was refused, and null if no node answered. */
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

    /** Null if another client is writing or has removed it. */
    private fun read(name: String) = runCatching { JSONObject(File(folder, name).readText()) }
        .getOrNull()?.takeIf { it.long("version") == 1L && it.text("key") != null }

    private fun remove(name: String) {
        unsaved.remove(name)
        folder?.resolve(name)?.delete()
    }

    private companion object {
        const val KEPT = 32

        /** Those without a folder, or without room in it. */
        val unsaved: MutableMap<String, JSONObject> = ConcurrentSkipListMap()
    }
}
