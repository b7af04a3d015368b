/// A JSON object.
typedef Json = Map<String, Object?>;

extension JsonFields on Json {
  int integer(String key, [int? absent]) => (this[key] ?? absent) as int;

  String string(String key) => this[key] as String;

  bool flag(String key) => this[key] == true;

  Json object(String key) => this[key] as Json;

  List<T> list<T>(String key) => [...?(this[key] as List<Object?>?)?.whereType<T>()];

  void increment(String key) => this[key] = integer(key, 0) + 1;
}
