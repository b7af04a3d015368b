import 'dart:math';

import 'cache.dart';
import 'conversation_list.dart';
import 'exception.dart';
import 'history.dart';
import 'items.dart';
import 'json.dart';
import 'model.dart';
import 'records.dart';
import 'value_stream.dart';
import 'wire.dart';

/// Derives the application's observable state (conversation list, outbox, profiles, timelines) from the cache, with
/// pending changes applied.
final class Views {
  Views(this._cache);

  final Cache _cache;
  late final list = ListOrder(_shown, _row);
  final outbox = MutableValueStream<List<Outgoing>>(const []);
  final pendingChanges = MutableValueStream<List<Outgoing>>(const []);
  final profiles = MutableValueStream<Map<String, Profile>>(const {});
  final histories = <OpenHistory>{};
  var _lastExpiry = 0, _nextExpiry = infinity;

  /// The pending edits, recalls, reactions and leaves, by conversation.
  var _changes = <String, List<OutboxEntry>>{};

  /// The unsent messages, by their `to` and `conversation`.
  var _pending = <(String?, String?), List<Outgoing>>{};

  /// Updates the views of the conversations with the [changed] IDs, or of all if that is null.
  void publish(Set<String>? changed) {
    final before = _changes.keys;
    _changes = {};
    for (final entry in _cache.outbox.values.where((entry) => !entry.isSend && entry.error == null)) {
      (_changes[entry.conversation!] ??= []).add(entry);
    }
    if (changed != null) changed = {...changed, ...before, ..._changes.keys};
    if (_cache.haveProfilesChanged) {
      _cache.haveProfilesChanged = false;
      profiles.value = {
        for (final MapEntry(:key, :value) in _cache.profiles.entries)
          if (value != null) key: Profile.fromJson(value),
      };
    }
    final hadPending = outbox.value.isNotEmpty;
    for (final view in [outbox, pendingChanges]) {
      final entries = _cache.outbox.values.where((entry) => entry.isSend == (view == outbox));
      if (view.value.isNotEmpty || entries.isNotEmpty) view.value = List.unmodifiable(entries.map(_outgoing));
    }
    _pending = {};
    for (final entry in outbox.value) {
      (_pending[(entry.to, entry.conversation)] ??= []).add(entry);
    }
    list.update(_cache.conversations, changed);
    if (hadPending || _pending.isNotEmpty) list.updatePending((conv) => _pendingIn(conv).isNotEmpty);
    for (final history in histories) {
      history.update(changed);
    }
  }

  /// Hides newly expired messages. If the clock was corrected backwards, restores those that were hidden too early.
  void expire() {
    if (_lastExpiry <= _cache.now && _cache.now < _nextExpiry) return;
    for (final history in histories) {
      if (_cache.now < _lastExpiry) history.window.clear();
    }
    if (_cache.now < _lastExpiry) _lastExpiry = 0;
    _nextExpiry = infinity;
    publish(null);
  }

  /// Whether a message has not expired. Also records its expiry time for [expire].
  bool isVisible(ConversationRecord conv, Message message) {
    final expiry = conv.expiry(message);
    final isVisible = expiry > _cache.now;
    isVisible ? _nextExpiry = min(_nextExpiry, expiry) : _lastExpiry = max(_lastExpiry, expiry);
    return isVisible;
  }

  Iterable<int> changedIn(ConversationRecord conv) =>
      (_changes[conv.id] ?? []).map((entry) => entry.fields['seq']).whereType();

  /// Applies the pending edits and reactions to a message. Returns null if a recall is pending.
  Json? withChanges(ConversationRecord conv, Json message) {
    for (final OutboxEntry(:operation, :fields, :atMs) in _changes[conv.id] ?? const <OutboxEntry>[]) {
      if (fields['seq'] != message['seq']) continue;
      if (operation == 'recall') return null;
      if (operation == 'react') {
        final (text, isOn) = (fields.string('reaction'), fields['on'] != false);
        final old = message.list<Json>('reactions').where((reaction) => reaction['text'] == text).firstOrNull ?? {};
        if (old.flag('mine') != isOn) {
          message = withReaction(message, text, old.integer('count', 0) + (isOn ? 1 : -1), isOn);
        }
      } else {
        message = {
          ...message,
          'data': ?fields['data'],
          if ((fields['body'] ?? fields['body_base64']) != null) ...{
            'body': fields['body'],
            'body_base64': fields['body_base64'],
            'edited_at_ms': atMs,
          },
        };
      }
    }
    return message;
  }

  void close() {
    list.close();
    outbox.close();
    pendingChanges.close();
    profiles
      ..value = const {}
      ..close();
    while (histories.isNotEmpty) {
      histories.first.close();
    }
  }

  Conversation? _shown(ConversationRecord conv) => _isListed(conv) ? conv.shown(_last(conv)) : null;

  ListRow _row(ConversationRecord conv, Conversation shown) => ListRow(
    shown,
    conv.draft,
    List.unmodifiable(_pendingIn(conv)),
    Map.unmodifiable({for (final user in conv.senders.keys) user: ?profiles.value[user]}),
  );

  Iterable<Outgoing> _pendingIn(ConversationRecord conv) {
    final entries = {...?_pending[(conv.peer, null)], ...?_pending[(null, conv.id)]};
    return entries.length < 2 ? entries : outbox.value.where(entries.contains);
  }

  bool _isListed(ConversationRecord conv) =>
      conv.summary?.hidden == false && !(_changes[conv.id]?.any((entry) => entry.operation == 'leave') ?? false);

  Json? _last(ConversationRecord conv) {
    final last = conv.summary?.last;
    if (last == null || !isVisible(conv, last)) return null;
    if (withChanges(conv, conv.last!) case final updated?) return updated;
    try {
      final visible = _cache.messages(conv, conv.floor).where((json) => isVisible(conv, Message.fromJson(json)));
      return visible.map((json) => withChanges(conv, json)).nonNulls.firstOrNull;
    } on RoostException {
      // The cache has already recorded any corruption, and handles it.
      return null;
    }
  }

  Outgoing _outgoing(OutboxEntry entry) => Outgoing(
    entry.isSend ? entry.fields : {...entry.fields, 'client_id': entry.clientId},
    entry.atMs,
    entry.error,
    operation: entry.operation,
    limited: entry.error == null ? entry.limited : null,
    isDurable: _cache.isCommitted(entry),
    localFiles: entry.localFiles.map(_cache.stagedFiles.describe).toList(),
  );
}
