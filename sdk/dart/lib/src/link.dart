import 'dart:math';

import 'connection.dart';
import 'engine.dart';
import 'exception.dart';
import 'json.dart';
import 'model.dart';
import 'reader.dart';
import 'session.dart';
import 'timing.dart';
import 'value_stream.dart';

const _window = 1024;
const _finished = RoostException('connection_lost', 'the client ended the connection', isRetryable: true);

/// "Connecting" in docs/clients.md: keeps a session with some node for as long as one is needed.
final class Link {
  Link(this._engine);

  final status = Variable(const Status(Phase.connecting));
  final restores = <Restore>[];
  final Engine _engine;
  final _allowance = Allowance();
  var _failures = 0, _abandonedConnects = 0;
  Session? session;

  bool get isReplaced => status.value.phase == Phase.replaced;
  int get _round => _failures ~/ _engine.http.nodes.length;

  Future<void> run() async {
    final nodes = _engine.http.nodes;
    var turn = random.nextInt(nodes.length);
    while (true) {
      await _engine.until(() => !isReplaced);
      if (!_engine.needsConnection) _report(const Status(Phase.suspended));
      await _engine.until(() => _engine.needsConnection);
      if (status.value.phase != Phase.connecting) _report(const Status(Phase.connecting));
      final life = Lifetime(_engine.life);
      await life.supervise(_connect(nodes[turn % nodes.length], life));
      life.end(_finished);
      _engine.life.check();
      if (life.reason == _finished) continue;
      turn++;
      await _pause(life.reason!);
    }
  }

  /// Checks the connection, or ends the backoff.
  void wake() {
    _failures = 0;
    session?.connection.request('ping').ignore();
    if (isReplaced) _report(const Status(Phase.connecting));
    _engine.signal();
  }

  Future<void> _pause(RoostException error) async {
    if (error.code == 'replaced') {
      if (_abandonedConnects == 0) return _report(const Status(Phase.replaced));
      _abandonedConnects--;
    }
    if (error.code == 'unauthorized') _engine.http.dropToken();
    _report(Status(Phase.connecting, error: error));
    final pause = Lifetime(_engine.life);
    final over = pause.sleep(backoffMs(_round, error));
    _failures++;
    await Future.any([over, _engine.until(() => _failures == 0 || !_engine.needsConnection, pause)]);
    pause.end(_finished);
  }

  Future<void> _connect(Uri node, Lifetime life) async {
    final Engine(:cache, :http) = _engine;
    final (meta, inbox, timeoutMs) = (cache.meta, <Json>[], 3000 << min(_round, 3));
    final token = await http.token(life);
    final connection = Connection(
      await life.wait(http.upgrade(node, life), timeoutMs: timeoutMs),
      life,
      _allowance,
      onTime: (time) => meta.clockOffset = time - DateTime.now().millisecondsSinceEpoch,
      onPush: (push) {
        if (push['items'] == null) return _engine.live.pushed(push);
        inbox.add(push.object('items'));
        _engine.signal();
      },
    );
    final connected = await _handshake(connection, token, timeoutMs);
    if (connected['user'] != meta.user) {
      throw RoostException('unauthorized', 'the token belongs to ${connected['user']}, not ${meta.user}');
    }
    connection.watch();
    final after = meta.after;
    if (after == null || !connected.flag('resumed')) return Reader(cache, connection).startOver(connected, restores);
    await cache.write(() {
      cache.rows.values.where((row) => row.applied > meta.applied).map((row) => row.id).forEach(cache.stale);
      meta
        ..advance(after, connected)
        ..limits = connected.object('limits');
    });
    life.check();
    await _serve(node, Session(_engine, connection, inbox, connected, after));
  }

  Future<Json> _handshake(Connection connection, String token, int timeoutMs) async {
    final meta = _engine.cache.meta;
    final response = connection.request('connect', {
      'token': token,
      'device': {'id': meta.device, 'kind': 'app'},
      'after': ?meta.after,
      'mark': ?meta.mark,
      'applied': meta.applied,
      'window': meta.after == null ? 0 : _window,
    });
    try {
      return await connection.life.wait(response, timeoutMs: timeoutMs);
    } on RoostException catch (error) {
      if (error.code == 'connection_lost') _abandonedConnects++;
      rethrow;
    }
  }

  Future<void> _serve(Uri node, Session started) async {
    final (connection, stable) = (started.connection, Throttle()..hold(5000));
    session = started;
    connection.life.onEnd((_) => session = null);
    _report(Status(Phase.online, node: node));
    Future<void> suspend() async {
      await _engine.until(() => !_engine.needsConnection, connection.life);
      await started.leave();
      connection.life.end(_finished);
    }

    final tasks = [started.run(), _engine.outbox.run(connection), _engine.live.run(connection), suspend()];
    await Future.wait(tasks.map(connection.life.supervise));
    if (stable.isOpen) _failures = 0;
  }

  void _report(Status next) {
    status.value = next;
    _engine.signal();
  }
}
