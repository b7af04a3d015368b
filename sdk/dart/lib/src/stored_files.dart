import 'json.dart';
import 'media_cache.dart';
import 'records.dart';
import 'staged_files.dart';
import 'wire.dart';

/// A copy in the outbox's folder, with its name in the media cache if it moves there.
typedef UnusedCopy = (Json record, String? mediaName);

/// Makes the outbox's copies and the media cache follow the records that name them.
final class StoredFiles {
  StoredFiles(this._staged, this._media, this._conversations);

  final StagedFiles _staged;
  final MediaCache _media;
  final Map<String, ConversationRecord> _conversations;
  final _released = <String>{};

  /// The copies that the next commit releases.
  final unused = <UnusedCopy>[];

  /// Releases the copies of a removed entry. They move to the media cache if it was stored as the message [sent].
  void releaseCopies(OutboxEntry entry, (ConversationRecord, Message)? sent) {
    for (final (index, local) in entry.localFiles.indexed) {
      final file = sent?.$2.files.where((file) => file.id == entry.uploaded.elementAtOrNull(index)).firstOrNull;
      for (final (depth, record) in withThumbnails([local]).indexed) {
        final name = file == null || depth > 1 ? null : mediaName(file.id, file.name, thumbnail: depth == 1);
        if (name != null) sent!.$1.keepMedia(name, sent.$2.seq);
        unused.add(({...record, 'thumbnail': null}, name));
      }
    }
  }

  /// Moves or deletes the [copies] that a commit has released.
  Future<void> dispose(List<UnusedCopy> copies) async {
    for (final (record, name) in copies) {
      if (name != null) {
        await _media.adopt(_staged.fileOf(record), name);
        releaseMedia(name);
      }
      await _staged.remove([record]);
    }
  }

  /// Has [removeMedia] delete a cached file, unless a message still has it then.
  void releaseMedia(String name) => _released.add(name);

  Future<void> removeMedia() async {
    while (_released.isNotEmpty) {
      final name = _released.first;
      _released.remove(name);
      if (!_conversations.values.any((conv) => conv.media.containsKey(name))) await _media.folder.remove(name);
    }
  }

  /// Deletes the files that no record names.
  Future<void> sweep(Iterable<OutboxEntry> outbox) async {
    await _staged.sweep([...outbox.expand((entry) => entry.localFiles), ...unused.map((copy) => copy.$1)]);
    await _media.sweep({..._conversations.values.expand((conv) => conv.media.keys)});
  }
}
