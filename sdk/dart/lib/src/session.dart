import 'dart:math';

import 'connection.dart';
import 'engine.dart';
import 'exception.dart';
import 'items.dart';
import 'json.dart';
import 'reader.dart';
import 'records.dart';
import 'timing.dart';

const _ackItems = 128;

/// "The loop" of docs/clients.md, on one connection.
final class Session {
  Session(this._engine, this.connection, this._inbox, Json connected, this.committed)
    : _reader = Reader(_engine.cache, connection),
      _tail = connected.integer('tail'),
      _acknowledged = min(connected.integer('cursor'), committed);

  final Connection connection;
  final Engine _engine;
  final Reader _reader;
  final List<Json> _inbox;
  final int _tail;
  final _acks = Throttle(), _reads = Throttle();
  int _acknowledged;

  /// The newest item that is durable.
  int committed;

  Iterable<Row> get _rows => _engine.cache.rows.values;

  /// Rows with messages that an acknowledgement would release before the device has them.
  Iterable<Row> get _undelivered => _rows.where((row) => row.keptTo == infinity && row.from > 1);

  Future<void> run() async {
    while (true) {
      final changed = _engine.nextChange;
      await _applyItems();
      try {
        while (_reads.isOpen && _undelivered.isNotEmpty) {
          await _reader.pages(_undelivered);
        }
        if (_acks.isOpen || committed - _acknowledged >= _ackItems) _acknowledge().ignore();
        if (_reads.isOpen) await _read();
      } on RoostException catch (error) {
        if (!error.isRetryable) rethrow;
        _reads.hold(max(1000, error.retryAfterMs));
      }
      await _engine.outbox.removePassed();
      await connection.life.wait(changed);
    }
  }

  /// Acknowledges what is stored, so that it causes no push notification.
  Future<void> leave() async {
    if (committed <= _acknowledged || _undelivered.isNotEmpty) return;
    // A page may still be on its way to the disk.
    await connection.life.supervise(_engine.cache.write(() {}));
    await _acknowledge().timeout(const Duration(seconds: 1), onTimeout: () {});
  }

  Future<void> _applyItems() async {
    final cache = _engine.cache;
    if (_inbox.isNotEmpty) {
      await cache.write(() {
        for (final push in _inbox) {
          cache.applyPush(push, _engine.unannounced);
        }
        _inbox.clear();
      });
      committed = cache.meta.after!;
      _engine.signal();
    }
    _engine.announce();
    connection.isCaughtUp = committed >= _tail;
  }

  Future<void> _acknowledge() async {
    if (committed <= _acknowledged || _undelivered.isNotEmpty) return;
    final seq = _acknowledged = committed;
    _acks.hold();
    try {
      // Listeners get their events first.
      await connection.life.sleep(0);
      await connection.request('ack', {'seq': seq});
    } on RoostException {
      // It is repeated in a second.
      if (_acknowledged == seq) _acknowledged--;
    }
  }

  Future<void> _read() async {
    await _reader.pages({for (final history in _engine.views.histories) ?history.lacking});
    if (!connection.isCaughtUp) return;
    await _reader.sendReadPositions();
    await _reader.pages(_rows.where((row) => row.lacksUnread && row.tail! - row.from < 2 * pageSize));
    await _reader.rows();
  }
}
