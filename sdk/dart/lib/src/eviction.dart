import 'dart:math';

import 'cache.dart';
import 'records.dart';

/// Evicts cached messages when they exceed the size limit, down to three quarters of it. Conversations are
/// trimmed to one page and then to one message, least recently opened first. See "Eviction" in docs/clients.md.
extension Eviction on Cache {
  Future<void> evict() async {
    var total = conversations.values.fold(0, (sum, conv) => sum + conv.bytes);
    if (total <= maxBytes) return;
    final candidates =
        conversations.values.where((conv) => !conv.isStale && conv.bytes > conv.unevictableBytes).toList()..sort(
          (a, b) => a.openedAt == b.openedAt ? a.sortKey.compareTo(b.sortKey) : a.openedAt.compareTo(b.openedAt),
        );
    if (candidates.isEmpty) return;
    await write(() {
      for (final keep in [pageSize, 1]) {
        for (final conv in candidates) {
          if (total <= maxBytes - maxBytes ~/ 4) return;
          total -= conv.bytes;
          _trim(conv, keep);
          total += conv.bytes;
          if (keep == 1) conv.unevictableBytes = conv.bytes;
        }
      }
    });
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
