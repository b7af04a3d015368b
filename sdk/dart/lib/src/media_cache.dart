import 'dart:io';

import 'exception.dart';
import 'staged_files.dart';

/// The cached file's name for the attachment with this [id] and [name].
String mediaName(String id, String name, {required bool thumbnail}) =>
    thumbnail ? 't-${Uri.encodeComponent(id)}' : 'f-${Uri.encodeComponent(id)}${extensionOf(name)}';

/// A bounded folder with the files of stored messages. A file's modification time is that of its last use. The
/// conversations' records say which messages each belongs to. See "The offline cache" in docs/clients.md.
final class MediaCache {
  MediaCache(String? storePath, this._maxBytes, {required bool isTemporary})
    : folder = SideFolder(storePath, mediaSuffix, isTemporary: isTemporary);

  final SideFolder folder;
  final int _maxBytes;

  /// Returns whether the file is cached, and records its use.
  Future<bool> touch(String name) async {
    final file = folder.file(name);
    await succeeds(file.setLastModified(DateTime.now()));
    return file.exists();
  }

  /// Takes over the outbox's copy of a sent file, best effort.
  Future<void> adopt(File copy, String name) async {
    if (await succeeds(folder.create().then((_) => copy.rename(folder.file(name).path)))) await trim(sparing: name);
  }

  /// Deletes the least recently used files, until the rest fits.
  Future<void> trim({required String sparing}) async {
    final files = [for (final name in await folder.names()) (name: name, stat: await folder.file(name).stat())];
    var total = files.fold(0, (sum, file) => sum + file.stat.size);
    for (final (:name, :stat) in files..sort((a, b) => a.stat.modified.compareTo(b.stat.modified))) {
      if (total <= _maxBytes) return;
      if (name == sparing || _isPartial(name)) continue;
      await folder.remove(name);
      total -= stat.size;
    }
  }

  /// Deletes every file that is not [wanted], and the downloads that were interrupted over an hour ago.
  Future<void> sweep(Set<String> wanted) async {
    final abandonedAt = DateTime.now().subtract(const Duration(hours: 1));
    for (final name in (await folder.names()).where((name) => !wanted.contains(name))) {
      if (!_isPartial(name) || (await folder.file(name).stat()).modified.isBefore(abandonedAt)) {
        await folder.remove(name);
      }
    }
  }

  bool _isPartial(String name) => name.startsWith('roost-');
}
