// Accessors that behave the same in Android's org.json and in the JVM's.
package im.roost

import org.json.JSONArray
import org.json.JSONObject

internal fun JSONObject.value(key: String): Any? = opt(key).takeUnless { it === JSONObject.NULL }

internal fun JSONObject.text(key: String): String? = opt(key) as? String

internal fun JSONObject.long(key: String): Long? = (opt(key) as? Number)?.toLong()

internal fun JSONObject.flag(key: String): Boolean = opt(key) == true

internal fun JSONObject.objects(key: String): List<JSONObject> = optJSONArray(key)?.elements().orEmpty().filterIsInstance<JSONObject>()

internal fun JSONObject.texts(key: String): List<String> = optJSONArray(key)?.elements().orEmpty().filterIsInstance<String>()

internal fun JSONObject.fields(): Map<String, Any> = keys().asSequence().associateWith { get(it) }

internal fun JSONObject.strings(): Map<String, String> = fields().mapValues { it.value as String }

internal fun JSONObject.longs(key: String): Map<String, Long> = optJSONObject(key)?.fields().orEmpty().mapValues { (it.value as Number).toLong() }

internal fun JSONArray.elements(): List<Any> = List(length()) { get(it) }

internal fun json(vararg fields: Pair<String, Any?>): JSONObject = json(fields.toMap())

/** Omits null fields. */
internal fun json(fields: Map<*, *>): JSONObject {
    val result = JSONObject()
    for ((key, value) in fields) if (value != null) result.put(key.toString(), encode(value))
    return result
}

private fun encode(value: Any?): Any = when (value) {
    null -> JSONObject.NULL
    is Map<*, *> -> json(value)
    is String, is Number, is Boolean, is JSONObject, is JSONArray, JSONObject.NULL -> value
    is Iterable<*> -> JSONArray().apply { for (element in value) put(encode(element)) }
    is Array<*> -> encode(value.asList())
    is Retention -> value.toJson()
    is NewTerms -> value.toJson()
    else -> throw IllegalArgumentException("${value.javaClass.name} has no JSON form")
}
