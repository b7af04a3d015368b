import 'dart:math';

import 'cache.dart';
import 'records.dart';

/// Evicts cached messages when they exceed the size limit, down to three quarters of it. Conversations (rows) are
/// trimmed to one page and then to one message, least recently opened first. See "Eviction" in docs/clients.md.
extension Eviction on Cache {
  Future<void> evict() async {
    var total = rows.values.fold(0, (sum, row) => sum + row.bytes);
    if (total <= maxBytes) return;
    final candidates = rows.values.where((row) => !row.isStale && row.bytes > row.unevictable).toList()
      ..sort((a, b) => a.openedAt == b.openedAt ? a.rank.compareTo(b.rank) : a.openedAt.compareTo(b.openedAt));
    if (candidates.isEmpty) return;
    await write(() {
      for (final keep in [pageSize, 1]) {
        for (final row in candidates) {
          if (total <= maxBytes - maxBytes ~/ 4) return;
          total -= row.bytes;
          _shorten(row, keep);
          total += row.bytes;
          if (keep == 1) row.unevictable = row.bytes;
        }
      }
    });
  }

  /// Deletes all but the newest [keep] messages. Spares those that an open timeline needs or only this device may have.
  void _shorten(Row row, int keep) {
    final cut = row.windows.map((window) => window.oldestNeeded).fold(keys(row).take(keep).lastOrNull ?? 0, min);
    if (keys(row, row.keptTo + 1, cut - 1).isEmpty) return;
    delete(change(row.id), row.keptTo + 1, cut - 1);
    row
      ..outdate(cut)
      ..floor = max(row.floor, cut);
  }
}
