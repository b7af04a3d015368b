import 'dart:io';
import 'dart:isolate';
import 'dart:typed_data';

import 'exception.dart';
import 'log_format.dart';
import 'staged_files.dart';
import 'store.dart';
import 'store_lock.dart';
import 'tree.dart';

/// An empty file with this suffix marks a store whose logout has begun.
const _logoutSuffix = '.roost-logout';

/// One user's store: a copy-on-write B-tree in an append-only file with checksums. Records are read on demand.
final class FileStore implements Store {
  /// Auxiliary files, such as locks, have [path] as their prefix.
  FileStore(this.path) : _lock = StoreLock(path);

  static const _slackBytes = 1 << 18, _writeBytes = 1 << 16;

  final String path;
  final StoreLock _lock;
  late var _tree = Tree(_read);
  var _writing = Future<void>.value();
  RandomAccessFile? _reader, _writer;
  Node? _committed;
  var _length = 0, _compactAt = _slackBytes;

  @override
  Future<void> open() async {
    await File(path).parent.create(recursive: true);
    await _lock.acquire(requestHandover: true);
    await _closeWriter();
    if (await File('$path$_logoutSuffix').exists()) await _erase();
    await _remove('$path.new');
    if (!await File(path).exists()) return _reset(null, Node([]), 0);
    final reader = await File(path).open();
    try {
      final (root, length) = readRoot(reader) ?? (await _readVersion1InIsolate(path), 0);
      _reset(reader, root, length);
    } catch (_) {
      await reader.close();
      rethrow;
    }
  }

  @override
  (int, String)? previous(int space, int below) => _tree.previous(space, below);

  @override
  void put(int space, int key, String value) {
    if (previous(space, key + 1) != (key, value)) _tree.replace(space, key, key, value);
  }

  @override
  void delete(int space, int first, int last) {
    if ((previous(space, last + 1)?.$1 ?? -1) >= first) _tree.replace(space, first, last, null);
  }

  @override
  Future<void> commit() {
    final done = _writing.then((_) => _flush(_tree.root));
    _writing = done.catchError((Object _) => _closeWriter()).catchError((Object _) {});
    return done;
  }

  @override
  Future<String?> setAside() async {
    await _writing;
    await _closeWriter();
    final moved = await File(path).rename('$path.corrupt');
    _reset(null, Node([]), 0);
    return moved.path;
  }

  @override
  Future<void> close({required bool erase}) async {
    try {
      await _writing;
      await _closeWriter();
      if (erase) await _erase();
    } finally {
      _reset(null, Node([]), 0);
      _lock.release();
    }
  }

  Future<void> _erase() async {
    await Future.forEach([path, '$path.new', '$path.corrupt'], _remove);
    await Future.forEach([stagedSuffix, mediaSuffix], (suffix) => SideFolder(path, suffix).erase());
    await _remove('$path$_logoutSuffix');
  }

  List<Slot> _read(Extent extent) => readNode(_reader!, extent);

  void _reset(RandomAccessFile? reader, Node root, int length) {
    _reader?.closeSync();
    _reader = reader;
    _tree = Tree(_read)..root = _committed = root;
    _length = length;
  }

  Future<void> _flush(Node root) async {
    if (root == _committed) return;
    if (_length == 0) return _rewrite(root);
    if (_length > _compactAt && _length > 2 * _committed!.extent!.total) {
      try {
        return await _rewrite(root);
      } on FileSystemException {
        // Compaction failed, but the disk may still have room for an append.
        _compactAt = _length + _length ~/ 4;
      }
    }
    try {
      await _append(root);
    } on FileSystemException {
      if (root == _committed) return;
      // Only a new file reclaims the space of evicted messages.
      await _closeWriter();
      await _rewrite(root);
    }
  }

  Future<void> _append(Node root) async {
    // Truncating removes the remains of an interrupted commit.
    final file = _writer ?? await (_writer = await File(path).open(mode: FileMode.append)).truncate(_length);
    final (extents, length) = await _write(file, root, _length, all: false);
    await file.flush();
    _markCommitted(root, extents, length);
    // Update the header's synced length only after the sync, so that it never overstates. The next commit syncs the
    // header.
    await (await file.setPosition(0)).writeFrom(header(length));
  }

  Future<void> _rewrite(Node root) async {
    final file = await File('$path.new').open(mode: FileMode.write);
    RandomAccessFile? toClose;
    try {
      final (extents, length) = await _write(file, root, header(0).length, all: true);
      await (await file.setPosition(0)).writeFrom(header(length));
      await file.flush();
      await _closeWriter();
      final reader = toClose = await File(file.path).open();
      await File(file.path).rename(path);
      toClose = _reader;
      _reader = reader;
      _markCommitted(root, extents, length);
      _compactAt = length + _slackBytes;
      // Dart cannot sync a directory. On a journaling file system, this commits the rename.
      await file.flush();
    } finally {
      await toClose?.close();
      await file.close();
      await _remove(file.path);
    }
  }

  /// Writes the new tree nodes, or [all], and a commit frame. Returns their file locations and the file's length.
  Future<(Map<Node, Extent>, int)> _write(RandomAccessFile file, Node root, int offset, {required bool all}) async {
    final (extents, buffer) = (<Node, Extent>{}, BytesBuilder(copy: false));
    Extent extentOf(Node node) => extents[node] ?? node.extent!;
    Future<void> visit(Node node) async {
      final slots = _tree.load(node);
      var subtreeBytes = 0;
      for (final child in slots.map((slot) => slot.value).whereType<Node>()) {
        if (all || child.extent == null) await visit(child);
        subtreeBytes += extentOf(child).total;
      }
      final bytes = nodeFrame(slots, extentOf);
      extents[node] = (offset: offset, length: bytes.length, total: subtreeBytes + bytes.length);
      offset += bytes.length;
      if ((buffer..add(bytes)).length >= _writeBytes) await file.writeFrom(buffer.takeBytes());
    }

    await file.setPosition(offset);
    await visit(root);
    final commit = commitFrame(extentOf(root));
    await file.writeFrom((buffer..add(commit)).takeBytes());
    return (extents, offset + commit.length);
  }

  void _markCommitted(Node root, Map<Node, Extent> extents, int length) {
    extents.forEach((node, extent) => _tree.cacheLeaf(node..extent = extent));
    _committed = root;
    _length = length;
  }

  Future<void> _closeWriter() async {
    final file = _writer;
    _writer = null;
    await file?.close();
  }

  static Future<Node> _readVersion1InIsolate(String path) => Isolate.run(() => readVersion1(path));

  static Future<void> _remove(String path) async {
    if (await File(path).exists()) await File(path).delete();
  }
}

/// The lock of a [FileStore]. After releasing it, the store stays readable as a snapshot; reopen it before writing.
StoreLock? lockOf(Store store) => store is FileStore ? store._lock : null;

/// Marks a [FileStore] as logged out, so that it is erased even if this process ends first.
void markLoggedOut(Store store) {
  try {
    if (store is FileStore) File('${store.path}$_logoutSuffix').createSync();
  } on FileSystemException {
    // The logout continues, and erases the store itself.
  }
}

/// Erases the marked stores in [folder] that no client holds, best effort.
Future<void> eraseLoggedOut(Directory folder) async {
  final marks = folder.list().handleError((Object _) {}).where((file) => file.path.endsWith(_logoutSuffix));
  for (final mark in await marks.toList()) {
    final store = FileStore(mark.path.substring(0, mark.path.length - _logoutSuffix.length));
    // Opening looks for the mark again, under the lock.
    await succeeds(store._lock.acquire(requestHandover: false).then((_) => store.open()));
    await succeeds(store.close(erase: false));
  }
}
