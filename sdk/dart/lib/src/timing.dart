import 'dart:async';
import 'dart:math';

import 'exception.dart';

final random = Random.secure();
final _clock = Stopwatch()..start();

int backoffMs(int round, RoostException error) {
  final half = min(100 << min(round, 8), 15000) ~/ 2;
  return max(error.retryAfterMs, half + random.nextInt(half));
}

/// A cooldown timer: after [hold], [isOpen] is false for the given time.
final class Throttle {
  var _opensAt = 0;

  bool get isOpen => _clock.elapsedMilliseconds >= _opensAt;

  void hold([int ms = 1000]) => _opensAt = _clock.elapsedMilliseconds + ms;
}

/// A cancellation scope. When it ends, every pending [wait] throws, and its child scopes end too.
final class Lifetime {
  Lifetime([Lifetime? parent]) {
    final detach = parent?.onEnd(end);
    onEnd((_) => detach?.call());
  }

  final _listeners = <void Function(RoostException)>{};
  RoostException? reason;

  void end(Object error) {
    if (reason != null) return;
    final why = reason = asRoost(error);
    for (final listener in _listeners.toList()) {
      listener(why);
    }
    _listeners.clear();
  }

  void check() {
    if (reason case final why?) throw why;
  }

  /// Calls [listener] when the scope ends. Returns a function that removes the listener.
  void Function() onEnd(void Function(RoostException) listener) {
    reason == null ? _listeners.add(listener) : listener(reason!);
    return () => _listeners.remove(listener);
  }

  /// Ends this scope if [task] fails.
  Future<void> supervise(Future<void> task) => task.then<void>((_) {}, onError: end);

  Future<T> wait<T>(Future<T> future, {int? timeoutMs}) {
    final result = Completer<T>();
    void fail(Object error, [StackTrace? trace]) => result.isCompleted ? null : result.completeError(error, trace);
    final detach = onEnd(fail);
    final timer = timeoutMs == null
        ? null
        : Timer(Duration(milliseconds: timeoutMs), () => fail(lost('no response in time')));
    future.then((value) => result.isCompleted ? null : result.complete(value), onError: fail);
    return result.future.whenComplete(() {
      detach();
      timer?.cancel();
    });
  }

  Future<void> sleep(int ms) {
    final done = Completer<void>();
    return wait(done.future).whenComplete(Timer(Duration(milliseconds: ms), done.complete).cancel);
  }

  /// Sleeps until [alarm] completes, and if [timed], for at most [ms].
  Future<void> nap(int ms, Future<void> alarm, {bool timed = true}) async {
    await attempt(wait(alarm, timeoutMs: timed ? ms : null));
    check();
  }

  /// Retries [action] after retryable errors. The backoff doubles every [triesPerRound] attempts; [alarm] ends it
  /// early.
  Future<T> retry<T>(Future<T> Function() action, {int triesPerRound = 1, Future<void> Function()? alarm}) async {
    for (var tries = 0; ; tries++) {
      check();
      final early = alarm?.call();
      try {
        return await action();
      } on RoostException catch (error) {
        if (!error.isRetryable) rethrow;
        final ms = backoffMs(tries ~/ triesPerRound, error);
        await (early == null ? sleep(ms) : nap(ms, early));
      }
    }
  }
}
