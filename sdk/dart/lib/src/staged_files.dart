import 'dart:io';

import 'checks.dart';
import 'exception.dart';
import 'json.dart';
import 'model.dart';

const _maxFileBytes = 100 << 20, _maxTotalBytes = 256 << 20;
const stagedSuffix = '.files', mediaSuffix = '.media';

/// The records of local files, and those of their thumbnails.
Iterable<Json> withThumbnails(Iterable<Json> files) => files.expand(
  (file) => [
    file,
    ...withThumbnails([?file['thumbnail'] as Json?]),
  ],
);

int sizeOf(Iterable<Json> files) => withThumbnails(files).fold(0, (sum, file) => sum + file.integer('size'));

/// The extension of a file's name, with its dot, if it is safe in a path. The players of iOS need it.
String extensionOf(String name) => RegExp(r'\.[A-Za-z0-9]{1,16}$').stringMatch(name) ?? '';

/// A folder beside the store, or a temporary one for a store in memory.
final class SideFolder {
  SideFolder(String? storePath, String suffix, {this.isTemporary = false})
    : _folder = storePath == null ? null : Directory('$storePath$suffix');

  final bool isTemporary;
  Directory? _folder;

  File file(String name) => File('${_folder?.path}/$name');

  Future<void> create() async {
    if (isTemporary) _folder ??= Directory.systemTemp.createTempSync('roost');
    await (_folder ?? (throw ArgumentError('files need storePath with this store'))).create(recursive: true);
  }

  Future<List<String>> names() async => [
    ...?await _folder?.list().handleError((Object _) {}).map((file) => file.path.split('/').last).toList(),
  ];

  /// Deletes a file, best effort.
  Future<void> remove(String name) async {
    if (_folder != null) await succeeds(file(name).delete());
  }

  Future<void> erase() async {
    if (await _folder?.exists() ?? false) await _folder?.delete(recursive: true);
  }
}

/// Private copies of the files attached to unsent messages, so that uploads do not depend on the originals. Each copy
/// is named after its upload's `client_id`, and keeps its extension.
final class StagedFiles {
  StagedFiles(String? storePath, {required bool isTemporary})
    : folder = SideFolder(storePath, stagedSuffix, isTemporary: isTemporary);

  final SideFolder folder;

  File fileOf(Json record) => folder.file(_nameOf(record));

  LocalFile describe(Json record) => LocalFile(
    fileOf(record),
    name: record.string('name'),
    contentType: record.string('content_type'),
    width: record['width'] as int?,
    height: record['height'] as int?,
    duration: record['duration_ms'] == null ? null : Duration(milliseconds: record.integer('duration_ms')),
    thumbnail: record['thumbnail'] == null ? null : describe(record.object('thumbnail')),
  );

  /// Copies all files or none, and returns their metadata records. [used] is the size of the outbox's other files.
  Future<List<Json>> add(List<LocalFile> files, int used) => onDisk(() async {
    final sources = <Json, File>{};
    final records = [for (final file in files) await _record(file, sources)];
    if (used + sizeOf(records) > _maxTotalBytes) {
      throw const RoostException('outbox_full', 'the files in the outbox would exceed 256 MiB');
    }
    await folder.create();
    try {
      await Future.forEach(sources.entries, (entry) => _copy(entry.value, entry.key));
      return records;
    } catch (_) {
      await remove(records);
      rethrow;
    }
  });

  /// Deletes copies, best effort. [sweep] removes any that remain.
  Future<void> remove(Iterable<Json> records) =>
      Future.forEach(withThumbnails(records), (record) => folder.remove(_nameOf(record)));

  /// Deletes every copy that is not in [records].
  Future<void> sweep(Iterable<Json> records) async {
    final referenced = withThumbnails(records).map(_nameOf).toSet();
    await Future.forEach((await folder.names()).where((name) => !referenced.contains(name)), folder.remove);
  }

  String _nameOf(Json record) => '${record['client_id']}${record['extension'] ?? ''}';

  Future<Json> _record(LocalFile file, Map<Json, File> sources) async {
    final Json record = {
      'client_id': randomId(),
      'extension': [file.file.path, file.name].map(extensionOf).where((found) => found.isNotEmpty).firstOrNull,
      'size': await file.file.length(),
      'name': file.name,
      'content_type': file.contentType,
      'width': ?file.width,
      'height': ?file.height,
      'duration_ms': ?file.duration?.inMilliseconds,
      if (file.thumbnail case final thumbnail?) 'thumbnail': await _record(thumbnail, sources),
    };
    checkFile(record, _maxFileBytes);
    sources[record] = file.file;
    return record;
  }

  Future<void> _copy(File source, Json record) async {
    final (sink, size) = (await fileOf(record).open(mode: FileMode.write), record.integer('size'));
    try {
      await source.openRead(0, size + 1).asyncMap(sink.writeFrom).drain<void>();
      if (await sink.length() != size) throw FileSystemException('it changed while it was copied', source.path);
      await sink.flush();
    } finally {
      await sink.close();
    }
  }
}
