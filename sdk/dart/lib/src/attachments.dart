import 'dart:io';

import 'engine.dart';
import 'exception.dart';
import 'files.dart';
import 'media_cache.dart';
import 'records.dart';
import 'timing.dart';
import 'wire.dart';

/// Gets the files of stored messages through the media cache.
extension Attachments on Engine {
  Future<File> media(CancelScope scope, String conversation, int seq, int index, {required bool thumbnail}) async {
    final folder = cache.media.folder;
    (ConversationRecord, Attachment)? find() {
      final conv = cache.conversations[conversation];
      final json = conv == null ? null : cache.message(conv, seq);
      if (conv == null || json == null) return null;
      final message = Message.fromJson(json);
      final file = conv.expiry(message) > cache.now ? message.files.elementAtOrNull(index) : null;
      return file == null ? null : (conv, file);
    }

    const missing = RoostException('not_found', 'the store has no such message or file');
    final (_, file) = await access.withStore(find) ?? (throw missing);
    final name = mediaName(file.id, file.name, thumbnail: thumbnail);
    if (!await cache.media.touch(name)) {
      await onDisk(folder.create);
      final path = filePath(file.id, conversation: conversation, seq: seq, thumbnail: thumbnail);
      await downloadFile(http, scope, path, folder.file(name), null);
      await cache.media.trim(sparing: name);
    }
    return access.withStore(() async {
      // The message may have been recalled during the download.
      final conv = find()?.$1;
      if (conv == null) {
        await cache.write(() => cache.files.releaseMedia(name));
        throw missing;
      }
      if (conv.media[name]?.contains(seq) != true) {
        await cache.write(() => cache.markDirty(conv.id).keepMedia(name, seq));
      }
      return folder.file(name);
    });
  }
}
