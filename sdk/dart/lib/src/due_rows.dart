import 'dart:math';

import 'records.dart';

/// The few conversations that may need something from the sync loop, so that it does not scan all at each turn.
final class DueRows {
  DueRows(this._all, this._needsWork);

  final Map<String, ConversationRecord> _all;
  final bool Function(ConversationRecord) _needsWork;
  final _rows = <ConversationRecord>{};

  /// When expiry next affects a conversation that is not in [_rows].
  var _nextAt = 0;

  void add(ConversationRecord conv) => _rows.add(conv);

  /// Looks at every conversation again.
  void reset() => _nextAt = 0;

  List<ConversationRecord> at(int now) {
    if (now >= _nextAt) {
      _rows.addAll(_all.values);
      _nextAt = infinity;
    }
    _rows.retainWhere((conv) {
      if (_all[conv.id] != conv) return false;
      final dueAt = min(conv.refreshAt, conv.purgeAt);
      if (dueAt <= now || _needsWork(conv)) return true;
      _nextAt = min(_nextAt, dueAt);
      return false;
    });
    return _rows.toList();
  }
}
