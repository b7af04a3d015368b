import 'engine.dart';
import 'model.dart';
import 'reader.dart';
import 'records.dart';
import 'value_stream.dart';
import 'wire.dart';

/// The live messages of one conversation, at first the newest 50.
abstract interface class History {
  /// What a chat screen shows.
  ValueStream<Timeline> get timeline;

  /// Shows up to [count] older messages. Offline it completes with those in the store, and the rest follows later.
  Future<void> older([int count = pageSize]);

  /// Ends the updates. Call it when its screen is disposed.
  void close();
}

final class OpenHistory implements History {
  OpenHistory(this._engine, this._to, this._conversation) {
    _engine.life.check();
    _engine.views.histories.add(this);
    update(null);
    _engine.signal();
  }

  final Engine _engine;
  final String? _to, _conversation;
  Row? _row;
  var _stored = <Message>[];
  var _hasMoreStored = false;
  var _wanted = pageSize;

  /// Once the user has scrolled back, new messages no longer push out those from here up.
  var _anchor = infinity;

  @override
  final Variable<Timeline> timeline = Variable(const Timeline(null, [], [], hasOlder: false));

  /// The row, if a page must be read for it.
  Row? get lacking {
    final row = _row;
    if (row == null || row.tail == null || row.from <= 1) return null;
    return _stored.length < _wanted || _stored.first.seq < row.from ? row : null;
  }

  @override
  Future<void> older([int count = pageSize]) async {
    _engine.life.check();
    _wanted = _stored.length + RangeError.checkValueInInterval(count, 1, infinity, 'count');
    update(null);
    _engine.signal();
    await _engine.until(
      () => lacking == null || _engine.link.session == null || !_engine.views.histories.contains(this),
    );
    // The last page may not be published yet.
    update(null);
    _anchor = _stored.firstOrNull?.seq ?? infinity;
  }

  @override
  void close() {
    _engine.views.histories.remove(this);
    timeline.close();
  }

  void update(Set<String>? changed) {
    // A deleted user's conversation continues under a placeholder.
    final row = _engine.cache.find(_to, _conversation) ?? _engine.cache.rows[_row?.id];
    final isChanged = changed == null || row != _row || changed.contains(row?.id);
    if (isChanged) _load(_row = row);
    final (id, peer) = (row?.id ?? _conversation, _to ?? row?.peer);
    final own = _stored.where((one) => one.sender == _engine.cache.user).map((one) => one.clientId).toSet();
    final pending = _engine.views.outbox.value.where(
      (one) => (one.to == null ? one.conversation == id : one.to == peer) && !own.contains(one.clientId),
    );
    if (!isChanged && pending.isEmpty && timeline.value.pending.isEmpty) return;
    timeline.value = Timeline(
      id,
      _stored,
      List.unmodifiable(pending),
      hasOlder: _hasMoreStored || (row?.from ?? 0) > 1,
    );
  }

  void _load(Row? row) {
    final found = <Message>[];
    _hasMoreStored = false;
    if (row != null) {
      for (final json in _engine.cache.messages(row)) {
        final message = Message.fromJson(json);
        if (!_engine.views.isVisible(row, message)) continue;
        _hasMoreStored = found.length >= _wanted && message.seq < _anchor;
        if (_hasMoreStored) break;
        found.add(
          message.streaming ? Message.fromJson({...json, 'body': _engine.live.streamed(row.id, message)}) : message,
        );
      }
    }
    _stored = List.unmodifiable(found.reversed);
  }
}
