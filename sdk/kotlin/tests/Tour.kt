// Uses the SDK as an application does, over TLS. Its arguments are the nodes, the CA's file and a backend's token.
package im.roost

import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.async
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.runBlocking
import okhttp3.OkHttpClient
import java.io.File
import java.security.KeyStore
import java.security.cert.CertificateFactory
import java.util.concurrent.CountDownLatch
import javax.net.ssl.SSLContext
import javax.net.ssl.TrustManagerFactory
import javax.net.ssl.X509TrustManager
import kotlin.random.Random
import kotlin.time.Duration.Companion.seconds

fun main(args: Array<String>) = runBlocking {
    val (nodes, https) = args[0].split(",") to trusting(File(args[1]))
    Backend(nodes, { args[2] }, httpClient = https).use { backend ->
        with(Tour(nodes, https, backend)) {
            untrusted()
            chat()
            operations()
            logoutFromToken()
            blockedToken()
            corruptDuringSend()
        }
        checkOutboxWork(nodes, https, backend)
    }
    https.connectionPool().evictAll()
}

private class Tour(val nodes: List<String>, val https: OkHttpClient, val backend: Backend) {
    suspend fun open(user: String, store: Store = SqlStore(File("$user.db"))) =
        Roost.open(nodes, user, store, httpClient = https) { backend.createToken(user, ttlSeconds = 3).token }

    suspend fun offline(user: String) = Roost.open(nodes, user, SqlStore(File("$user.db"))) { error("no network") }

    suspend fun untrusted() {
        val roost = Roost.open(nodes, "kai", MemoryStore()) { "unused" }
        roost.status.first { "SSLHandshakeException" in "$it" }
        roost.close()
    }

    suspend fun chat() {
        val texts = listOf("😀".repeat(16_384), "", "a\u2028\"\\/\n") + List(60) { "$it" }
        with(offline("凯")) {
            expectError("too_large") { send(to = "kit", body = texts[0] + "!") }
            for (text in texts) send(to = "kit", body = text)
            close()
        }
        val (kai, kit) = open("凯") to open("kit")
        println("kill ${(kai.status.first { it is Status.Online } as Status.Online).node}")
        kai.outbox.first { it.isEmpty() }
        kit.sync()
        val chat = kit.history(to = "凯").apply { older(100) }
        chat.timeline.first { it.messages.map(Message::body) == texts }

        val photo = File("photo, 1.bin").apply { writeBytes(Random.nextBytes(1_048_577)) }
        val file = kai.upload(photo)
        expectError("too_large") { kai.send(to = "kit", files = List(11) { file }) }
        val sent = kai.send(to = "kit", files = listOf(file)).await()
        kit.download(file.id, File("copy"), sent.conversation, sent.seq)
        check(File("copy").readBytes().contentEquals(photo.readBytes()))

        kit.setPush("t".repeat(2_048), "fcm")
        kit.background()
        kit.status.first { it == Status.Suspended }
        kai.recall(sent.conversation, sent.seq)
        kai.send(to = "kit", body = "brief", ttl = 2.seconds).await()
        kit.foreground()
        kit.sync()
        kit.conversations.first { it.single().last?.body == "59" && it.single().unread == 63L }
        kit.call("set_relation", mapOf("user" to "凯", "blocked" to true))
        expectError("blocked") { kai.send(to = "kit", body = "hello?").await() }
        check(kai.logout() && !File("凯.db").exists())
        kit.close()

        with(offline("kit")) {
            check(history(to = "凯").apply { older() }.timeline.value.messages.map(Message::body) == texts)
            close()
        }
        expectError("store_wrong_user") { open("Kit", SqlStore(File("kit.db"))) }
        File("kit.db").run { writeBytes(readBytes().reversedArray()) }
        with(open("kit")) {
            sync()
            check(storeLoss.value != null && conversations.value.single().unread == 63L)
            close()
        }
    }

    suspend fun operations() = coroutineScope {
        val (kim, kob) = listOf("kim", "kob").map {
            Roost.open(nodes, it, SqlStore(File("$it.db")), null, false, https, { backend.createToken(it).token })
        }
        val id = kim.createConversation(emptyList(), terms = NewTerms(join = Joining.ANYONE))
        kob.join(id)
        val seq = kim.send(conversation = id, body = "a", streaming = true).await().seq
        check(kim.append(id, seq, 1, "b") == 2L)
        kim.edit(id, seq, "ab")
        check(kim.changeConversation(id, name = "Lunch").done)
        kim.setRetention(id, MessageRetention.limited(86_400_000))
        kim.pin(id, seq)
        kim.setProfile("Kim")
        kob.arrange(id, pinned = true)
        kob.setNotifications(id, on = false, mentions = true)
        with(kob.fetchConversations().conversations.single()) {
            check(name == "Lunch" && pins == listOf(seq) && pinned && mentionsOnly && retention == Retention.Limited(86_400_000))
        }
        check(kob.unreadCount() == 1L && kob.fetchProfiles(listOf("kim", "kob")).values.single().name == "Kim")
        kob.react(id, seq, "+")
        check(kob.reactions(id, seq).reactions.single().user == kob.readers(id, seq, unread = true).users.single())
        val signal = async(start = CoroutineStart.UNDISPATCHED) { kob.events.first { it is Event.Signaled } }
        kim.signal(id, "offer", to = "kob")
        signal.await()
        expectError("bad_request") { kim.send(conversation = id, localFiles = listOf(LocalFile(File("copy"), width = 7))) }
        val sent = kim.send(conversation = id, localFiles = listOf(LocalFile(File("copy"), width = 7, height = 5))).await()
        val file = kob.conversations.first { it.single().tail == sent.seq }.single().last?.files.orEmpty().single { it.width == 7L }
        check(kob.conversations.value.single().activeAtMs == sent.atMs)
        kob.send(to = "kob", forwarded = listOf(ForwardedFile(file.id, id, sent.seq))).await()
        kob.reportMessage(id, seq, "spam", "kim", "ab")
        kob.reportUser("kim")
        kob.setRelation("kim", remark = "boss")
        kob.block("kim")
        check(kob.relations().relations.single().run { blocked && remark == "boss" })
        kim.setRole(id, "kob", Role.ADMIN)
        kob.ban(id, "eve")
        check(kob.bannedUsers(id) == listOf("eve"))
        kim.setRole(id, "kob", Role.MEMBER)
        kim.mute(id, "kob")
        expectError("forbidden") { kob.react(id, seq, "-") }
        kim.close()
        kob.close()
        check(!offline("kob").logout() && !Roost.finishLogouts(File(".")) && Roost.finishLogouts(File("."), https))
    }

    /** Logs out from the token callback, which is where an application learns that its own session has ended. */
    suspend fun logoutFromToken() {
        val (roost, done) = CompletableDeferred<Roost>() to CompletableDeferred<Boolean>()
        val opened = Roost.open(nodes, "kay", SqlStore(File("kay.db"))) {
            done.complete(roost.await().logout())
            error("signed out")
        }
        roost.complete(opened)
        check(!done.await() && !File("kay.db").exists())
    }

    suspend fun blockedToken() {
        val never = CountDownLatch(1)
        Backend(nodes, { "${never.await()}" }, 300).use { expectError("deadline_exceeded") { it.createToken("kay") } }
    }

    /** The user will retry a send that failed, so the new store must not have it. */
    suspend fun corruptDuringSend() {
        val roost = Roost.open(nodes, "ken", SqlStore(File("ken.db"), ::CorruptingDatabase)) { error("no network") }
        roost.send(to = "kit", body = "before")
        expectError("store_corrupt") { roost.send(to = "kit", body = "break") }
        roost.send(to = "kit", body = "after")
        check(roost.outbox.value.map { it.body } == listOf("before", "after")) { roost.outbox.value.map { it.body } }
        roost.close()
    }
}

/** The first database is corrupt once "break" has been written to it. */
private class CorruptingDatabase(private val file: File, private val real: Database = JdbcDatabase(file)) : Database by real {
    private var isBroken = false

    override fun execute(sql: String, arguments: List<Any>) {
        intact().execute(sql, arguments)
        isBroken = "break" in "$arguments" && !File("$file.corrupt").exists()
    }

    override fun query(sql: String, arguments: List<Any>) = intact().query(sql, arguments)

    private fun intact() = real.also { check(!isBroken) { "database disk image is malformed" } }
}

private inline fun expectError(code: String, action: () -> Unit) {
    val error = runCatching(action).exceptionOrNull()
    check((error as? RoostException)?.code == code) { "$error instead of $code" }
}

private fun trusting(ca: File): OkHttpClient {
    val keys = KeyStore.getInstance(KeyStore.getDefaultType()).apply { load(null, null) }
    keys.setCertificateEntry("roost", ca.inputStream().use(CertificateFactory.getInstance("X.509")::generateCertificate))
    val trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm()).apply { init(keys) }.trustManagers
    val context = SSLContext.getInstance("TLS").apply { init(null, trust, null) }
    return OkHttpClient.Builder().sslSocketFactory(context.socketFactory, trust.single() as X509TrustManager).build()
}
