import 'dart:math';

import 'connection.dart';
import 'engine.dart';
import 'eviction.dart';
import 'exception.dart';
import 'fetcher.dart';
import 'items.dart';
import 'json.dart';
import 'records.dart';
import 'timing.dart';

const itemWindow = 1024;
const _ackItems = 128, _minReplayLimit = 16, _maxReplayLimit = 500;
const _listProfilesMs = 10 * Duration.millisecondsPerMinute;

/// The sync loop of one connection: applies the items pushed from the user's delivery queue, acknowledges them, and
/// fetches whatever is stale or missing. See "The loop" in docs/clients.md.
final class Session {
  Session(this._engine, this.connection, this._inbox, Json connected, this.committed)
    : _fetcher = Fetcher(_engine.cache, connection),
      _tail = connected.integer('tail'),
      _start = committed,
      _refreshesList = _engine.listProfilesPause.hasElapsed,
      _acknowledged = min(connected.integer('cursor'), committed);

  final Connection connection;
  final Engine _engine;
  final Fetcher _fetcher;
  final List<Json> _inbox;
  final int _tail, _start;
  final bool _refreshesList;
  final _ackCooldown = Cooldown(), _fetchBackoff = Cooldown();
  int _acknowledged;
  var _replayLimit = _minReplayLimit;

  /// The newest item that may be acknowledged. It does not advance in the background, since an acknowledgement cancels
  /// the push notification.
  var _displayedSeq = 0;

  /// The newest item whose commit has succeeded, or has failed while the cache is not durable.
  int committed;

  Iterable<ConversationRecord> get _conversations => _engine.cache.conversations.values;

  Meta get _meta => _engine.cache.meta;
  Iterable<ConversationRecord> get _toBackfill => _engine.cache.due.where((conv) => conv.needsBackfill);
  bool get _canAcknowledge =>
      _displayedSeq > _acknowledged && _engine.cache.isDurable && !_engine.cache.isSkipping && _toBackfill.isEmpty;
  bool get _isWindowFull => committed >= max(_start, _acknowledged) + itemWindow;

  /// Runs the loop. Returns when unacknowledged items fill the flow-control window and cannot be acknowledged
  /// soon, which stops all pushes on this connection.
  Future<void> run() async {
    while (true) {
      final changed = _engine.nextChange;
      await _applyItems();
      if (_ackCooldown.hasElapsed || _displayedSeq - _acknowledged >= _ackItems) {
        // A device that has acknowledged nothing counts as new when it comes back, so its first must not wait.
        _acknowledge(isLazy: _acknowledged > 0).ignore();
      }
      if (_isWindowFull && (_engine.isInBackground || !_engine.cache.isDurable || _engine.events.isBehind)) return;
      if (_engine.cache.isMemoryFull) throw memoryFullError;
      try {
        if (_fetchBackoff.hasElapsed) await _fetchMissing();
      } on RoostException catch (error) {
        if (!error.isRetryable) rethrow;
        _fetchBackoff.start(max(1000, error.retryAfterMs));
      }
      await _engine.outbox.removeConfirmed();
      await connection.scope.wait(changed);
    }
  }

  /// Acknowledges what the user has seen, so that it causes no push notification.
  Future<void> flushAck() async {
    if (!_canAcknowledge) return;
    // Flush before acknowledging, since a fetched page may not be durable yet.
    await connection.scope.supervise(_engine.cache.write(() {}));
    await _acknowledge(isLazy: false).timeout(const Duration(seconds: 1), onTimeout: () {});
  }

  Future<void> _applyItems() async {
    final cache = _engine.cache;
    if (_inbox.isNotEmpty) {
      await cache.write(() {
        if (_engine.events.isBehind) _meta.replayAfter ??= _meta.after;
        for (final push in _inbox) {
          cache.applyPush(push, (event) => _engine.pendingEvents.add((event, shouldEmit: _meta.replayAfter == null)));
        }
        _inbox.clear();
      });
      committed = _meta.after!;
      _engine.signal();
    }
    _dispatchEvents();
    connection.isCaughtUp = committed >= _tail;
  }

  void _dispatchEvents() {
    _engine.dispatchEvents();
    if (!_engine.isInBackground) _displayedSeq = _meta.replayAfter ?? committed;
  }

  Future<void> _acknowledge({required bool isLazy}) async {
    if (!_canAcknowledge) return;
    final seq = _acknowledged = _displayedSeq;
    _ackCooldown.start();
    try {
      // Yield, so that listeners get their events before the acknowledgement.
      await connection.scope.sleep(0);
      await connection.request('ack', {'seq': seq, 'lazy': isLazy});
    } on RoostException {
      // This makes the loop retry the acknowledgement in a second.
      if (_acknowledged == seq) _acknowledged--;
    }
  }

  Future<void> _fetchMissing() async {
    final Engine(:cache, :views, :connections) = _engine;
    await _fetcher.fetchPages(views.histories.map((history) => history.window.missingPage).nonNulls);
    if (connection.isCaughtUp) {
      await _fetcher.sendReadPositions(_engine.noteProgress);
      await _fetcher.refreshConversations();
      await cache.evict();
      final open = {for (final history in views.histories) ?history.window.conv};
      await _fetcher.fetchReceipts(open);
      await _refreshProfiles(open);
      if (connections.isCatchingUp.value && !_meta.isListStale && connections.session == this) {
        connections.isCatchingUp.value = false;
      }
    }
    if (_meta.hasSkipped) return _finishSkipping();
    if (cache.isSkipping) return;
    await _fetcher.fetchPages(
      _toBackfill.map((conv) => (conv: conv, thread: null, seq: conv.validFrom, isOlder: true)),
    );
    if (_meta.replayAfter case final after? when !_engine.events.isBehind) await _replay(after);
  }

  Future<void> _refreshProfiles(Set<ConversationRecord> open) async {
    final Engine(:cache, :views, :isInBackground) = _engine;
    final listed = _refreshesList && !isInBackground ? views.list.all.value.take(pageSize) : null;
    await _fetcher.refreshProfiles([
      ...?listed?.expand((summary) => cache.conversations[summary.id]?.displayedUsers ?? []),
      if (!isInBackground) ...open.expand((conv) => conv.namedUsers),
    ]);
    if (listed != null && _engine.listProfilesPause.hasElapsed) _engine.listProfilesPause.start(_listProfilesMs);
  }

  /// Allows acknowledgements again after skipping a backlog, once every conversation's retention is known. A
  /// conversation that the list's pages missed is discovered through its queue item, at or before `listedAt`.
  Future<void> _finishSkipping() async {
    final tail = _fetcher.listedAt;
    if (tail == null || (committed < tail && !_isWindowFull) || _conversations.any((conv) => conv.tail == null)) return;
    await _engine.cache.write(() => _meta.hasSkipped = false);
  }

  Future<void> _replay(int after) async {
    final (cache, slowThreshold) = (_engine.cache, Cooldown()..start());
    final isNeeded =
        after < committed && (_engine.events.hasListener || _conversations.any((conv) => conv.retainedUpTo > 0));
    final page = isNeeded ? await connection.request('pull', {'after': after, 'limit': _replayLimit}) : Json();
    _replayLimit = (slowThreshold.hasElapsed ? _replayLimit ~/ 2 : _replayLimit * 2).clamp(
      _minReplayLimit,
      _maxReplayLimit,
    );
    await cache.write(
      () => cache.replay(page.list('items'), (event) => _engine.pendingEvents.add((event, shouldEmit: true))),
    );
    _dispatchEvents();
  }
}
