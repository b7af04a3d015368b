import 'dart:math';

import 'cache.dart';
import 'history.dart';
import 'model.dart';
import 'records.dart';
import 'value_stream.dart';
import 'wire.dart';

/// Publishes the store's content.
final class Views {
  Views(this._cache);

  final Cache _cache;
  final conversations = Variable<List<Conversation>>(const []);
  final outbox = Variable<List<Outgoing>>(const []);
  final histories = <OpenHistory>{};
  var _lastExpiry = 0, _nextExpiry = infinity;

  /// [changed] has the IDs of conversations, or is null for all.
  void publish(Set<String>? changed) {
    if (changed == null || changed.isNotEmpty) {
      final listed = _cache.rows.values.where((row) => row.summary?.hidden == false).toList()..sort(_order);
      conversations.value = List.unmodifiable(listed.map(_shown));
    }
    if (outbox.value.isNotEmpty || _cache.outbox.isNotEmpty) {
      outbox.value = List.unmodifiable(_cache.outbox.values.map((entry) => entry.message));
    }
    for (final history in histories) {
      history.update(changed);
    }
  }

  /// Also shows again what a wrong clock has hidden.
  void expire() {
    if (_lastExpiry <= _cache.now && _cache.now < _nextExpiry) return;
    _lastExpiry = 0;
    _nextExpiry = infinity;
    publish(null);
  }

  /// Also notes when that ends.
  bool isVisible(Row row, Message message) {
    final expiry = row.expiry(message);
    final isVisible = expiry > _cache.now;
    isVisible ? _nextExpiry = min(_nextExpiry, expiry) : _lastExpiry = max(_lastExpiry, expiry);
    return isVisible;
  }

  void close() {
    conversations.close();
    outbox.close();
    while (histories.isNotEmpty) {
      histories.first.close();
    }
  }

  Conversation? _shown(Row row) {
    final last = row.summary?.last;
    return row.shown(hideLast: last != null && !isVisible(row, last));
  }

  int _order(Row a, Row b) {
    if (a.summary!.pinned != b.summary!.pinned) return a.summary!.pinned ? -1 : 1;
    return a.rank == b.rank ? a.id.compareTo(b.id) : b.rank.compareTo(a.rank);
  }
}
