import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'exception.dart';
import 'json.dart';
import 'timing.dart';

const httpTimeoutMs = 30000;
const _subprotocol = 'roost.v1.json';

typedef BodySink = FutureOr<void> Function(List<int>);

/// An HTTP client that caches the access token, and fails over to the next node after an error.
final class Http {
  Http(List<String> addresses, this._shared, this._fetchToken) : nodes = addresses.map(_parse).toList() {
    if (nodes.isEmpty) throw ArgumentError('nodes is empty');
  }

  final List<Uri> nodes;
  final HttpClient? _shared;
  final FutureOr<String> Function()? _fetchToken;
  late var _client = _shared ?? _newClient();

  /// Clients from before a network change, whose transfers may still be running.
  final _retired = <HttpClient>[];

  /// The running requests, each with the timer that restarts it after a network change.
  final _requests = <CancelScope, Timer?>{};
  var _woken = Completer<void>();
  var _hasToken = false, _hasPooled = false;
  late var _nodeIndex = random.nextInt(nodes.length);
  Future<String>? _token;

  /// The nodes, beginning with the one that last worked.
  List<Uri> get preferred => [...nodes.skip(_nodeIndex), ...nodes.take(_nodeIndex)];

  void prefer(Uri node) => _nodeIndex = nodes.indexOf(node);

  Future<String> token(CancelScope scope) async {
    try {
      final token = await scope.wait(_token ??= Future.sync(_fetchToken!), timeoutMs: httpTimeoutMs);
      _hasToken = true;
      return token.trim();
    } catch (error) {
      scope.check();
      dropToken();
      throw RoostException('token_failed', '$error', isRetryable: true);
    }
  }

  void dropToken() {
    _token = null;
    _hasToken = false;
  }

  void dropPendingToken() {
    if (!_hasToken) dropToken();
  }

  /// Drops idle sockets, ends backoffs, and restarts the requests that make no progress within two seconds.
  void wake() {
    if (_hasPooled) {
      _retired.add(_client..close());
      if (_retired.length > 8) _retired.removeAt(0).close(force: true);
      _client = _newClient();
      _hasPooled = false;
    }
    _requests.updateAll(
      (scope, timer) => timer ?? Timer(const Duration(seconds: 2), () => scope.end('the network has changed')),
    );
    _woken.complete();
    _woken = Completer();
  }

  Future<T> retry<T>(CancelScope scope, Future<T> Function() action) =>
      scope.retry(action, triesPerRound: nodes.length, wakeUp: () => _woken.future);

  /// Makes one attempt.
  Future<Json> post(CancelScope scope, String path, Json fields) async {
    final body = <int>[];
    await requestOnce(
      scope,
      'POST',
      Uri(path: path),
      (_) => body.addAll,
      headers: {'Content-Type': 'application/json'},
      body: utf8.encode(jsonEncode(fields)),
    );
    try {
      if (jsonDecode(utf8.decode(body)) case final Json json) return json;
    } on FormatException {
      // Probably a captive portal's page, so the error below is retryable.
    }
    throw connectionLost('the response is no JSON object');
  }

  /// Opens a WebSocket. Unlike with `WebSocket.connect`, the socket is destroyed when [scope] ends, even on a dead
  /// link.
  Future<WebSocket> upgrade(Uri node, CancelScope scope) async {
    final response = await _send(scope, 'GET', node.resolve('v1/ws'), const [], {
      'Connection': 'Upgrade',
      'Upgrade': 'websocket',
      'Sec-WebSocket-Version': 13,
      'Sec-WebSocket-Key': base64.encode(List.generate(16, (_) => random.nextInt(256))),
      'Sec-WebSocket-Protocol': _subprotocol,
    });
    if (response.statusCode != HttpStatus.switchingProtocols) {
      throw RoostException.fromJson(await _parseError(scope, response));
    }
    final socket = await response.detachSocket();
    scope.onEnd((_) => socket.destroy());
    if (response.headers.value('Sec-WebSocket-Protocol') != _subprotocol) {
      throw connectionLost('$node does not speak $_subprotocol');
    }
    return WebSocket.fromUpgradedSocket(socket, serverSide: false, compression: CompressionOptions.compressionOff)
      ..done.ignore();
  }

  /// Makes one attempt. [read] gets a response whose status is successful or [expected], and returns a sink for its
  /// body.
  Future<void> requestOnce(
    CancelScope parent,
    String method,
    Uri path,
    BodySink? Function(HttpClientResponse) read, {
    Map<String, Object> headers = const {},
    List<int> body = const [],
    Set<int> expected = const {},
  }) async {
    final (scope, index, wasCached) = (CancelScope(parent), _nodeIndex, _token != null);
    _requests[scope] = null;
    try {
      final all = {...headers, if (_fetchToken != null) 'Authorization': 'Bearer ${await token(scope)}'};
      _hasPooled = _shared == null;
      final response = await scope.wait(
        _send(scope, method, nodes[index].resolveUri(path), body, all),
        timeoutMs: httpTimeoutMs,
      );
      if (response.statusCode < 300 || expected.contains(response.statusCode)) {
        final sink = read(response);
        return await _consume(scope, response, (chunk) {
          _requests[scope]?.cancel();
          _requests[scope] = null;
          return sink?.call(chunk);
        });
      }
      final isUnauthorized = response.statusCode == HttpStatus.unauthorized;
      if (isUnauthorized) dropToken();
      throw RoostException.fromJson({...await _parseError(scope, response), if (isUnauthorized) 'retry': wasCached});
    } on Exception catch (error) {
      if (error is! IOException && !(error is RoostException && error.isRetryable)) rethrow;
      _nodeIndex = (index + 1) % nodes.length;
      throw asRoost(error);
    } finally {
      _requests.remove(scope)?.cancel();
      scope.end(closedError);
    }
  }

  void close() {
    for (final client in [..._retired, if (_shared == null) _client]) {
      client.close(force: true);
    }
  }

  Future<HttpClientResponse> _send(
    CancelScope scope,
    String method,
    Uri url,
    List<int> body,
    Map<String, Object> headers,
  ) async {
    final request = await _client.openUrl(method, url);
    request.done.ignore();
    scope
      ..onEnd(request.abort)
      ..check();
    // Disable keep-alive on the application's client, whose idle sockets we cannot drop after a network change.
    if (_shared != null && !headers.containsKey('Upgrade')) request.persistentConnection = false;
    headers.forEach(request.headers.set);
    request
      ..contentLength = body.length
      ..add(body);
    return request.close();
  }

  Future<Json> _parseError(CancelScope scope, HttpClientResponse response) async {
    final (status, body) = (response.statusCode, <int>[]);
    await _consume(scope, response.take(64), body.addAll);
    final Json error = {
      'message': 'HTTP $status',
      'retry': status >= 500 || status == HttpStatus.requestTimeout || status == HttpStatus.tooManyRequests,
      'retry_after_ms': 1000 * (int.tryParse(response.headers.value('Retry-After') ?? '') ?? 0),
    };
    try {
      if (jsonDecode(utf8.decode(body)) case {'error': final Json reported}) error.addAll(reported);
    } on FormatException {
      // A proxy's error page: keep the defaults derived from the status.
    }
    return error;
  }

  static HttpClient _newClient() => HttpClient()..connectionTimeout = const Duration(milliseconds: httpTimeoutMs);

  static Uri _parse(String address) {
    final text = address.contains('://') ? address.replaceFirst(RegExp('^ws'), 'http') : 'http://$address';
    final url = Uri.tryParse(text.replaceFirst(RegExp(r'(/v1/ws|/)?$'), '/'));
    if (url != null && url.host.isNotEmpty && (url.isScheme('http') || url.isScheme('https'))) return url;
    throw ArgumentError('$address is neither host:port nor a URL');
  }
}

/// Reads a body to its end, unless it stalls or [scope] ends.
Future<void> _consume(CancelScope scope, Stream<List<int>> body, BodySink sink) async {
  final chunks = StreamIterator(body);
  try {
    while (await scope.wait(chunks.moveNext(), timeoutMs: httpTimeoutMs)) {
      await sink(chunks.current);
    }
  } finally {
    chunks.cancel().ignore();
  }
}
