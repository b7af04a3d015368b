import 'dart:async';

/// An observable value. Each listener first gets the current one.
abstract class ValueStream<T> extends Stream<T> {
  /// The current value, such as for a `StreamBuilder`'s `initialData`.
  T get value;
}

final class MutableValueStream<T> extends ValueStream<T> {
  MutableValueStream(this._value);

  final _changes = StreamController<T>.broadcast();
  T _value;

  @override
  T get value => _value;

  set value(T value) {
    _value = value;
    if (!_changes.isClosed) _changes.add(value);
  }

  @override
  bool get isBroadcast => true;

  @override
  StreamSubscription<T> listen(
    void Function(T)? onData, {
    Function? onError,
    void Function()? onDone,
    bool? cancelOnError,
  }) => Stream<T>.multi((listener) {
    listener.add(_value);
    listener.onCancel = _changes.stream.listen(listener.add, onDone: listener.close).cancel;
  }).listen(onData, onError: onError, onDone: onDone, cancelOnError: cancelOnError);

  void close() => _changes.close().ignore();
}
