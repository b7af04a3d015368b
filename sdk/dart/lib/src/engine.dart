import 'dart:async';
import 'dart:math';

import 'cache.dart';
import 'checks.dart';
import 'connection_manager.dart';
import 'ephemeral_state.dart';
import 'event_queue.dart';
import 'exception.dart';
import 'files.dart';
import 'http.dart';
import 'json.dart';
import 'model.dart';
import 'outbox.dart';
import 'pending_logouts.dart';
import 'records.dart';
import 'session.dart';
import 'store_access.dart';
import 'store_lock.dart';
import 'timing.dart';
import 'views.dart';
import 'wire.dart';

const _outboxOperations = {'edit', 'recall', 'react', 'leave'};

/// How long background work may make no progress. One chunk of an upload can take longer than a request.
const _stallMs = 25000, _uploadStallMs = 60000;

/// The implementation behind `Roost`. It owns the cache, connection, outbox and views, and runs their tasks.
final class Engine {
  Engine(this.http, this.cache, this.logouts, StoreLock? lock, {required this.isInBackground}) {
    access = StoreAccess(this, lock);
    cache.onCorruption = signal;
    cache.onChange = (changed) {
      views.publish(changed);
      outbox.reportFailures();
      connections.reportDurability();
      signal();
    };
    views.publish(null);
    connections.reportDurability();
    noteProgress();
    _running = Future.wait(
      [access.run(), connections.run(), _tick(), succeeds(sendLogouts(scope))].map(scope.supervise),
    );
  }

  final Http http;
  final Cache cache;
  final PendingLogouts logouts;
  late final StoreAccess access;
  late final fileUrls = FileUrls(http);
  final scope = CancelScope();
  late final events = EventQueue(signal);

  /// Events that wait for their commit. Without `shouldEmit`, the replay of skipped items emits the event later
  /// instead.
  final pendingEvents = <(RoostEvent, {bool shouldEmit})>[];
  late final outbox = Outbox(this);
  late final views = Views(cache);
  late final ephemeral = EphemeralState(this);
  late final connections = ConnectionManager(this);

  /// Runs after the list's profiles were refreshed, so that a return to the application need not read them again.
  final listProfilesPause = Cooldown();
  bool isInBackground;
  var isLoggingOut = false;

  /// The last unfinished call for each ordering key (lane): a conversation, or else an operation.
  final _lanes = <Object, Future<void>>{};
  late final Future<void> _running;
  var _nextChange = Completer<void>();
  var _activeCalls = 0, _activeSyncs = 0;
  final _stall = Cooldown();
  Future<void>? _closing;

  Limits get limits => Limits.fromJson(cache.meta.limits);

  /// Completes on the next [signal], which also fires every second while a connection is needed.
  Future<void> get nextChange => _nextChange.future;

  bool get needsConnection => access.isHeld && hasWork;

  bool get hasWork =>
      !isInBackground ||
      _activeSyncs > 0 ||
      (!_stall.hasElapsed &&
          (_activeCalls > 0 ||
              cache.outbox.values.any((entry) => entry.error == null) ||
              cache.due.any((conv) => conv.pendingReadSeq > 0)));

  /// Gives work in the background more time.
  void noteProgress() => _stall.start(outbox.isUploading ? _uploadStallMs : _stallMs);

  /// Wakes the tasks that wait in [until], so that they check their conditions again.
  void signal() {
    _nextChange.complete();
    _nextChange = Completer();
  }

  Future<void> until(bool Function() condition, [CancelScope? within]) async {
    while (!condition()) {
      await (within ?? scope).wait(nextChange);
    }
  }

  void dispatchEvents() {
    for (final (event, :shouldEmit) in pendingEvents) {
      if (event case MessageReceived(:final conversation, :final message)) {
        if (message.sender == cache.user) outbox.confirm(message.clientId, sendResponse(conversation, message));
        ephemeral.stopTyping(conversation, message.sender);
      }
      if (shouldEmit) events.add(event);
    }
    pendingEvents.clear();
  }

  /// Updates the views and the waiting callers after the cache was reloaded from the store.
  void onReload() {
    pendingEvents.clear();
    final before = [...views.outbox.value, ...views.pendingChanges.value];
    views.publish(null);
    outbox.reconcile(before);
    connections.reportDurability();
  }

  Future<Json> call(String operation, Json fields) {
    checkFrame(fields, limits);
    final (restores, lane) = (connections.restores.length, fields['conversation'] ?? operation);
    final result = _outboxOperations.contains(operation)
        ? outbox.change(operation, fields, _lanes[lane])
        : _runOnline(scope, after: _lanes[lane], (session) async {
            if (operation == 'set_push' && fields['token'] != null) await sendLogouts(scope);
            if (connections.restores.skip(restores).any((restore) => restore.affects(fields))) throw restoredError;
            return session.connection.request(operation, fields);
          });
    // A `join` must not overtake a `leave`.
    if (operation == 'leave' || !_outboxOperations.contains(operation)) {
      final done = _lanes[lane] = result.then((_) {}, onError: (Object _) {});
      done.then((_) => _lanes[lane] == done ? _lanes.remove(lane) : null);
    }
    return result;
  }

  Future<void> sync(Duration timeout) async {
    final job = CancelScope(scope);
    final timer = Timer(timeout, () => job.end(const RoostException('timeout', 'sync did not finish in time')));
    if (isInBackground && _activeCalls == 0 && connections.session == null) connections.wake();
    _activeSyncs++;
    try {
      final queuedIds = await job.wait(access.withStore(outbox.queuedIds));
      until(() => !access.isHeld && cache.corruption == null, job).then((_) => job.end(lockedError)).ignore();
      await job.wait(_runOnline(job, (session) => _catchUp(session, queuedIds, job)));
    } finally {
      _activeSyncs--;
      timer.cancel();
      job.end(closedError);
      signal();
    }
  }

  bool isOwnLogout(Json logout) => logout['user'] == cache.user && logout['device'] == cache.meta.device;

  Future<void> sendLogouts(CancelScope within) =>
      logouts.send(within, http.preferred, (logout) => !isOwnLogout(logout));

  /// The logout is recorded before the first wait, unless another client may have the store.
  Future<bool> logout() {
    final name = PendingLogouts.newName();
    if (access.isHeld && _closing == null && !isLoggingOut) _recordLogout(name).ignore();
    return access.withStore(() => _logout(name));
  }

  Future<void> _recordLogout(String name) async {
    if (_closing == null) cache.recordLogout();
    if (cache.meta.logoutKey != null) await logouts.save(name, cache.meta, http.nodes);
  }

  Future<bool> _logout(String name) async {
    if (_closing != null || isLoggingOut) throw closedError;
    final stopwatch = Stopwatch()..start();
    isLoggingOut = true;
    await _recordLogout(name);
    // Also remove the push token directly: there may be no logout key yet, and a proxy may not forward `/v1/logout`.
    connections.reclaim();
    final limitMs = cache.meta.logoutKey == null ? logoutMs : logoutMs ~/ 2;
    final isUnregistered = await succeeds(scope.wait(call('set_push', {}), timeoutMs: limitMs));
    await (_closing ??= _shutDown(erase: true));
    if (cache.meta.logoutKey == null) return isUnregistered;
    // Save again: the logout key may have just arrived, or erasing the store may have freed space on a full disk.
    await _recordLogout(name);
    final job = CancelScope();
    final sent = job.wait(
      job.retry(() => logouts.send(job, http.preferred, isOwnLogout)),
      timeoutMs: max(1000, logoutMs - stopwatch.elapsedMilliseconds),
    );
    return await sent.onError<RoostException>((_, _) => false).whenComplete(() => job.end(closedError)) ||
        isUnregistered;
  }

  /// Waits first, so that writes in progress still reach the store.
  Future<void> close() async {
    await succeeds(until(() => !access.isInUse));
    await (_closing ??= _shutDown(erase: false));
  }

  /// Closes this client after another client of the same store has logged the device out.
  void abandon() {
    _clearViews();
    close().ignore();
  }

  Future<void> _catchUp(Session session, Set<String> queuedIds, CancelScope job) async {
    Future<void> waitFor(bool Function() condition) async {
      await until(() => connections.session != session || condition(), job);
      if (connections.session != session) throw connectionLost('the connection ended');
    }

    await waitFor(() => !cache.outbox.values.any((entry) => entry.error == null && queuedIds.contains(entry.clientId)));
    final tail = await session.connection.tail();
    await waitFor(() => session.committed >= tail && !cache.isSkipping && cache.meta.replayAfter == null);
    await waitFor(() => !cache.meta.isListStale);
    // Wait until each conversation has been current once. On a busy account, they may never all be current together.
    final waiting = {...cache.due, for (final history in views.histories) ?history.window.conv};
    await waitFor(
      () => (waiting..retainWhere((conv) => cache.conversations[conv.id] == conv && _isBehind(conv))).isEmpty,
    );
    // Flush, since the last response may not be committed and published yet.
    await cache.write(() {});
  }

  bool _isBehind(ConversationRecord conv) =>
      conv.isStale ||
      conv.pendingReadSeq > 0 ||
      conv.needsBackfill ||
      !conv.namedUsers.every(cache.profiles.containsKey) ||
      conv.windows.any((window) => window.missingPage != null);

  void _clearViews() {
    cache.conversations.clear();
    cache.outbox.clear();
    views.publish(null);
  }

  Future<void> _shutDown({required bool erase}) async {
    if (!erase) await connections.session?.flushAck();
    scope.end(closedError);
    await _running;
    await outbox.queuedIds();
    http.close();
    outbox.close();
    if (erase) _clearViews();
    connections.isCatchingUp.close();
    views.close();
    ephemeral.close();
    events.close();
    connections.status
      ..value = const Status(Phase.closed)
      ..close();
    await cache.close(erase: erase);
  }

  Future<void> _tick() async {
    while (true) {
      await until(() => needsConnection);
      views.expire();
      ephemeral.tick();
      signal();
      await scope.sleep(1000);
      // Work in the background may have stalled.
      if (!needsConnection) signal();
    }
  }

  /// Runs [action] with retries, and keeps the client connected meanwhile, even in the background.
  Future<T> _runOnline<T>(CancelScope scope, Future<T> Function(Session) action, {Future<void>? after}) async {
    _activeCalls++;
    signal();
    try {
      await access.withStore(() {});
      await after;
      return await scope.retry(() async {
        await until(() => connections.session != null || connections.isReplaced, scope);
        if (connections.isReplaced) throw const RoostException('replaced', 'this device has connected elsewhere');
        return action(connections.session ?? (throw connectionLost('the connection ended')));
      });
    } finally {
      _activeCalls--;
      noteProgress();
      signal();
    }
  }
}
