// The inbox holds items that a notification handler fetched, until a client applies them. See "Notification handlers"
// in docs/clients.md.

import 'dart:async';
import 'dart:convert';
import 'dart:io';
import 'dart:math';

import 'connection.dart';
import 'exception.dart';
import 'file_store.dart';
import 'http.dart';
import 'json.dart';
import 'model.dart';
import 'records.dart';
import 'store.dart';
import 'timing.dart';
import 'wire.dart';

const _pageItems = 200, _pageBytes = 256 << 10, _maxItems = 1000, _maxBytes = 1 << 20;
const _signedOut = RoostException('signed_out', 'nobody is signed in with this store');

/// One run of a notification handler.
final class Receiver {
  Receiver(this._http, this._store, this._user, this._timeout);

  final Http _http;
  final Store _store;
  final String _user;
  final Duration _timeout;
  final _scope = CancelScope();

  Future<List<MessageReceived>> run() async {
    final timer = Timer(_timeout, () => _scope.end(const RoostException('timeout', 'receive did not finish in time')));
    try {
      final (meta, last) = await onDisk(_open);
      if (meta.after == null || meta.writerId == null) return [];
      var attempt = random.nextInt(_http.nodes.length);
      final page = await _http.retry(_scope, () => _pull(_http.nodes[attempt++ % _http.nodes.length], meta, last));
      final items = page == null ? <Json>[] : await _save(page, meta, last);
      return [
        for (final item in items)
          if (item['kind'] == 'message' && item.object('message')['sender'] != _user)
            MessageReceived(item.string('conversation'), Message.fromJson(item.object('message'))),
      ];
    } finally {
      timer.cancel();
      _scope.end(closedError);
      _http.close();
      await succeeds(_store.close(erase: false));
    }
  }

  /// Returns the store's header, and the inbox's last page with its last item's `seq`.
  Future<(Meta, (int, Json)?)> _open() async {
    if (_store case FileStore(:final path) when !await File(path).exists()) throw _signedOut;
    await lockOf(_store)?.acquire(requestHandover: true, waitMs: _timeout.inMilliseconds);
    await _store.open();
    final header = _store.previous(metaSpace, 1) ?? (throw _signedOut);
    final meta = Meta.checked(jsonDecode(header.$2) as Json, _user);
    if (_store.previous(inboxSpace, infinity) case (final seq, final text)) {
      final page = jsonDecode(text) as Json;
      if (page['turn'] == meta.writerId) return (meta, (seq, page));
      _store.delete(inboxSpace, 0, infinity);
    }
    return (meta, null);
  }

  /// Returns null if only the full client can continue the queue.
  Future<Json?> _pull(Uri node, Meta meta, (int, Json)? last) async {
    final (scope, after) = (CancelScope(_scope), last?.$1 ?? meta.after!);
    // A silent node leaves time for another.
    final limitMs = max(1000, _timeout.inMilliseconds ~/ min(_http.nodes.length, 2));
    try {
      final token = await _http.token(scope);
      final socket = await scope.wait(_http.upgrade(node, scope), timeoutMs: limitMs);
      final connection = Connection(socket, scope, TimeoutExtension(), onPush: (_) {}, onTime: (_) {});
      final connected = await connection.request(
        'connect',
        {
          ...meta.connectFields(token),
          if (last != null) ...{'after': after, 'mark': last.$2['mark'], 'applied': last.$2['applied']},
          'background': true,
          'window': 0,
        }..removeWhere((_, value) => value == null),
      );
      if (connected['user'] != _user) throw const RoostException('unauthorized', 'the token is for another user');
      final mayHaveNewOwner =
          connected.integer('cursor') == 0 &&
          connected.integer('previous_owner_deleted_at_ms', 0) > (meta.ownerSince ?? 0);
      final room = meta.after! + _maxItems - after;
      if (!connected.flag('resumed') || mayHaveNewOwner || connected.integer('tail') - after > room || room < 1) {
        return null;
      }
      final page = await connection.request('pull', {
        'after': after,
        'limit': min(_pageItems, room),
        'linearizable': true,
      });
      if (page.list<Json>('items').indexed.any((item) => item.$2['seq'] != after + 1 + item.$1)) return null;
      return {'applied': connected['applied'], ...page, 'cache_valid': connected.flag('cache_valid')};
    } on RoostException {
      _scope.check();
      rethrow;
    } on Exception catch (error) {
      throw asRoost(error);
    } finally {
      scope.end(closedError);
    }
  }

  /// Commits the first items of a page, as far as the inbox has room, and returns them.
  Future<List<Json>> _save(Json page, Meta meta, (int, Json)? last) async {
    final (items, used) = (<Json>[], last?.$2.integer('bytes') ?? 0);
    var bytes = 0;
    for (final item in page.list<Json>('items')) {
      final size = utf8.encode(jsonEncode(item)).length;
      if (used + bytes + size > _maxBytes || (items.isNotEmpty && bytes + size > _pageBytes)) break;
      items.add(item);
      bytes += size;
    }
    if (items.isEmpty) return items;
    final record = {
      for (final field in ['mark', 'applied', 'cache_valid']) field: ?page[field],
      'items': items,
      'turn': meta.writerId,
      'bytes': used + bytes,
    };
    await succeeds(
      Future.sync(
        () => _store.put(inboxSpace, items.last.integer('seq'), jsonEncode(record)),
      ).then((_) => _store.commit()),
    );
    return items;
  }
}
