import 'dart:math';

import 'cache.dart';
import 'exception.dart';
import 'json.dart';
import 'model.dart';
import 'records.dart';
import 'wire.dart';

/// A copy of a message with one reaction updated. If [mine] is null, that flag is unchanged.
Json withReaction(Json message, String text, int count, bool? mine) {
  final reactions = {for (final reaction in message.list<Json>('reactions')) reaction['text']: reaction};
  reactions[text] = {...?reactions[text], 'text': text, 'count': count, 'mine': ?mine};
  return {...message, 'reactions': reactions.values.where((reaction) => reaction['count'] != 0).toList()};
}

/// Applies items to the cache. An item is an entry in the user's delivery queue, such as a message, edit or membership
/// change. If its effect cannot be derived locally, the conversation's record is marked stale, to be fetched again.
///
/// Everything here runs inside a transaction. See "Applying items" in docs/clients.md.
extension Items on Cache {
  void applyPush(Json push, void Function(RoostEvent) onEvent) {
    for (final item in push.list<Json>('items')) {
      final seq = item.integer('seq');
      if (seq - 1 != meta.after) throw connectionLost('the node skipped an item');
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
      final conv = conversations[item['conversation']];
      if (conv != null && seq != null && seq <= conv.retainedUpTo && message(conv, seq) != null) _apply(item, event);
      if (event != null) onEvent(event);
      meta.replayAfter = item.integer('seq');
    }
    if (items.isEmpty || items.last.integer('seq') >= meta.after!) meta.replayAfter = null;
  }

  /// Jumps to the queue's tail instead of applying a long backlog, and marks the conversations as outdated that
  /// it changed, or all if the node does not name them.
  void skipAhead(Json connected) {
    final cursor = connected.integer('cursor');
    meta
      ..replayAfter ??= meta.after ?? (cursor > 0 ? cursor : null)
      ..advance(connected.integer('tail'), connected);
    final changes = connected['changes'] as Json?;
    this.log.add('skipping ahead, ${changes == null ? 'without' : 'with'} changes');
    if (changes == null) meta.hasSkipped = meta.isListStale = true;
    for (final id in changes?.list<String>('messages') ?? conversations.keys) {
      markStale(id)
        ..hasGap = true
        ..invalidate();
    }
    for (final id in changes?.list<String>('details') ?? <String>[]) {
      markStale(id).invalidate();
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
        _applyMessage(markDirty(id), json);
      case MessageEdited(message: Message(:final seq)):
        final conv = markStale(id);
        if (seq >= conv.validFrom || message(conv, seq) != null) put(conv, json);
      case MessageRecalled():
        _applyRecall(markStale(id), json);
      case ReactionChanged():
        _applyReaction(markDirty(id), event.reaction);
      case MessageRead(:final marker) when marker.user == user:
        markStale(id);
      case MessageRead(:final marker) when conversations.containsKey(id):
        markDirty(id).advanceReadPosition(marker.user, marker.seq);
      case MemberChanged(change: MemberChange.left || MemberChange.removed):
        event.user == user ? drop(id) : markStale(id).reads.remove(event.user);
      case MemberChanged():
        markStale(id).hasFreshReceipts = false;
      case null when item['kind'] == 'conversation':
        markStale(id).invalidate();
      case null when item['kind'] == 'expired':
        meta
          ..isListStale = true
          ..listChanges += 1;
    }
  }

  void _applyMessage(ConversationRecord conv, Json json) {
    final received = put(conv, json);
    final Message(:seq, :thread) = received;
    final isOwn = received.sender == user;
    conv.validFrom = min(conv.validFrom, seq);
    if (isOwn) conv.peer = dequeue(received.clientId, seq > conv.clearedTo ? (conv, received) : null)?.to ?? conv.peer;
    if (!isOwn && !received.system && (conv.reads[received.sender] ?? 0) == seq - 1) {
      conv.advanceReadPosition(received.sender, seq);
    }
    final root = thread == null ? null : message(conv, thread);
    if (root != null && seq > root.integer('last_reply', 0)) {
      put(conv, {...root, 'last_reply': seq}..increment('reply_count'));
    }

    _advanceSortKey(conv, json);
    if (seq - 1 != conv.tail || received.silent || received.system) {
      conv.isStale = true;
    } else {
      final summary = conv.edit()!..addAll({'tail': seq, 'last': json, 'hidden': false, 'active_at_ms': received.atMs});
      if (!isOwn) {
        summary.increment('unread');
        if (received.mentionAll || received.mentions.contains(user)) summary.increment('mentions');
      } else if (summary['read'] == seq - 1 && !summary.flag('marked_unread')) {
        markRead(summary, seq);
      } else {
        conv.isStale = true;
      }
      conv.refreshAt = min(conv.refreshAt, conv.expiry(received));
    }
  }

  void _applyRecall(ConversationRecord conv, Json json) {
    final seq = json.integer('seq');
    if (message(conv, seq)?.containsKey('thread') ?? true) conv.invalidate(seq);
    delete(conv, seq, seq);
    if (conv.summary?.last?.seq == seq) conv.edit()?['last'] = messages(conv, conv.floor).firstOrNull;
    _advanceSortKey(conv, json);
  }

  void _applyReaction(ConversationRecord conv, Reacted change) {
    if (message(conv, change.seq) case final stored?) {
      put(conv, withReaction(stored, change.text, change.count, change.user == user ? change.on : null));
    }
    if (conv.summary?.last?.seq == change.seq) conv.isStale = true;
  }

  void _advanceSortKey(ConversationRecord conv, Json message) {
    if (message.integer('seq') > (conv.tail ?? 0)) {
      conv.sortKey = max(conv.sortKey, message.integer('at_ms') * sortKeysPerMs);
    }
  }
}
