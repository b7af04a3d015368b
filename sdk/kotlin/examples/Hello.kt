import im.roost.Roost
import im.roost.SqlStore
import java.io.File

suspend fun main(args: Array<String>) {
    val (node, token) = args
    val roost = Roost.open(listOf(node), user = "ann", store = SqlStore(File("ann.db"))) { token }
    roost.send(to = "bob", body = "hello").await()
    roost.sync()
    for (one in roost.conversations.value) println("${one.name ?: one.peer}: ${one.last?.body}")
    roost.close()
}
