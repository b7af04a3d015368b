import 'dart:collection';
import 'dart:io';

import 'records.dart';

const _maxLines = 500;

/// The recent events, for a bug report. Write only states, names of operations, error codes and numbers: an error's
/// message may quote content.
final class DebugLog {
  final _lines = Queue<(DateTime, String)>();

  void add(String event) {
    if (_lines.length == _maxLines) _lines.removeFirst();
    _lines.add((DateTime.now(), event));
  }

  @override
  String toString() => [
    'Roost for Dart ${Platform.version.split(' ').first} on ${Platform.operatingSystem}, store version ${Meta.version}',
    for (final (time, event) in _lines) '${time.toUtc().toIso8601String()} $event',
  ].join('\n');
}
