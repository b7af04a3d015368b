import 'dart:math';

import 'connection.dart';
import 'engine.dart';
import 'exception.dart';
import 'fetcher.dart';
import 'items.dart';
import 'json.dart';
import 'model.dart';
import 'session.dart';
import 'timing.dart';
import 'value_stream.dart';

const _maxBacklog = 1000;
const _finished = RoostException('connection_lost', 'the client ended the connection', isRetryable: true);

/// The reconnect loop: keeps a session with some node while one is needed, with failover and backoff. See "Connecting"
/// in docs/clients.md.
final class ConnectionManager {
  ConnectionManager(this._engine);

  final status = MutableValueStream(const Status(Phase.connecting));
  final isCatchingUp = MutableValueStream(true);
  final restores = <Restore>[];
  final Engine _engine;
  final _timeoutExtension = TimeoutExtension();
  var _failures = 0, _abandonedConnects = 0;
  Session? session;
  CancelScope? _attempt;
  Connection? _connection;

  /// Completes when the connection attempt is old enough that a network change may abort it.
  Future<void>? _grace;

  bool get isIdle => _attempt == null;
  bool get isReplaced => status.value.phase == Phase.replaced;
  int get _round => _failures ~/ _engine.http.nodes.length;

  Future<void> run() async {
    final nodes = _engine.http.nodes;
    var nodeIndex = random.nextInt(nodes.length);
    while (true) {
      await _engine.until(() => !isReplaced);
      if (!_engine.needsConnection) _report(const Status(Phase.suspended));
      await _engine.until(() => _engine.needsConnection);
      if (status.value.phase != Phase.connecting) _report(const Status(Phase.connecting));
      final scope = _attempt = CancelScope(_engine.scope);
      _grace = succeeds(scope.sleep(1000));
      _suspend(scope).ignore();
      await scope.supervise(_connect(nodes[nodeIndex % nodes.length], scope));
      scope.end(_finished);
      _attempt = _connection = null;
      _engine.signal();
      _engine.scope.check();
      if (scope.reason == _finished) continue;
      nodeIndex++;
      await _backOff(scope.reason!);
    }
  }

  /// Handles a possible network change: resets the backoff, and probes the open connection. See "When the network
  /// returns" in docs/clients.md.
  void wake() {
    if (_engine.scope.reason != null) return;
    _failures = _timeoutExtension.ms = 0;
    _engine.http.wake();
    _connection?.probe();
    final pending = _attempt;
    _grace?.then((_) {
      if (pending != _attempt || _connection != null) return;
      _engine.http.dropPendingToken();
      pending?.end('the network has changed');
    });
    _engine.signal();
  }

  /// Like [wake], but also reconnects after another connection of this device has replaced ours.
  void reclaim() {
    if (isReplaced) _report(const Status(Phase.connecting));
    wake();
  }

  /// Tolerates one `replaced` error: a `connect` that the store's previous holder abandoned may arrive late and
  /// displace ours.
  void expectLateConnect() => _abandonedConnects = max(1, _abandonedConnects);

  /// Tells the status's listeners when the store fails or recovers.
  void reportDurability() {
    if (status.value.isDurable != _engine.cache.isDurable) _report(status.value);
  }

  void reportFailure(RoostException error) => _report(Status(Phase.connecting, error: error));

  Future<void> _suspend(CancelScope scope) async {
    await _engine.until(() => !_engine.needsConnection, scope);
    await session?.flushAck();
    scope.end(_finished);
  }

  Future<void> _backOff(RoostException error) async {
    if (error.code == 'replaced') {
      if (_abandonedConnects == 0) return _report(const Status(Phase.replaced));
      _abandonedConnects--;
    }
    if (error.code == 'unauthorized') _engine.http.dropToken();
    reportFailure(error);
    final pause = CancelScope(_engine.scope);
    final elapsed = pause.sleep(backoffMs(_round, error));
    _failures++;
    await Future.any([elapsed, _engine.until(() => _failures == 0 || !_engine.needsConnection, pause)]);
    pause.end(_finished);
  }

  Future<void> _connect(Uri node, CancelScope scope) async {
    final Engine(:cache, :http) = _engine;
    final (meta, inbox, timeoutMs) = (cache.meta, <Json>[], 3000 << min(_round, 3));
    if (cache.isMemoryFull) throw memoryFullError;
    // Send any pending logout of this device first. Sent later, it would end the new login.
    if (!_engine.isLoggingOut) {
      await _engine.logouts.send(scope, http.preferred, _engine.isOwnLogout, isLastAttempt: true);
    }
    final token = await http.token(scope);
    final connection = Connection(
      await scope.wait(http.upgrade(node, scope), timeoutMs: timeoutMs),
      scope,
      _timeoutExtension,
      log: cache.log,
      onTime: (time) => meta.clockOffset = time - DateTime.now().millisecondsSinceEpoch,
      onPush: (push) {
        if (push['items'] == null) return _engine.ephemeral.handlePush(push);
        inbox.add(push.object('items'));
        _engine.signal();
      },
    );
    final isInBackground = _engine.isInBackground;
    final connected = await _handshake(connection, token, timeoutMs, isInBackground: isInBackground);
    if (connected['user'] != meta.user) {
      throw RoostException('unauthorized', 'the token belongs to ${connected['user']}, not ${meta.user}');
    }
    _connection = connection..heartbeat();
    http.prefer(node);
    meta
      ..limits = connected.object('limits')
      ..logoutKey = connected['logout_key'] as String? ?? meta.logoutKey;
    final (after, isResumed) = (meta.after, connected.flag('resumed'));
    final isOnlyTrimmed = connected.integer('cursor') > 0 && !connected.flag('restored');
    final canSkip = isOnlyTrimmed && cache.conversations.values.every((conv) => conv.retainedUpTo == 0);
    if (cache.hasNewOwner(connected) || (after != null && !isResumed && !canSkip)) {
      return Fetcher(cache, connection).fullResync(connected, restores);
    }
    final skips = after == null || !isResumed || meta.limits['window'] == 0;
    await cache.write(() {
      if (!connected.flag('cache_valid')) cache.doubtNewerRows();
      for (final conv in cache.conversations.values) {
        conv.hasFreshReceipts = false;
      }
      skips ? cache.skipAhead(connected) : meta.advance(after, connected);
    });
    if (skips) return;
    scope.check();
    scope.supervise(_reportBackground(connection, isInBackground)).ignore();
    await _serve(node, Session(_engine, connection, inbox, connected, after));
  }

  /// Tells the node whenever the application enters or leaves the background.
  Future<void> _reportBackground(Connection connection, bool reported) async {
    while (true) {
      await _engine.until(() => _engine.isInBackground != reported, connection.scope);
      await connection.request('ping', {'background': reported = _engine.isInBackground});
    }
  }

  Future<Json> _handshake(Connection connection, String token, int timeoutMs, {required bool isInBackground}) async {
    final meta = _engine.cache.meta;
    final response = connection.request('connect', {
      ...meta.connectFields(token),
      'window': meta.after == null ? 0 : itemWindow,
      'max_backlog': _maxBacklog,
      'changes': meta.after != null,
      'background': isInBackground,
      'logout_key': true,
    });
    try {
      return await connection.scope.wait(response, timeoutMs: timeoutMs);
    } on RoostException catch (error) {
      if (error.code == 'connection_lost') _abandonedConnects++;
      rethrow;
    }
  }

  Future<void> _serve(Uri node, Session started) async {
    final (connection, stable) = (started.connection, Cooldown()..start(5000));
    session = started;
    _engine.cache.isOnline = true;
    connection.scope.onEnd((_) {
      session = null;
      _engine.cache.isOnline = false;
      isCatchingUp.value = true;
    });
    _report(Status(Phase.online, node: node));
    final tasks = [
      started.run().then((_) => connection.scope.end(_finished)),
      _engine.outbox.run(started),
      _engine.ephemeral.run(connection),
      connection.scope.retry(() => _engine.sendLogouts(connection.scope)),
    ];
    await Future.wait(tasks.map(connection.scope.supervise));
    if (stable.hasElapsed) _failures = 0;
  }

  void _report(Status next) {
    final (Status(:phase, :node, :error), cache) = (next, _engine.cache);
    status.value = Status(phase, node: node, error: error, isDurable: cache.isDurable);
    cache.log.add([phase.name, ?node?.host, ?node?.port, ?error?.code, if (!cache.isDurable) 'not durable'].join(' '));
    _engine.signal();
  }
}
