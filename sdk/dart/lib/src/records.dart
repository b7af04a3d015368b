// The store's records; docs/clients.md explains their fields.

import 'dart:math';

import 'exception.dart';
import 'json.dart';
import 'model.dart';
import 'timing.dart';
import 'wire.dart';

const infinity = (1 << 53) - 1;
const ranksPerMs = 1024;
const _undeliveredMs = 30 * Duration.millisecondsPerDay;

void markRead(Json summary, int seq) {
  summary.addAll({'read': max(seq, summary.integer('read')), 'marked_unread': false});
  if (seq >= summary.integer('tail')) summary.addAll({'unread': 0, 'mentions': 0});
}

final class Row {
  Row(this.key, Json json)
    : id = json.string('id'),
      _source = json['summary'] as Json?,
      peer = json['peer'] as String?,
      isStale = json['stale'] != false,
      applied = json.integer('applied', 0),
      from = json.integer('from', infinity),
      keptTo = json.integer('kept_to', 0),
      rank = json.integer('rank', 0),
      unsentRead = json.integer('unsent_read', 0),
      reviewAt = json.integer('review_at', infinity),
      purgeAt = json.integer('purge_at', infinity);

  final int key;
  final String id;
  final reads = Throttle();
  Json? _source;
  Conversation? _parsed;
  String? peer;
  bool isStale;
  int applied, from, keptTo, rank, unsentRead, reviewAt, purgeAt;

  /// Parsed on demand. The getters below it are for code that runs for each item.
  Conversation? get summary => _source == null ? null : _parsed ??= Conversation.fromJson(_source!);
  int? get tail => _source?.integer('tail');
  int get clearedTo => _source?['cleared_to'] as int? ?? 0;
  int? get ttlMs => switch (_source?['retention']) {
    {'ttl_ms': final int ms} => ms,
    _ => null,
  };

  bool get lacksUnread => (summary?.unread ?? 0) > 0 && from > summary!.read + 1;

  void replace(Json summary) {
    _source = summary;
    _parsed = null;
  }

  /// The summary's JSON, for changing it.
  Json? edit() {
    _parsed = null;
    return _source;
  }

  /// The summary with the read position that waits.
  Conversation? shown({required bool hideLast}) {
    if (!hideLast && unsentRead == 0) return summary;
    final json = {...?_source, if (hideLast) 'last': null};
    if (unsentRead > 0) markRead(json, unsentRead);
    return Conversation.fromJson(json);
  }

  int expiry(Message message) {
    final isKept = message.seq <= keptTo && message.expiresAtMs == message.atMs + _undeliveredMs;
    return min(isKept ? infinity : message.expiresAtMs ?? infinity, message.atMs + (ttlMs ?? infinity));
  }

  Json toJson() => {
    'id': id,
    'summary': ?_source,
    'peer': ?peer,
    'stale': isStale,
    'applied': applied,
    'from': from,
    'kept_to': keptTo,
    'rank': rank,
    'unsent_read': unsentRead,
    'review_at': reviewAt,
    'purge_at': purgeAt,
  };
}

final class Entry {
  Entry(this.key, Json json)
    : fields = json.object('fields'),
      _atMs = json.integer('at_ms'),
      triedMs = json['tried_ms'] as int?,
      error = json['error'] == null ? null : RoostException.fromJson(json.object('error'));

  final int key;
  final Json fields;
  final int _atMs;
  int? triedMs;
  RoostException? error;

  /// False until its first commit has succeeded.
  var isAccepted = true;

  /// The response on this connection. It is not stored.
  Sent? sent;

  Outgoing get message => Outgoing(fields, _atMs, error);
  String get clientId => fields.string('client_id');

  Json toJson() => {
    'fields': fields,
    'at_ms': _atMs,
    'tried_ms': ?triedMs,
    if (error case final error?) 'error': {'code': error.code, 'message': error.message},
  };
}

final class Meta {
  Meta(Json json)
    : user = json.string('user'),
      device = json.string('device'),
      limits = json['limits'] as Json? ?? {},
      clockOffset = json.integer('clock_offset', 0),
      isListStale = json.flag('list_stale'),
      after = json['after'] as int?,
      mark = json['mark'] as String?,
      applied = json.integer('applied', 0);

  static const version = 1;

  final String user, device;
  Json limits;
  int clockOffset, applied;
  bool isListStale;
  int? after;
  String? mark;

  /// Sets the position, with the push or response that it comes from.
  void advance(int seq, Json source) {
    after = seq;
    mark = source['mark'] as String?;
    applied = source.integer('applied');
  }

  Json toJson() => {
    'version': version,
    'user': user,
    'device': device,
    'limits': limits,
    'clock_offset': clockOffset,
    'list_stale': isListStale,
    'after': ?after,
    'mark': ?mark,
    'applied': applied,
  };
}
