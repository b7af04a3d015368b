// Resumable uploads and downloads.

import 'dart:convert';
import 'dart:io';
import 'dart:math';

import 'exception.dart';
import 'http.dart';
import 'json.dart';
import 'log_format.dart';
import 'timing.dart';
import 'wire.dart';

const _minChunk = 1 << 14, _initialChunk = 1 << 18, _maxChunk = 1 << 22;
const _tus = {'Tus-Resumable': '1.0.0'};

final class Upload {
  Upload(this._http, this._scope, this._metadata);

  final Http _http;
  final CancelScope _scope;
  final Json _metadata;
  var _id = '';
  var _size = 0, _offset = 0, _chunk = _initialChunk, _maxChunkSize = _maxChunk;
  var _isOffsetKnown = false;

  Future<Attachment> run(File file, void Function(int, int)? onProgress) async {
    final source = await onDisk(file.open);
    try {
      _size = await onDisk(source.length);
      do {
        await _http.retry(_scope, () async {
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

  Future<void> _create() async {
    final metadata = _metadata.entries.map((entry) => '${entry.key} ${base64.encode(utf8.encode('${entry.value}'))}');
    final headers = {..._tus, 'Upload-Length': _size, 'Upload-Metadata': metadata.join(',')};
    final response = await _request('POST', 'v1/uploads', headers);
    _updateOffset(response);
    _id = response.headers.value('Location')?.split('/').last ?? (throw _missingHeader('Location'));
  }

  Future<void> _append(RandomAccessFile source) async {
    final attemptedSize = _chunk;
    final body = await onDisk(
      () async =>
          (await source.setPosition(_offset)).read(min(attemptedSize - _offset % attemptedSize, _size - _offset)),
    );
    if (body.isEmpty) throw RoostException('storage', '${source.path} has become shorter');
    final headers = {..._tus, 'Upload-Offset': _offset, 'Content-Type': 'application/offset+octet-stream'};
    final expected = {HttpStatus.conflict, if (attemptedSize > _minChunk) HttpStatus.requestEntityTooLarge};
    final time = Stopwatch()..start();
    // Assume that the request fails. On success, both values are overwritten below.
    _isOffsetKnown = false;
    _chunk = max(_minChunk, attemptedSize ~/ 4);
    final response = await _request('PATCH', 'v1/uploads/$_id', headers, body, expected);
    // The nodes accepted the length, so this is a proxy's limit for one request.
    if (response.statusCode == HttpStatus.requestEntityTooLarge) _maxChunkSize = attemptedSize ~/ 2;
    _updateOffset(response);
    _chunk = (time.elapsedMilliseconds < 1000 ? attemptedSize * 2 : attemptedSize ~/ 2).clamp(_minChunk, _maxChunkSize);
  }

  Future<HttpClientResponse> _request(
    String method,
    String path,
    Map<String, Object> headers, [
    List<int> body = const [],
    Set<int> expected = const {},
  ]) async {
    late HttpClientResponse result;
    await _http.requestOnce(_scope, method, Uri(path: path), headers: headers, body: body, expected: expected, (
      response,
    ) {
      result = response;
      return null;
    });
    return result;
  }

  void _updateOffset(HttpClientResponse response) {
    if (response.statusCode >= 300) throw connectionLost('HTTP ${response.statusCode}');
    _offset = int.tryParse(response.headers.value('Upload-Offset') ?? '') ?? -1;
    if (_offset < 0 || _offset > _size) throw _missingHeader('Upload-Offset');
    _isOffsetKnown = true;
  }

  RoostException _missingHeader(String header) =>
      RoostException('other', 'the response has no valid $header; a proxy may have removed it');
}

/// The route that downloads a file, with the context that grants access to it.
Uri filePath(String id, {String? conversation, int? seq, String? profile, required bool thumbnail}) => Uri(
  pathSegments: ['v1', 'files', id.replaceFirst('roost-file:', '')],
  queryParameters: {
    'conversation': ?conversation,
    'seq': ?seq?.toString(),
    'profile': ?profile,
    'thumbnail': '$thumbnail',
  },
);

/// The running downloads, by their partial file.
final _downloads = <String, Future<void>>{};

Future<void> downloadFile(Http http, CancelScope scope, Uri path, File target, void Function(int)? onProgress) async {
  final name = [
    target.uri.pathSegments.last,
    '${path.path} ${path.queryParameters['thumbnail']}',
  ].map(utf8.encode).map((bytes) => crc32(bytes, 0, bytes.length));
  final partial = '${target.absolute.parent.path}/roost-${name.join('-')}.part';
  while (_downloads.containsKey(partial)) {
    await scope.wait(succeeds(_downloads[partial]!));
  }
  try {
    await (_downloads[partial] = _download(http, scope, path, File(partial), target, onProgress));
  } finally {
    _downloads.remove(partial)?.ignore();
  }
}

Future<void> _download(
  Http http,
  CancelScope scope,
  Uri path,
  File partial,
  File target,
  void Function(int)? onProgress,
) async {
  final sink = await onDisk(() => partial.open(mode: FileMode.append));
  try {
    // Request the last byte again: the partial file may be complete, and an empty range is invalid.
    var received = max(0, await onDisk<int>(sink.length) - 1);
    BodySink copy(HttpClientResponse response) {
      if (response.statusCode != HttpStatus.partialContent) received = 0;
      return (chunk) async {
        await onDisk(() async => (await sink.setPosition(received)).writeFrom(chunk));
        received += chunk.length;
        onProgress?.call(received);
      };
    }

    await http.retry(
      scope,
      () => http.requestOnce(scope, 'GET', path, copy, headers: {if (received > 0) 'Range': 'bytes=$received-'}),
    );
    await onDisk(() async => (await sink.truncate(received)).flush());
    await onDisk(() => partial.rename(target.path));
  } catch (error) {
    // Keep the partial file if the client is closing, so that the next client can resume the download.
    if (error != closedError) await succeeds(partial.delete());
    rethrow;
  } finally {
    await sink.close();
  }
}

/// Signed URLs, which are reused for half of their validity.
final class FileUrls {
  FileUrls(this._http);

  final Http _http;
  final _cached = <String, (String, DateTime)>{};

  Future<Uri> get(CancelScope scope, Json file) async {
    final (key, now) = (jsonEncode(file), DateTime.now());
    _cached.removeWhere((_, url) => url.$2.isBefore(now));
    if (!_cached.containsKey(key)) {
      final ok = await _http.retry(
        scope,
        () => _http.post(scope, 'v1/file-urls', {
          'files': [file],
        }),
      );
      final url =
          ok.list<String>('urls').firstOrNull ??
          (throw const RoostException('not_found', 'the file is not visible there'));
      _cached[key] = (url, now.add(Duration(milliseconds: ok.integer('valid_ms') ~/ 2)));
    }
    // Resolve the URL as a relative one, to keep a proxy's path prefix.
    return _http.preferred.first.resolve(_cached[key]!.$1.substring(1));
  }
}
