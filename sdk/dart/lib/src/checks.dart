// Client-side validation, which rejects a request that a node would reject. The constants are the limits in
// docs/reference/limits.md that the `connect` response does not report.

import 'dart:convert';

import 'exception.dart';
import 'json.dart';
import 'timing.dart';
import 'wire.dart';

const _maxMentions = 50, _maxFiles = 10, _maxDataBytes = 2048, _maxSourcesBytes = 16384, _envelopeBytes = 128;
const _maxReactionBytes = 64, _maxFileNameBytes = 255, _maxFileTypeBytes = 128;
const _maxTtlMs = 3650 * Duration.millisecondsPerDay;
const _idempotent = {'send', 'create_conversation', 'edit', 'recall'};

String randomId() => List.generate(4, (_) => random.nextInt(1 << 32).toRadixString(16).padLeft(8, '0')).join();

/// Whether [id] has a valid length and no lone surrogate, which nodes reject.
bool isId(String id, [int maxBytes = 64]) =>
    id.isNotEmpty && _size(id) <= maxBytes && id.runes.every((rune) => rune < 0xd800 || rune > 0xdfff);

/// A copy of a request's fields, with a `client_id` where that makes retries safe.
Json requestFields(String operation, Json fields) {
  final copy = jsonDecode(jsonEncode(fields)) as Json;
  if (_idempotent.contains(operation)) copy['client_id'] ??= randomId();
  return copy;
}

void checkMessage(Json fields, Limits limits, int localFiles) {
  final mentions = fields.list<String>('mentions');
  if (![
    fields['to'],
    fields['conversation'],
    ...mentions,
  ].whereType<String>().every((id) => isId(id, limits.maxIdBytes))) {
    throw RoostException('bad_request', 'an ID has 1 to ${limits.maxIdBytes} bytes of UTF-8');
  }
  if (fields.integer('ttl_ms', 1) case < 1 || > _maxTtlMs) {
    throw const RoostException('bad_request', 'ttl must be between 1 ms and 3,650 days');
  }
  final data = {...?fields['data'] as Json?};
  if (_size(data['roost.sources']) <= _maxSourcesBytes) data.remove('roost.sources');
  final binary = base64.decode(fields['body_base64'] as String? ?? '');
  _checkLimit('bytes of body', _size(fields['body']) + binary.length, limits.maxBodyBytes);
  _checkLimit('bytes of content type', _size(fields['content_type']), limits.maxContentTypeBytes);
  _checkLimit('bytes of data', _size(data.keys.join() + data.values.join()), _maxDataBytes);
  _checkLimit('bytes of reaction', _size(fields['reaction']), _maxReactionBytes);
  _checkLimit('mentions', mentions.length, _maxMentions);
  _checkLimit('files', fields.list<Object>('files').length + localFiles, _maxFiles);
  checkFrame(fields, limits);
}

/// Checks the field types of an edit, recall, reaction or leave, which the views apply before the server has validated
/// it.
void checkChange(String operation, Json fields) {
  final data = fields['data'] ?? Json();
  final isValid =
      fields['conversation'] is String &&
      fields['to'] == null &&
      (operation == 'leave' ? fields['seq'] == null : fields['seq'] is int) &&
      (operation != 'react' || fields['reaction'] is String) &&
      fields['body'] is String? &&
      data is Json &&
      data.values.every((value) => value is String);
  if (!isValid) throw RoostException('bad_request', 'a field of $operation is missing or has the wrong type');
}

void checkFile(Json file, int maxBytes) {
  final numbers = [file['width'], file['height'], file['duration_ms']].whereType<int>();
  if ((file['width'] == null) != (file['height'] == null) || numbers.any((number) => number >> 32 != 0)) {
    throw const RoostException('bad_request', 'width and height go together, and they and the duration have 32 bits');
  }
  _checkLimit('bytes of file', file.integer('size'), maxBytes);
  _checkLimit('bytes of file name', _size(file['name']), _maxFileNameBytes);
  _checkLimit('bytes of content type', _size(file['content_type']), _maxFileTypeBytes);
}

/// Rejects an oversized request, which would otherwise close every connection that it is retried on.
void checkFrame(Json fields, Limits limits) =>
    _checkLimit('bytes of request', _size(jsonEncode(fields)), limits.maxFrameBytes - _envelopeBytes);

int _size(Object? text) => utf8.encode(text as String? ?? '').length;

void _checkLimit(String what, int count, int limit) {
  if (count > limit) throw RoostException('too_large', '$count $what exceed the limit of $limit');
}
