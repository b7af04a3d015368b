import 'dart:math';

import 'cache.dart';
import 'records.dart';

const _keptOnFailure = 256 << 10;

/// Evicts cached messages when they exceed the size limit or the store fails. Conversations are trimmed to one page and
/// then to one message, least recently opened first. See "Eviction" in docs/clients.md.
extension Eviction on Cache {
  Future<void> evict() async {
    if (totalBytes <= maxBytes || !evictionPause.hasElapsed) return;
    if (_candidates.isEmpty) return evictionPause.start();
    await write(() => _shrinkTo(maxBytes - maxBytes ~/ 4));
  }

  /// Evicts half of the messages. It runs inside a transaction.
  void makeRoom() => _shrinkTo(max(totalBytes ~/ 2, _keptOnFailure));

  Iterable<ConversationRecord> get _candidates =>
      conversations.values.where((conv) => !conv.isStale && conv.bytes > conv.unevictableBytes);

  void _shrinkTo(int target) {
    var total = totalBytes;
    final candidates = _candidates.toList()
      ..sort((a, b) => a.openedAt == b.openedAt ? a.sortKey.compareTo(b.sortKey) : a.openedAt.compareTo(b.openedAt));
    for (final keep in [pageSize, 1]) {
      for (final conv in candidates) {
        if (total <= target) return;
        total -= conv.bytes;
        _trim(conv, keep);
        total += conv.bytes;
        if (keep == 1) conv.unevictableBytes = conv.bytes;
      }
    }
  }

  /// Deletes all but the newest [keep] messages. Spares those that an open timeline needs or only this device may have.
  void _trim(ConversationRecord conv, int keep) {
    final cutoff = conv.windows.map((window) => window.oldestNeeded).fold(keys(conv).take(keep).lastOrNull ?? 0, min);
    if (keys(conv, conv.retainedUpTo + 1, cutoff - 1).isEmpty) return;
    delete(markDirty(conv.id), conv.retainedUpTo + 1, cutoff - 1);
    conv
      ..invalidate(cutoff)
      ..floor = max(conv.floor, cutoff);
  }
}
