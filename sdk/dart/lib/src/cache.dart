import 'dart:convert';
import 'dart:math';

import 'checks.dart';
import 'copies.dart';
import 'exception.dart';
import 'file_store.dart';
import 'json.dart';
import 'model.dart';
import 'records.dart';
import 'store.dart';
import 'wire.dart';

const _metaSpace = 0, _outboxSpace = 1, _rowSpace = 2;

/// The client's local state, as a transactional layer over a [Store]: the sync metadata ([Meta]), one [Row] for each
/// conversation, the outbox of pending writes, and the cached messages. Messages are read on demand; everything else is
/// also held in memory. "The store" in docs/clients.md describes the records.
final class Cache {
  Cache(this._store, this.user, String device, this.copies, this.maxBytes)
    : meta = Meta({'user': user, 'device': device});

  /// The cache that owns each [Store] instance, so that a second client that fails to open it does not close it.
  static final _owners = Expando<Cache>();

  final Store _store;
  final String user;
  final Copies copies;
  final int maxBytes;
  final rows = <String, Row>{};
  final outbox = <String, Entry>{};
  final _changed = <String>{};
  final _unusedFiles = <Json>[];

  /// A random ID for this period of holding the lock. Commits store it, which reveals another client's writes.
  var _turn = randomId();
  var _nextKey = _rowSpace + 1;
  var _isClosed = false, _isReleased = false;
  Meta meta;
  StoreLoss? loss;

  /// Profiles by user ID; null for a user without a profile. Each row is saved with the profiles that it displays.
  final profiles = <String, Json?>{};
  var haveProfilesChanged = true;

  /// The corruption that a read found. Nothing is written until [replaceCorrupt].
  RoostException? damage;
  void Function()? onDamage;

  /// Called after each transaction, with the IDs of the conversations that changed.
  void Function(Set<String>)? onChange;

  int get now => DateTime.now().millisecondsSinceEpoch + meta.clockOffset;

  Future<void> open() async {
    if ((_owners[_store] ??= this) != this) throw lockedError;
    await resume();
    // An empty commit migrates an older format. If the disk is full, a later commit does.
    if (meta.turn == null) await (outbox.isEmpty && rows.isEmpty ? write(() {}) : attempt(write(() {})));
  }

  /// Opens the store, also after [release]. Returns whether it had to be loaded.
  Future<bool> resume() => onDisk(() async {
    _turn = randomId();
    try {
      await _store.open();
      final isLoaded = _load();
      _isReleased = false;
      if (isLoaded) await copies.sweep(outbox.values.expand((entry) => entry.localFiles));
      return isLoaded;
    } on RoostException catch (error) {
      if (error.code != 'store_corrupt') rethrow;
      damage = error;
      _isReleased = false;
      await replaceCorrupt(lost: 'unsent messages, ');
      return true;
    }
  });

  Future<void> release() async {
    // If the commit fails, force a reload on resuming, which drops the uncommitted changes.
    if (!await attempt(_store.commit())) meta.turn = null;
    _isReleased = true;
    lockOf(_store)?.release();
  }

  /// Moves a corrupt store aside, and starts an empty one with the same device and the in-memory outbox.
  Future<void> replaceCorrupt({String lost = ''}) async {
    final message = '$damage; ${lost}unsent read positions and until_delivered messages may be lost';
    loss = StoreLoss(await onDisk(_store.setAside), message);
    damage = null;
    rows.clear();
    outbox.removeWhere((_, entry) => !entry.isAccepted);
    meta = Meta({'user': user, 'device': meta.device, 'logout_key': meta.logoutKey});
    await attempt(write(() => outbox.values.toList().forEach(save)));
  }

  /// Applies a change at once, and completes when it is durable. After a failure it stays in memory, for the next commit.
  Future<void> write(void Function() change) async {
    if (_isClosed) throw closedError;
    if (_isReleased) throw lockedError;
    if (damage case final error?) throw error;
    _guarded(() {
      change();
      for (final row in _changed.map((id) => rows[id]).nonNulls) {
        final known = {for (final user in row.people.where(profiles.containsKey)) user: profiles[user]};
        _store.put(_rowSpace, row.key, jsonEncode(row.toJson()..['profiles'] = known));
      }
      _store.put(_metaSpace, 0, jsonEncode(meta..turn = _turn));
    });
    final (changed, unused) = ({..._changed}, [..._unusedFiles]);
    _changed.clear();
    _unusedFiles.clear();
    try {
      await _store.commit();
    } on Exception catch (error) {
      _unusedFiles.addAll(unused);
      throw _recordError(error);
    } finally {
      if (!_isClosed) onChange?.call(changed);
    }
    if (unused.isNotEmpty) await copies.remove(unused);
  }

  Future<void> close({required bool erase}) => onDisk(() async {
    _isClosed = true;
    if (_owners[_store] != this) return;
    try {
      if (erase || copies.isTemporary) await copies.erase();
    } finally {
      await _store.close(erase: erase).whenComplete(() => _owners[_store] = null);
    }
  });

  /// Updates the profiles of [users] from a response. The next commit saves them.
  void takeProfiles(Iterable<String> users, Json found) {
    final changed = users
        .where((user) => !profiles.containsKey(user) || jsonEncode(profiles[user]) != jsonEncode(found[user]))
        .toSet();
    if (changed.isEmpty) return;
    profiles.addAll({for (final user in changed) user: found[user] as Json?});
    _changed.addAll(rows.values.where((row) => row.people.any(changed.contains)).map((row) => row.id));
    haveProfilesChanged = true;
  }

  /// Returns a conversation's row, creating it if necessary, and marks it dirty so that the next commit saves it.
  Row change(String id) {
    _changed.add(id);
    return rows[id] ??= Row(_nextKey++, {'id': id});
  }

  Row stale(String id) => change(id)..isStale = true;

  /// Deletes a conversation's row and messages.
  void drop(String id) {
    final row = rows.remove(id);
    if (row == null) return;
    _changed.add(id);
    delete(row, 0, infinity);
    _store.delete(_rowSpace, row.key, row.key);
  }

  Row? find(String? to, String? conversation) =>
      to == null ? rows[conversation] : rows.values.where((row) => row.peer == to).firstOrNull;

  /// A conversation's stored messages, newest first. With [thread], only that thread's replies.
  Iterable<Json> messages(Row row, [int first = 0, int last = infinity, int? thread]) => _records(row.key, first, last)
      .where((record) => thread == null || record.$2.contains('"thread":$thread'))
      .map((record) => jsonDecode(record.$2) as Json)
      .where((json) => thread == null || json['thread'] == thread);

  /// Stored messages, oldest first. A store only iterates backwards, so this reads and reverses ranges of growing
  /// length.
  Iterable<Json> ascending(Row row, int first, int last, int? thread) sync* {
    final newest = keys(row, first, last).firstOrNull ?? -1;
    for (var length = 4; first <= newest; first += length, length *= 2) {
      yield* messages(row, first, min(newest, first + length - 1), thread).toList().reversed;
    }
  }

  Iterable<int> keys(Row row, [int first = 0, int last = infinity]) =>
      _records(row.key, first, last).map((record) => record.$1);

  Json? message(Row row, int seq) => messages(row, seq, seq).firstOrNull;

  Message put(Row row, Json json) {
    final message = Message.fromJson(json);
    final (seq, text) = (message.seq, jsonEncode(json));
    if (seq <= row.clearedTo) return message;
    if (seq > row.keptTo) row.bytes += utf8.encode(text).length - _size(row, seq, seq);
    _store.put(row.key, seq, text);
    row.purgeAt = min(row.purgeAt, row.expiry(message));
    if (row.last?['seq'] == seq) row.edit()?['last'] = json;
    for (final window in row.windows) {
      window.put(message);
    }
    return message;
  }

  void delete(Row row, int first, int last) {
    if (first > last) return;
    row.bytes -= _size(row, first, last);
    _store.delete(row.key, first, last);
    for (final window in row.windows) {
      window.delete(first, last);
    }
  }

  /// Protects the stored messages up to [seq] from eviction, since the server may have deleted them on delivery.
  void keep(Row row, int seq) {
    final newest = keys(row, row.keptTo + 1, seq).firstOrNull;
    if (newest == null) return;
    row
      ..bytes -= _size(row, 0, newest)
      ..keptTo = newest;
  }

  /// Whether the store belongs to a deleted user whose name was reused.
  bool hasNewOwner(Json connected) {
    final known = meta.ownerSince ?? rows.values.map((row) => row.last?.integer('at_ms') ?? 0).fold<int>(0, max);
    final isUnknownDevice = meta.after != null && connected.integer('cursor') == 0;
    return isUnknownDevice && connected.integer('previous_owner_deleted_at_ms', 0) > known;
  }

  Entry newEntry(Json json) => Entry(_nextKey++, {...json, 'at_ms': now})..isAccepted = false;

  void save(Entry entry) {
    _store.put(_outboxSpace, entry.key, jsonEncode(entry));
    outbox[entry.clientId] = entry;
  }

  Entry? dequeue(String clientId) {
    final entry = outbox.remove(clientId);
    if (entry != null) _store.delete(_outboxSpace, entry.key, entry.key);
    _unusedFiles.addAll(entry?.localFiles ?? []);
    return entry;
  }

  /// The size of the evictable messages in a range.
  int _size(Row row, int first, int last) =>
      _records(row.key, max(first, row.keptTo + 1), last).fold(0, (sum, record) => sum + utf8.encode(record.$2).length);

  Iterable<(int, String)> _records(int space, int first, int last) sync* {
    while (first <= last) {
      final record = _guarded(() => _store.previous(space, last + 1));
      if (record == null || record.$1 < first) return;
      yield record;
      last = record.$1 - 1;
    }
  }

  List<(int, Json)> _all(int space) => [
    for (final (key, text) in _records(space, 0, infinity)) (key, jsonDecode(text) as Json),
  ];

  T _guarded<T>(T Function() action) {
    try {
      return action();
    } on Exception catch (error) {
      throw _recordError(error);
    }
  }

  RoostException _recordError(Exception error) {
    if (error is! RoostException) return RoostException('storage', '$error');
    if (error.code == 'store_corrupt') {
      damage = error;
      onDamage?.call();
    }
    return error;
  }

  /// Loads the store into memory. Returns false if memory was already current.
  bool _load() {
    try {
      final stored = _all(_metaSpace).firstOrNull?.$2;
      // A store that has become empty was erased by another client's logout.
      if (stored == null) return _isReleased ? throw closedError : true;
      final version = stored.integer('version');
      if (version > Meta.version) {
        throw RoostException('store_too_new', 'the store has version $version, and this SDK reads ${Meta.version}');
      }
      if (stored['user'] != user) {
        throw RoostException('store_wrong_user', 'the store belongs to ${stored['user']}, not $user');
      }
      if (meta.turn != null && stored['turn'] == meta.turn && damage == null) return false;
      final (storedRows, entries) = (_all(_rowSpace), _all(_outboxSpace));
      damage = null;
      rows.clear();
      outbox.clear();
      _unusedFiles.clear();
      for (final (key, json) in entries.reversed) {
        final entry = Entry(key, json);
        outbox[entry.clientId] = entry;
        _nextKey = max(_nextKey, key + 1);
      }
      for (final (key, json) in storedRows) {
        final row = rows[json.string('id')] = Row(key, json);
        if (version == 1) change(row.id).bytes = _size(row, 0, infinity);
        profiles.addAll((json['profiles'] as Json? ?? {}).cast());
        _nextKey = max(_nextKey, key + 1);
      }
      haveProfilesChanged = true;
      meta = Meta(stored);
      return true;
    } catch (error) {
      if (error is! FormatException && error is! TypeError) rethrow;
      throw const RoostException('store_corrupt', 'the store has an unreadable record');
    }
  }
}
