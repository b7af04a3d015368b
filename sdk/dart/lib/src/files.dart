// Resumable uploads and downloads.

import 'dart:convert';
import 'dart:io';
import 'dart:math';

import 'checks.dart';
import 'exception.dart';
import 'http.dart';
import 'json.dart';
import 'timing.dart';
import 'wire.dart';

const _smallestChunk = 1 << 14, _firstChunk = 1 << 18, _largestChunk = 1 << 22;
const _tus = {'Tus-Resumable': '1.0.0'};

final class Upload {
  Upload(this._http, this._life, this._metadata);

  final Http _http;
  final Lifetime _life;
  final Json _metadata;
  var _id = '';
  var _size = 0, _offset = 0, _chunk = _firstChunk, _largest = _largestChunk;
  var _isOffsetKnown = false;

  Future<Attachment> run(File file, void Function(int, int)? onProgress) async {
    final source = await onDisk(file.open);
    try {
      _size = await onDisk(source.length);
      do {
        await _life.retry(triesPerRound: _http.nodes.length, () async {
          final before = _offset;
          if (!_isOffsetKnown) await _create();
          if (_offset <= before && _offset < _size) await _append(source);
        });
        onProgress?.call(_offset, _size);
      } while (_offset < _size);
      return Attachment.fromJson({..._metadata, 'id': _id, 'size': _size, 'thumbnail': _metadata['thumbnail'] != null});
    } finally {
      await source.close();
    }
  }

  Future<void> _create() {
    final metadata = _metadata.entries.map((one) => '${one.key} ${base64.encode(utf8.encode('${one.value}'))}');
    final headers = {..._tus, 'Upload-Length': _size, 'Upload-Metadata': metadata.join(',')};
    return _http.once(_life, 'POST', Uri(path: 'v1/uploads'), headers: headers, (response) async {
      await _reached(response);
      _id = response.headers.value('Location')?.split('/').last ?? (throw _missing('Location'));
    });
  }

  Future<void> _append(RandomAccessFile source) async {
    final tried = _chunk;
    final body = await onDisk(
      () async => (await source.setPosition(_offset)).read(min(tried - _offset % tried, _size - _offset)),
    );
    if (body.isEmpty) throw RoostException('storage', '${source.path} has become shorter');
    final headers = {..._tus, 'Upload-Offset': _offset, 'Content-Type': 'application/offset+octet-stream'};
    final expected = {HttpStatus.conflict, if (tried > _smallestChunk) HttpStatus.requestEntityTooLarge};
    final time = Stopwatch()..start();
    // These two hold if the request fails.
    _isOffsetKnown = false;
    _chunk = max(_smallestChunk, tried ~/ 4);
    await _http.once(_life, 'PATCH', Uri(path: 'v1/uploads/$_id'), headers: headers, body: body, expected: expected, (
      response,
    ) {
      // The nodes accepted the length, so this is a proxy's limit for one request.
      if (response.statusCode == HttpStatus.requestEntityTooLarge) _largest = tried ~/ 2;
      return _reached(response);
    });
    _chunk = (time.elapsedMilliseconds < 1000 ? tried * 2 : tried ~/ 2).clamp(_smallestChunk, _largest);
  }

  Future<void> _reached(HttpClientResponse response) async {
    await consume(_life, response);
    if (response.statusCode >= 300) throw lost('HTTP ${response.statusCode}');
    _offset = int.tryParse(response.headers.value('Upload-Offset') ?? '') ?? -1;
    if (_offset < 0 || _offset > _size) throw _missing('Upload-Offset');
    _isOffsetKnown = true;
  }

  RoostException _missing(String header) =>
      RoostException('other', 'the response has no valid $header; a proxy may have removed it');
}

Future<void> downloadFile(Http http, Lifetime life, Uri path, File target, void Function(int)? onProgress) async {
  final partial = File('${target.parent.path}/${randomId()}.part');
  final sink = await onDisk(() => partial.open(mode: FileMode.write));
  var received = 0;
  Future<void> copy(HttpClientResponse response) {
    if (response.statusCode != HttpStatus.partialContent) received = 0;
    return consume(life, response, (chunk) async {
      await onDisk(() async => (await sink.setPosition(received)).writeFrom(chunk));
      received += chunk.length;
      onProgress?.call(received);
    });
  }

  try {
    await life.retry(
      triesPerRound: http.nodes.length,
      () => http.once(life, 'GET', path, copy, headers: {if (received > 0) 'Range': 'bytes=$received-'}),
    );
    await onDisk(() => partial.rename(target.path));
  } finally {
    await sink.close();
    if (await partial.exists()) await partial.delete();
  }
}
