import 'dart:async';

import 'cache.dart';
import 'checks.dart';
import 'copies.dart';
import 'engine.dart';
import 'exception.dart';
import 'json.dart';
import 'model.dart';
import 'reader.dart';
import 'records.dart';
import 'session.dart';
import 'transmission.dart';
import 'value_stream.dart';
import 'wire.dart';

const _maxEntries = 1000, _maxUploads = 2;

Json sentAs(String conversation, Message message, {bool duplicate = false}) => {
  'conversation': conversation,
  'seq': message.seq,
  'at_ms': message.atMs,
  'duplicate': duplicate,
};

/// The durable queue of pending writes: sends, and "changes" (edits, recalls, reactions and leaves). Entries survive
/// restarts, and are transmitted in order within each conversation. See "The outbox" in docs/clients.md.
final class Outbox {
  Outbox(this._engine) : _cache = _engine.cache;

  final Engine _engine;
  final Cache _cache;
  final _results = <String, Completer<Json>>{};
  final progress = Variable<Map<String, double>>(const {});

  /// Completes when earlier calls have queued their entries. This preserves call order while files are copied.
  var _admission = Future<void>.value();

  Iterable<Entry> get _entries => _cache.outbox.values;

  Future<Delivery> send(Json fields, List<LocalFile> files) async {
    final (entry, result) = await _accept({'fields': fields}, files, null);
    return Delivery(entry.clientId, result.then(Sent.fromJson)..ignore());
  }

  /// Queues an edit, recall, reaction or leave, to be transmitted after the [earlier] calls. Returns the node's
  /// response.
  Future<Json> change(String operation, Json fields, Future<void>? earlier) async {
    checkChange(operation, fields);
    final (entry, result) = await _accept({'operation': operation, 'id': randomId(), 'fields': fields}, [], earlier);
    try {
      return await result;
    } on RoostException catch (error) {
      if (error != closedError) await attempt(_engine.turns.hold(() => discard(entry.clientId)));
      rethrow;
    }
  }

  Future<Delivery> retry(String clientId) async {
    _engine.life.check();
    final entry = _cache.outbox[clientId] ?? (throw RoostException('not_found', 'the outbox has no message $clientId'));
    if (entry.error?.code == 'restored') throw restoredError;
    final place = {
      'conversation': entry.conversation,
      'seq': entry.fields['seq'] ?? 0,
      'at_ms': entry.atMs,
      'duplicate': false,
    };
    final sent = entry.sent == null
        ? _result(entry).then((ok) => Sent.fromJson(entry.isSend ? ok : place))
        : Future.value(entry.sent!);
    final delivery = Delivery(clientId, sent..ignore());
    if (entry.error != null) {
      await _cache.write(
        () => _cache.save(
          entry
            ..error = null
            ..triedMs = null,
        ),
      );
    }
    return delivery;
  }

  Future<bool> discard(String clientId) async {
    final entry = _cache.outbox[clientId];
    if (entry == null || (entry.error == null && entry.triedMs != null)) return false;
    const discarded = RoostException('discarded', 'the message was discarded');
    entry.transfer?.end(discarded);
    await _cache.write(() => _cache.dequeue(clientId));
    _results.remove(clientId)?.completeError(discarded);
    return true;
  }

  /// Waits until earlier calls have queued their entries, and returns the client IDs of all entries.
  Future<Set<String>> admitted() => _admission.then((_) => _cache.outbox.keys.toSet());

  void confirm(String clientId, Json ok) => _results.remove(clientId)?.complete(ok);

  /// After a reload, completes the calls whose entries another client of this store has sent or discarded. [before] is
  /// the outbox before the reload.
  void reconcile(Iterable<Outgoing> before) {
    for (final one in before.where(
      (one) => _results.containsKey(one.clientId) && !_cache.outbox.containsKey(one.clientId),
    )) {
      final row = _cache.find(one.to, one.conversation);
      final stored = row == null || one.operation != 'send' ? <Json>[] : _cache.messages(row).take(_maxEntries);
      final json = stored
          .where((json) => json['client_id'] == one.clientId && json['sender'] == _cache.user)
          .firstOrNull;
      if (json != null) confirm(one.clientId, sentAs(row!.id, Message.fromJson(json)));
      if (one.operation != 'send') confirm(one.clientId, {});
      _results
          .remove(one.clientId)
          ?.completeError(const RoostException('unconfirmed', 'another client has sent or discarded it'));
    }
    reportFailures();
  }

  void reportFailures() {
    for (final entry in _entries) {
      if (entry.error case final error?) _results.remove(entry.clientId)?.completeError(error);
    }
  }

  /// Removes confirmed sends that the conversation has moved past. A message's queue item normally removes its entry,
  /// but none arrives if the message was recalled or has expired.
  Future<void> removePassed() async {
    bool isPassed(Entry entry) {
      final (sent, row) = (entry.sent, _cache.rows[entry.sent?.conversation]);
      return sent != null && (row == null || (!row.isStale && (row.tail ?? 0) >= sent.seq));
    }

    final passed = _entries.where(isPassed).map((entry) => entry.clientId).toList();
    if (passed.isNotEmpty) await _cache.write(() => passed.forEach(_cache.dequeue));
  }

  void close() {
    _results
      ..forEach((_, result) => result.completeError(closedError))
      ..clear();
    progress.close();
  }

  Future<void> run(Session session) async {
    final connection = session.connection;
    final busy = <Entry, Future<void>>{};
    try {
      while (true) {
        final lanes = busy.keys.map(_lane).toSet();
        final next = _entries.where((entry) => entry.error == null && entry.sent == null && lanes.add(_lane(entry)));
        for (final entry in next.where((entry) => entry.isAccepted).toList()) {
          if (busy.length >= atATime) break;
          if (entry.needsUpload && busy.keys.where((other) => other.needsUpload).length >= _maxUploads) continue;
          busy[entry] = connection.life.supervise(Transmission(_engine, session, entry).run()).whenComplete(() {
            busy.remove(entry);
            _engine.signal();
          });
        }
        await connection.life.wait(_engine.nextChange);
      }
    } finally {
      await Future.wait(busy.values);
      for (final entry in _entries) {
        entry.sent = null;
      }
    }
  }

  Future<(Entry, Future<Json>)> _accept(Json json, List<LocalFile> files, Future<void>? earlier) =>
      _engine.turns.hold(() async {
        checkMessage(json.object('fields'), _engine.limits, files.length);
        final (previous, admitted) = (_admission, Completer<void>());
        _admission = admitted.future;
        try {
          await previous;
          // Make room by dropping a failed change, since the application may never discard those.
          final failed = _entries.length < _maxEntries
              ? null
              : _entries.firstWhere(
                  (entry) => !entry.isSend && entry.error != null,
                  orElse: () => throw const RoostException('outbox_full', 'the outbox has $_maxEntries entries'),
                );
          if (failed != null) await discard(failed.clientId);
          if (files.isNotEmpty) {
            json['local_files'] = await _cache.copies.add(files, sizeOf(_entries.expand((entry) => entry.localFiles)));
          }
        } finally {
          admitted.complete();
        }
        return _commit(_cache.newEntry(json)..earlier = earlier);
      });

  Future<(Entry, Future<Json>)> _commit(Entry entry) async {
    // If the message will be transmitted at once, set `tried_ms` now to save a second commit.
    final isNext = _engine.link.session != null && _entries.every((other) => other.sent != null);
    if (isNext && entry.isSend && !entry.needsUpload) entry.triedMs = _cache.now;
    final result = _result(entry);
    try {
      await _cache.write(() => _cache.save(entry));
    } on RoostException {
      _results.remove(entry.clientId);
      await _cache.copies.remove(entry.localFiles);
      await attempt(_cache.write(() => _cache.dequeue(entry.clientId)));
      rethrow;
    }
    return (entry..isAccepted = true, result);
  }

  Future<Json> _result(Entry entry) => (_results[entry.clientId] ??= Completer()).future..ignore();

  (String?, String?) _lane(Entry entry) {
    final peer = entry.to ?? _cache.rows[entry.conversation]?.peer;
    return (peer, peer == null ? entry.conversation : null);
  }
}
