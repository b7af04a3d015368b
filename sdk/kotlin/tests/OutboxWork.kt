// Checks that a send costs the same in a short and a long outbox. The measure of work is what the client's thread allocates.
package im.roost

import com.sun.management.ThreadMXBean
import kotlinx.coroutines.CompletableDeferred
import okhttp3.OkHttpClient
import java.lang.management.ManagementFactory

private const val MEASURED = 40

suspend fun checkOutboxWork(nodes: List<String>, https: OkHttpClient, backend: Backend) {
    suspend fun bytes(user: String, backlog: Int): Long {
        val others = clientThreads()
        val token = CompletableDeferred<String>()
        val roost = Roost.open(nodes, user, MemoryStore(), httpClient = https) { token.await() }
        val thread = (clientThreads() - others).single()
        fun allocated() = (ManagementFactory.getThreadMXBean() as ThreadMXBean).getThreadAllocatedBytes(thread.id)
        val (list, history) = roost.list() to roost.history(to = "kim")
        val deliveries = List(backlog) { roost.send(to = "kim", body = "$it") }

        val start = allocated()
        for (number in backlog..<backlog + MEASURED) roost.send(to = "kim", body = "$number")
        val bodies = List(backlog + MEASURED) { "$it" }
        val accepted = history.timeline.value.pending
        token.complete(backend.createToken(user).token)
        deliveries[MEASURED - 1].await()
        val bytes = allocated() - start

        // A published list stays as it was.
        check(accepted.map(Outgoing::body) == bodies)
        list.close()
        roost.close()
        return bytes
    }
    // The first client also loads classes.
    bytes("warm", MEASURED)
    val (short, long) = bytes("short", MEASURED) to bytes("long", 900)
    System.err.println("$short bytes allocated with a short outbox, and $long with a long one")
    check(long < 1.5 * short) { "the work grows with the outbox" }
}

private fun clientThreads() = Thread.getAllStackTraces().keys.filter { it.name.startsWith("roost") }.toSet()
