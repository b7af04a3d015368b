import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'exception.dart';
import 'json.dart';
import 'records.dart';
import 'timing.dart';

const _maxFrame = 4 << 20;
const _tickMs = 500, _quietMs = 1000, _idleMs = 10000, _pingTimeoutMs = 2000;
const _minBytesPerMs = 3;

typedef _Pending = ({String operation, int bytes, Completer<Json> response});

/// Extra time added to the ping timeout on a slow link. It grows after each timeout, and carries over to the next
/// connection.
final class Allowance {
  final reset = Throttle();
  var ms = 0;

  void grow() => ms = [6000, 40000, 400000].firstWhere((step) => step > ms, orElse: () => ms);
}

/// One WebSocket: matches responses to requests, and notices a silent node. Any failure ends [life].
final class Connection {
  Connection(this._socket, this.life, this._allowance, {required this.onPush, required this.onTime}) {
    _socket.listen(_receive, onError: life.end, onDone: () => life.end('the node closed the connection'));
    life.onEnd((why) {
      _probe?.cancel();
      for (final request in _pending.values) {
        request.response.completeError(lost(why));
      }
      _pending.clear();
    });
  }

  final Lifetime life;
  final void Function(Json) onPush;
  final void Function(int) onTime;
  final WebSocket _socket;
  final Allowance _allowance;
  final _pending = <int, _Pending>{};
  var _nextId = 1, _silentMs = 0, _sincePingMs = -1, _unavailable = 0;
  var isCaughtUp = false;
  Timer? _probe;

  Future<Json> request(String operation, [Json fields = const {}]) {
    if (life.reason case final why?) return Future.error(lost(why));
    final frame = utf8.encode(jsonEncode({'id': _nextId, operation: fields}));
    final response = Completer<Json>();
    _pending[_nextId++] = (operation: operation, bytes: frame.length, response: response);
    _socket.readyState == WebSocket.open ? _socket.addUtf8Text(frame) : life.end('the node closed the connection');
    return response.future;
  }

  /// Sends a request about a conversation. Returns null on `not_a_member` or `not_found`.
  Future<Json?> about(String conversation, String operation, [Json fields = const {}]) async {
    try {
      return await request(operation, {'conversation': conversation, ...fields});
    } on RoostException catch (error) {
      if (error.code == 'not_a_member' || error.code == 'not_found') return null;
      rethrow;
    }
  }

  /// The sequence number of the newest item in the user's delivery queue, by a linearizable read.
  Future<int> tail() async =>
      (await request('pull', {'after': infinity, 'limit': 1, 'linearizable': true})).integer('tail');

  /// Ends the connection unless a frame arrives soon.
  void probe() {
    if (life.reason != null || (_probe?.isActive ?? false)) return;
    _probe = Timer(const Duration(milliseconds: _pingTimeoutMs), () => life.end('the network has changed'));
    request('ping').ignore();
  }

  /// Starts the heartbeat, which detects an unresponsive node.
  void watch() {
    if (_allowance.reset.isOpen) _allowance.reset.hold(2000);
    final timer = Timer.periodic(const Duration(milliseconds: _tickMs), (_) => _tick());
    life.onEnd((_) => timer.cancel());
  }

  void _tick() {
    _resetAllowanceIfIdle();
    _silentMs += _tickMs;
    if (_sincePingMs < 0 && _silentMs < (_pending.isEmpty ? _idleMs : _quietMs)) return;
    _sincePingMs = _sincePingMs < 0 ? 0 : _sincePingMs + _tickMs;
    final bytes = _pending.values.fold(0, (sum, request) => sum + request.bytes);
    if (_sincePingMs >= _pingTimeoutMs + _allowance.ms + bytes ~/ _minBytesPerMs) {
      if (_probe?.isActive != true) _allowance.grow();
      life.end('the node does not respond');
    } else if (_sincePingMs % _idleMs == 0) {
      request('ping').ignore();
    }
  }

  void _resetAllowanceIfIdle() {
    if (isCaughtUp && _pending.isEmpty && _allowance.reset.isOpen) _allowance.ms = 0;
  }

  void _receive(Object? text) {
    if (life.reason != null) return;
    if (text is! String || text.length > _maxFrame) return life.end('a frame is binary or exceeds 4 MiB');
    if (_sincePingMs >= _pingTimeoutMs) _allowance.reset.hold(60000);
    _silentMs = 0;
    _probe?.cancel();
    _sincePingMs = -1;
    try {
      final frame = jsonDecode(text) as Json;
      if (frame['closing'] case final Json closing) throw RoostException.fromJson(closing);
      if (frame['id'] == null) onPush(frame);
      if (_pending[frame['id']] case final request?) _respond(request, frame);
      _pending.remove(frame['id']);
      _resetAllowanceIfIdle();
    } catch (error) {
      life.end(error);
    }
  }

  void _respond(_Pending request, Json frame) {
    if (frame['error'] case final Json json) {
      final error = RoostException.fromJson(json);
      final isUnavailable = error.code == 'not_available' || error.code == 'deadline_exceeded';
      if (error.code == 'unauthorized' || request.operation == 'ping' || (isUnavailable && ++_unavailable >= 3)) {
        throw error;
      }
      return request.response.completeError(error);
    }
    final ok = frame['ok'] as Json? ?? {};
    if (request.operation != 'ping') _unavailable = 0;
    if (ok['server_time_ms'] case final int time) onTime(time);
    request.response.complete(ok);
  }
}
