import 'dart:io';
import 'dart:isolate';
import 'dart:math';

import 'exception.dart';
import 'exclusive_lock.dart';
import 'log_format.dart';
import 'store.dart';

/// One user's store in an append-only file with checksums. All records are in memory too.
final class FileStore implements Store {
  /// The names of its other files start with [path].
  FileStore(this.path);

  static const _slackBytes = 1 << 18;
  static const _recordsPerFrame = 500;

  final String path;
  final _pending = <String>[];
  var _records = MemoryStore();
  var _writing = Future<void>.value();
  ExclusiveLock? _lock;
  RandomAccessFile? _file;
  var _length = 0;
  var _measureAt = _slackBytes;

  @override
  Future<void> open() async {
    await File(path).parent.create(recursive: true);
    _lock =
        ExclusiveLock.acquire('$path.lock') ??
        (throw RoostException('store_locked', '$path is open in another client'));
    if (!await File(path).exists()) return;
    final (records, length) = await _readApart(path);
    _records = records;
    _length = length;
  }

  @override
  (int, String)? previous(int space, int below) => _records.previous(space, below);

  @override
  void put(int space, int key, String value) {
    _records.put(space, key, value);
    _pending.add('$space $key $value');
  }

  @override
  void delete(int space, int first, int last) {
    if ((previous(space, last + 1)?.$1 ?? -1) < first) return;
    _records.delete(space, first, last);
    _pending.add('$space $first $last');
  }

  @override
  Future<void> commit() {
    final done = _writing.then((_) => _flush());
    _writing = done.catchError((Object _) {});
    return done;
  }

  @override
  Future<String?> setAside() async {
    _records = MemoryStore();
    _length = 0;
    return (await File(path).rename('$path.corrupt')).path;
  }

  @override
  Future<void> close({required bool erase}) async {
    try {
      await _writing;
      await _closeFile();
      if (erase) await Future.forEach([path, '$path.new', '$path.corrupt'], _remove);
    } finally {
      _records = MemoryStore();
      _pending.clear();
      _length = 0;
      _lock?.release();
      _lock = null;
    }
  }

  Future<void> _flush() async {
    final count = _pending.length;
    if (count == 0) return;
    await (_length == 0 || _isWasteful() ? _rewrite() : _append());
    _pending.removeRange(0, count);
  }

  /// Measures only after the file has grown by a quarter, which also spaces the attempts on a full disk.
  bool _isWasteful() {
    if (_length < _measureAt) return false;
    _measureAt = _length + _length ~/ 4;
    // A character takes up to three bytes.
    return _length > 3 * _records.records.fold(0, (sum, record) => sum + record.$3.length);
  }

  Future<void> _append() async {
    final bytes = frame(_pending.join('\n'));
    final file = _file ??= await File(path).open(mode: FileMode.append);
    await file.setPosition(_length);
    await file.writeFrom(bytes);
    await file.flush();
    _length += bytes.length;
    // Only now, so that it never claims more than the disk has. The next commit syncs it.
    await file.setPosition(0);
    await file.writeFrom(header(_length));
  }

  Future<void> _rewrite() async {
    final records = _records.records.toList();
    final file = await File('$path.new').open(mode: FileMode.write);
    try {
      await file.writeFrom(header(0));
      for (var at = 0; at < records.length; at += _recordsPerFrame) {
        final some = records.getRange(at, min(at + _recordsPerFrame, records.length));
        await file.writeFrom(frame(some.map((record) => '${record.$1} ${record.$2} ${record.$3}').join('\n')));
      }
      final length = await file.position();
      await file.setPosition(0);
      await file.writeFrom(header(length));
      await file.flush();
      await _closeFile();
      await File(file.path).rename(path);
      _length = length;
      _measureAt = length + _slackBytes;
      // Dart cannot sync a directory. On a journaling file system, this commits the rename.
      await file.flush();
    } finally {
      await file.close();
      await _remove(file.path);
    }
  }

  Future<void> _closeFile() async {
    final file = _file;
    _file = null;
    await file?.close();
  }

  static Future<(MemoryStore, int)> _readApart(String path) => Isolate.run(() => readLog(path));

  static Future<void> _remove(String path) async {
    if (await File(path).exists()) await File(path).delete();
  }
}
