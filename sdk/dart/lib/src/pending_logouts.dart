import 'dart:convert';
import 'dart:io';

import 'checks.dart';
import 'exception.dart';
import 'http.dart';
import 'json.dart';
import 'records.dart';
import 'timing.dart';

const logoutMs = 5000;
const _maxPending = 32;

/// Persists and retries the logouts that no node has confirmed, such as those made offline. Each is a file with a
/// logout key, which can remove its device without a token. See "Logout" in docs/clients.md.
final class PendingLogouts {
  PendingLogouts(Directory? parent, this._client)
    : _folder = parent == null ? null : Directory('${parent.path}/roost-logouts');

  /// The logouts that exist only in memory, because there is no folder or writing failed.
  static final _unsaved = <String, Json>{};

  final Directory? _folder;
  final HttpClient? _client;

  static String newName() => '${DateTime.now().millisecondsSinceEpoch}-${randomId()}.json';

  /// Writes the file before its first wait, since the application may end at any moment.
  Future<void> save(String name, Meta meta, List<Uri> nodes) async {
    final logout = _unsaved[name] = {
      'version': 1,
      'key': meta.logoutKey,
      'user': meta.user,
      'device': meta.device,
      'nodes': [for (final node in nodes) '$node'],
    };
    if (_unsaved.length > _maxPending) _unsaved.remove(_unsaved.keys.first);
    if (_folder == null) return;
    try {
      final (file, bytes) = (_file(name)..createSync(recursive: true), utf8.encode(jsonEncode(logout)));
      if (file.lengthSync() != bytes.length) file.writeAsBytesSync(bytes, flush: true);
      _unsaved.remove(name);
      await Future.forEach((await _names()).where((other) => other != name).skip(_maxPending - 1), _remove);
    } on FileSystemException {
      // The logout stays in memory, so this process can still send it.
      await succeeds(_file(name).delete());
    }
  }

  /// Sends the logouts that [shouldSend] selects, first to [nodes] and then to the nodes recorded with each. Returns
  /// whether all were confirmed, and throws a retryable error if one reached no node. With [isLastAttempt], a refused
  /// logout is dropped.
  Future<bool> send(
    CancelScope scope,
    List<Uri> nodes,
    bool Function(Json) shouldSend, {
    bool isLastAttempt = false,
  }) async {
    final results = await Future.wait(
      {..._unsaved.keys, ...await _names()}.map((name) async {
        final logout = _unsaved[name] ?? await _read(name);
        if (logout == null || !shouldSend(logout)) return true;
        final addresses = {...nodes.map((node) => '$node'), ...logout.list<String>('nodes')};
        final isDone = await _post(scope, addresses, logout.string('key'));
        if (isDone || isLastAttempt) await _remove(name);
        return isDone;
      }),
    );
    return !results.contains(false);
  }

  Future<bool> _post(CancelScope parent, Set<String> nodes, String key) async {
    var isRefused = false;
    for (final node in nodes) {
      final (http, scope) = (Http([node], _client, null), CancelScope(parent));
      try {
        await scope.wait(http.post(scope, 'v1/logout', {'key': key}), timeoutMs: logoutMs);
        return true;
      } on RoostException catch (error) {
        parent.check();
        isRefused |= !error.isRetryable;
      } finally {
        scope.end(closedError);
        http.close();
      }
    }
    return isRefused ? false : throw connectionLost('no node confirmed an earlier logout');
  }

  File _file(String name) => File('${_folder!.path}/$name');

  /// The file names of the saved logouts, newest first.
  Future<List<String>> _names() async {
    final files = await _folder?.list().handleError((Object _) {}).toList() ?? [];
    return files.map((file) => file.path.split('/').last).toList()..sort((a, b) => b.compareTo(a));
  }

  Future<Json?> _read(String name) async {
    try {
      final logout = jsonDecode(await _file(name).readAsString());
      return logout is Json && logout['version'] == 1 && logout['key'] is String ? logout : null;
    } on Exception {
      // Another client is still writing the file or has removed it.
      return null;
    }
  }

  Future<void> _remove(String name) async {
    _unsaved.remove(name);
    if (_folder != null) await succeeds(_file(name).delete());
  }
}
