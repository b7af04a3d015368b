import 'dart:math';

import 'cache.dart';
import 'connection.dart';
import 'exception.dart';
import 'json.dart';
import 'model.dart';
import 'records.dart';
import 'responses.dart';
import 'timing.dart';
import 'window.dart';
import 'wire.dart';

const batchSize = 32;

Iterable<List<T>> batches<T>(List<T> all) sync* {
  for (var at = 0; at < all.length; at += batchSize) {
    yield all.sublist(at, min(at + batchSize, all.length));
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
final class _ListScan {
  _ListScan(this.changes);

  final int changes;
  final seen = <String>{};
  Object? next;
}

/// Fetches what the delivery queue's items do not carry: conversation summaries, history pages, read receipts and
/// profiles. No item may be applied while one of these methods runs, so that a response is never older than the store.
final class Fetcher {
  Fetcher(this._cache, this._connection);

  final Cache _cache;
  final Connection _connection;
  final _listCooldown = Cooldown(), _writeBackoff = Cooldown();

  /// The users whose profiles were read on this connection.
  final _fetchedProfiles = <String>{};

  /// The marks of the responses that the next transaction merges.
  final _marks = <Json>[];
  _ListScan? _scan;

  /// After skipping a backlog: the queue's tail at the time when the whole conversation list had been fetched.
  int? listedAt;

  Iterable<ConversationRecord> get _conversations => _cache.conversations.values;

  /// Resyncs fully when the queue cannot be resumed. See "Starting over" in docs/clients.md.
  Future<void> fullResync(Json connected, List<Restore> restores) async {
    _cache.log.add('starting over, restored: ${connected.flag('restored')}');
    final list = await _fetchFullList();
    final listed = {for (final summary in list) summary.value.id: summary.value};
    final isRestored = connected.flag('restored');
    final hasNewOwner = _cache.hasNewOwner(connected);
    final removed = {
      if (hasNewOwner) ..._conversations,
      ..._conversations.where(
        (conv) => listed[conv.id] == null || isRestored && _isDifferentGroup(conv.summary, listed[conv.id]!),
      ),
    };
    _cache.retainDelivered(list);
    final retained = await _mapConcurrently(
      _conversations.where((conv) => conv.retainedUpTo > 0 && !removed.contains(conv)),
      (conv) async {
        final page = await _connection.requestForConversation(conv.id, 'history', {'after': 0, 'limit': 1});
        final oldest = page?.list<Json>('messages').firstOrNull?.integer('seq');
        return min<int>(conv.retainedUpTo, oldest == null ? listed[conv.id]!.tail : oldest - 1);
      },
    );
    final cursor = connected.integer('cursor');
    // Deleting a user removes their devices, queue and direct conversations. If all of those are gone, the user ID may
    // now belong to someone else.
    final mayBeAnotherUser =
        hasNewOwner ||
        (!isRestored && cursor == 0 && _conversations.every((conv) => conv.peer == null || removed.contains(conv)));
    await _cache.write(() {
      _cache.meta.cover({});
      _takeMarks();
      for (final entry in _cache.outbox.values.toList()) {
        if (mayBeAnotherUser) _cache.save(entry..error ??= unknownDeviceError);
      }
      removed.map((conv) => conv.id).forEach(_cache.drop);
      for (final conv in _conversations) {
        _cache.delete(
          conv
            ..invalidate()
            ..hasGap = true
            ..reads.clear(),
          (retained[conv.id] ?? 0) + 1,
          infinity,
        );
        if (isRestored || mayBeAnotherUser) conv.pendingReadSeq = 0;
        if (conv.draft case final draft? when isRestored) conv.draft = Draft(draft.body);
      }
      _cache.mergeList(list, connected.integer('server_time_ms'));
      _cache.meta
        ..isListStale = false
        ..hasSkipped = false
        ..replayAfter = isRestored || cursor == 0 ? null : _cache.meta.replayAfter ?? _cache.meta.after;
      _cache.meta.advance(
        cursor > 0 && cursor >= connected.integer('head') - 1 ? cursor : connected.integer('tail'),
        connected,
      );
      if (!isRestored) return;
      restores.add(Restore({...removed.where((conv) => conv.peer == null).map((conv) => conv.id)}));
      for (final entry in _cache.outbox.values.toList()) {
        if (restores.last.affects(entry.fields)) _cache.save(entry..error = restoredError);
      }
    });
  }

  /// Fetches at most one history page for each conversation.
  Future<void> fetchPages(Iterable<PageRequest> requests) async {
    final byConversation = {for (final request in requests) request.conv: request};
    final conversations = byConversation.keys.take(batchSize).toList();
    if (conversations.isEmpty) return;
    if (conversations.any((conv) => conv.hasGap)) return _refresh(conversations.where((conv) => conv.hasGap).toList());
    final pages = await _mapConcurrently(conversations, (conv) => _fetchPage(byConversation[conv]!));
    // Before deleting messages that a page lacks, check the retention: it may have changed to `until_delivered`, which
    // would make these the only copies.
    final withDeletions = pages.values.nonNulls.where((page) => _cache.missingFrom(page).isNotEmpty);
    _cache.retainDelivered(await _fetchSummaries(withDeletions.map((page) => page.request.conv)));
    await _merge(() => pages.forEach((id, page) => page == null ? _cache.drop(id) : _cache.mergePage(page)));
  }

  /// Fetches the members' read positions for the open conversations.
  Future<void> fetchReceipts(Set<ConversationRecord> open) async {
    final conversations = open.where((conv) => !conv.hasFreshReceipts && conv.tail != null && conv.hasReceipts);
    final pages = await _mapConcurrently(
      conversations.take(batchSize),
      (conv) => _connection.requestForConversation(conv.id, 'members'),
    );
    if (pages.isEmpty) return;
    await _cache.write(() {
      for (final MapEntry(key: id, value: page) in pages.entries) {
        final members = page == null ? <Member>[] : MembersPage.fromJson(page).members;
        _cache.markDirty(id)
          ..hasFreshReceipts = true
          ..reads = ({for (final member in members) member.user: member.read}..remove(_cache.user));
      }
    });
  }

  /// Fetches a batch of missing profiles, and refreshes those of the users [onScreen].
  Future<void> refreshProfiles(Iterable<String> onScreen) async {
    final unknown = _cache.due.expand((conv) => conv.namedUsers).where((user) => !_cache.profiles.containsKey(user));
    await _fetchProfiles([...onScreen, ...unknown.take(200)]);
    if (_cache.haveProfilesChanged) await _cache.write(() {});
  }

  Future<void> sendReadPositions(void Function() onProgress) => _mapConcurrently<void>(
    _cache.due.where((conv) => conv.pendingReadSeq > 0 && _writeBackoff.hasElapsed),
    (conv) async {
      final seq = conv.pendingReadSeq;
      try {
        await _connection.request('read', {'conversation': conv.id, 'seq': seq});
        if (conv.edit() case final summary?) markRead(summary, seq);
      } on RoostException catch (error) {
        // A cluster that refuses writes may still answer reads.
        if (error.isRetryable) return _writeBackoff.start(max(1000, error.retryAfterMs));
      }
      onProgress();
      await _cache.write(() {
        if (_cache.markStale(conv.id).pendingReadSeq == seq) conv.pendingReadSeq = 0;
      });
    },
  );

  /// Refreshes stale conversations, individually or with one page of the list, and purges expired messages.
  Future<void> refreshConversations() async {
    final now = _cache.now;
    var due = _cache.due.where((conv) => (conv.isStale || conv.refreshAt <= now) && conv.refresh.hasElapsed);
    final needsList = _cache.meta.isListStale || (_cache.meta.hasSkipped && listedAt == null) || due.length > batchSize;
    if (!needsList) _scan = null;
    if (needsList && _listCooldown.hasElapsed) _scan ??= _ListScan(_cache.meta.listChanges);
    if (_scan case final scan?) {
      await _continueList(scan);
      due = due.where((conv) => conv.tail == null || scan.seen.contains(conv.id));
    }
    if (due.isNotEmpty || _purgeable(now).isNotEmpty) await _refresh(due.take(batchSize).toList());
  }

  Future<void> _continueList(_ListScan scan) async {
    final (meta, nodeTime) = (_cache.meta, await _nodeTime());
    final (list, next) = await _fetchListPage(scan.next);
    await _fetchProfiles(_displayedUsers(list));
    await _merge(() => _cache.mergeList(list, nodeTime));
    scan.seen.addAll(list.map((summary) => summary.value.id));
    if (next != null) {
      scan.next = next;
      return;
    }
    final unlisted = _conversations.where((conv) => !scan.seen.contains(conv.id)).toList();
    if (unlisted.isNotEmpty) await _refresh(unlisted);
    if (meta.hasSkipped) listedAt ??= await _connection.tail();
    _scan = null;
    _listCooldown.start();
    await _cache.write(() => meta.isListStale = meta.listChanges != scan.changes);
  }

  Future<void> _refresh(List<ConversationRecord> conversations) async {
    final nodeTime = await _nodeTime();
    final summaries = await _fetchSummaries(conversations);
    await _fetchProfiles(_displayedUsers(summaries));
    await _merge(() {
      final requested = {for (final conv in conversations) conv.id};
      requested.difference({for (final summary in summaries) summary.value.id}).forEach(_cache.drop);
      for (final summary in summaries) {
        _cache.mergeSummary(summary, nodeTime);
      }
      for (final conv in _purgeable(nodeTime)) {
        _cache.purge(_cache.markDirty(conv.id), nodeTime);
      }
    });
  }

  Future<Page?> _fetchPage(PageRequest request) async {
    final (:conv, :thread, :seq, :isOlder) = request;
    final fields = {
      if (!isOlder) 'after': seq - 1 else if (seq < infinity) 'before': seq,
      'thread': ?thread,
      'limit': pageSize,
      'mark': true,
    };
    final page = _noteMark(await _connection.requestForConversation(conv.id, 'history', fields));
    // A missing thread does not mean that the conversation is gone, so treat it as an empty page.
    return page == null && thread == null ? null : Page(request, page ?? {});
  }

  Future<(List<Summary>, Object?)> _fetchListPage(Object? after) async {
    final fields = {'order': 'activity', 'times': true, 'after': ?after, 'limit': after == null ? pageSize : 200};
    final page = _noteMark(await _connection.request('conversations', {...fields, 'mark': true}));
    final list = [for (final json in page.list<Json>('conversations')) Summary(json, page.integer('applied'))];
    return (list, page.flag('more') ? page['next'] : null);
  }

  Future<void> _fetchProfiles(Iterable<String> users) => Future.wait(
    batches(
      users.where((user) => !_fetchedProfiles.contains(user) || !_cache.profiles.containsKey(user)).toSet().toList(),
    ).map((batch) async {
      _cache.mergeProfiles(batch, await _connection.request('profiles', {'users': batch}));
      _fetchedProfiles.addAll(batch);
    }),
  );

  Iterable<String> _displayedUsers(List<Summary> list) =>
      list.expand((summary) => [?summary.value.peer, ?summary.value.last?.sender]);

  Future<int> _nodeTime() async => (await _connection.request('ping')).integer('server_time_ms');

  Iterable<ConversationRecord> _purgeable(int time) =>
      _cache.due.where((conv) => !conv.isStale && conv.purgeAt <= time);

  /// Commits responses together with their marks.
  Future<void> _merge(void Function() change) => _cache.write(() {
    _takeMarks();
    change();
  });

  void _takeMarks() => _marks
    ..forEach(_cache.meta.cover)
    ..clear();

  T _noteMark<T extends Json?>(T response) {
    if (response != null) _marks.add({'mark': response['mark'], 'applied': response['applied']});
    return response;
  }

  /// Fetches the whole list, and then each stored conversation that it lacked: one that moves to the front between two
  /// page requests is on neither page.
  Future<List<Summary>> _fetchFullList() async {
    final listed = <String, Summary>{};
    Object? after;
    do {
      final (list, next) = await _fetchListPage(after);
      listed.addAll({for (final summary in list) summary.value.id: summary});
      after = next;
    } while (after != null);
    final moved = await _fetchSummaries(_conversations.where((conv) => !listed.containsKey(conv.id)));
    return [...moved, ...listed.values];
  }

  Future<List<Summary>> _fetchSummaries(Iterable<ConversationRecord> conversations) async {
    final responses = await _mapConcurrently(
      conversations,
      (conv) =>
          _connection.requestForConversation(conv.id, 'conversation', {'times': true, 'mark': true}).then(_noteMark),
    );
    return [for (final ok in responses.values.nonNulls) Summary(ok.object('conversation'), ok.integer('applied'))];
  }

  Future<Map<String, T>> _mapConcurrently<T>(
    Iterable<ConversationRecord> conversations,
    Future<T> Function(ConversationRecord) fetch,
  ) async => {
    for (final batch in batches(conversations.toList()))
      ...Map.fromIterables(batch.map((conv) => conv.id), await Future.wait(batch.map(fetch))),
  };

  /// Whether a conversation ID belongs to a different group since a restore.
  bool _isDifferentGroup(Conversation? old, Conversation now) =>
      old != null && (old.kind != now.kind || (old.version == null && now.version == null && old.name != now.name));
}
