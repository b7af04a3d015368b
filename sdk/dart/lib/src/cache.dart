import 'dart:convert';
import 'dart:math';

import 'exception.dart';
import 'json.dart';
import 'model.dart';
import 'records.dart';
import 'store.dart';
import 'wire.dart';

const _metaSpace = 0, _outboxSpace = 1, _rowSpace = 2;

/// The store's content, of which all but the messages is kept parsed.
final class Cache {
  Cache(this._store, this.user, String device) : meta = Meta({'user': user, 'device': device});

  /// A client that is refused must not close the store of another.
  static final _owners = Expando<Cache>();

  final Store _store;
  final String user;
  final rows = <String, Row>{};
  final outbox = <String, Entry>{};
  final _changed = <String>{};
  var _nextKey = _rowSpace + 1;
  var _isClosed = false;
  Meta meta;
  StoreLoss? loss;

  /// Gets the IDs of the conversations that a transaction changed.
  void Function(Set<String>)? onChange;

  int get now => DateTime.now().millisecondsSinceEpoch + meta.clockOffset;

  Future<void> open() => onDisk(() async {
    if ((_owners[_store] ??= this) != this) {
      throw const RoostException('store_locked', 'the store is open in another client');
    }
    try {
      await _store.open();
      if (_load()) return;
    } on RoostException catch (error) {
      if (error.code != 'store_corrupt') rethrow;
      rows.clear();
      outbox.clear();
      const lost = 'unsent messages, unsent read positions and until_delivered messages may be lost';
      loss = StoreLoss(await _store.setAside(), '$error; $lost');
    }
    await write(() {});
  });

  /// Applies a change at once, and completes when it is durable. After a failure it stays in memory, for the next commit.
  Future<void> write(void Function() change) async {
    if (_isClosed) throw closedError;
    change();
    final changed = {..._changed};
    _changed.clear();
    for (final row in changed.map((id) => rows[id]).nonNulls) {
      _store.put(_rowSpace, row.key, jsonEncode(row));
    }
    _store.put(_metaSpace, 0, jsonEncode(meta));
    try {
      await onDisk(_store.commit);
    } finally {
      if (!_isClosed) onChange?.call(changed);
    }
  }

  Future<void> close({required bool erase}) async {
    _isClosed = true;
    if (_owners[_store] != this) return;
    await onDisk(() => _store.close(erase: erase)).whenComplete(() => _owners[_store] = null);
  }

  /// The row, created if necessary, which this transaction will save.
  Row change(String id) {
    _changed.add(id);
    return rows[id] ??= Row(_nextKey++, {'id': id});
  }

  Row stale(String id) => change(id)..isStale = true;

  void drop(String id) {
    final row = rows.remove(id);
    if (row == null) return;
    _changed.add(id);
    delete(row, 0, infinity);
    _store.delete(_rowSpace, row.key, row.key);
  }

  Row? find(String? to, String? conversation) =>
      to == null ? rows[conversation] : rows.values.where((row) => row.peer == to).firstOrNull;

  /// Newest first.
  Iterable<Json> messages(Row row) => _records(row.key).map((record) => record.$2);

  Json? message(Row row, int seq) {
    final record = _store.previous(row.key, seq + 1);
    return record != null && record.$1 == seq ? jsonDecode(record.$2) as Json : null;
  }

  bool hasBelow(Row row, int seq) => _store.previous(row.key, seq) != null;

  Message put(Row row, Json json) {
    final message = Message.fromJson(json);
    if (message.seq > row.clearedTo) {
      _store.put(row.key, message.seq, jsonEncode(json));
      row.purgeAt = min(row.purgeAt, row.expiry(message));
    }
    return message;
  }

  void delete(Row row, int first, int last) {
    if (first <= last) _store.delete(row.key, first, last);
  }

  Entry newEntry(Json fields) => Entry(_nextKey++, {'fields': fields, 'at_ms': now})..isAccepted = false;

  void save(Entry entry) {
    _store.put(_outboxSpace, entry.key, jsonEncode(entry));
    outbox[entry.clientId] = entry;
  }

  Entry? dequeue(String clientId) {
    final entry = outbox.remove(clientId);
    if (entry != null) _store.delete(_outboxSpace, entry.key, entry.key);
    return entry;
  }

  Iterable<(int, Json)> _records(int space) sync* {
    for (var record = _store.previous(space, infinity); record != null; record = _store.previous(space, record.$1)) {
      yield (record.$1, jsonDecode(record.$2) as Json);
    }
  }

  /// False for a new store.
  bool _load() {
    try {
      final stored = _records(_metaSpace).firstOrNull?.$2;
      if (stored == null) return false;
      final version = stored.integer('version');
      if (version > Meta.version) {
        throw RoostException('store_too_new', 'the store has version $version, and this SDK reads ${Meta.version}');
      }
      if (stored['user'] != user) {
        throw RoostException('store_wrong_user', 'the store belongs to ${stored['user']}, not $user');
      }
      for (final (key, json) in _records(_rowSpace)) {
        rows[json.string('id')] = Row(key, json);
        _nextKey = max(_nextKey, key + 1);
      }
      for (final (key, json) in _records(_outboxSpace).toList().reversed) {
        final entry = Entry(key, json);
        outbox[entry.clientId] = entry;
        _nextKey = max(_nextKey, key + 1);
      }
      meta = Meta(stored);
      return true;
    } catch (error) {
      if (error is! FormatException && error is! TypeError) rethrow;
      throw const RoostException('store_corrupt', 'the store has an unreadable record');
    }
  }
}
