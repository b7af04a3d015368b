import 'dart:async';

import 'cache.dart';
import 'checks.dart';
import 'exception.dart';
import 'http.dart';
import 'json.dart';
import 'link.dart';
import 'live.dart';
import 'model.dart';
import 'outbox.dart';
import 'session.dart';
import 'timing.dart';
import 'views.dart';
import 'wire.dart';

/// Joins the parts of a client.
final class Engine {
  Engine(this.http, this.cache, {required this.isInBackground}) {
    cache.onChange = (changed) {
      views.publish(changed);
      outbox.reportFailures();
      signal();
    };
    views.publish(null);
    _running = Future.wait([link.run(), _tick()].map(life.supervise));
  }

  final Http http;
  final Cache cache;
  final life = Lifetime();
  final events = StreamController<RoostEvent>.broadcast();

  /// The events of items that are not durable yet.
  final unannounced = <RoostEvent>[];
  late final outbox = Outbox(this);
  late final views = Views(cache);
  late final live = Live(this);
  late final link = Link(this);
  bool isInBackground;

  final _lanes = <Object, Future<void>>{};
  late final Future<void> _running;
  var _change = Completer<void>();
  var _calls = 0;
  Future<void>? _closing;

  Limits get limits => Limits.fromJson(cache.meta.limits);

  /// Completes when something happens, and every second while a connection is needed.
  Future<void> get nextChange => _change.future;

  bool get needsConnection =>
      !isInBackground ||
      _calls > 0 ||
      cache.outbox.values.any((entry) => entry.error == null) ||
      cache.rows.values.any((row) => row.unsentRead > 0);

  void signal() {
    _change.complete();
    _change = Completer();
  }

  Future<void> until(bool Function() condition, [Lifetime? within]) async {
    while (!condition()) {
      await (within ?? life).wait(nextChange);
    }
  }

  void announce() {
    for (final event in unannounced) {
      if (event case MessageReceived(:final conversation, :final message)) {
        if (message.sender == cache.user) outbox.confirm(message.clientId, sentAs(conversation, message));
        live.stopTyping(conversation, message.sender);
      }
      events.add(event);
    }
    unannounced.clear();
  }

  Future<Json> call(String operation, Json fields) {
    checkFrame(fields, limits);
    final (restores, lane) = (link.restores.length, fields['conversation'] ?? operation);
    final earlier = [if (operation == 'leave') ...cache.outbox.values.where((one) => one.message.conversation == lane)];
    final result = _online(after: _lanes[lane], (session) async {
      if (earlier.isNotEmpty) await until(() => link.session != session || !earlier.any(outbox.isWaiting));
      if (link.restores.skip(restores).any((restore) => restore.affects(fields))) throw restoredError;
      return session.connection.request(operation, fields);
    });
    _lanes[lane] = result.then((_) {}, onError: (Object _) {});
    return result;
  }

  Future<void> sync() => _online((session) async {
    final page = await session.connection.request('pull', {
      'after': session.committed,
      'limit': 1,
      'linearizable': true,
    });
    await until(() => link.session != session || session.committed >= page.integer('tail'));
    await until(() => link.session != session || !cache.meta.isListStale);
    // Row by row, since a busy account may always have some stale one.
    final waiting = cache.rows.values.toSet();
    await until(() {
      waiting.retainWhere((row) => cache.rows[row.id] == row && (row.isStale || row.unsentRead > 0));
      return link.session != session || waiting.isEmpty;
    });
    if (link.session != session) throw lost('the connection ended');
    // The last response may still be on its way to the disk and the views.
    await cache.write(() {});
  });

  Future<void> close({required bool erase}) =>
      _closing != null && erase ? Future.error(closedError) : _closing ??= _shutDown(erase);

  Future<void> _shutDown(bool erase) async {
    await link.session?.leave();
    life.end(closedError);
    await _running;
    http.close();
    outbox.close();
    if (erase) {
      cache.rows.clear();
      cache.outbox.clear();
      views.publish(null);
    }
    views.close();
    live.close();
    events.close().ignore();
    link.status
      ..value = const Status(Phase.closed)
      ..close();
    await cache.close(erase: erase);
  }

  Future<void> _tick() async {
    while (true) {
      await until(() => needsConnection);
      views.expire();
      live.tick();
      signal();
      await life.sleep(1000);
    }
  }

  /// Retries [action] on a connection, which it keeps even in the background.
  Future<T> _online<T>(Future<T> Function(Session) action, {Future<void>? after}) async {
    _calls++;
    signal();
    try {
      await after;
      return await life.retry(() async {
        await until(() => link.session != null || link.isReplaced);
        if (link.isReplaced) throw const RoostException('replaced', 'this device has connected elsewhere');
        return action(link.session ?? (throw lost('the connection ended')));
      });
    } finally {
      if (--_calls == 0) _lanes.clear();
      signal();
    }
  }
}
