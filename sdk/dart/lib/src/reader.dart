import 'dart:math';

import 'cache.dart';
import 'connection.dart';
import 'exception.dart';
import 'json.dart';
import 'records.dart';
import 'responses.dart';
import 'timing.dart';
import 'wire.dart';

const pageSize = 50;
const atATime = 32;

Iterable<List<T>> batches<T>(List<T> all) sync* {
  for (var at = 0; at < all.length; at += atATime) {
    yield all.sublist(at, min(at + atATime, all.length));
  }
}

/// A restore that the client has noticed.
final class Restore {
  Restore(this._lostGroups);

  final Set<String> _lostGroups;

  /// Whether a request from before it may now mean something else.
  bool affects(Json fields) =>
      _lostGroups.contains(fields['conversation']) ||
      ['seq', 'reply_to', 'thread', 'cleared_to', 'before'].any((key) => fields[key] != null) ||
      fields.list<Json>('files').any((file) => file['seq'] != null);
}

/// Asks a node for what items do not say. No item may be applied while one of its methods runs.
final class Reader {
  Reader(this._cache, this._connection);

  final Cache _cache;
  final Connection _connection;
  final _listReads = Throttle();

  Iterable<Row> get _rows => _cache.rows.values;

  Future<void> startOver(Json connected, List<Restore> restores) async {
    final list = await _completeList();
    final listed = {for (final one in list) one.value.id: one.value};
    final isRestored = connected.flag('restored');
    final gone = {
      ..._rows.where((row) => listed[row.id] == null || isRestored && _isAnother(row.summary, listed[row.id]!)),
    };
    _cache.keepDelivered(list);
    final kept = await _each(_rows.where((row) => row.keptTo > 0 && !gone.contains(row)), (row) async {
      final page = await _connection.about(row.id, 'history', {'after': 0, 'limit': 1});
      final oldest = page?.list<Json>('messages').firstOrNull?.integer('seq');
      return min<int>(row.keptTo, oldest == null ? listed[row.id]!.tail : oldest - 1);
    });
    final cursor = connected.integer('cursor');
    // A deletion removes the user's devices, queue and direct conversations.
    final mayBeAnotherUser =
        _cache.meta.after != null &&
        !isRestored &&
        cursor == 0 &&
        _rows.every((row) => row.peer == null || gone.contains(row));
    await _cache.write(() {
      for (final entry in _cache.outbox.values.toList()) {
        if (mayBeAnotherUser) _cache.save(entry..error ??= unknownDeviceError);
      }
      gone.map((row) => row.id).forEach(_cache.drop);
      for (final row in _rows) {
        _cache.delete(row..from = infinity, (kept[row.id] ?? 0) + 1, infinity);
        if (isRestored || mayBeAnotherUser) row.unsentRead = 0;
      }
      _cache.takeList(list, connected.integer('server_time_ms'));
      _cache.meta.advance(
        cursor > 0 && cursor >= connected.integer('head') - 1 ? cursor : connected.integer('tail'),
        connected,
      );
      if (!isRestored) return;
      restores.add(Restore({...gone.where((row) => row.peer == null).map((row) => row.id)}));
      for (final entry in _cache.outbox.values.toList()) {
        if (restores.last.affects(entry.fields)) _cache.save(entry..error = restoredError);
      }
    });
  }

  /// Reads the next older page of each row.
  Future<void> pages(Iterable<Row> rows) async {
    final pages = await _each(
      rows.take(atATime),
      (row) => _connection.about(row.id, 'history', {if (row.from < infinity) 'before': row.from, 'limit': pageSize}),
    );
    if (pages.isEmpty) return;
    // The server may have released them under a retention that the row does not have yet.
    _cache.keepDelivered(await _summaries(_rows.where((row) => _cache.losesOldest(row, pages[row.id]))));
    await _cache.write(
      () => pages.forEach((id, page) => page == null ? _cache.drop(id) : _cache.takePage(_cache.change(id), page)),
    );
  }

  Future<void> sendReadPositions() => _each<void>(_rows.where((row) => row.unsentRead > 0), (row) async {
    final seq = row.unsentRead;
    try {
      await _connection.request('read', {'conversation': row.id, 'seq': seq});
      if (row.edit() case final summary?) markRead(summary, seq);
    } on RoostException catch (error) {
      if (error.isRetryable) rethrow;
    }
    await _cache.write(() {
      if (_cache.stale(row.id).unsentRead == seq) row.unsentRead = 0;
    });
  });

  /// Reads the rows that are due, and purges.
  Future<void> rows() async {
    final now = _cache.now;
    final due = _rows.where((row) => (row.isStale || row.reviewAt <= now) && row.reads.isOpen).toList();
    final needsList = _cache.meta.isListStale || due.length > atATime;
    if (needsList ? !_listReads.isOpen : due.isEmpty && _purgeable(now).isEmpty) return;
    final asked = {for (final row in needsList ? _rows : due) row.id};
    final nodeTime = (await _connection.request('ping')).integer('server_time_ms');
    final found = await (needsList ? _completeList() : _summaries(due));
    await _cache.write(() {
      asked.difference({for (final one in found) one.value.id}).forEach(_cache.drop);
      if (needsList) {
        _cache.takeList(found, nodeTime);
        _listReads.hold();
      } else {
        for (final summary in found) {
          _cache.takeSummary(summary, nodeTime);
        }
      }
      for (final row in _purgeable(nodeTime)) {
        _cache.purge(_cache.change(row.id), nodeTime);
      }
    });
  }

  Iterable<Row> _purgeable(int time) => _rows.where((row) => !row.isStale && row.purgeAt <= time);

  /// A conversation that moves to the front between two pages is on neither.
  Future<List<Summary>> _completeList() async {
    final listed = <String, Summary>{};
    Json page = {};
    do {
      page = await _connection.request('conversations', {'order': 'activity', 'after': ?page['next'], 'limit': 200});
      for (final json in page.list<Json>('conversations')) {
        listed[json.string('id')] = Summary(json, page.integer('applied'));
      }
    } while (page.flag('more'));
    final moved = await _summaries(_rows.where((row) => !listed.containsKey(row.id)));
    return [...moved..sort((a, b) => b.rank.compareTo(a.rank)), ...listed.values];
  }

  Future<List<Summary>> _summaries(Iterable<Row> rows) async {
    final responses = await _each(rows, (row) => _connection.about(row.id, 'conversation'));
    return [for (final ok in responses.values.nonNulls) Summary(ok.object('conversation'), ok.integer('applied'))];
  }

  Future<Map<String, T>> _each<T>(Iterable<Row> rows, Future<T> Function(Row) ask) async => {
    for (final some in batches(rows.toList()))
      ...Map.fromIterables(some.map((row) => row.id), await Future.wait(some.map(ask))),
  };

  bool _isAnother(Conversation? old, Conversation now) =>
      old != null && (old.kind != now.kind || (old.version == null && now.version == null && old.name != now.name));
}
