import 'dart:math';

import 'cache.dart';
import 'connection.dart';
import 'exception.dart';
import 'json.dart';
import 'records.dart';
import 'responses.dart';
import 'timing.dart';
import 'window.dart';
import 'wire.dart';

const atATime = 32;

Iterable<List<T>> batches<T>(List<T> all) sync* {
  for (var at = 0; at < all.length; at += atATime) {
    yield all.sublist(at, min(at + atATime, all.length));
  }
}

/// Records that the cluster was restored from a backup, after which sequence numbers and lost groups' IDs may be
/// reused.
final class Restore {
  Restore(this._lostGroups);

  final Set<String> _lostGroups;

  /// Whether a request made before the restore may now refer to a different message or group.
  bool affects(Json fields) =>
      _lostGroups.contains(fields['conversation']) ||
      ['seq', 'reply_to', 'thread', 'cleared_to', 'before'].any((key) => fields[key] != null) ||
      fields.list<Json>('files').any((file) => file['seq'] != null);
}

/// The progress of paging through the conversation list.
final class _Listing {
  _Listing(this.changes);

  final int changes;
  final seen = <String>{};
  Object? next;
}

/// Fetches what the delivery queue's items do not carry: conversation summaries, history pages, read receipts and
/// profiles. No item may be applied while one of these methods runs, so that a response is never older than the store.
final class Reader {
  Reader(this._cache, this._connection);

  final Cache _cache;
  final Connection _connection;
  final _listReads = Throttle(), _writes = Throttle();

  /// The users whose profiles were read on this connection.
  final _fetchedProfiles = <String>{};
  _Listing? _listing;

  /// After skipping a backlog: the queue's tail at the time when the whole conversation list had been fetched.
  int? listedAt;

  Iterable<Row> get _rows => _cache.rows.values;

  /// Resyncs fully when the queue cannot be resumed. See "Starting over" in docs/clients.md.
  Future<void> startOver(Json connected, List<Restore> restores) async {
    final list = await _completeList();
    final listed = {for (final one in list) one.value.id: one.value};
    final isRestored = connected.flag('restored');
    final hasNewOwner = _cache.hasNewOwner(connected);
    final gone = {
      if (hasNewOwner) ..._rows,
      ..._rows.where((row) => listed[row.id] == null || isRestored && _isAnother(row.summary, listed[row.id]!)),
    };
    _cache.keepDelivered(list);
    final kept = await _each(_rows.where((row) => row.keptTo > 0 && !gone.contains(row)), (row) async {
      final page = await _connection.about(row.id, 'history', {'after': 0, 'limit': 1});
      final oldest = page?.list<Json>('messages').firstOrNull?.integer('seq');
      return min<int>(row.keptTo, oldest == null ? listed[row.id]!.tail : oldest - 1);
    });
    final cursor = connected.integer('cursor');
    // Deleting a user removes their devices, queue and direct conversations. If all of those are gone, the user ID may
    // now belong to someone else.
    final mayBeAnotherUser =
        hasNewOwner || (!isRestored && cursor == 0 && _rows.every((row) => row.peer == null || gone.contains(row)));
    await _cache.write(() {
      for (final entry in _cache.outbox.values.toList()) {
        if (mayBeAnotherUser) _cache.save(entry..error ??= unknownDeviceError);
      }
      gone.map((row) => row.id).forEach(_cache.drop);
      for (final row in _rows) {
        _cache.delete(
          row
            ..outdate()
            ..hasGap = true
            ..reads.clear(),
          (kept[row.id] ?? 0) + 1,
          infinity,
        );
        if (isRestored || mayBeAnotherUser) row.unsentRead = 0;
      }
      _cache.takeList(list, connected.integer('server_time_ms'));
      _cache.meta
        ..isListStale = false
        ..hasSkipped = false
        ..replayAfter = isRestored || cursor == 0 ? null : _cache.meta.replayAfter ?? _cache.meta.after;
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

  /// Fetches at most one history page for each conversation.
  Future<void> pages(Iterable<PageRequest> requests) async {
    final chosen = {for (final request in requests) request.row: request};
    final rows = chosen.keys.take(atATime).toList();
    if (rows.isEmpty) return;
    if (rows.any((row) => row.hasGap)) return _refresh(rows.where((row) => row.hasGap).toList());
    final pages = await _each(rows, (row) => _page(chosen[row]!));
    // Before deleting messages that a page lacks, check the retention: it may have changed to `until_delivered`, which
    // would make these the only copies.
    final losing = pages.values.nonNulls.where((page) => _cache.missingFrom(page).isNotEmpty);
    _cache.keepDelivered(await _summaries(losing.map((page) => page.request.row)));
    await _cache.write(() => pages.forEach((id, page) => page == null ? _cache.drop(id) : _cache.takePage(page)));
  }

  /// Fetches the members' read positions for the open conversations.
  Future<void> receipts() async {
    final rows = _rows.where(
      (row) => row.windows.isNotEmpty && !row.hasCurrentReads && row.tail != null && row.hasReceipts,
    );
    final pages = await _each(rows.take(atATime), (row) => _connection.about(row.id, 'members'));
    if (pages.isEmpty) return;
    await _cache.write(() {
      for (final MapEntry(key: id, value: page) in pages.entries) {
        final members = page == null ? <Member>[] : MembersPage.fromJson(page).members;
        _cache.change(id)
          ..hasCurrentReads = true
          ..reads = ({for (final one in members) one.user: one.read}..remove(_cache.user));
      }
    });
  }

  /// Fetches a batch of missing profiles, and refreshes those of the conversations [onScreen].
  Future<void> names(Iterable<Row> onScreen) async {
    final unknown = _rows.expand((row) => row.people).where((user) => !_cache.profiles.containsKey(user)).take(200);
    await _fetchProfiles([...onScreen.expand((row) => row.people), ...unknown]);
    if (_cache.haveProfilesChanged) await _cache.write(() {});
  }

  Future<void> sendReadPositions() =>
      _each<void>(_rows.where((row) => row.unsentRead > 0 && _writes.isOpen), (row) async {
        final seq = row.unsentRead;
        try {
          await _connection.request('read', {'conversation': row.id, 'seq': seq});
          if (row.edit() case final summary?) markRead(summary, seq);
        } on RoostException catch (error) {
          // A cluster that refuses writes may still answer reads.
          if (error.isRetryable) return _writes.hold(max(1000, error.retryAfterMs));
        }
        await _cache.write(() {
          if (_cache.stale(row.id).unsentRead == seq) row.unsentRead = 0;
        });
      });

  /// Refreshes stale conversations, individually or with one page of the list, and purges expired messages.
  Future<void> rows() async {
    final now = _cache.now;
    var due = _rows.where((row) => (row.isStale || row.reviewAt <= now) && row.refresh.isOpen);
    final needsList = _cache.meta.isListStale || (_cache.meta.hasSkipped && listedAt == null) || due.length > atATime;
    if (!needsList) _listing = null;
    if (needsList && _listReads.isOpen) _listing ??= _Listing(_cache.meta.listChanges);
    if (_listing case final listing?) {
      await _continueList(listing);
      due = due.where((row) => row.tail == null || listing.seen.contains(row.id));
    }
    if (due.isNotEmpty || _purgeable(now).isNotEmpty) await _refresh(due.take(atATime).toList());
  }

  Future<void> _continueList(_Listing listing) async {
    final (meta, nodeTime) = (_cache.meta, await _nodeTime());
    final (list, next) = await _listPage(listing.next);
    await _fetchProfiles(_people(list));
    await _cache.write(() => _cache.takeList(list, nodeTime));
    listing.seen.addAll(list.map((one) => one.value.id));
    if (next != null) {
      listing.next = next;
      return;
    }
    final unlisted = _rows.where((row) => !listing.seen.contains(row.id)).toList();
    if (unlisted.isNotEmpty) await _refresh(unlisted);
    if (meta.hasSkipped) listedAt ??= await _connection.tail();
    _listing = null;
    _listReads.hold();
    await _cache.write(() => meta.isListStale = meta.listChanges != listing.changes);
  }

  Future<void> _refresh(List<Row> rows) async {
    final nodeTime = await _nodeTime();
    final found = await _summaries(rows);
    await _fetchProfiles(_people(found));
    await _cache.write(() {
      final asked = {for (final row in rows) row.id};
      asked.difference({for (final one in found) one.value.id}).forEach(_cache.drop);
      for (final summary in found) {
        _cache.takeSummary(summary, nodeTime);
      }
      for (final row in _purgeable(nodeTime)) {
        _cache.purge(_cache.change(row.id), nodeTime);
      }
    });
  }

  Future<Page?> _page(PageRequest request) async {
    final (:row, :thread, :seq, :isOlder) = request;
    final fields = {
      if (!isOlder) 'after': seq - 1 else if (seq < infinity) 'before': seq,
      'thread': ?thread,
      'limit': pageSize,
    };
    final page = await _connection.about(row.id, 'history', fields);
    // A missing thread does not mean that the conversation is gone, so treat it as an empty page.
    return page == null && thread == null ? null : Page(request, page ?? {});
  }

  Future<(List<Summary>, Object?)> _listPage(Object? after) async {
    final fields = {'order': 'activity', 'times': true, 'after': ?after, 'limit': after == null ? pageSize : 200};
    final page = await _connection.request('conversations', fields);
    final list = [for (final json in page.list<Json>('conversations')) Summary(json, page.integer('applied'))];
    return (list, page.flag('more') ? page['next'] : null);
  }

  Future<void> _fetchProfiles(Iterable<String> users) => Future.wait(
    batches(
      users.where((user) => !_fetchedProfiles.contains(user) || !_cache.profiles.containsKey(user)).toSet().toList(),
    ).map((some) async {
      _cache.takeProfiles(some, await _connection.request('profiles', {'users': some}));
      _fetchedProfiles.addAll(some);
    }),
  );

  Iterable<String> _people(List<Summary> list) => list.expand((one) => [?one.value.peer, ?one.value.last?.sender]);

  Future<int> _nodeTime() async => (await _connection.request('ping')).integer('server_time_ms');

  Iterable<Row> _purgeable(int time) => _rows.where((row) => !row.isStale && row.purgeAt <= time);

  /// Fetches the whole list, and then each stored conversation that it lacked: one that moves to the front between two
  /// page requests is on neither page.
  Future<List<Summary>> _completeList() async {
    final listed = <String, Summary>{};
    Object? after;
    do {
      final (list, next) = await _listPage(after);
      listed.addAll({for (final one in list) one.value.id: one});
      after = next;
    } while (after != null);
    final moved = await _summaries(_rows.where((row) => !listed.containsKey(row.id)));
    return [...moved..sort((a, b) => b.rank.compareTo(a.rank)), ...listed.values];
  }

  Future<List<Summary>> _summaries(Iterable<Row> rows) async {
    final responses = await _each(rows, (row) => _connection.about(row.id, 'conversation', {'times': true}));
    return [for (final ok in responses.values.nonNulls) Summary(ok.object('conversation'), ok.integer('applied'))];
  }

  Future<Map<String, T>> _each<T>(Iterable<Row> rows, Future<T> Function(Row) ask) async => {
    for (final some in batches(rows.toList()))
      ...Map.fromIterables(some.map((row) => row.id), await Future.wait(some.map(ask))),
  };

  /// Whether a conversation ID belongs to a different group since a restore.
  bool _isAnother(Conversation? old, Conversation now) =>
      old != null && (old.kind != now.kind || (old.version == null && now.version == null && old.name != now.name));
}
