// A terminal chat with one other user. It also starts offline.

import im.roost.History
import im.roost.LocalFile
import im.roost.Roost
import im.roost.RoostException
import im.roost.SqlStore
import im.roost.download
import im.roost.edit
import im.roost.react
import im.roost.recall
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.flow.filterNotNull
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withContext
import java.io.File
import kotlin.system.exitProcess

private const val HELP =
    "Type a message, or /list /older /edit N TEXT /recall N /react N TEXT /file PATH /save N PATH /discard /away /back /logout /quit"

fun main(args: Array<String>) = runBlocking {
    if (args.size != 4) {
        System.err.println("arguments: NODE[,NODE...] USER TOKEN PEER")
        exitProcess(2)
    }
    val (nodes, user, token, peer) = args
    val roost = Roost.open(nodes.split(","), user, SqlStore(File("$user.db"))) { token }
    val chat = roost.history(to = peer)
    println(HELP)
    launch { roost.status.collect { println("* $it") } }
    launch { roost.storeLoss.filterNotNull().collect { println("! ${it.message}") } }
    launch { show(roost, chat) }
    var line: String
    while (true) {
        line = withContext(Dispatchers.IO) { readlnOrNull() } ?: "/quit"
        if (line == "/quit" || line == "/logout") break
        val command = line
        val job = launch {
            try {
                perform(roost, chat, peer, command)
            } catch (error: RoostException) {
                println("! ${error.message}")
            }
        }
        // A message must reach the outbox before /quit. A command may wait for a node.
        if (!command.startsWith("/")) job.join()
    }
    coroutineContext.cancelChildren()
    if (line == "/logout") println("* push token removed: ${roost.logout()}") else roost.close()
}

private suspend fun show(roost: Roost, chat: History) {
    var shown = emptySet<String>()
    chat.timeline.collect { timeline ->
        val lines = timeline.messages.map { message ->
            val extras = message.files.map { it.name } + message.reactions.map { "${it.text} ${it.count}" }
            "${message.seq} ${message.sender}: ${message.body.orEmpty()}" + extras.joinToString("") { " [$it]" }
        } + timeline.pending.map { "(${it.error?.message ?: "sending"}) ${it.body}" }
        (lines - shown).forEach(::println)
        shown = lines.toSet()
        timeline.messages.lastOrNull()?.let { roost.read(checkNotNull(timeline.conversation), it.seq) }
    }
}

private suspend fun perform(roost: Roost, chat: History, peer: String, line: String) {
    val (command, number, text) = line.split(" ", limit = 3) + listOf("", "")
    val timeline = chat.timeline.value
    val id = timeline.conversation.orEmpty()
    val message = timeline.messages.find { it.seq == number.toLongOrNull() }
    when (command) {
        "/list" -> for (one in roost.conversations.value) println("${one.name ?: one.peer} (${one.unread} unread)")
        "/older" -> chat.older()
        "/edit" if message != null -> roost.edit(id, message.seq, text)
        "/recall" if message != null -> roost.recall(id, message.seq)
        "/react" if message != null -> roost.react(id, message.seq, text)
        "/file" -> roost.send(to = peer, localFiles = listOf(LocalFile(File(line.substringAfter(' ')))))
        "/save" if message != null && message.files.isNotEmpty() -> roost.download(message.files[0].id, File(text), id, message.seq)
        "/discard" -> for (one in timeline.pending) roost.discard(one.clientId)
        "/away" -> roost.background()
        "/back" -> roost.foreground()
        else -> if (line.isBlank() || line.startsWith("/")) println(HELP) else roost.send(to = peer, body = line)
    }
}
