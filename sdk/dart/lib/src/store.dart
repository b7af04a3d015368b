import 'dart:collection';

/// A client's local storage: single-line JSON records, ordered by an integer key within a numbered key space. Give each
/// client a new instance.
abstract interface class Store {
  /// Opens and validates the store. May throw a `RoostException` with `store_locked`, `store_too_new` or
  /// `store_corrupt`.
  Future<void> open();

  /// The record with the highest key under [below], whether it is committed or not.
  (int, String)? previous(int space, int below);

  /// Adds or replaces a record.
  void put(int space, int key, String value);

  /// Deletes the keys from [first] to [last], inclusive.
  void delete(int space, int first, int last);

  /// Makes all changes so far durable, atomically. Calls may overlap. After a failure, the next commit includes them.
  Future<void> commit();

  /// Moves corrupt content aside, continues with an empty store, and returns the old content's location.
  Future<String?> setAside();

  /// Releases the store's resources. This is also called after a failed [open].
  Future<void> close({required bool erase});
}

/// Keeps nothing across restarts, not even unsent messages.
final class MemoryStore implements Store {
  final _spaces = <int, SplayTreeMap<int, String>>{};

  /// Each record's space, key and value.
  Iterable<(int, int, String)> get records =>
      _spaces.entries.expand((space) => space.value.entries.map((record) => (space.key, record.key, record.value)));

  @override
  Future<void> open() async {}

  @override
  (int, String)? previous(int space, int below) {
    final key = _spaces[space]?.lastKeyBefore(below);
    return key == null ? null : (key, _spaces[space]![key]!);
  }

  @override
  void put(int space, int key, String value) => (_spaces[space] ??= SplayTreeMap())[key] = value;

  @override
  void delete(int space, int first, int last) {
    while (true) {
      final key = _spaces[space]?.lastKeyBefore(last + 1);
      if (key == null || key < first) return;
      _spaces[space]?.remove(key);
    }
  }

  @override
  Future<void> commit() async {}

  @override
  Future<String?> setAside() async {
    _spaces.clear();
    return null;
  }

  @override
  Future<void> close({required bool erase}) async => _spaces.clear();
}
