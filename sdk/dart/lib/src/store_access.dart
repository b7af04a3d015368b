import 'dart:async';

import 'engine.dart';
import 'exception.dart';
import 'store_lock.dart';

/// Lets several clients, such as the app and its push handler, take turns holding one store. A background client
/// releases the lock when it is idle or another client asks, and reacquires it when it has work. This class also
/// replaces a corrupt store, and retries a failing one. See "In the background" in docs/clients.md.
final class StoreAccess {
  StoreAccess(this._engine, this._lock);

  final Engine _engine;
  final StoreLock? _lock;
  var _acquired = Completer<void>()..complete();
  var _activeCalls = 0;

  /// Whether a store that could not be opened at the start is open now.
  var _canAdopt = false;

  bool get isHeld => _acquired.isCompleted;
  bool get isInUse => _activeCalls > 0;
  bool get _isUrgent => isInUse || !_engine.isInBackground;

  /// Runs [action] while holding the store, so [action] must be brief. Actions start in call order.
  Future<T> withStore<T>(FutureOr<T> Function() action) async {
    _engine.scope.check();
    _activeCalls++;
    _engine.noteProgress();
    _engine.signal();
    try {
      await _acquired.future;
      return await action();
    } finally {
      _activeCalls--;
      _engine.signal();
    }
  }

  Future<void> run() async {
    final Engine(:cache, :connections) = _engine;
    try {
      while (true) {
        if (_lock?.wasContended ?? false) connections.expectLateConnect();
        while (!_mustRelease()) {
          final isPolling = !cache.isDurable || (_engine.isInBackground && _lock != null);
          await _engine.scope.sleepUntil(250, _engine.nextChange, timed: isPolling);
          if (!cache.isRetryDue || _canAdopt) continue;
          cache.isOpen ? await succeeds(cache.write(() {})) : _canAdopt = await cache.probeStore();
        }
        _acquired = Completer()..future.ignore();
        _engine.signal();
        await _engine.until(() => connections.isIdle);
        if (cache.corruption == null && !_canAdopt) await cache.release();
        while (!await _resume()) {
          await _engine.scope.sleep(500);
        }
        _acquired.complete();
        _engine.signal();
      }
    } finally {
      if (!isHeld) _acquired.completeError(closedError);
    }
  }

  bool _mustRelease() {
    final cache = _engine.cache;
    if (cache.corruption != null || _canAdopt) return !isInUse;
    if (_lock == null || !cache.isOpen) return false;
    try {
      _lock.isInForeground = !_engine.isInBackground;
      if (_isUrgent) return false;
      // Releasing the store drops what is only in memory.
      if (!cache.isDurable) return cache.outbox.values.every(cache.isCommitted) && _lock.isHandoverRequested;
      return (!_engine.hasWork && _engine.connections.isIdle) || _lock.isHandoverRequested;
    } on Exception {
      // The process may have no free file descriptor. The next check tries again.
      return false;
    }
  }

  Future<bool> _resume() async {
    final cache = _engine.cache;
    try {
      if (_canAdopt) {
        _canAdopt = false;
        await cache.adoptStore();
      } else if (_lock != null && !_lock.isHeld) {
        await _engine.until(() => isInUse || _engine.hasWork);
        // Leftover background work never requests a handover, so that two clients do not keep interrupting each other.
        if (!_isUrgent && await onDisk(() async => _lock.isHandoverRequested)) return false;
        await onDisk(() => _lock.acquire(requestHandover: _isUrgent));
        if (!await cache.resume()) return true;
      } else {
        await cache.replaceCorrupt();
      }
      _engine.onReload();
      return true;
    } on RoostException catch (error) {
      _lock?.release();
      _engine.scope.check();
      if (error == closedError || error.code == 'store_wrong_user') _engine.abandon();
      if (!_engine.isInBackground) _engine.connections.reportFailure(error);
      _acquired.completeError(error);
      _acquired = Completer()..future.ignore();
      return false;
    }
  }
}
