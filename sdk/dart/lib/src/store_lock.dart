import 'exception.dart';
import 'exclusive_lock.dart';
import 'timing.dart';

/// A lock that gives one client at a time access to a store, across processes. It uses three empty files: the holder
/// locks `.lock`, and also `.foreground` while in the foreground. A waiting client locks `.wanted` to request a
/// handover.
final class StoreLock {
  StoreLock(this._path);

  final String _path;
  ExclusiveLock? _held, _foreground;

  /// Whether the last [acquire] had to wait for another client.
  var wasContended = false;

  bool get isHeld => _held != null;
  bool get isHandoverRequested => _isLocked('wanted');

  set isInForeground(bool value) {
    if (!value) _foreground?.release();
    _foreground = value ? _foreground ?? ExclusiveLock.acquire('$_path.foreground') : null;
  }

  /// Takes the lock, or throws `store_locked`. With [requestHandover], it requests a handover from a background holder,
  /// and waits up to [waitMs] for that.
  Future<void> acquire({required bool requestHandover, int waitMs = 10000}) async {
    final (deadline, grace) = (Cooldown()..start(waitMs), Cooldown()..start(300));
    ExclusiveLock? request;
    // Probing creates both files. Do that now, since the disk may be full later.
    ['wanted', 'foreground'].forEach(_isLocked);
    try {
      if (!isHeld) wasContended = false;
      while ((_held ??= ExclusiveLock.acquire('$_path.lock')) == null) {
        if (!_isLocked('foreground')) grace.start(300);
        if (!requestHandover || deadline.hasElapsed || grace.hasElapsed) throw lockedError;
        wasContended = true;
        request ??= ExclusiveLock.acquire('$_path.wanted');
        await Future<void>.delayed(const Duration(milliseconds: 25));
      }
    } finally {
      request?.release();
    }
  }

  void release() {
    isInForeground = false;
    _held?.release();
    _held = null;
  }

  bool _isLocked(String suffix) => (ExclusiveLock.acquire('$_path.$suffix')?..release()) == null;
}
