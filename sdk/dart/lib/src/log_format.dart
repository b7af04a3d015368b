// The file of FileStore is a series of frames: a CRC-32 of the rest, a length, and that many bytes. Both numbers have
// four bytes, big-endian. The first frame is "roost VERSION SYNCED", where SYNCED is a length up to which the file must
// be intact. Each other frame is a commit, with the lines "SPACE KEY JSON" to put and "SPACE FIRST LAST" to delete.

import 'dart:convert';
import 'dart:io';
import 'dart:typed_data';

import 'exception.dart';
import 'store.dart';

const _version = 1;
const _prefix = 8;

final _crcTable = Uint32List.fromList(
  List.generate(256, (crc) {
    for (var bit = 0; bit < 8; bit++) {
      crc = crc.isOdd ? 0xedb88320 ^ (crc >> 1) : crc >> 1;
    }
    return crc;
  }),
);

int _crc(Uint8List bytes, int start, int end) {
  final table = _crcTable;
  var crc = 0xffffffff;
  for (var at = start; at < end; at++) {
    crc = table[(crc ^ bytes[at]) & 0xff] ^ (crc >> 8);
  }
  return crc ^ 0xffffffff;
}

Uint8List frame(String text) {
  final content = utf8.encode(text);
  final bytes = Uint8List(_prefix + content.length)..setRange(_prefix, _prefix + content.length, content);
  ByteData.sublistView(bytes)
    ..setUint32(4, content.length)
    ..setUint32(0, _crc(bytes, 4, bytes.length));
  return bytes;
}

Uint8List header(int synced) => frame('roost $_version ${'$synced'.padLeft(16, '0')}');

/// Returns the records, and the length without a commit that a crash interrupted.
(MemoryStore, int) readLog(String path) {
  final bytes = File(path).readAsBytesSync();
  final numbers = ByteData.sublistView(bytes);
  var at = 0;
  String? next() {
    final start = at + _prefix;
    if (start > bytes.length) return null;
    final end = start + numbers.getUint32(at + 4);
    if (end > bytes.length || numbers.getUint32(at) != _crc(bytes, at + 4, end)) return null;
    at = end;
    return utf8.decoder.convert(bytes, start, end);
  }

  final first = RegExp(r'^roost (\d+) (\d+)').firstMatch(next() ?? '');
  if (first == null) throw RoostException('store_corrupt', '$path has no valid header');
  if (first[1] != '$_version') {
    throw RoostException('store_too_new', '$path has format ${first[1]}, and this SDK reads $_version');
  }
  final records = MemoryStore();
  for (var text = next(); text != null; text = next()) {
    for (final line in text.split('\n')) {
      final afterSpace = line.indexOf(' ');
      final afterKey = line.indexOf(' ', afterSpace + 1);
      final space = int.parse(line.substring(0, afterSpace));
      final key = int.parse(line.substring(afterSpace + 1, afterKey));
      final rest = line.substring(afterKey + 1);
      rest.startsWith('{') ? records.put(space, key, rest) : records.delete(space, key, int.parse(rest));
    }
  }
  if (at < int.parse(first[2]!)) throw RoostException('store_corrupt', '$path is damaged after byte $at');
  return (records, at);
}
