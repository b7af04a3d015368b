import 'dart:math';

import 'cache.dart';
import 'exception.dart';
import 'json.dart';
import 'model.dart';
import 'records.dart';
import 'wire.dart';

/// A copy of a message with one reaction updated. If [mine] is null, that flag is unchanged.
Json withReaction(Json message, String text, int count, bool? mine) {
  final reactions = {for (final one in message.list<Json>('reactions')) one['text']: one};
  reactions[text] = {...?reactions[text], 'text': text, 'count': count, 'mine': ?mine};
  return {...message, 'reactions': reactions.values.where((one) => one['count'] != 0).toList()};
}

/// Applies items to the cache. An item is an entry in the user's delivery queue, such as a message, edit or membership
/// change. If its effect cannot be derived locally, the conversation's row is marked stale, to be fetched again.
///
/// Everything here runs inside a transaction. See "Applying items" in docs/clients.md.
extension Items on Cache {
  void applyPush(Json push, void Function(RoostEvent) onEvent) {
    for (final item in push.list<Json>('items')) {
      final seq = item.integer('seq');
      if (seq - 1 != meta.after) throw lost('the node skipped an item');
      final event = _eventOf(item);
      _apply(item, event);
      if (event != null) onEvent(event);
      meta.advance(seq, push);
    }
  }

  /// Turns previously skipped items into events. They update only the stored messages that the server may have deleted
  /// on delivery; other messages are fetched again instead.
  void replay(List<Json> items, void Function(RoostEvent) onEvent) {
    for (final item in items.takeWhile((item) => item.integer('seq') <= meta.after!)) {
      final event = _eventOf(item);
      final seq = switch (event) {
        MessageEdited() => event.message.seq,
        MessageRecalled() => event.seq,
        ReactionChanged() => event.reaction.seq,
        _ => null,
      };
      final row = rows[item['conversation']];
      if (row != null && seq != null && seq <= row.keptTo && message(row, seq) != null) _apply(item, event);
      if (event != null) onEvent(event);
      meta.replayAfter = item.integer('seq');
    }
    if (items.isEmpty || items.last.integer('seq') >= meta.after!) meta.replayAfter = null;
  }

  /// Jumps to the queue's tail instead of applying a long backlog, and marks all cached conversations as outdated.
  void skipAhead(Json connected) {
    final cursor = connected.integer('cursor');
    meta
      ..replayAfter ??= meta.after ?? (cursor > 0 ? cursor : null)
      ..advance(connected.integer('tail'), connected)
      ..hasSkipped = true
      ..isListStale = true;
    for (final id in rows.keys) {
      stale(id)
        ..hasGap = true
        ..outdate();
    }
  }

  RoostEvent? _eventOf(Json item) {
    late final id = item.string('conversation'), message = item.object('message');
    return switch (item['kind']) {
      'message' => MessageReceived(id, Message.fromJson(message)),
      'edit' => MessageEdited(id, Message.fromJson(message)),
      'recall' => MessageRecalled(id, message.integer('seq')),
      'reaction' => ReactionChanged(id, Reacted.fromJson(item.object('reaction'))),
      'read' => MessageRead(id, ReadMarker.fromJson(item.object('read'))),
      'member' => MemberChanged(id, item.string('user'), MemberChange.fromJson(item['change'])),
      'relation' => RelationChanged(Relation.fromJson(item.object('relation'))),
      _ => null,
    };
  }

  void _apply(Json item, RoostEvent? event) {
    late final id = item.string('conversation'), json = item.object('message');
    switch (event) {
      case MessageReceived():
        _received(change(id), json);
      case MessageEdited(message: Message(:final seq)):
        final row = stale(id);
        if (seq >= row.from || message(row, seq) != null) put(row, json);
      case MessageRecalled():
        _recalled(stale(id), json);
      case ReactionChanged():
        _reacted(change(id), event.reaction);
      case MessageRead(:final marker) when marker.user == user:
        stale(id);
      case MessageRead(:final marker) when rows.containsKey(id):
        change(id).raiseRead(marker.user, marker.seq);
      case MemberChanged(change: MemberChange.left || MemberChange.removed):
        event.user == user ? drop(id) : stale(id).reads.remove(event.user);
      case MemberChanged():
        stale(id).hasCurrentReads = false;
      case null when item['kind'] == 'conversation':
        stale(id).outdate();
      case null when item['kind'] == 'expired':
        meta
          ..isListStale = true
          ..listChanges += 1;
    }
  }

  void _received(Row row, Json json) {
    final received = put(row, json);
    final Message(:seq, :thread) = received;
    final isOwn = received.sender == user;
    row.from = min(row.from, seq);
    if (isOwn) row.peer = dequeue(received.clientId)?.to ?? row.peer;
    if (!isOwn && thread == null && !received.system) row.raiseRead(received.sender, seq);
    final root = thread == null ? null : message(row, thread);
    if (root != null && seq > root.integer('last_reply', 0)) {
      put(row, {...root, 'last_reply': seq}..increment('reply_count'));
    }

    _raiseRank(row, json);
    if (seq - 1 != row.tail || received.silent || received.system || (isOwn && thread != null)) {
      row.isStale = true;
    } else {
      final summary = row.edit()!..addAll({'tail': seq, 'last': json, 'hidden': false, 'active_at_ms': received.atMs});
      if (received.mentions.contains(user)) summary.increment('mentions');
      isOwn ? markRead(summary, seq) : summary.increment('unread');
      row.reviewAt = min(row.reviewAt, row.expiry(received));
    }
  }

  void _recalled(Row row, Json json) {
    final seq = json.integer('seq');
    if (message(row, seq)?.containsKey('thread') ?? true) row.outdate(seq);
    delete(row, seq, seq);
    if (row.summary?.last?.seq == seq) row.edit()?['last'] = messages(row, row.floor).firstOrNull;
    _raiseRank(row, json);
  }

  void _reacted(Row row, Reacted change) {
    if (message(row, change.seq) case final stored?) {
      put(row, withReaction(stored, change.text, change.count, change.user == user ? change.on : null));
    }
    if (row.summary?.last?.seq == change.seq) row.isStale = true;
  }

  void _raiseRank(Row row, Json message) {
    if (message.integer('seq') > (row.tail ?? 0)) row.rank = max(row.rank, message.integer('at_ms') * ranksPerMs);
  }
}
