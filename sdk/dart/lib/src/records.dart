// The records of the local store. "The store" in docs/clients.md explains every field.

import 'dart:math';

import 'exception.dart';
import 'json.dart';
import 'model.dart';
import 'timing.dart';
import 'window.dart';
import 'wire.dart';

const infinity = (1 << 53) - 1;
const metaSpace = 0, outboxSpace = 1, conversationSpace = 2, inboxSpace = infinity;
const pageSize = 50;
const maxReceiptMembers = 20;
const sortKeysPerMs = 1024;
const _maxSenders = 64;
const _undeliveredMs = 30 * Duration.millisecondsPerDay;

bool isManaged(Object? summary) => switch (summary) {
  {'terms': {'managed': true}} => true,
  _ => false,
};

void markRead(Json summary, int seq) {
  summary.addAll({'read': max(seq, summary.integer('read')), 'marked_unread': false});
  if (seq >= summary.integer('tail')) summary.addAll({'unread': 0, 'mentions': 0});
}

/// A cached conversation (a "row" in docs/clients.md): the server's summary, and the state of its cached messages.
///
/// Messages from [validFrom] up are complete and current. Those below [floor] may be separated from newer ones by a
/// gap. Those up to [retainedUpTo] may exist only on this device, since `until_delivered` retention deletes the
/// server's copy. [sortKey] orders the list. [refreshAt] and [purgeAt] are when expiry next changes the summary and the
/// stored messages.
/// `validFrom`, `retainedUpTo`, `sortKey` and `refreshAt` are stored as `from`, `kept_to`, `rank` and `review_at`.
final class ConversationRecord {
  ConversationRecord(this.key, Json json)
    : id = json.string('id'),
      _source = json['summary'] as Json?,
      peer = isManaged(json['summary']) ? null : json['peer'] as String?,
      isStale = json['stale'] != false,
      hasGap = json.flag('gap'),
      reads = Map.from(json['reads'] as Json? ?? {}),
      senders = Map.from(json['senders'] as Json? ?? {}),
      draft = json['draft'] == null ? null : Draft.fromJson(json.object('draft')),
      media = {
        for (final MapEntry(:key, :value) in (json['media'] as Json? ?? {}).entries)
          key: Set.from(value as List<Object?>),
      },
      bytes = json.integer('bytes', 0),
      openedAt = json.integer('opened_at', 0),
      floor = json.integer('floor', 0),
      applied = json.integer('applied', 0),
      validFrom = json.integer('from', infinity),
      retainedUpTo = json.integer('kept_to', 0),
      sortKey = json.integer('rank', 0),
      pendingReadSeq = json.integer('unsent_read', 0),
      refreshAt = json.integer('review_at', infinity),
      purgeAt = json.integer('purge_at', infinity);

  final int key;
  final String id;
  final refresh = Cooldown();
  final windows = <Window>[];
  Map<String, int> reads;
  Draft? draft;

  /// The most recent senders of the stored messages, each with its newest `seq`.
  final Map<String, int> senders;

  /// The names in the media cache, each with the messages that it was cached for.
  final Map<String, Set<int>> media;
  Json? _source;
  Conversation? _parsed;

  /// The user whose own direct conversation this is, where a send to that user goes. A pair's keyed conversations have
  /// none.
  String? peer;
  bool isStale, hasGap;
  int applied, validFrom, retainedUpTo, sortKey, pendingReadSeq, refreshAt, purgeAt, bytes, openedAt, floor;

  /// The size of the messages that the last eviction could not delete.
  var unevictableBytes = 0;

  /// How much of [bytes] the cache's total includes.
  var countedBytes = 0;

  /// Whether the members' read positions in [reads] were fetched on this connection.
  var hasFreshReceipts = false;

  /// The server's summary, parsed lazily. The getters below read the JSON directly, to avoid parsing for every queue
  /// item.
  Conversation? get summary => _source == null ? null : _parsed ??= Conversation.fromJson(_source!);
  int? get tail => _source?.integer('tail');
  int get clearedTo => _source?['cleared_to'] as int? ?? 0;
  int? get ttlMs => switch (_source?['retention']) {
    {'ttl_ms': final int ms} => ms,
    _ => null,
  };

  Json? get last => _source?['last'] as Json?;
  bool get hasReceipts => (_source?.integer('member_count') ?? 0) <= maxReceiptMembers;

  /// The users whose names the list shows.
  List<String> get displayedUsers => [?peer ?? _source?['with'] as String?, ?last?.string('sender')];

  /// The users whose profiles are stored with this record.
  Iterable<String> get namedUsers => displayedUsers.followedBy(senders.keys);

  /// Whether an acknowledgement would let the server delete `until_delivered` messages that this device has not
  /// fetched.
  bool get needsBackfill => retainedUpTo == infinity && validFrom > 1;

  void retainAll() {
    retainedUpTo = infinity;
    bytes = 0;
  }

  /// Marks the messages below [seq] as outdated, so that they are fetched again.
  void invalidate([int seq = infinity]) {
    validFrom = max(validFrom, seq);
    for (final window in windows) {
      window.invalidate(seq);
    }
  }

  void keepMedia(String name, int seq) => (media[name] ??= {}).add(seq);

  void addSender(String user, int seq) {
    senders[user] = max(seq, senders[user] ?? 0);
    if (senders.length > _maxSenders) senders.remove(senders.entries.reduce((a, b) => a.value < b.value ? a : b).key);
  }

  void advanceReadPosition(String user, int seq) {
    if (hasReceipts) reads[user] = max(seq, reads[user] ?? 0);
  }

  void replace(Json summary) {
    _source = summary;
    _parsed = null;
  }

  /// Returns the summary's mutable JSON, and invalidates the parsed copy.
  Json? edit() {
    _parsed = null;
    return _source;
  }

  /// The summary for display, with [shownLast] as its last message and the pending read position applied.
  Conversation? shown(Json? shownLast) {
    if (shownLast == last && pendingReadSeq == 0) return summary;
    final json = {...?_source, 'last': shownLast};
    if (pendingReadSeq > 0) markRead(json, pendingReadSeq);
    return Conversation.fromJson(json);
  }

  int expiry(Message message) {
    final isRetained = message.seq <= retainedUpTo && message.expiresAtMs == message.atMs + _undeliveredMs;
    return min(isRetained ? infinity : message.expiresAtMs ?? infinity, message.atMs + (ttlMs ?? infinity));
  }

  Json toJson() => {
    'id': id,
    'summary': ?_source,
    'peer': ?peer,
    'stale': isStale,
    'gap': hasGap,
    'reads': reads,
    if (senders.isNotEmpty) 'senders': senders,
    'draft': ?draft?.toJson(),
    if (media.isNotEmpty) 'media': media.map((name, seqs) => MapEntry(name, seqs.toList())),
    'bytes': bytes,
    'opened_at': openedAt,
    'floor': floor,
    'applied': applied,
    'from': validFrom,
    'kept_to': retainedUpTo,
    'rank': sortKey,
    'unsent_read': pendingReadSeq,
    'review_at': refreshAt,
    'purge_at': purgeAt,
  };
}

/// A pending write in the outbox.
final class OutboxEntry {
  OutboxEntry(this.key, Json json)
    : fields = json.object('fields'),
      operation = json['operation'] as String? ?? 'send',
      clientId = json['id'] as String? ?? json.object('fields').string('client_id'),
      localFiles = json.list('local_files'),
      uploaded = json.list('uploaded'),
      atMs = json.integer('at_ms'),
      firstAttemptMs = json['tried_ms'] as int?,
      error = json['error'] == null ? null : RoostException.fromJson(json.object('error'));

  int key;
  final Json fields;
  final String operation, clientId;
  final List<Json> localFiles;
  final int atMs;

  /// The IDs of [localFiles] at the server.
  List<String> uploaded;
  int? firstAttemptMs;
  RoostException? error;

  /// Whether it may be transmitted: false until its first commit has succeeded or failed.
  var isReady = true;

  /// The number of the transaction that first saved it; 0 if it was loaded from the store.
  var transaction = 0;

  /// The response to this send on the current connection. It is not persisted.
  Sent? sent;

  /// The limit that refused the last attempt. It is not persisted.
  LimitWait? limited;

  /// Ending this cancels the entry's uploads.
  CancelScope? transfer;

  /// The uploads that are running, or whose result no connection has taken yet.
  Future<List<String>>? upload;

  /// The earlier calls in the same conversation, which must finish first.
  Future<void>? earlier;

  bool get isSend => operation == 'send';
  bool get withdraws => operation == 'recall' || operation == 'leave';
  bool get needsUpload => uploaded.length < localFiles.length;
  String? get to => fields['to'] as String?;
  String? get conversation => fields['conversation'] as String?;
  Json get request => {
    ...fields,
    if (uploaded.isNotEmpty) 'files': [...fields.list<Object>('files'), ...uploaded],
  };

  Json toJson() => {
    if (!isSend) ...{'operation': operation, 'id': clientId},
    if (localFiles.isNotEmpty) ...{'local_files': localFiles, 'uploaded': uploaded},
    'fields': fields,
    'at_ms': atMs,
    'tried_ms': ?firstAttemptMs,
    if (error case final error?)
      'error': {
        'code': error.code,
        'message': error.message,
        if (error.reason != null) 'reason': error.reason,
        if (error.values.isNotEmpty) 'values': error.values,
      },
  };
}

/// The device's identity and sync state. [after] is the last applied item of the user's delivery queue.
final class Meta {
  Meta(Json json)
    : user = json.string('user'),
      device = json.string('device'),
      limits = json['limits'] as Json? ?? {},
      clockOffset = json.integer('clock_offset', 0),
      isListStale = json.flag('list_stale'),
      hasSkipped = json.flag('skipped'),
      replayAfter = json['replay_after'] as int?,
      logoutKey = json['logout_key'] as String?,
      ownerSince = json['owner_since'] as int?,
      writerId = json['turn'] as String?,
      after = json['after'] as int?,
      mark = json['mark'] as String?,
      cacheMark = json['cache_mark'] as String?,
      cacheApplied = json.integer('cache_applied', 0),
      applied = json.integer('applied', 0);

  /// Reads a store's header, and refuses a newer store or another user's.
  factory Meta.checked(Json json, String user) {
    final stored = json.integer('version');
    if (stored > version) {
      throw RoostException('store_too_new', 'the store has version $stored, and this SDK reads $version');
    }
    if (json['user'] != user) {
      throw RoostException('store_wrong_user', 'the store belongs to ${json['user']}, not $user');
    }
    return Meta(json);
  }

  static const version = 2;

  final String user, device;
  Json limits;
  int clockOffset, applied, cacheApplied;
  bool isListStale, hasSkipped;
  int? after, replayAfter, ownerSince;
  String? mark, cacheMark, logoutKey, writerId;

  /// Counts invalidations of the conversation list, to detect one that happens while the list is being fetched.
  var listChanges = 0;

  /// Sets the queue position to [seq], with the resume fields of the push or response [source].
  void advance(int seq, Json source) {
    after = seq;
    mark = source['mark'] as String?;
    applied = source.integer('applied');
    // A node omits the logout key while it cannot issue one.
    if (source['logout_key'] == null) return;
    ownerSince = max(ownerSince ?? 0, source.integer('previous_owner_deleted_at_ms', 0));
  }

  /// Takes the mark of a [response] whose rows or messages enter the cache, so that a restore that loses them is noticed.
  void cover(Json response) {
    final (mark, applied) = (response['mark'] as String?, response.integer('applied', 0));
    if (mark != null && applied < cacheApplied) return;
    cacheMark = mark;
    cacheApplied = mark == null ? 0 : applied;
  }

  /// The fields of `connect` that identify the device and what it has.
  Json connectFields(String token) => {
    'token': token,
    'device': {'id': device, 'kind': 'app'},
    'after': ?after,
    'mark': ?mark,
    'cache_mark': ?cacheMark,
    'applied': applied,
  };

  Json toJson() => {
    'version': version,
    'user': user,
    'device': device,
    'limits': limits,
    'clock_offset': clockOffset,
    'list_stale': isListStale,
    'skipped': hasSkipped,
    'replay_after': ?replayAfter,
    'logout_key': ?logoutKey,
    'owner_since': ?ownerSince,
    'turn': ?writerId,
    'after': ?after,
    'mark': ?mark,
    if (cacheMark != null) ...{'cache_mark': cacheMark, 'cache_applied': cacheApplied},
    'applied': applied,
  };
}
