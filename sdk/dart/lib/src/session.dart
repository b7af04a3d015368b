import 'dart:math';

import 'connection.dart';
import 'engine.dart';
import 'eviction.dart';
import 'exception.dart';
import 'items.dart';
import 'json.dart';
import 'reader.dart';
import 'records.dart';
import 'timing.dart';

const itemWindow = 1024;
const _ackItems = 128, _smallestReplay = 16, _largestReplay = 500;

/// The sync loop of one connection: applies the items pushed from the user's delivery queue, acknowledges them, and
/// fetches whatever is stale or missing. See "The loop" in docs/clients.md.
final class Session {
  Session(this._engine, this.connection, this._inbox, Json connected, this.committed)
    : _reader = Reader(_engine.cache, connection),
      _tail = connected.integer('tail'),
      _start = committed,
      _acknowledged = min(connected.integer('cursor'), committed);

  final Connection connection;
  final Engine _engine;
  final Reader _reader;
  final List<Json> _inbox;
  final int _tail, _start;
  final _acks = Throttle(), _reads = Throttle();
  int _acknowledged;
  var _replayLimit = _smallestReplay;

  /// The newest item that may be acknowledged. It does not advance in the background, since an acknowledgement cancels
  /// the push notification.
  var _seen = 0;

  /// The newest item that is durable.
  int committed;

  Iterable<Row> get _rows => _engine.cache.rows.values;

  Meta get _meta => _engine.cache.meta;
  Iterable<Row> get _undelivered => _rows.where((row) => row.lacksUndelivered);
  bool get _canAcknowledge => _seen > _acknowledged && !_meta.hasSkipped && _undelivered.isEmpty;
  bool get _isWindowFull => committed >= max(_start, _acknowledged) + itemWindow;

  /// Runs the loop. Returns when unacknowledged items fill the flow-control window in the background, which stops all
  /// pushes on this connection.
  Future<void> run() async {
    while (true) {
      final changed = _engine.nextChange;
      await _applyItems();
      if (_acks.isOpen || _seen - _acknowledged >= _ackItems) _acknowledge().ignore();
      if (_engine.isInBackground && _isWindowFull) return;
      try {
        if (_reads.isOpen) await _read();
      } on RoostException catch (error) {
        if (!error.isRetryable) rethrow;
        _reads.hold(max(1000, error.retryAfterMs));
      }
      await _engine.outbox.removePassed();
      await connection.life.wait(changed);
    }
  }

  /// Acknowledges what the user has seen, so that it causes no push notification.
  Future<void> leave() async {
    if (!_canAcknowledge) return;
    // Flush before acknowledging, since a fetched page may not be durable yet.
    await connection.life.supervise(_engine.cache.write(() {}));
    await _acknowledge().timeout(const Duration(seconds: 1), onTimeout: () {});
  }

  Future<void> _applyItems() async {
    final cache = _engine.cache;
    if (_inbox.isNotEmpty) {
      await cache.write(() {
        for (final push in _inbox) {
          cache.applyPush(push, (event) => _engine.unannounced.add((event, isDue: _meta.replayAfter == null)));
        }
        _inbox.clear();
      });
      committed = _meta.after!;
      _engine.signal();
    }
    _announce();
    connection.isCaughtUp = committed >= _tail;
  }

  void _announce() {
    _engine.announce();
    if (!_engine.isInBackground) _seen = _meta.replayAfter ?? committed;
  }

  Future<void> _acknowledge() async {
    if (!_canAcknowledge) return;
    final seq = _acknowledged = _seen;
    _acks.hold();
    try {
      // Yield, so that listeners get their events before the acknowledgement.
      await connection.life.sleep(0);
      await connection.request('ack', {'seq': seq});
    } on RoostException {
      // This makes the loop retry the acknowledgement in a second.
      if (_acknowledged == seq) _acknowledged--;
    }
  }

  Future<void> _read() async {
    final Engine(:cache, :views, :link) = _engine;
    await _reader.pages(views.histories.map((history) => history.window.lacking).nonNulls);
    if (connection.isCaughtUp) {
      await _reader.sendReadPositions();
      await _reader.rows();
      await cache.evict();
      await _reader.receipts();
      await _reader.names([
        for (final one in views.conversations.value.take(pageSize)) ?cache.rows[one.id],
        for (final history in views.histories) ?history.window.row,
      ]);
      if (link.isCatchingUp.value && !_meta.isListStale && link.session == this) link.isCatchingUp.value = false;
    }
    if (_meta.hasSkipped) return _finishSkipping();
    await _reader.pages(_undelivered.map((row) => (row: row, thread: null, seq: row.from, isOlder: true)));
    if (_meta.replayAfter case final after?) await _replay(after);
  }

  /// Allows acknowledgements again after skipping a backlog, once every conversation's retention is known. A
  /// conversation that the list's pages missed is discovered through its queue item, at or before `listedAt`.
  Future<void> _finishSkipping() async {
    final tail = _reader.listedAt;
    if (tail == null || (committed < tail && !_isWindowFull) || _rows.any((row) => row.tail == null)) return;
    await _engine.cache.write(() => _meta.hasSkipped = false);
  }

  Future<void> _replay(int after) async {
    final (cache, slow) = (_engine.cache, Throttle()..hold());
    final isNeeded = after < committed && (_engine.events.hasListener || _rows.any((row) => row.keptTo > 0));
    final page = isNeeded ? await connection.request('pull', {'after': after, 'limit': _replayLimit}) : Json();
    _replayLimit = (slow.isOpen ? _replayLimit ~/ 2 : _replayLimit * 2).clamp(_smallestReplay, _largestReplay);
    await cache.write(() => cache.replay(page.list('items'), (event) => _engine.unannounced.add((event, isDue: true))));
    _announce();
  }
}
