import 'engine.dart';
import 'exception.dart';
import 'model.dart';
import 'records.dart';
import 'value_stream.dart';
import 'window.dart';
import 'wire.dart';

/// The live messages of one conversation, at first the newest 50.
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
    _engine.life.check();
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
  final Variable<Timeline> timeline = Variable(const Timeline(null, [], [], hasOlder: false));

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
    // Fall back to the current row: when the peer is deleted, the conversation continues under a placeholder user ID.
    final row = cache.find(_to, _conversation) ?? cache.rows[window.row?.id];
    final isChanged = changed == null || row != window.row || changed.contains(row?.id);
    if (row != window.row) window.attach(row == null ? null : (cache.change(row.id)..openedAt = cache.now));
    var messages = timeline.value.messages;
    try {
      if (isChanged) messages = List.unmodifiable(_messages(row, checkExpiry: changed == null));
    } on RoostException {
      // The cache has already recorded any corruption, and handles it.
      window.clear();
    }
    final (id, peer) = (row?.id ?? _conversation, _to ?? row?.peer);
    late final own = messages.reversed
        .where((one) => one.sender == cache.user)
        .take(pageSize)
        .map((one) => one.clientId)
        .toSet();
    final pending = views.outbox.value
        .where((one) => !window.hasNewer && (one.to == null ? one.conversation == id : one.to == peer))
        .where((one) => (window.thread == null || one.thread == window.thread) && !own.contains(one.clientId));
    if (!isChanged && pending.isEmpty && timeline.value.pending.isEmpty) return;
    timeline.value = Timeline(
      id,
      messages,
      List.unmodifiable(pending),
      hasOlder: window.hasOlder,
      hasNewer: window.hasNewer,
      reads: Map.unmodifiable(row?.reads ?? {}),
    );
  }

  Future<void> _extend(void Function(int) side, int count) async {
    _engine.life.check();
    side(RangeError.checkValueInInterval(count, 1, infinity, 'count'));
    update(null);
    _engine.signal();
    await _engine.until(() => window.lacking == null || _engine.link.session == null);
    // The last page may not be published yet.
    update(null);
  }

  List<Message> _messages(Row? row, {required bool checkExpiry}) {
    final Engine(:cache, :views, :live) = _engine;
    if (row == null) return (window..fit()).messages;
    if (_retention != (row.ttlMs, row.keptTo)) window.clear();
    _retention = (row.ttlMs, row.keptTo);
    if (checkExpiry) window.messages.retainWhere((one) => views.isVisible(row, one));
    window.fit();
    final seqs = {
      ...views.changedIn(row),
      for (final one in window.messages)
        if (one.streaming) one.seq,
    };
    if (seqs.isEmpty) return window.messages;
    Message? changed(Message one) {
      final json = views.withChanges(row, {
        ...cache.message(row, one.seq)!,
        if (one.streaming) 'body': live.streamed(row.id, one),
      });
      return json == null ? null : Message.fromJson(json);
    }

    return [for (final one in window.messages) ?seqs.contains(one.seq) ? changed(one) : one];
  }
}
