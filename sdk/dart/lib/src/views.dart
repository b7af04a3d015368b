import 'dart:math';

import 'cache.dart';
import 'conversation_list.dart';
import 'exception.dart';
import 'history.dart';
import 'items.dart';
import 'json.dart';
import 'model.dart';
import 'outbox_views.dart';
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
  late final outgoing = OutboxViews(_cache);
  var _lastExpiry = 0, _nextExpiry = infinity;

  /// Updates the views of the conversations with the [changed] IDs, or of all if that is null.
  void publish(Set<String>? changed) {
    final amended = outgoing.update();
    changed = changed?.union(amended);
    if (_cache.haveProfilesChanged) {
      _cache.haveProfilesChanged = false;
      profiles.value = {
        for (final MapEntry(:key, :value) in _cache.profiles.entries)
          if (value != null) key: Profile.fromJson(value),
      };
    }
    final hadPending = outbox.value.isNotEmpty;
    for (final (view, entries) in [(outbox, outgoing.sends), (pendingChanges, outgoing.changes)]) {
      if (view.value.isNotEmpty || entries.isNotEmpty) view.value = entries;
    }
    list.update(_cache.conversations, changed);
    if (hadPending || outbox.value.isNotEmpty) list.updatePending((conv) => _pendingIn(conv).isNotEmpty);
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

  /// Applies the pending edits and reactions to a message. Returns null if a recall is pending.
  Json? withChanges(ConversationRecord conv, Json message) {
    for (final OutboxEntry(:operation, :fields, :atMs) in _cache.outbox.changesOf(conv.id, message['seq'])) {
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
    _pendingIn(conv),
    Map.unmodifiable({for (final user in conv.senders.keys) user: ?profiles.value[user]}),
  );

  List<Outgoing> _pendingIn(ConversationRecord conv) => outgoing.unsent(conv.id, conv.peer);

  bool _isListed(ConversationRecord conv) =>
      conv.summary?.hidden == false &&
      !_cache.outbox.changesOf(conv.id, null).any((entry) => entry.operation == 'leave');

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
}
