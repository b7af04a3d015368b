import 'dart:async';
import 'dart:math';

import 'cache.dart';
import 'checks.dart';
import 'exception.dart';
import 'files.dart';
import 'http.dart';
import 'json.dart';
import 'link.dart';
import 'live.dart';
import 'logouts.dart';
import 'model.dart';
import 'outbox.dart';
import 'records.dart';
import 'session.dart';
import 'store_lock.dart';
import 'timing.dart';
import 'turns.dart';
import 'views.dart';
import 'wire.dart';

const _durable = {'edit', 'recall', 'react', 'leave'};

/// The implementation behind `Roost`. It owns the cache, connection, outbox and views, and runs their tasks.
final class Engine {
  Engine(this.http, this.cache, this.logouts, StoreLock? lock, {required this.isInBackground}) {
    turns = Turns(this, lock);
    cache.onDamage = signal;
    cache.onChange = (changed) {
      views.publish(changed);
      outbox.reportFailures();
      signal();
    };
    views.publish(null);
    _running = Future.wait([turns.run(), link.run(), _tick(), attempt(sendLogouts(life))].map(life.supervise));
  }

  final Http http;
  final Cache cache;
  final Logouts logouts;
  late final Turns turns;
  late final fileUrls = FileUrls(http);
  final life = Lifetime();
  final events = StreamController<RoostEvent>.broadcast();

  /// Events that wait for their commit. Without `isDue`, the replay of skipped items emits the event later instead.
  final unannounced = <(RoostEvent, {bool isDue})>[];
  late final outbox = Outbox(this);
  late final views = Views(cache);
  late final live = Live(this);
  late final link = Link(this);
  bool isInBackground;
  var isLoggingOut = false;

  /// The last unfinished call for each ordering key (lane): a conversation, or else an operation.
  final _lanes = <Object, Future<void>>{};
  late final Future<void> _running;
  var _change = Completer<void>();
  var _calls = 0;
  Future<void>? _closing;

  Limits get limits => Limits.fromJson(cache.meta.limits);

  /// Completes on the next [signal], which also fires every second while a connection is needed.
  Future<void> get nextChange => _change.future;

  bool get needsConnection => turns.isHeld && hasWork;

  bool get hasWork =>
      !isInBackground ||
      _calls > 0 ||
      cache.outbox.values.any((entry) => entry.error == null) ||
      cache.rows.values.any((row) => row.unsentRead > 0);

  /// Wakes the tasks that wait in [until], so that they check their conditions again.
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
    for (final (event, :isDue) in unannounced) {
      if (event case MessageReceived(:final conversation, :final message)) {
        if (message.sender == cache.user) outbox.confirm(message.clientId, sentAs(conversation, message));
        live.stopTyping(conversation, message.sender);
      }
      if (isDue) events.add(event);
    }
    unannounced.clear();
  }

  /// Updates the views and the waiting callers after the cache was reloaded from the store.
  void reloaded() {
    unannounced.clear();
    final before = [...views.outbox.value, ...views.pendingChanges.value];
    views.publish(null);
    outbox.reconcile(before);
  }

  Future<Json> call(String operation, Json fields) {
    checkFrame(fields, limits);
    final (restores, lane) = (link.restores.length, fields['conversation'] ?? operation);
    final result = _durable.contains(operation)
        ? outbox.change(operation, fields, _lanes[lane])
        : _online(life, after: _lanes[lane], (session) async {
            if (operation == 'set_push' && fields['token'] != null) await sendLogouts(life);
            if (link.restores.skip(restores).any((restore) => restore.affects(fields))) throw restoredError;
            return session.connection.request(operation, fields);
          });
    // A `join` must not overtake a `leave`.
    if (operation == 'leave' || !_durable.contains(operation)) {
      final done = _lanes[lane] = result.then((_) {}, onError: (Object _) {});
      done.then((_) => _lanes[lane] == done ? _lanes.remove(lane) : null);
    }
    return result;
  }

  Future<void> sync(Duration timeout) async {
    final job = Lifetime(life);
    final timer = Timer(timeout, () => job.end(const RoostException('timeout', 'sync did not finish in time')));
    if (isInBackground && _calls == 0 && link.session == null) link.wake();
    _calls++;
    try {
      final earlier = await job.wait(turns.hold(outbox.admitted));
      until(() => !turns.isHeld && cache.damage == null, job).then((_) => job.end(lockedError)).ignore();
      await job.wait(_online(job, (session) => _catchUp(session, earlier, job)));
    } finally {
      _calls--;
      timer.cancel();
      job.end(closedError);
      signal();
    }
  }

  bool isOwnLogout(Json logout) => logout['user'] == cache.user && logout['device'] == cache.meta.device;

  Future<void> sendLogouts(Lifetime within) => logouts.send(within, http.preferred, (logout) => !isOwnLogout(logout));

  Future<bool> logout() => turns.hold(() async {
    if (_closing != null || isLoggingOut) throw closedError;
    final name = Logouts.newName();
    Future<void> save() async {
      if (cache.meta.logoutKey != null) await logouts.save(name, cache.meta, http.nodes);
    }

    final time = Stopwatch()..start();
    isLoggingOut = true;
    await save();
    // Also remove the push token directly: older nodes issue no logout key, and a proxy may not forward `/v1/logout`.
    link.reclaim();
    final limitMs = cache.meta.logoutKey == null ? logoutMs : logoutMs ~/ 2;
    final isUnregistered = await attempt(life.wait(call('set_push', {}), timeoutMs: limitMs));
    await (_closing ??= _shutDown(erase: true));
    if (cache.meta.logoutKey == null) return isUnregistered;
    // Save again: the logout key may have just arrived, or erasing the store may have freed space on a full disk.
    await save();
    final job = Lifetime();
    final sent = job.wait(
      job.retry(() => logouts.send(job, http.preferred, isOwnLogout)),
      timeoutMs: max(1000, logoutMs - time.elapsedMilliseconds),
    );
    return await sent.onError<RoostException>((_, _) => false).whenComplete(() => job.end(closedError)) ||
        isUnregistered;
  });

  /// Waits first, so that writes in progress still reach the store.
  Future<void> close() async {
    await attempt(until(() => !turns.isInUse));
    await (_closing ??= _shutDown(erase: false));
  }

  /// Closes this client after another client of the same store has logged the device out.
  void abandon() {
    _clearViews();
    close().ignore();
  }

  Future<void> _catchUp(Session session, Set<String> earlier, Lifetime job) async {
    Future<void> reach(bool Function() condition) async {
      await until(() => link.session != session || condition(), job);
      if (link.session != session) throw lost('the connection ended');
    }

    await reach(() => !cache.outbox.values.any((entry) => entry.error == null && earlier.contains(entry.clientId)));
    final tail = await session.connection.tail();
    await reach(() => session.committed >= tail && !cache.meta.hasSkipped && cache.meta.replayAfter == null);
    await reach(() => !cache.meta.isListStale);
    // Wait until each conversation has been current once. On a busy account, they may never all be current together.
    final waiting = cache.rows.values.toSet();
    await reach(() => (waiting..retainWhere((row) => cache.rows[row.id] == row && _isBehind(row))).isEmpty);
    // Flush, since the last response may not be committed and published yet.
    await cache.write(() {});
  }

  bool _isBehind(Row row) =>
      row.isStale ||
      row.unsentRead > 0 ||
      row.lacksUndelivered ||
      !row.people.every(cache.profiles.containsKey) ||
      row.windows.any((window) => window.lacking != null);

  void _clearViews() {
    cache.rows.clear();
    cache.outbox.clear();
    views.publish(null);
  }

  Future<void> _shutDown({required bool erase}) async {
    if (!erase) await link.session?.leave();
    life.end(closedError);
    await _running;
    await outbox.admitted();
    http.close();
    outbox.close();
    if (erase) _clearViews();
    link.isCatchingUp.close();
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

  /// Runs [action] with retries, and keeps the client connected meanwhile, even in the background.
  Future<T> _online<T>(Lifetime life, Future<T> Function(Session) action, {Future<void>? after}) async {
    _calls++;
    signal();
    try {
      await turns.hold(() {});
      await after;
      return await life.retry(() async {
        await until(() => link.session != null || link.isReplaced, life);
        if (link.isReplaced) throw const RoostException('replaced', 'this device has connected elsewhere');
        return action(link.session ?? (throw lost('the connection ended')));
      });
    } finally {
      _calls--;
      signal();
    }
  }
}
