import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'debug_log.dart';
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
final class TimeoutExtension {
  final reset = Cooldown();
  var ms = 0;

  void grow() => ms = [6000, 40000, 400000].firstWhere((step) => step > ms, orElse: () => ms);
}

/// One WebSocket: matches responses to requests, and notices a silent node. Any failure ends [scope].
final class Connection {
  Connection(this._socket, this.scope, this._timeoutExtension, {required this.onPush, required this.onTime, this.log}) {
    _socket.listen(_receive, onError: scope.end, onDone: () => scope.end('the node closed the connection'));
    scope.onEnd((cause) {
      _probe?.cancel();
      for (final request in _pending.values) {
        request.response.completeError(connectionLost(cause));
      }
      _pending.clear();
    });
  }

  final CancelScope scope;
  final void Function(Json) onPush;
  final void Function(int) onTime;
  final DebugLog? log;
  final WebSocket _socket;
  final TimeoutExtension _timeoutExtension;
  final _pending = <int, _Pending>{};
  var _nextId = 1, _silentMs = 0, _sincePingMs = -1, _unavailableCount = 0;
  var isCaughtUp = false;
  Timer? _probe;

  Future<Json> request(String operation, [Json fields = const {}]) {
    if (scope.reason case final cause?) return Future.error(connectionLost(cause));
    final frame = utf8.encode(jsonEncode({'id': _nextId, operation: fields}));
    final response = Completer<Json>();
    _pending[_nextId++] = (operation: operation, bytes: frame.length, response: response);
    _socket.readyState == WebSocket.open ? _socket.addUtf8Text(frame) : scope.end('the node closed the connection');
    return response.future;
  }

  /// Sends a request about a conversation. Returns null on `not_a_member` or `not_found`.
  Future<Json?> requestForConversation(String conversation, String operation, [Json fields = const {}]) async {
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
    if (scope.reason != null || (_probe?.isActive ?? false)) return;
    _probe = Timer(const Duration(milliseconds: _pingTimeoutMs), () => scope.end('the network has changed'));
    request('ping').ignore();
  }

  /// Starts the heartbeat, which detects an unresponsive node.
  void heartbeat() {
    if (_timeoutExtension.reset.hasElapsed) _timeoutExtension.reset.start(2000);
    final timer = Timer.periodic(const Duration(milliseconds: _tickMs), (_) => _tick());
    scope.onEnd((_) => timer.cancel());
  }

  void _tick() {
    _resetExtensionIfIdle();
    _silentMs += _tickMs;
    if (_sincePingMs < 0 && _silentMs < (_pending.isEmpty ? _idleMs : _quietMs)) return;
    _sincePingMs = _sincePingMs < 0 ? 0 : _sincePingMs + _tickMs;
    final bytes = _pending.values.fold(0, (sum, request) => sum + request.bytes);
    if (_sincePingMs >= _pingTimeoutMs + _timeoutExtension.ms + bytes ~/ _minBytesPerMs) {
      if (_probe?.isActive != true) _timeoutExtension.grow();
      scope.end('the node does not respond');
    } else if (_sincePingMs % _idleMs == 0) {
      request('ping').ignore();
    }
  }

  void _resetExtensionIfIdle() {
    if (isCaughtUp && _pending.isEmpty && _timeoutExtension.reset.hasElapsed) _timeoutExtension.ms = 0;
  }

  void _receive(Object? text) {
    if (scope.reason != null) return;
    if (text is! String || text.length > _maxFrame) return scope.end('a frame is binary or exceeds 4 MiB');
    if (_sincePingMs >= _pingTimeoutMs) _timeoutExtension.reset.start(60000);
    _silentMs = 0;
    _probe?.cancel();
    _sincePingMs = -1;
    try {
      final frame = jsonDecode(text) as Json;
      if (frame['closing'] case final Json closing) throw RoostException.fromJson(closing);
      if (frame['id'] == null) onPush(frame);
      if (_pending[frame['id']] case final request?) _handleResponse(request, frame);
      _pending.remove(frame['id']);
      _resetExtensionIfIdle();
    } catch (error) {
      scope.end(error);
    }
  }

  void _handleResponse(_Pending request, Json frame) {
    if (frame['error'] case final Json json) {
      final error = RoostException.fromJson(json);
      log?.add('${request.operation}: ${error.code}');
      final isUnavailable = error.code == 'not_available' || error.code == 'deadline_exceeded';
      if (error.code == 'unauthorized' || request.operation == 'ping' || (isUnavailable && ++_unavailableCount >= 3)) {
        throw error;
      }
      return request.response.completeError(error);
    }
    final ok = frame['ok'] as Json? ?? {};
    if (request.operation != 'ping') _unavailableCount = 0;
    if (request.operation != 'ping' && request.operation != 'ack') log?.add('${request.operation}: ok');
    if (ok['server_time_ms'] case final int time) onTime(time);
    request.response.complete(ok);
  }
}
