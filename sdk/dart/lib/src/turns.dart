import 'dart:async';

import 'engine.dart';
import 'exception.dart';
import 'store_lock.dart';

/// Lets several clients, such as the app and its push handler, take turns holding one store. A background client
/// releases the lock when it is idle or another client asks, and reacquires it when it has work. This class also
/// replaces a corrupt store. See "In the background" in docs/clients.md.
final class Turns {
  Turns(this._engine, this._lock);

  final Engine _engine;
  final StoreLock? _lock;
  var _turn = Completer<void>()..complete();
  var _users = 0;

  bool get isHeld => _turn.isCompleted;
  bool get isInUse => _users > 0;
  bool get _isUrgent => isInUse || !_engine.isInBackground;

  /// Runs [action] while holding the store, so [action] must be brief. Actions start in call order.
  Future<T> hold<T>(FutureOr<T> Function() action) async {
    _engine.life.check();
    _users++;
    _engine.signal();
    try {
      await _turn.future;
      return await action();
    } finally {
      _users--;
      _engine.signal();
    }
  }

  Future<void> run() async {
    final Engine(:cache, :link) = _engine;
    try {
      while (true) {
        if (_lock?.wasContended ?? false) link.expectLateConnect();
        while (!_mustStop()) {
          await _engine.life.nap(250, _engine.nextChange, timed: _engine.isInBackground && _lock != null);
        }
        _turn = Completer()..future.ignore();
        _engine.signal();
        await _engine.until(() => link.isIdle);
        if (cache.damage == null) await cache.release();
        while (!await _resume()) {
          await _engine.life.sleep(500);
        }
        _turn.complete();
        _engine.signal();
      }
    } finally {
      if (!isHeld) _turn.completeError(closedError);
    }
  }

  bool _mustStop() {
    if (_engine.cache.damage != null) return !isInUse;
    try {
      _lock?.isInForeground = !_engine.isInBackground;
      return _lock != null && !_isUrgent && ((!_engine.hasWork && _engine.link.isIdle) || _lock.isWanted);
    } on Exception {
      // The process may have no free file descriptor. The next check tries again.
      return false;
    }
  }

  Future<bool> _resume() async {
    final cache = _engine.cache;
    try {
      if (_lock != null && !_lock.isHeld) {
        await _engine.until(() => isInUse || _engine.hasWork);
        // Leftover background work never requests a handover, so that two clients do not keep interrupting each other.
        if (!_isUrgent && await onDisk(() async => _lock.isWanted)) return false;
        await onDisk(() => _lock.acquire(ask: _isUrgent));
        if (!await cache.resume()) return true;
      } else {
        await cache.replaceCorrupt();
      }
      _engine.reloaded();
      return true;
    } on RoostException catch (error) {
      _lock?.release();
      _engine.life.check();
      if (error == closedError || error.code == 'store_wrong_user') _engine.abandon();
      if (!_engine.isInBackground) _engine.link.reportFailure(error);
      _turn.completeError(error);
      _turn = Completer()..future.ignore();
      return false;
    }
  }
}
