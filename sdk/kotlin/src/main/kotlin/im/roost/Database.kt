package im.roost

import java.io.Closeable
import java.io.File
import java.sql.DriverManager
import java.sql.PreparedStatement
import java.sql.SQLException

/** One SQLite connection, used from one thread. The README has an implementation for Android. */
public interface Database : Closeable {
    /** Runs a statement without a result. Each argument is a `Long` or a `String`. */
    public fun execute(sql: String, arguments: List<Any>)

    /** Returns all rows, with each column as text. */
    public fun query(sql: String, arguments: List<Any>): List<List<String>>
}

/** SQLite on the JVM. It needs `org.xerial:sqlite-jdbc` at run time. */
public class JdbcDatabase(file: File) : Database {
    private val connection = DriverManager.getConnection("jdbc:sqlite:${file.toURI()}")
    private val statements = HashMap<String, PreparedStatement>()

    override fun execute(sql: String, arguments: List<Any>) {
        prepared(sql, arguments) { executeUpdate() }
    }

    override fun query(sql: String, arguments: List<Any>): List<List<String>> = prepared(sql, arguments) {
        executeQuery().use { rows ->
            buildList { while (rows.next()) add(List(rows.metaData.columnCount) { rows.getString(it + 1).orEmpty() }) }
        }
    }

    override fun close(): Unit = connection.close()

    private inline fun <T> prepared(sql: String, arguments: List<Any>, run: PreparedStatement.() -> T): T {
        val statement = statements.getOrPut(sql) { connection.prepareStatement(sql) }
        try {
            arguments.forEachIndexed { index, value -> statement.setObject(index + 1, value) }
            return statement.run()
        } catch (error: SQLException) {
            // The driver finalizes a statement that failed.
            statements.remove(sql)
            runCatching { statement.close() }
            throw error
        }
    }
}
