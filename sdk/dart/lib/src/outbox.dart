import 'dart:async';

import 'cache.dart';
import 'checks.dart';
import 'edit_conditions.dart';
import 'engine.dart';
import 'exception.dart';
import 'fetcher.dart';
import 'json.dart';
import 'model.dart';
import 'outbox_entries.dart';
import 'records.dart';
import 'session.dart';
import 'timing.dart';
import 'transmission.dart';
import 'value_stream.dart';
import 'wire.dart';

const _maxEntries = 1000, _maxUploads = 2;

Json sendResponse(String conversation, Message message, {bool duplicate = false}) => {
  'conversation': conversation,
  'seq': message.seq,
  'at_ms': message.atMs,
  'duplicate': duplicate,
};

/// The durable queue of pending writes: sends, and "changes" (edits, recalls, reactions and leaves). Entries survive
/// restarts, and are transmitted in order within each conversation. See "The outbox" in docs/clients.md.
final class Outbox {
  Outbox(this._engine) : _cache = _engine.cache, conditions = EditConditions(_engine.cache);

  final Engine _engine;
  final Cache _cache;
  final EditConditions conditions;
  final _results = <String, Completer<Json>>{};
  final progress = MutableValueStream<Map<String, double>>(const {});

  /// Completes when earlier calls have queued their entries. This preserves call order while files are copied.
  var _enqueueLock = Future<void>.value();

  /// The entries whose uploads are running.
  final uploading = <OutboxEntry>{};

  OutboxEntries get _entries => _cache.outbox;
  bool get isUploading => uploading.any((entry) => _entries[entry.clientId] == entry);

  Future<Delivery> send(Json fields, List<LocalFile> files) async {
    final (entry, result) = await _enqueue({'fields': fields}, files, null);
    // While the store fails, only a node's response or a later commit accepts the message.
    if (!_cache.isCommitted(entry)) {
      final waiting = CancelScope(_engine.scope);
      await Future.any([
        result,
        _engine.until(() => _cache.isCommitted(entry) && _cache.outbox.containsKey(entry.clientId), waiting),
      ]).whenComplete(() => waiting.end(closedError));
    }
    return Delivery(entry.clientId, result.then(Sent.fromJson)..ignore());
  }

  /// Queues an edit, recall, reaction or leave, to be transmitted after the [earlier] calls. Returns the node's
  /// response.
  Future<Json> change(String operation, Json fields, Future<void>? earlier) async {
    checkChange(operation, fields);
    final (entry, result) = await _enqueue({'operation': operation, 'id': randomId(), 'fields': fields}, [], earlier);
    try {
      return await result;
    } on RoostException catch (error) {
      // A conflict stays, so that the user's text is not lost.
      final stays = error == closedError || isEditConflict(operation, error);
      if (!stays) await succeeds(_engine.access.withStore(() => discard(entry.clientId)));
      rethrow;
    }
  }

  Future<Delivery> retry(String clientId) async {
    _engine.scope.check();
    final entry = _cache.outbox[clientId] ?? (throw RoostException('not_found', 'the outbox has no message $clientId'));
    if (entry.error?.code == 'restored') throw restoredError;
    final changeResult = {
      'conversation': entry.conversation,
      'seq': entry.fields['seq'] ?? 0,
      'at_ms': entry.atMs,
      'duplicate': false,
    };
    final sent = entry.sent == null
        ? _result(entry).then((ok) => Sent.fromJson(entry.isSend ? ok : changeResult))
        : Future.value(entry.sent!);
    final delivery = Delivery(clientId, sent..ignore());
    if (entry.error != null) {
      await _cache.write(() {
        if (isEditConflict(entry.operation, entry.error)) conditions.renew(entry);
        _cache.save(
          entry
            ..error = null
            ..limited = null
            ..firstAttemptMs = null,
        );
      });
    }
    return delivery;
  }

  Future<bool> discard(String clientId) async {
    final entry = _cache.outbox[clientId];
    if (entry == null || (entry.error == null && entry.firstAttemptMs != null)) return false;
    const discarded = RoostException('discarded', 'the message was discarded');
    entry.transfer?.end(discarded);
    await _cache.write(() => _cache.dequeue(clientId));
    _results.remove(clientId)?.completeError(discarded);
    return true;
  }

  /// Waits until earlier calls have queued their entries, and returns the client IDs of all entries.
  Future<Set<String>> queuedIds() => _enqueueLock.then((_) => _cache.outbox.keys.toSet());

  void confirm(String clientId, Json ok) => _results.remove(clientId)?.complete(ok);

  /// After a reload, completes the calls whose entries another client of this store has sent or discarded. [before] is
  /// the outbox before the reload.
  void reconcile(Iterable<Outgoing> before) {
    for (final entry in before.where(
      (entry) => _results.containsKey(entry.clientId) && !_cache.outbox.containsKey(entry.clientId),
    )) {
      final conv = _cache.find(entry.to, entry.conversation);
      final stored = conv == null || entry.operation != 'send' ? <Json>[] : _cache.messages(conv).take(_maxEntries);
      final json = stored
          .where((json) => json['client_id'] == entry.clientId && json['sender'] == _cache.user)
          .firstOrNull;
      if (json != null) confirm(entry.clientId, sendResponse(conv!.id, Message.fromJson(json)));
      if (entry.operation != 'send') confirm(entry.clientId, {});
      _results
          .remove(entry.clientId)
          ?.completeError(const RoostException('unconfirmed', 'another client has sent or discarded it'));
    }
    reportFailures();
  }

  void reportFailures() {
    for (final entry in _entries.unreported) {
      if (entry.error case final error?) _results.remove(entry.clientId)?.completeError(error);
    }
    _entries.unreported.clear();
  }

  /// Removes confirmed sends that the conversation has moved past. A message's queue item normally removes its entry,
  /// but none arrives if the message was recalled or has expired.
  Future<void> removeConfirmed() async {
    bool isConfirmed(OutboxEntry entry) {
      final (sent, conv) = (entry.sent, _cache.conversations[entry.sent?.conversation]);
      return sent != null && (conv == null || (!conv.isStale && (conv.tail ?? 0) >= sent.seq));
    }

    final confirmed = _entries.answered.where(isConfirmed).toList();
    if (confirmed.isNotEmpty) await _cache.write(() => confirmed.forEach(_removeSent));
  }

  /// A summary or a page may have brought the message before its item. Its files then move to the media cache.
  void _removeSent(OutboxEntry entry) {
    final conv = _cache.conversations[entry.sent!.conversation];
    final json = conv == null ? null : _cache.message(conv, entry.sent!.seq);
    _cache.dequeue(entry.clientId, json == null ? null : (_cache.markDirty(conv!.id), Message.fromJson(json)));
  }

  void close() {
    _results
      ..forEach((_, result) => result.completeError(closedError))
      ..clear();
    progress.close();
  }

  Future<void> run(Session session) async {
    final connection = session.connection;
    final inFlight = <OutboxEntry, Future<void>>{};
    try {
      while (true) {
        for (final entry in _next(inFlight.keys)) {
          inFlight[entry] = connection.scope.supervise(Transmission(_engine, session, entry).run()).whenComplete(() {
            inFlight.remove(entry);
            _engine.signal();
          });
        }
        await connection.scope.wait(_engine.nextChange);
      }
    } finally {
      await Future.wait(inFlight.values);
      for (final entry in _entries.answered.toList()) {
        _entries.update(entry..sent = null);
      }
    }
  }

  /// The entries to transmit now, besides those [inFlight].
  List<OutboxEntry> _next(Iterable<OutboxEntry> inFlight) {
    final held = inFlight.where(_waitsLong).map(_lane).toSet();
    // A recall or a leave passes the entries that a limit holds for long.
    Object laneOf(OutboxEntry entry) => (_lane(entry), entry.withdraws && held.contains(_lane(entry)));
    final lanes = inFlight.map(laneOf).toSet();
    final next = <OutboxEntry>[];
    var uploads = inFlight.where((entry) => entry.needsUpload).length;
    for (final entry in _entries.heads.where((entry) => lanes.add(laneOf(entry)) && entry.isReady)) {
      if (inFlight.length + next.length >= batchSize) break;
      if (!entry.needsUpload || uploads++ < _maxUploads) next.add(entry);
    }
    return next;
  }

  Future<(OutboxEntry, Future<Json>)> _enqueue(Json json, List<LocalFile> files, Future<void>? earlier) =>
      _engine.access.withStore(() async {
        checkMessage(json.object('fields'), _engine.limits, files.length);
        final (previous, admitted) = (_enqueueLock, Completer<void>());
        _enqueueLock = admitted.future;
        try {
          await previous;
          // Make room by dropping a failed change, since the application may never discard those.
          final failed = _entries.length < _maxEntries
              ? null
              : _entries.failedChanges.firstOrNull ??
                    (throw const RoostException('outbox_full', 'the outbox has $_maxEntries entries'));
          if (failed != null) await discard(failed.clientId);
          if (files.isNotEmpty) {
            json['local_files'] = await _copy(files).onError<RoostException>(
              (_, _) => _cache.media.sweep({}).then((_) => _copy(files)),
              test: (error) => error.code == 'storage' && files.every((local) => local.file.existsSync()),
            );
          }
        } finally {
          admitted.complete();
        }
        return _commit(_cache.newEntry(json)..earlier = earlier);
      });

  Future<List<Json>> _copy(List<LocalFile> files) => _cache.stagedFiles.add(files, _entries.fileBytes);

  Future<(OutboxEntry, Future<Json>)> _commit(OutboxEntry entry) async {
    // If the message will be transmitted at once, record its first attempt now to save a second commit.
    final isNext = _engine.connections.session != null && _entries.answered.length == _entries.length;
    if (isNext && entry.isSend && !entry.needsUpload) entry.firstAttemptMs = _cache.now;
    final result = _result(entry);
    try {
      await _cache.write(() {
        if (entry.operation == 'edit') conditions.apply(entry);
        _cache.save(entry);
      });
    } on RoostException {
      _results.remove(entry.clientId);
      await _cache.stagedFiles.remove(entry.localFiles);
      // The store is corrupt or closed, so only memory may have the entry.
      _cache.outbox.remove(entry.clientId);
      rethrow;
    }
    entry.isReady = true;
    _engine.signal();
    return (entry, result);
  }

  Future<Json> _result(OutboxEntry entry) => (_results[entry.clientId] ??= Completer()).future..ignore();

  bool _waitsLong(OutboxEntry entry) => !entry.withdraws && (entry.limited?.untilMs ?? 0) - _cache.now > longestWaitMs;

  (String?, String?) _lane(OutboxEntry entry) {
    final peer = entry.to ?? _cache.conversations[entry.conversation]?.peer;
    return (peer, peer == null ? entry.conversation : null);
  }
}
