// Checks the JAR from outside its package.
@file:Suppress("ktlint:standard:no-wildcard-imports")

import im.roost.*
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.runBlocking
import okhttp3.OkHttpClient

fun main() = runBlocking {
    val retention: MessageRetention = MessageRetention.forever
    check(retention == im.roost.Retention.Forever)
    check(Roost::class.java.getAnnotation(Metadata::class.java).metadataVersion.take(2) == listOf(2, 2))

    val builders = HashSet<Thread>()
    val client = object : OkHttpClient() {
        override fun newBuilder() = super.newBuilder().also { builders += Thread.currentThread() }
    }
    val roost = Roost.open(listOf(System.getProperty("node")), "ann", MemoryStore(), httpClient = client) { "invalid" }
    roost.status.first { it != Status.Connecting() }
    roost.close()
    check(builders.isNotEmpty() && Thread.currentThread() !in builders)
}
