import 'dart:convert';
import 'dart:ffi';
import 'dart:io';

typedef _CString = Pointer<Uint8>;
typedef _File = Pointer<Void>;

final _libc = DynamicLibrary.process();
final _malloc = _libc.lookupFunction<_CString Function(Size), _CString Function(int)>('malloc');
final _free = _libc.lookupFunction<Void Function(_CString), void Function(_CString)>('free');
final _fopen = _libc.lookupFunction<_File Function(_CString, _CString), _File Function(_CString, _CString)>('fopen');
final _fileno = _libc.lookupFunction<Int Function(_File), int Function(_File)>('fileno');
final _flock = _libc.lookupFunction<Int Function(Int, Int), int Function(int, int)>('flock');
final _fclose = _libc.lookupFunction<Int Function(_File), int Function(_File)>('fclose');

/// A file lock that calls `flock` through FFI. The locks of `dart:io` do not exclude other isolates of the same
/// process, and Flutter handles push messages in a separate isolate.
final class ExclusiveLock implements Finalizable {
  ExclusiveLock._(this._file) {
    _finalizer.attach(this, _file, detach: this);
  }

  static const _exclusiveNonBlocking = 2 | 4;

  /// Releases the lock when its isolate ends.
  static final _finalizer = NativeFinalizer(_libc.lookup('fclose'));

  final _File _file;

  /// Takes the lock without blocking. Returns null if it is already held.
  static ExclusiveLock? acquire(String path) {
    const mode = 'ae\x00';
    final bytes = utf8.encode('$mode$path\x00');
    final strings = _malloc(bytes.length)..asTypedList(bytes.length).setAll(0, bytes);
    final file = _fopen(strings + mode.length, strings);
    _free(strings);
    if (file == nullptr) throw FileSystemException('cannot open the lock', path);
    if (_flock(_fileno(file), _exclusiveNonBlocking) == 0) return ExclusiveLock._(file);
    _fclose(file);
    return null;
  }

  void release() {
    _finalizer.detach(this);
    _fclose(_file);
  }
}
