import 'dart:collection';

import 'model.dart';
import 'records.dart';
import 'value_stream.dart';
import 'wire.dart';

/// The live first rows of the conversation list.
abstract final class ConversationList {
  /// What a list screen shows.
  ValueStream<ListWindow> get window;

  /// Shows up to [count] more rows.
  void more([int count = pageSize]);

  /// Ends the updates. Call it when its screen is disposed.
  void close();
}

/// A listed conversation, with the values that gave it its place.
final class _Place {
  _Place(this.conv, this.shown) : sortKey = conv.sortKey;

  final ConversationRecord conv;
  final Conversation shown;
  final int sortKey;

  int compareTo(_Place other) {
    if (shown.pinned != other.shown.pinned) return shown.pinned ? -1 : 1;
    return sortKey == other.sortKey ? conv.id.compareTo(other.conv.id) : other.sortKey.compareTo(sortKey);
  }
}

/// Keeps the listed conversations in order, by moving only those that changed, and publishes the list's views.
final class ListOrder {
  ListOrder(this._shown, this._rowOf);

  /// A conversation's summary for display, or null if it is not listed.
  final Conversation? Function(ConversationRecord) _shown;
  final ListRow Function(ConversationRecord, Conversation) _rowOf;
  final all = MutableValueStream<List<Conversation>>(const []);
  final _open = <_OpenList>{};
  final _byId = <String, _Place>{};
  var _places = <_Place>[];
  var _summaries = <Conversation>[];

  ConversationList open(int length) {
    final list = _OpenList(this, length).._publish();
    _open.add(list);
    return list;
  }

  /// Updates the conversations with the [changed] IDs, or all if that is null.
  void update(Map<String, ConversationRecord> conversations, Set<String>? changed) {
    if (changed == null) {
      _byId.clear();
      _places = conversations.values.map(_place).nonNulls.toList()..sort((a, b) => a.compareTo(b));
      _summaries = [for (final place in _places) place.shown];
    } else if (changed.isEmpty) {
      return;
    }
    for (final id in changed ?? <String>{}) {
      if (_byId.remove(id) case final old?) {
        final index = _indexOf(old);
        _places.removeAt(index);
        _summaries.removeAt(index);
      }
      if (_place(conversations[id]) case final place?) {
        final index = _indexOf(place);
        _places.insert(index, place);
        _summaries.insert(index, place.shown);
      }
    }
    all.value = UnmodifiableListView(_summaries.sublist(0));
    for (final list in _open) {
      list._publish();
    }
  }

  /// Rebuilds the rows of open lists whose unsent messages may have changed.
  void updatePending(bool Function(ConversationRecord) hasPending) {
    for (final list in _open) {
      list
        .._rows.removeWhere((place, row) => row.pending.isNotEmpty || hasPending(place.conv))
        .._publish();
    }
  }

  void close() {
    all.close();
    while (_open.isNotEmpty) {
      _open.first.close();
    }
  }

  _Place? _place(ConversationRecord? conv) {
    final shown = conv == null ? null : _shown(conv);
    return shown == null ? null : _byId[conv!.id] = _Place(conv, shown);
  }

  int _indexOf(_Place place) {
    var (low, high) = (0, _places.length);
    while (low < high) {
      final middle = (low + high) ~/ 2;
      _places[middle].compareTo(place) < 0 ? low = middle + 1 : high = middle;
    }
    return low;
  }
}

final class _OpenList implements ConversationList {
  _OpenList(this._order, this._length);

  final ListOrder _order;
  int _length;
  var _rows = <_Place, ListRow>{};

  @override
  final MutableValueStream<ListWindow> window = MutableValueStream(const ListWindow([], hasMore: false));

  @override
  void more([int count = pageSize]) {
    _length += RangeError.checkValueInInterval(count, 1, infinity, 'count');
    _publish();
  }

  @override
  void close() {
    _order._open.remove(this);
    window.close();
  }

  void _publish() {
    _rows = {
      for (final place in _order._places.take(_length)) place: _rows[place] ?? _order._rowOf(place.conv, place.shown),
    };
    final (old, rows) = (window.value.rows, _rows.values);
    final hasMore = _order._places.length > _length;
    final isSame = rows.length == old.length && rows.indexed.every((row) => row.$2 == old[row.$1]);
    if (isSame && hasMore == window.value.hasMore) return;
    window.value = ListWindow(List.unmodifiable(rows), hasMore: hasMore);
  }
}
