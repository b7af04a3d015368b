// The file of FileStore is a series of frames: a CRC-32 of the rest, a length, and that many bytes. Both numbers have
// four bytes, big-endian. The first frame is "roost VERSION SYNCED", where SYNCED is a length up to which the file must
// be intact. A commit appends the changed nodes of a B-tree, and then "commit EXTENT" for its root. An EXTENT is
// "OFFSET LENGTH TOTAL". A leaf has the lines "SPACE KEY =VALUE", and an inner node "SPACE KEY EXTENT".
//
// In version 1, each other frame is a commit, with the lines "SPACE KEY JSON" to put and "SPACE FIRST LAST" to delete.

import 'dart:convert';
import 'dart:io';
import 'dart:typed_data';

import 'exception.dart';
import 'tree.dart';

const _version = 2;
const _frameHeaderBytes = 8;

final _crcTable = Uint32List.fromList(
  List.generate(256, (crc) {
    for (var bit = 0; bit < 8; bit++) {
      crc = crc.isOdd ? 0xedb88320 ^ (crc >> 1) : crc >> 1;
    }
    return crc;
  }),
);

int crc32(Uint8List bytes, int start, int end) {
  final table = _crcTable;
  var crc = 0xffffffff;
  for (var at = start; at < end; at++) {
    crc = table[(crc ^ bytes[at]) & 0xff] ^ (crc >> 8);
  }
  return crc ^ 0xffffffff;
}

Uint8List _frame(String text) {
  final content = utf8.encode(text);
  final bytes = Uint8List(_frameHeaderBytes + content.length)
    ..setRange(_frameHeaderBytes, _frameHeaderBytes + content.length, content);
  ByteData.sublistView(bytes)
    ..setUint32(4, content.length)
    ..setUint32(0, crc32(bytes, 4, bytes.length));
  return bytes;
}

Uint8List header(int synced) => _frame('roost $_version ${_padded(synced)}');

Uint8List commitFrame(Extent root) => _frame('commit ${[root.offset, root.length, root.total].map(_padded).join(' ')}');

Uint8List nodeFrame(List<Slot> slots, Extent Function(Node) extentOf) {
  String line(Slot slot) {
    final extent = slot.value is Node ? extentOf(slot.value as Node) : null;
    final rest = extent == null ? '=${slot.value}' : '${extent.offset} ${extent.length} ${extent.total}';
    return '${slot.space} ${slot.key} $rest';
  }

  return _frame(slots.map(line).join('\n'));
}

List<Slot> readNode(RandomAccessFile file, Extent extent) => [
  for (final (space, key, rest) in _lines(
    _read(file, extent.offset, extent.length) ?? (throw _corruptionError(extent.offset)),
  ))
    (space: space, key: key, value: rest.startsWith('=') ? rest.substring(1) : _node(rest)),
];

/// Returns the root, and the length without a commit that a crash interrupted. Null for version 1.
(Node, int)? readRoot(RandomAccessFile file) {
  final (version, synced) = _readHeader(file);
  if (version == 1) return null;
  final start = synced - commitFrame((offset: 0, length: 0, total: 0)).length;
  final (text, end) =
      _frames(file, start).where((frame) => frame.$1.startsWith('commit ')).lastOrNull ??
      (throw _corruptionError(start));
  return (_node(text.substring('commit '.length)), end);
}

/// Reads the whole file into a tree in memory.
Node readVersion1(String path) {
  final (file, tree) = (File(path).openSync(), Tree((_) => throw StateError('no node is in a file')));
  try {
    var length = header(0).length;
    for (final (text, end) in _frames(file, length)) {
      for (final (space, key, rest) in _lines(text)) {
        rest.startsWith('{') ? tree.replace(space, key, key, rest) : tree.replace(space, key, int.parse(rest), null);
      }
      length = end;
    }
    return length < _readHeader(file).$2 ? throw _corruptionError(length) : tree.root;
  } finally {
    file.closeSync();
  }
}

(int, int) _readHeader(RandomAccessFile file) {
  final found =
      RegExp(r'^roost (\d+) (\d+)').firstMatch(_frames(file, 0).firstOrNull?.$1 ?? '') ?? (throw _corruptionError(0));
  final version = int.parse(found[1]!);
  if (version > _version) {
    throw RoostException('store_too_new', 'the store has version $version, and this SDK reads $_version');
  }
  return (version, int.parse(found[2]!));
}

/// Each intact frame from [offset] on, and where it ends.
Iterable<(String, int)> _frames(RandomAccessFile file, int offset) sync* {
  for (final end = file.lengthSync(); offset + _frameHeaderBytes <= end;) {
    final length =
        _frameHeaderBytes +
        ByteData.sublistView((file..setPositionSync(offset)).readSync(_frameHeaderBytes)).getUint32(4);
    final text = offset + length > end ? null : _read(file, offset, length);
    if (text == null) return;
    yield (text, offset += length);
  }
}

String? _read(RandomAccessFile file, int offset, int length) {
  final bytes = (file..setPositionSync(offset)).readSync(length);
  final isIntact = bytes.length == length && ByteData.sublistView(bytes).getUint32(0) == crc32(bytes, 4, length);
  return isIntact ? utf8.decoder.convert(bytes, _frameHeaderBytes) : null;
}

Iterable<(int, int, String)> _lines(String text) => text.split('\n').where((line) => line.isNotEmpty).map((line) {
  final afterSpace = line.indexOf(' ');
  final afterKey = line.indexOf(' ', afterSpace + 1);
  final key = int.parse(line.substring(afterSpace + 1, afterKey));
  return (int.parse(line.substring(0, afterSpace)), key, line.substring(afterKey + 1));
});

Node _node(String extent) {
  final [offset, length, total] = extent.split(' ').map(int.parse).toList();
  return Node.at((offset: offset, length: length, total: total));
}

String _padded(int number) => '$number'.padLeft(16, '0');

RoostException _corruptionError(int offset) =>
    RoostException('store_corrupt', 'the store is damaged after byte $offset');
