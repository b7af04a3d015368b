import 'dart:convert';
import 'dart:math';

import 'checks.dart';
import 'debug_log.dart';
import 'due_rows.dart';
import 'durability.dart';
import 'eviction.dart';
import 'exception.dart';
import 'file_store.dart';
import 'items.dart';
import 'json.dart';
import 'media_cache.dart';
import 'model.dart';
import 'outbox_entries.dart';
import 'records.dart';
import 'staged_files.dart';
import 'store.dart';
import 'stored_files.dart';
import 'timing.dart';
import 'wire.dart';

const _maxUncommittedBytes = 32 << 20, _senderSearch = 200;

/// The client's local state, as a transactional layer over a [Store]: the sync metadata ([Meta]), one
/// [ConversationRecord] for each conversation, the outbox of pending writes, and the cached messages. Messages are read
/// on demand; everything else is also held in memory. "The store" in docs/clients.md describes the records.
final class Cache {
  Cache(this._disk, this.user, String device, this.stagedFiles, this.media, this.maxBytes)
    : _store = _disk,
      meta = Meta({'user': user, 'device': device});

  /// The cache that owns each [Store] instance, so that a second client that fails to open it does not close it.
  static final _owners = Expando<Cache>();

  final Store _disk;

  /// The application's store, or one in memory while that cannot be opened.
  Store _store;
  final String user;
  final StagedFiles stagedFiles;
  final MediaCache media;
  final int maxBytes;
  final log = DebugLog();
  final conversations = <String, ConversationRecord>{};
  final outbox = OutboxEntries();
  final _changed = <String>{};
  final _durability = Durability();
  late final _due = DueRows(conversations, _needsWork);
  late final files = StoredFiles(stagedFiles, media, conversations);

  /// The size of the evictable messages, and of the others that are only in memory.
  var totalBytes = 0, _uncommittedBytes = 0;
  final evictionPause = Cooldown();
  var isOnline = false;

  /// A random ID for this period of holding the lock. Commits store it, which reveals another client's writes.
  var _writerId = randomId();
  var _nextKey = conversationSpace + 1;
  var _isClosed = false, _isReleased = false;
  Meta meta;
  StoreLoss? loss;

  /// Profiles by user ID; null for a user without a profile. Each conversation is saved with the profiles that it
  /// displays.
  final profiles = <String, Json?>{};
  var haveProfilesChanged = true;
  var watchedUsers = <String>[];
  var _pruneProfilesAt = 0;

  /// The corruption that a read found. Nothing is written until [replaceCorrupt].
  RoostException? corruption;
  void Function()? onCorruption;

  /// Called after each transaction, with the IDs of the conversations that changed.
  void Function(Set<String>)? onChange;

  int get now => DateTime.now().millisecondsSinceEpoch + meta.clockOffset;

  bool get isDurable => isOpen && _durability.isDurable;
  bool get isOpen => _store == _disk;
  bool get isRetryDue => !isDurable && _durability.mayCommit;
  bool get isMemoryFull => _uncommittedBytes > _maxUncommittedBytes;

  /// The conversations that may need something from the sync loop.
  List<ConversationRecord> get due => _due.at(now);

  /// Whether skipped items may have changed a retention that is not known yet.
  bool get isSkipping => meta.hasSkipped || due.any((conv) => conv.hasGap);

  bool isCommitted(OutboxEntry entry) => entry.transaction <= _durability.committed;

  Future<void> open() async {
    if ((_owners[_disk] ??= this) != this) throw lockedError;
    try {
      await resume();
    } on RoostException catch (error) {
      if (error.code != 'storage') rethrow;
      log.add('the store cannot be opened');
      lockOf(_disk)?.release();
      _store = MemoryStore();
      _startEmpty();
      outbox.clear();
    }
    // An empty commit creates the store, or migrates an older format.
    if (meta.writerId == null) await write(() {});
  }

  /// Opens the store, also after [release], and applies its inbox. Returns whether memory has changed.
  Future<bool> resume({bool sweeps = true}) => onDisk(() async {
    _writerId = randomId();
    try {
      await _store.open();
      final isChanged = _load() | _applyInbox();
      _isReleased = false;
      if (isChanged && sweeps) await files.sweep(outbox.values);
      return isChanged;
    } on RoostException catch (error) {
      if (error.code != 'store_corrupt') rethrow;
      corruption = error;
      _isReleased = false;
      await replaceCorrupt(lost: 'unsent messages, ');
      return true;
    }
  });

  /// Tries again to open a store that could not be opened, and returns whether [adoptStore] may follow.
  Future<bool> probeStore() async {
    _durability.fail(0);
    try {
      await onDisk(_disk.open);
      if (_disk.previous(metaSpace, 1) case (_, final header)) Meta.checked(jsonDecode(header) as Json, user);
      return true;
    } on Exception catch (error) {
      if (error is RoostException && error.code == 'store_corrupt') return true;
      lockOf(_disk)?.release();
      return false;
    }
  }

  /// Replaces the store in memory with the application's, and carries the outbox and the drafts over.
  Future<void> adoptStore() async {
    final entries = outbox.values.toList();
    final drafts = {for (final conv in conversations.values) conv.id: ?conv.draft};
    _store = _disk;
    _startEmpty();
    _durability.succeed(0);
    try {
      await resume(sweeps: false);
    } on RoostException {
      _store = MemoryStore();
      _startEmpty();
      _durability.fail(0);
    }
    await write(() {
      for (final entry in entries) {
        outbox.remove(entry.clientId);
        save(entry..key = _nextKey++);
      }
      drafts.forEach((id, draft) => markDirty(id).draft = draft);
    });
  }

  Future<void> release() async {
    // If the commit fails, force a reload on resuming, which drops the uncommitted changes.
    if (!await succeeds(_store.commit())) meta.writerId = null;
    _durability.succeed(_durability.staged);
    _isReleased = true;
    lockOf(_store)?.release();
  }

  /// Moves a corrupt store aside, and starts an empty one with the same device and the in-memory outbox.
  Future<void> replaceCorrupt({String lost = ''}) async {
    final message = '$corruption; ${lost}unsent read positions and until_delivered messages may be lost';
    loss = StoreLoss(await onDisk(_store.setAside), message);
    corruption = null;
    log.add('the store was corrupt');
    _startEmpty();
    await succeeds(write(() => outbox.values.toList().forEach(save)));
    await media.sweep({});
  }

  /// Applies a change at once, and completes when its commit has succeeded or failed. After a failure it stays in memory,
  /// for a later commit: see [isDurable].
  Future<void> write(void Function() change) async {
    if (_isClosed) throw closedError;
    if (_isReleased) throw lockedError;
    if (corruption case final error?) throw error;
    final changed = _stage(change);
    try {
      if (!isOpen || !_durability.mayCommit) {
        _durability.putOff(_durability.staged);
      } else if (await _commit() case (:final isFirst) when (isFirst || isOnline) && !_isClosed && !_isReleased) {
        changed.addAll(_stage(makeRoom));
        await media.sweep({});
        if (!_isClosed && !_isReleased) await _commit();
      }
      await files.removeMedia();
    } finally {
      if (!_isClosed) onChange?.call(changed);
    }
  }

  void recordLogout() => markLoggedOut(_disk);

  Future<void> close({required bool erase}) => onDisk(() async {
    _isClosed = true;
    if (_owners[_disk] != this) return;
    if (!erase && isOpen && !isDurable && !_isReleased) await succeeds(_store.commit());
    try {
      for (final folder in [stagedFiles.folder, media.folder]) {
        if (erase || folder.isTemporary) await folder.erase();
      }
    } finally {
      await _disk.close(erase: erase).whenComplete(() => _owners[_disk] = null);
    }
  });

  /// Marks the conversations stale that were read after the position, when no node vouches for them.
  void doubtNewerRows() {
    for (final conv in conversations.values.where((conv) => conv.applied > meta.applied)) {
      markStale(conv.id);
    }
  }

  /// Updates the profiles of [users] from a response. The next commit saves them.
  void mergeProfiles(Iterable<String> users, Json found) {
    final changed = users
        .where((user) => !profiles.containsKey(user) || jsonEncode(profiles[user]) != jsonEncode(found[user]))
        .toSet();
    if (changed.isEmpty) return;
    if (profiles.length > _pruneProfilesAt) {
      final needed = {...users, ...watchedUsers, ...conversations.values.expand((conv) => conv.namedUsers)};
      profiles.removeWhere((user, _) => !needed.contains(user));
      _pruneProfilesAt = 2 * profiles.length + 1000;
    }
    profiles.addAll({for (final user in changed) user: found[user] as Json?});
    _changed.addAll(conversations.values.where((conv) => conv.namedUsers.any(changed.contains)).map((conv) => conv.id));
    haveProfilesChanged = true;
  }

  /// Returns a conversation's record, creating it if necessary, and marks it dirty so that the next commit saves it.
  ConversationRecord markDirty(String id) {
    _changed.add(id);
    final conv = conversations[id] ??= ConversationRecord(_nextKey++, {'id': id});
    _due.add(conv);
    return conv;
  }

  ConversationRecord markStale(String id) => markDirty(id)..isStale = true;

  /// Deletes a conversation's record and messages.
  void drop(String id) {
    final conv = conversations.remove(id);
    if (conv == null) return;
    _changed.add(id);
    delete(conv, 0, infinity);
    totalBytes -= conv.countedBytes;
    _store.delete(conversationSpace, conv.key, conv.key);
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
    if (seq <= conv.retainedUpTo && !isDurable) _uncommittedBytes += text.length;
    _store.put(conv.key, seq, text);
    conv.addSender(message.sender, seq);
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
    bool isDeleted(int seq) => first <= seq && seq <= last;
    conv.media.removeWhere((name, seqs) {
      if ((seqs..removeWhere(isDeleted)).isEmpty) files.releaseMedia(name);
      return seqs.isEmpty;
    });
    final lost = {...conv.senders.keys.where((user) => isDeleted(conv.senders[user]!))};
    lost.forEach(conv.senders.remove);
    for (final json in messages(conv, 0, first - 1).take(lost.isEmpty ? 0 : _senderSearch)) {
      if (lost.remove(json['sender'])) conv.addSender(json.string('sender'), json.integer('seq'));
      if (lost.isEmpty) break;
    }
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

  OutboxEntry newEntry(Json json) => OutboxEntry(_nextKey++, {...json, 'at_ms': now})..isReady = false;

  void save(OutboxEntry entry) {
    _store.put(outboxSpace, entry.key, jsonEncode(entry));
    if (outbox[entry.clientId] == entry) return outbox.update(entry);
    outbox.add(entry..transaction = _durability.staged);
  }

  /// Removes an entry. Its files move to the media cache if it was stored as the message [sent].
  OutboxEntry? dequeue(String clientId, [(ConversationRecord, Message)? sent]) {
    final entry = outbox.remove(clientId);
    if (entry == null) return null;
    _store.delete(outboxSpace, entry.key, entry.key);
    files.releaseCopies(entry, sent);
    return entry;
  }

  /// Runs a transaction in memory, and returns the IDs of the conversations that it changed.
  Set<String> _stage(void Function() change) => _guarded(() {
    _durability.staged++;
    change();
    for (final conv in _changed.map((id) => conversations[id]).nonNulls) {
      final savedProfiles = {for (final user in conv.namedUsers.where(profiles.containsKey)) user: profiles[user]};
      _store.put(conversationSpace, conv.key, jsonEncode(conv.toJson()..['profiles'] = savedProfiles));
      _count(conv);
    }
    _store.put(metaSpace, 0, jsonEncode(meta..writerId = _writerId));
    final changed = {..._changed};
    _changed.clear();
    return changed;
  });

  /// Commits all that is staged. Returns null on success, and otherwise whether the store worked until now.
  Future<({bool isFirst})?> _commit() async {
    final (transaction, unused) = (_durability.staged, [...files.unused]);
    files.unused.clear();
    try {
      await _store.commit();
    } on Exception catch (error) {
      files.unused.addAll(unused);
      final (isFirst, reported) = (isDurable, _recordError(error));
      _durability.fail(transaction);
      log.add('commit: ${reported.code}');
      return reported.code == 'store_corrupt' ? throw reported : (isFirst: isFirst);
    }
    _durability.succeed(transaction);
    _uncommittedBytes = 0;
    if (!_isClosed) await files.dispose(unused);
    return null;
  }

  /// Applies what notification handlers have stored, for the next commit. Returns whether there was anything.
  bool _applyInbox() {
    final pages = _decoding(() => _readAll(inboxSpace).reversed.map((record) => record.$2).toList());
    if (pages.isEmpty) return false;
    final turn = meta.writerId;
    _stage(() {
      _store.delete(inboxSpace, 0, infinity);
      for (final page in pages.where((page) => page['turn'] == turn)) {
        if (!page.flag('cache_valid')) doubtNewerRows();
        meta.replayAfter ??= meta.after;
        try {
          applyPush(page, (_) {});
        } on TypeError {
          // The position stays before a malformed item, and the node sends the rest again.
          return;
        }
      }
    });
    log.add('inbox: ${pages.length} pages');
    return true;
  }

  void _startEmpty() {
    conversations.clear();
    totalBytes = 0;
    meta = Meta({'user': user, 'device': meta.device, 'logout_key': meta.logoutKey});
  }

  void _count(ConversationRecord conv) {
    totalBytes += conv.bytes - conv.countedBytes;
    conv.countedBytes = conv.bytes;
  }

  bool _needsWork(ConversationRecord conv) =>
      _changed.contains(conv.id) ||
      conv.isStale ||
      conv.hasGap ||
      conv.pendingReadSeq > 0 ||
      conv.needsBackfill ||
      !conv.namedUsers.every(profiles.containsKey);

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
  bool _load() => _decoding(() {
    final stored = _readAll(metaSpace).firstOrNull?.$2;
    // A store that has become empty was erased by another client's logout.
    if (stored == null) return _isReleased ? throw closedError : true;
    final header = Meta.checked(stored, user);
    // `turn` is the stored name of `writerId`.
    if (meta.writerId != null && stored['turn'] == meta.writerId && corruption == null) return false;
    final (storedConversations, entries) = (_readAll(conversationSpace), _readAll(outboxSpace));
    corruption = null;
    conversations.clear();
    outbox.clear();
    files.unused.clear();
    _due.reset();
    totalBytes = 0;
    for (final (key, json) in entries.reversed) {
      outbox.add(OutboxEntry(key, json));
      _nextKey = max(_nextKey, key + 1);
    }
    for (final (key, json) in storedConversations) {
      final conv = conversations[json.string('id')] = ConversationRecord(key, json);
      if (stored['version'] == 1) markDirty(conv.id).bytes = _size(conv, 0, infinity);
      _count(conv);
      profiles.addAll((json['profiles'] as Json? ?? {}).cast());
      _nextKey = max(_nextKey, key + 1);
    }
    haveProfilesChanged = true;
    meta = header;
    return true;
  });

  T _decoding<T>(T Function() read) {
    try {
      return read();
    } catch (error) {
      if (error is! FormatException && error is! TypeError) rethrow;
      throw const RoostException('store_corrupt', 'the store has an unreadable record');
    }
  }
}
