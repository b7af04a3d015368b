import 'dart:async';
import 'dart:collection';

import 'model.dart';

const _maxWaiting = 1000;

/// Passes events to the application's listeners, and notices when a paused one falls behind.
final class EventQueue {
  EventQueue(this._onCaughtUp);

  final void Function() _onCaughtUp;
  final _waiting = <MultiStreamController<RoostEvent>, Queue<RoostEvent>>{};
  var _isScheduled = false, _isClosed = false;

  late final stream = Stream<RoostEvent>.multi(isBroadcast: true, (listener) {
    if (_isClosed) return listener.close().ignore();
    _waiting[listener] = Queue();
    listener
      ..onResume = _schedule
      ..onCancel = () => _waiting.remove(listener);
  });

  bool get hasListener => _waiting.isNotEmpty;

  /// Whether further items must wait on the server, for the replay.
  bool get isBehind => _waiting.values.any((events) => events.length >= _maxWaiting);

  void add(RoostEvent event) {
    for (final events in _waiting.values) {
      if (event is! SignalReceived || events.length < _maxWaiting) events.add(event);
    }
    _schedule();
  }

  void close() {
    _isClosed = true;
    for (final MapEntry(key: listener, value: events) in _waiting.entries) {
      events.forEach(listener.add);
      listener.close().ignore();
    }
    _waiting.clear();
  }

  void _schedule() {
    if (_isScheduled || _waiting.isEmpty) return;
    _isScheduled = true;
    scheduleMicrotask(_deliver);
  }

  void _deliver() {
    _isScheduled = false;
    final wasBehind = isBehind;
    for (final MapEntry(key: listener, value: events) in _waiting.entries.toList()) {
      while (events.isNotEmpty && !listener.isPaused && _waiting.containsKey(listener)) {
        listener.addSync(events.removeFirst());
      }
    }
    if (wasBehind && !isBehind) _onCaughtUp();
  }
}
