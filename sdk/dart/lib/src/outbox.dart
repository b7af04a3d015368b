import 'dart:async';

import 'cache.dart';
import 'checks.dart';
import 'connection.dart';
import 'engine.dart';
import 'exception.dart';
import 'json.dart';
import 'model.dart';
import 'reader.dart';
import 'records.dart';
import 'wire.dart';

const _maxEntries = 1000;

Sent sentAs(String conversation, Message message, {bool duplicate = false}) =>
    Sent.fromJson({'conversation': conversation, 'seq': message.seq, 'at_ms': message.atMs, 'duplicate': duplicate});

/// "The outbox" in docs/clients.md.
final class Outbox {
  Outbox(this._engine) : _cache = _engine.cache;

  final Engine _engine;
  final Cache _cache;
  final _results = <String, Completer<Sent>>{};

  Iterable<Entry> get _entries => _cache.outbox.values;

  Future<Delivery> accept(Json fields) async {
    checkMessage(fields, _engine.limits);
    if (_entries.length >= _maxEntries) {
      throw const RoostException('outbox_full', 'the outbox has $_maxEntries messages');
    }
    final entry = _cache.newEntry(fields);
    // This saves a second commit for a message that is transmitted at once.
    if (_engine.link.session != null && _entries.every((other) => other.sent != null)) entry.triedMs = _cache.now;
    final delivery = _delivery(entry);
    try {
      await _cache.write(() => _cache.save(entry));
    } on RoostException {
      _results.remove(entry.clientId);
      await _cache.write(() => _cache.dequeue(entry.clientId)).catchError((Object _) {});
      rethrow;
    }
    entry.isAccepted = true;
    _engine.signal();
    return delivery;
  }

  Future<Delivery> retry(String clientId) async {
    _engine.life.check();
    final entry = _cache.outbox[clientId] ?? (throw RoostException('not_found', 'the outbox has no message $clientId'));
    if (entry.error?.code == 'restored') throw restoredError;
    final delivery = _delivery(entry);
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
    await _cache.write(() => _cache.dequeue(clientId));
    _results.remove(clientId)?.completeError(const RoostException('discarded', 'the message was discarded'));
    return true;
  }

  bool isWaiting(Entry entry) => _cache.outbox.containsKey(entry.clientId) && entry.error == null && entry.sent == null;

  void confirm(String clientId, Sent sent) => _results.remove(clientId)?.complete(sent);

  void reportFailures() {
    for (final entry in _entries) {
      if (entry.error case final error?) _results.remove(entry.clientId)?.completeError(error);
    }
  }

  /// Removes the stored messages whose item will not come.
  Future<void> removePassed() async {
    bool isPassed(Entry entry) {
      final (sent, row) = (entry.sent, _cache.rows[entry.sent?.conversation]);
      return sent != null && (row == null || (!row.isStale && (row.tail ?? 0) >= sent.seq));
    }

    final passed = _entries.where(isPassed).map((entry) => entry.clientId).toList();
    if (passed.isNotEmpty) await _cache.write(() => passed.forEach(_cache.dequeue));
  }

  void close() => _results
    ..forEach((_, result) => result.completeError(closedError))
    ..clear();

  Future<void> run(Connection connection) async {
    final busy = <Entry, Future<void>>{};
    try {
      while (true) {
        final lanes = busy.keys.map(_lane).toSet();
        final next = _entries.where((entry) => entry.error == null && entry.sent == null && lanes.add(_lane(entry)));
        for (final entry in next.where((entry) => entry.isAccepted).take(atATime - busy.length).toList()) {
          busy[entry] = connection.life.supervise(_deliver(connection, entry)).whenComplete(() {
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

  Delivery _delivery(Entry entry) {
    if (entry.sent case final sent?) return Delivery(entry.clientId, Future.value(sent));
    return Delivery(entry.clientId, (_results[entry.clientId] ??= Completer()).future..ignore());
  }

  (String?, String?) _lane(Entry entry) {
    final peer = entry.message.to ?? _cache.rows[entry.message.conversation]?.peer;
    return (peer, peer == null ? entry.message.conversation : null);
  }

  Future<void> _deliver(Connection connection, Entry entry) async {
    if (entry.triedMs == null) await _cache.write(() => _cache.save(entry..triedMs = _cache.now));
    final Sent? sent;
    try {
      sent = await connection.life.retry<Sent?>(() async {
        if (!_cache.outbox.containsKey(entry.clientId)) return null;
        final isRemembered = _cache.now - entry.triedMs! < _engine.limits.dedupWindowMs * 0.95;
        return isRemembered
            ? Sent.fromJson(await connection.request('send', entry.fields))
            : await _search(connection, entry);
      });
    } on RoostException catch (error) {
      connection.life.check();
      if (_cache.outbox.containsKey(entry.clientId)) await _cache.write(() => _cache.save(entry..error = error));
      return;
    }
    if (sent == null) return;
    final id = sent.conversation;
    if (!_cache.rows.containsKey(id)) await _cache.write(() => _cache.change(id).peer = entry.message.to);
    confirm(entry.clientId, entry.sent = sent);
  }

  /// Finds a message whose `client_id` the cluster may have forgotten.
  Future<Sent> _search(Connection connection, Entry entry) async {
    await _engine.until(() => connection.isCaughtUp, connection.life);
    final id = entry.message.conversation ?? _cache.find(entry.message.to, null)?.id;
    for (int? before; id != null;) {
      final page = await connection.about(id, 'history', {'before': ?before});
      if (page == null) break;
      final HistoryPage(:messages, :more) = HistoryPage.fromJson(page);
      final found = messages.where((one) => one.clientId == entry.clientId && one.sender == _cache.user).firstOrNull;
      if (found != null) return sentAs(id, found, duplicate: true);
      if (!more || messages.isEmpty || messages.first.atMs < entry.triedMs! - Duration.millisecondsPerHour) break;
      before = messages.first.seq;
    }
    throw const RoostException(
      'unconfirmed',
      'the message may have been stored, and it is too late to repeat it safely',
    );
  }
}
