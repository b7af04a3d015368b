import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'exception.dart';
import 'json.dart';
import 'timing.dart';

const httpTimeoutMs = 30000;
const _subprotocol = 'roost.v1.json';

/// The nodes, the token, and HTTP requests that move on to the next node after a failure.
final class Http {
  Http(List<String> addresses, this._shared, this._fetchToken) : nodes = addresses.map(_parse).toList() {
    if (nodes.isEmpty) throw ArgumentError('nodes is empty');
  }

  final List<Uri> nodes;
  final HttpClient? _shared;
  final FutureOr<String> Function() _fetchToken;
  late final _client = _shared ?? (HttpClient()..connectionTimeout = const Duration(milliseconds: httpTimeoutMs));
  late var _turn = random.nextInt(nodes.length);
  Future<String>? _token;

  Future<String> token(Lifetime life) async {
    try {
      return (await life.wait(_token ??= Future.sync(_fetchToken), timeoutMs: httpTimeoutMs)).trim();
    } catch (error) {
      life.check();
      dropToken();
      throw RoostException('token_failed', '$error', isRetryable: true);
    }
  }

  void dropToken() => _token = null;

  /// Unlike one from `WebSocket.connect`, this socket is destroyed with [life] even on a dead link.
  Future<WebSocket> upgrade(Uri node, Lifetime life) async {
    final response = await _send(life, 'GET', node.resolve('v1/ws'), const [], {
      'Connection': 'Upgrade',
      'Upgrade': 'websocket',
      'Sec-WebSocket-Version': 13,
      'Sec-WebSocket-Key': base64.encode(List.generate(16, (_) => random.nextInt(256))),
      'Sec-WebSocket-Protocol': _subprotocol,
    });
    if (response.statusCode != HttpStatus.switchingProtocols) {
      throw RoostException.fromJson(await _refusal(life, response));
    }
    final socket = await response.detachSocket();
    life.onEnd((_) => socket.destroy());
    if (response.headers.value('Sec-WebSocket-Protocol') != _subprotocol) {
      throw lost('$node does not speak $_subprotocol');
    }
    return WebSocket.fromUpgradedSocket(socket, serverSide: false, compression: CompressionOptions.compressionOff)
      ..done.ignore();
  }

  /// Makes one attempt. [read] must consume a response that is successful or has one of the [expected] statuses.
  Future<void> once(
    Lifetime parent,
    String method,
    Uri path,
    Future<void> Function(HttpClientResponse) read, {
    Map<String, Object> headers = const {},
    List<int> body = const [],
    Set<int> expected = const {},
  }) async {
    final (life, index, wasCached) = (Lifetime(parent), _turn, _token != null);
    try {
      final all = {...headers, 'Authorization': 'Bearer ${await token(life)}'};
      final response = await life.wait(
        _send(life, method, nodes[index].resolveUri(path), body, all),
        timeoutMs: httpTimeoutMs,
      );
      if (response.statusCode < 300 || expected.contains(response.statusCode)) return await read(response);
      final isUnauthorized = response.statusCode == HttpStatus.unauthorized;
      if (isUnauthorized) dropToken();
      throw RoostException.fromJson({...await _refusal(life, response), if (isUnauthorized) 'retry': wasCached});
    } on Exception catch (error) {
      if (error is! IOException && !(error is RoostException && error.isRetryable)) rethrow;
      _turn = (index + 1) % nodes.length;
      throw asRoost(error);
    } finally {
      life.end(closedError);
    }
  }

  void close() {
    if (_shared == null) _client.close(force: true);
  }

  Future<HttpClientResponse> _send(
    Lifetime life,
    String method,
    Uri url,
    List<int> body,
    Map<String, Object> headers,
  ) async {
    final request = await _client.openUrl(method, url);
    request.done.ignore();
    life
      ..onEnd(request.abort)
      ..check();
    headers.forEach(request.headers.set);
    request
      ..contentLength = body.length
      ..add(body);
    return request.close();
  }

  Future<Json> _refusal(Lifetime life, HttpClientResponse response) async {
    final (status, body) = (response.statusCode, <int>[]);
    await consume(life, response.take(64), body.addAll);
    final Json error = {
      'message': 'HTTP $status',
      'retry': status >= 500 || status == HttpStatus.requestTimeout || status == HttpStatus.tooManyRequests,
      'retry_after_ms': 1000 * (int.tryParse(response.headers.value('Retry-After') ?? '') ?? 0),
    };
    try {
      if (jsonDecode(utf8.decode(body)) case {'error': final Json reported}) error.addAll(reported);
    } on FormatException {
      // It is a proxy's page.
    }
    return error;
  }

  static Uri _parse(String address) {
    final text = address.contains('://') ? address.replaceFirst(RegExp('^ws'), 'http') : 'http://$address';
    final url = Uri.tryParse(text.replaceFirst(RegExp(r'(/v1/ws|/)?$'), '/'));
    if (url != null && url.host.isNotEmpty && (url.isScheme('http') || url.isScheme('https'))) return url;
    throw ArgumentError('$address is neither host:port nor a URL');
  }
}

/// Reads a body to its end, unless it stalls or [life] ends.
Future<void> consume(Lifetime life, Stream<List<int>> body, [FutureOr<void> Function(List<int>)? take]) async {
  final chunks = StreamIterator(body);
  try {
    while (await life.wait(chunks.moveNext(), timeoutMs: httpTimeoutMs)) {
      await take?.call(chunks.current);
    }
  } finally {
    chunks.cancel().ignore();
  }
}
