import 'dart:async';
import 'dart:math';

import 'exception.dart';

final random = Random.secure();
final _clock = Stopwatch()..start();

int backoffMs(int round, RoostException error) {
  final half = min(100 << min(round, 8), 15000) ~/ 2;
  return max(error.retryAfterMs, half + random.nextInt(half));
}

/// A cooldown timer: after [start], [hasElapsed] is false for the given time.
final class Cooldown {
  var _endsAt = 0;

  bool get hasElapsed => _clock.elapsedMilliseconds >= _endsAt;

  void start([int ms = 1000]) => _endsAt = _clock.elapsedMilliseconds + ms;
}

/// A cancellation scope. When it ends, every pending [wait] throws, and its child scopes end too.
final class CancelScope {
  CancelScope([CancelScope? parent]) {
    final detach = parent?.onEnd(end);
    onEnd((_) => detach?.call());
  }

  final _listeners = <void Function(RoostException)>{};
  RoostException? reason;

  void end(Object error) {
    if (reason != null) return;
    final cause = reason = asRoost(error);
    for (final listener in _listeners.toList()) {
      listener(cause);
    }
    _listeners.clear();
  }

  void check() {
    if (reason case final cause?) throw cause;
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
        : Timer(Duration(milliseconds: timeoutMs), () => fail(connectionLost('no response in time')));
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

  /// Sleeps until [wakeUp] completes, and if [timed], for at most [ms].
  Future<void> sleepUntil(int ms, Future<void> wakeUp, {bool timed = true}) async {
    await succeeds(wait(wakeUp, timeoutMs: timed ? ms : null));
    check();
  }

  /// Retries [action] after retryable errors. The backoff doubles every [triesPerRound] attempts; [wakeUp] ends it
  /// early.
  Future<T> retry<T>(Future<T> Function() action, {int triesPerRound = 1, Future<void> Function()? wakeUp}) async {
    for (var tries = 0; ; tries++) {
      check();
      final early = wakeUp?.call();
      try {
        return await action();
      } on RoostException catch (error) {
        if (!error.isRetryable) rethrow;
        final ms = backoffMs(tries ~/ triesPerRound, error);
        await (early == null ? sleep(ms) : sleepUntil(ms, early));
      }
    }
  }
}
