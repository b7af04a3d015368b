import 'engine.dart';
import 'exception.dart';
import 'model.dart';
import 'records.dart';
import 'value_stream.dart';
import 'window.dart';
import 'wire.dart';

/// The live messages of one conversation, initially the newest 50.
abstract interface class History {
  /// What a chat screen shows.
  ValueStream<Timeline> get timeline;

  /// Shows up to [count] older messages. Offline it completes with those in the store, and the rest follows later.
  Future<void> older([int count = pageSize]);

  /// Ends the updates. Call it when its screen is disposed.
  void close();
}

/// Forward paging for a [History]. This is an extension, since a new member would break classes that implement it.
extension NewerHistory on History {
  /// Shows up to [count] newer messages, while the timeline `hasNewer`.
  Future<void> newer([int count = pageSize]) async {
    if (this case final OpenHistory history) await history._extend(history.window.newer, count);
  }
}

final class OpenHistory implements History {
  OpenHistory(this._engine, this._to, this._conversation, this.window) {
    _engine.scope.check();
    _engine.views.histories.add(this);
    update(null);
    _engine.signal();
  }

  final Engine _engine;
  final String? _to, _conversation;
  final Window window;

  /// The retention settings under which the window's messages were filtered for expiry. A change forces a reload.
  (int?, int)? _retention;

  @override
  final MutableValueStream<Timeline> timeline = MutableValueStream(const Timeline(null, [], [], hasOlder: false));

  @override
  Future<void> older([int count = pageSize]) => _extend(window.older, count);

  @override
  void close() {
    _engine.views.histories.remove(this);
    window.attach(null);
    timeline.close();
    _engine.signal();
  }

  void update(Set<String>? changed) {
    final Engine(:cache, :views) = _engine;
    if (!views.histories.contains(this)) return;
    // Fall back to the current conversation: when the peer is deleted, the conversation continues under a placeholder
    // user ID.
    final candidates = changed?.map((id) => cache.conversations[id]).nonNulls;
    final found = _to == null || candidates == null
        ? cache.find(_to, _conversation)
        : candidates.where((conv) => conv.peer == _to).firstOrNull;
    final conv = found ?? cache.conversations[window.conv?.id];
    final isChanged = changed == null || conv != window.conv || changed.contains(conv?.id);
    if (conv != window.conv) window.attach(conv == null ? null : (cache.markDirty(conv.id)..openedAt = cache.now));
    var messages = timeline.value.messages;
    try {
      if (isChanged) messages = List.unmodifiable(_messages(conv, checkExpiry: changed == null));
    } on RoostException {
      // The cache has already recorded any corruption, and handles it.
      window.clear();
    }
    final (id, peer) = (conv?.id ?? _conversation, _to ?? conv?.peer);
    final sentIds = messages.reversed
        .where((message) => message.sender == cache.user)
        .take(pageSize)
        .map((message) => message.clientId);
    final pending = window.hasNewer
        ? const <Outgoing>[]
        : views.outgoing.unsent(id, peer, thread: window.thread, except: sentIds);
    if (!isChanged && pending.isEmpty && timeline.value.pending.isEmpty) return;
    timeline.value = Timeline(
      id,
      messages,
      pending,
      hasOlder: window.hasOlder,
      hasNewer: window.hasNewer,
      reads: Map.unmodifiable(conv?.reads ?? {}),
    );
  }

  Future<void> _extend(void Function(int) grow, int count) async {
    _engine.scope.check();
    grow(RangeError.checkValueInInterval(count, 1, infinity, 'count'));
    update(null);
    _engine.signal();
    await _engine.until(() => window.missingPage == null || _engine.connections.session == null);
    // The last page may not be published yet.
    update(null);
  }

  List<Message> _messages(ConversationRecord? conv, {required bool checkExpiry}) {
    final Engine(:cache, :views, :ephemeral) = _engine;
    if (conv == null) return (window..fit()).messages;
    if (_retention != (conv.ttlMs, conv.retainedUpTo)) window.clear();
    _retention = (conv.ttlMs, conv.retainedUpTo);
    if (checkExpiry) window.messages.retainWhere((message) => views.isVisible(conv, message));
    window.fit();
    final hasChanges = cache.outbox.hasChanges(conv.id);
    final seqs = {
      for (final message in window.messages)
        if (message.streaming || (hasChanges && cache.outbox.changesOf(conv.id, message.seq).isNotEmpty)) message.seq,
    };
    if (seqs.isEmpty) return window.messages;
    Message? withOverlays(Message message) {
      final json = views.withChanges(conv, {
        ...cache.message(conv, message.seq)!,
        if (message.streaming) 'body': ephemeral.streamed(conv.id, message),
      });
      return json == null ? null : Message.fromJson(json);
    }

    return [for (final message in window.messages) ?seqs.contains(message.seq) ? withOverlays(message) : message];
  }
}
