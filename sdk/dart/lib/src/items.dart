import 'dart:math';

import 'cache.dart';
import 'exception.dart';
import 'json.dart';
import 'model.dart';
import 'records.dart';
import 'wire.dart';

/// "Applying items" in docs/clients.md. Everything here runs inside a transaction.
extension Items on Cache {
  void applyPush(Json push, List<RoostEvent> events) {
    for (final item in push.list<Json>('items')) {
      final seq = item.integer('seq');
      if (seq - 1 != meta.after) throw lost('the node skipped an item');
      if (_apply(item) case final event?) events.add(event);
      meta.advance(seq, push);
    }
  }

  RoostEvent? _apply(Json item) {
    late final id = item.string('conversation');
    switch (item['kind']) {
      case 'message':
        return _received(change(id), item.object('message'));
      case 'edit':
        final (row, edited) = (stale(id), Message.fromJson(item.object('message')));
        if (edited.seq >= row.from || message(row, edited.seq) != null) put(row, item.object('message'));
        return MessageEdited(id, edited);
      case 'recall':
        return _recalled(stale(id), item.object('message'));
      case 'reaction':
        return _reacted(change(id), Reacted.fromJson(item.object('reaction')));
      case 'read':
        final marker = ReadMarker.fromJson(item.object('read'));
        if (marker.user == user) stale(id);
        return MessageRead(id, marker);
      case 'member':
        final event = MemberChanged(stale(id).id, item.string('user'), MemberChange.fromJson(item['change']));
        final isOut = event.change == MemberChange.left || event.change == MemberChange.removed;
        if (event.user == user) isOut ? drop(id) : meta.isListStale = true;
        return event;
      case 'relation':
        return RelationChanged(Relation.fromJson(item.object('relation')));
      case 'conversation':
        stale(id).from = infinity;
      case 'expired':
        meta.isListStale = true;
    }
    return null;
  }

  RoostEvent _received(Row row, Json json) {
    final received = put(row, json);
    final Message(:seq, :atMs, :thread) = received;
    final isOwn = received.sender == user;
    row.from = min(row.from, seq);
    if (isOwn) row.peer = dequeue(received.clientId)?.message.to ?? row.peer;
    final root = thread == null ? null : message(row, thread);
    if (root != null && seq > root.integer('last_reply', 0)) {
      put(row, {...root, 'last_reply': seq}..increment('reply_count'));
    }

    _raiseRank(row, json);
    if (seq == row.tail && rows.values.any((other) => other != row && other.rank ~/ ranksPerMs == atMs)) {
      meta.isListStale = true;
    }
    if (seq - 1 != row.tail || received.silent || received.system || (isOwn && thread != null)) {
      row.isStale = true;
    } else {
      final summary = row.edit()!..addAll({'tail': seq, 'last': json, 'hidden': false});
      if (received.mentions.contains(user)) summary.increment('mentions');
      isOwn ? markRead(summary, seq) : summary.increment('unread');
      row.reviewAt = min(row.reviewAt, row.expiry(received));
    }
    return MessageReceived(row.id, received);
  }

  RoostEvent _recalled(Row row, Json json) {
    final seq = json.integer('seq');
    if (message(row, seq)?.containsKey('thread') ?? true) row.from = max(row.from, seq);
    delete(row, seq, seq);
    if (row.summary?.last?.seq == seq) row.edit()?['last'] = messages(row).firstOrNull;
    _raiseRank(row, json);
    return MessageRecalled(row.id, seq);
  }

  RoostEvent _reacted(Row row, Reacted change) {
    if (message(row, change.seq) case final stored?) {
      final reactions = {for (final one in stored.list<Json>('reactions')) one['text']: one};
      (reactions[change.text] ??= {
        'text': change.text,
      }).addAll({'count': change.count, if (change.user == user) 'mine': change.on});
      put(row, stored..['reactions'] = reactions.values.where((one) => one['count'] != 0).toList());
    }
    if (row.summary?.last?.seq == change.seq) row.isStale = true;
    return ReactionChanged(row.id, change);
  }

  void _raiseRank(Row row, Json message) {
    if (message.integer('seq') > (row.tail ?? 0)) row.rank = max(row.rank, message.integer('at_ms') * ranksPerMs);
  }
}
