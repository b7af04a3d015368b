import 'dart:convert';
import 'dart:math';

import 'checks.dart';
import 'exception.dart';
import 'file_store.dart';
import 'json.dart';
import 'model.dart';
import 'records.dart';
import 'staged_files.dart';
import 'store.dart';
import 'wire.dart';

const _metaSpace = 0, _outboxSpace = 1, _conversationSpace = 2;

/// The client's local state, as a transactional layer over a [Store]: the sync metadata ([Meta]), one
/// [ConversationRecord] for each conversation, the outbox of pending writes, and the cached messages. Messages are read
/// on demand; everything else is also held in memory. "The store" in docs/clients.md describes the records.
final class Cache {
  Cache(this._store, this.user, String device, this.stagedFiles, this.maxBytes)
    : meta = Meta({'user': user, 'device': device});

  /// The cache that owns each [Store] instance, so that a second client that fails to open it does not close it.
  static final _owners = Expando<Cache>();

  final Store _store;
  final String user;
  final StagedFiles stagedFiles;
  final int maxBytes;
  final conversations = <String, ConversationRecord>{};
  final outbox = <String, OutboxEntry>{};
  final _changed = <String>{};
  final _unusedFiles = <Json>[];

  /// A random ID for this period of holding the lock. Commits store it, which reveals another client's writes.
  var _writerId = randomId();
  var _nextKey = _conversationSpace + 1;
  var _isClosed = false, _isReleased = false;
  Meta meta;
  StoreLoss? loss;

  /// Profiles by user ID; null for a user without a profile. Each conversation is saved with the profiles that it
  /// displays.
  final profiles = <String, Json?>{};
  var haveProfilesChanged = true;

  /// The corruption that a read found. Nothing is written until [replaceCorrupt].
  RoostException? corruption;
  void Function()? onCorruption;

  /// Called after each transaction, with the IDs of the conversations that changed.
  void Function(Set<String>)? onChange;

  int get now => DateTime.now().millisecondsSinceEpoch + meta.clockOffset;

  Future<void> open() async {
    if ((_owners[_store] ??= this) != this) throw lockedError;
    await resume();
    // An empty commit migrates an older format. If the disk is full, a later commit does.
    if (meta.writerId == null) await (outbox.isEmpty && conversations.isEmpty ? write(() {}) : succeeds(write(() {})));
  }

  /// Opens the store, also after [release]. Returns whether it had to be loaded.
  Future<bool> resume() => onDisk(() async {
    _writerId = randomId();
    try {
      await _store.open();
      final isLoaded = _load();
      _isReleased = false;
      if (isLoaded) await stagedFiles.sweep(outbox.values.expand((entry) => entry.localFiles));
      return isLoaded;
    } on RoostException catch (error) {
      if (error.code != 'store_corrupt') rethrow;
      corruption = error;
      _isReleased = false;
      await replaceCorrupt(lost: 'unsent messages, ');
      return true;
    }
  });

  Future<void> release() async {
    // If the commit fails, force a reload on resuming, which drops the uncommitted changes.
    if (!await succeeds(_store.commit())) meta.writerId = null;
    _isReleased = true;
    lockOf(_store)?.release();
  }

  /// Moves a corrupt store aside, and starts an empty one with the same device and the in-memory outbox.
  Future<void> replaceCorrupt({String lost = ''}) async {
    final message = '$corruption; ${lost}unsent read positions and until_delivered messages may be lost';
    loss = StoreLoss(await onDisk(_store.setAside), message);
    corruption = null;
    conversations.clear();
    outbox.removeWhere((_, entry) => !entry.isAccepted);
    meta = Meta({'user': user, 'device': meta.device, 'logout_key': meta.logoutKey});
    await succeeds(write(() => outbox.values.toList().forEach(save)));
  }

  /// Applies a change at once, and completes when it is durable. After a failure it stays in memory, for the next commit.
  Future<void> write(void Function() change) async {
    if (_isClosed) throw closedError;
    if (_isReleased) throw lockedError;
    if (corruption case final error?) throw error;
    _guarded(() {
      change();
      for (final conv in _changed.map((id) => conversations[id]).nonNulls) {
        final savedProfiles = {
          for (final user in conv.displayedUsers.where(profiles.containsKey)) user: profiles[user],
        };
        _store.put(_conversationSpace, conv.key, jsonEncode(conv.toJson()..['profiles'] = savedProfiles));
      }
      _store.put(_metaSpace, 0, jsonEncode(meta..writerId = _writerId));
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
    if (unused.isNotEmpty) await stagedFiles.remove(unused);
  }

  Future<void> close({required bool erase}) => onDisk(() async {
    _isClosed = true;
    if (_owners[_store] != this) return;
    try {
      if (erase || stagedFiles.isTemporary) await stagedFiles.erase();
    } finally {
      await _store.close(erase: erase).whenComplete(() => _owners[_store] = null);
    }
  });

  /// Updates the profiles of [users] from a response. The next commit saves them.
  void mergeProfiles(Iterable<String> users, Json found) {
    final changed = users
        .where((user) => !profiles.containsKey(user) || jsonEncode(profiles[user]) != jsonEncode(found[user]))
        .toSet();
    if (changed.isEmpty) return;
    profiles.addAll({for (final user in changed) user: found[user] as Json?});
    _changed.addAll(
      conversations.values.where((conv) => conv.displayedUsers.any(changed.contains)).map((conv) => conv.id),
    );
    haveProfilesChanged = true;
  }

  /// Returns a conversation's record, creating it if necessary, and marks it dirty so that the next commit saves it.
  ConversationRecord markDirty(String id) {
    _changed.add(id);
    return conversations[id] ??= ConversationRecord(_nextKey++, {'id': id});
  }

  ConversationRecord markStale(String id) => markDirty(id)..isStale = true;

  /// Deletes a conversation's record and messages.
  void drop(String id) {
    final conv = conversations.remove(id);
    if (conv == null) return;
    _changed.add(id);
    delete(conv, 0, infinity);
    _store.delete(_conversationSpace, conv.key, conv.key);
  }

  ConversationRecord? find(String? to, String? conversation) =>
      to == null ? conversations[conversation] : conversations.values.where((conv) => conv.peer == to).firstOrNull;

  /// A conversation's stored messages, newest first. With [thread], only that thread's replies.
  Iterable<Json> messages(ConversationRecord conv, [int first = 0, int last = infinity, int? thread]) =>
      _records(conv.key, first, last)
          .where((record) => thread == null || record.$2.contains('"thread":$thread'))
          .map((record) => jsonDecode(record.$2) as Json)
          .where((json) => thread == null || json['thread'] == thread);

  /// Stored messages, oldest first. A store only iterates backwards, so this reads and reverses ranges of growing
  /// length.
  Iterable<Json> ascending(ConversationRecord conv, int first, int last, int? thread) sync* {
    final newest = keys(conv, first, last).firstOrNull ?? -1;
    for (var length = 4; first <= newest; first += length, length *= 2) {
      yield* messages(conv, first, min(newest, first + length - 1), thread).toList().reversed;
    }
  }

  Iterable<int> keys(ConversationRecord conv, [int first = 0, int last = infinity]) =>
      _records(conv.key, first, last).map((record) => record.$1);

  Json? message(ConversationRecord conv, int seq) => messages(conv, seq, seq).firstOrNull;

  Message put(ConversationRecord conv, Json json) {
    final message = Message.fromJson(json);
    final (seq, text) = (message.seq, jsonEncode(json));
    if (seq <= conv.clearedTo) return message;
    if (seq > conv.retainedUpTo) conv.bytes += utf8.encode(text).length - _size(conv, seq, seq);
    _store.put(conv.key, seq, text);
    conv.purgeAt = min(conv.purgeAt, conv.expiry(message));
    if (conv.last?['seq'] == seq) conv.edit()?['last'] = json;
    for (final window in conv.windows) {
      window.put(message);
    }
    return message;
  }

  void delete(ConversationRecord conv, int first, int last) {
    if (first > last) return;
    conv.bytes -= _size(conv, first, last);
    _store.delete(conv.key, first, last);
    for (final window in conv.windows) {
      window.delete(first, last);
    }
  }

  /// Protects the stored messages up to [seq] from eviction, since the server may have deleted them on delivery.
  void retainUpTo(ConversationRecord conv, int seq) {
    final newest = keys(conv, conv.retainedUpTo + 1, seq).firstOrNull;
    if (newest == null) return;
    conv
      ..bytes -= _size(conv, 0, newest)
      ..retainedUpTo = newest;
  }

  /// Whether the store belongs to a deleted user whose name was reused.
  bool hasNewOwner(Json connected) {
    final ownerSince =
        meta.ownerSince ?? conversations.values.map((conv) => conv.last?.integer('at_ms') ?? 0).fold<int>(0, max);
    final isUnknownDevice = meta.after != null && connected.integer('cursor') == 0;
    return isUnknownDevice && connected.integer('previous_owner_deleted_at_ms', 0) > ownerSince;
  }

  OutboxEntry newEntry(Json json) => OutboxEntry(_nextKey++, {...json, 'at_ms': now})..isAccepted = false;

  void save(OutboxEntry entry) {
    _store.put(_outboxSpace, entry.key, jsonEncode(entry));
    outbox[entry.clientId] = entry;
  }

  OutboxEntry? dequeue(String clientId) {
    final entry = outbox.remove(clientId);
    if (entry != null) _store.delete(_outboxSpace, entry.key, entry.key);
    _unusedFiles.addAll(entry?.localFiles ?? []);
    return entry;
  }

  /// The size of the evictable messages in a range.
  int _size(ConversationRecord conv, int first, int last) => _records(
    conv.key,
    max(first, conv.retainedUpTo + 1),
    last,
  ).fold(0, (sum, record) => sum + utf8.encode(record.$2).length);

  Iterable<(int, String)> _records(int space, int first, int last) sync* {
    while (first <= last) {
      final record = _guarded(() => _store.previous(space, last + 1));
      if (record == null || record.$1 < first) return;
      yield record;
      last = record.$1 - 1;
    }
  }

  List<(int, Json)> _readAll(int space) => [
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
      corruption = error;
      onCorruption?.call();
    }
    return error;
  }

  /// Loads the store into memory. Returns false if memory was already current.
  bool _load() {
    try {
      final stored = _readAll(_metaSpace).firstOrNull?.$2;
      // A store that has become empty was erased by another client's logout.
      if (stored == null) return _isReleased ? throw closedError : true;
      final version = stored.integer('version');
      if (version > Meta.version) {
        throw RoostException('store_too_new', 'the store has version $version, and this SDK reads ${Meta.version}');
      }
      if (stored['user'] != user) {
        throw RoostException('store_wrong_user', 'the store belongs to ${stored['user']}, not $user');
      }
      // `turn` is the stored name of `writerId`.
      if (meta.writerId != null && stored['turn'] == meta.writerId && corruption == null) return false;
      final (storedConversations, entries) = (_readAll(_conversationSpace), _readAll(_outboxSpace));
      corruption = null;
      conversations.clear();
      outbox.clear();
      _unusedFiles.clear();
      for (final (key, json) in entries.reversed) {
        final entry = OutboxEntry(key, json);
        outbox[entry.clientId] = entry;
        _nextKey = max(_nextKey, key + 1);
      }
      for (final (key, json) in storedConversations) {
        final conv = conversations[json.string('id')] = ConversationRecord(key, json);
        if (version == 1) markDirty(conv.id).bytes = _size(conv, 0, infinity);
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
