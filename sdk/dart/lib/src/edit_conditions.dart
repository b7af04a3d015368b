import 'cache.dart';
import 'exception.dart';
import 'json.dart';
import 'records.dart';

const _maxRecorded = 1000;
const _conditions = ['version', 'follows'];
const _streamingFlags = ['interrupted', 'final', 'streaming'];

/// Makes an edit depend on the version of the message that the user saw, so that it cannot replace a later edit
/// unnoticed.
final class EditConditions {
  EditConditions(this._cache);

  final Cache _cache;

  /// This client's last stored edit of each message, whose result the cache or the caller may not know yet.
  final _stored = <(Object?, Object?), String>{};

  /// Sets `version`, unless the caller has, and `follows`.
  void apply(OutboxEntry entry) {
    final (edit, conv) = (entry.fields, _cache.conversations[entry.conversation]);
    final message = conv == null ? null : _cache.message(conv, edit.integer('seq'));
    // A message last edited before 0.1.5 has no version.
    final lacksVersion = message?['edited_at_ms'] != null && message?['version'] == null;
    if (lacksVersion && edit['version'] == 0) edit.remove('version');
    if (edit['version'] == null) {
      if (message == null || lacksVersion || message.flag('streaming') || _streamingFlags.any(edit.flag)) return;
      edit['version'] = message.integer('version', 0);
    }
    final previous = _cache.outbox
        .changesOf(entry.conversation, edit['seq'])
        .where((other) => other.operation == 'edit' && other.key < entry.key)
        .lastOrNull;
    if (previous?.fields['client_id'] ?? _stored[_target(entry)] case final id?) edit['follows'] ??= id;
  }

  /// Makes an edit that met a conflict depend on the version that the device has now.
  void renew(OutboxEntry entry) {
    final refused = entry.fields['version'];
    _conditions.forEach(entry.fields.remove);
    apply(entry);
    // If the device knows no later version, the same condition would fail again.
    if (entry.fields['version'] == refused) _conditions.forEach(entry.fields.remove);
  }

  void recordStored(OutboxEntry entry) {
    _stored.remove(_target(entry));
    _stored[_target(entry)] = entry.fields.string('client_id');
    if (_stored.length > _maxRecorded) _stored.remove(_stored.keys.first);
  }

  (Object?, Object?) _target(OutboxEntry entry) => (entry.conversation, entry.fields['seq']);
}

bool isEditConflict(String operation, RoostException? error) => operation == 'edit' && error?.code == 'already_exists';
