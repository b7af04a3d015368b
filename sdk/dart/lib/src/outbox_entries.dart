import 'dart:collection';

import 'records.dart';
import 'staged_files.dart';

Set<OutboxEntry> _entrySet() => SplayTreeSet((a, b) => a.key.compareTo(b.key));

/// The outbox's entries in memory, with the indexes that spare each change a walk over all of them. Call [update] after
/// changing an entry's `error`, `sent` or `limited`. Each set is in the outbox's order.
final class OutboxEntries {
  final _byId = <String, OutboxEntry>{};

  /// The entries with neither a response nor an error, by their address and by whether they withdraw.
  final _queues = <(String?, String?, bool), Set<OutboxEntry>>{};

  /// The changes without an error, by conversation and then by message. A leave has no message.
  final _changes = <String?, Map<Object?, Set<OutboxEntry>>>{};

  /// The first entry of each queue. No other can be next in its lane.
  final heads = _entrySet();
  final answered = _entrySet(), failedChanges = _entrySet();

  /// The failed entries whose callers may still wait. `Outbox` empties it.
  final unreported = _entrySet();

  /// The client IDs of the entries that were added, changed or removed. `OutboxViews` empties it.
  final unpublished = <String>{};

  /// The size of all local files.
  var fileBytes = 0;

  int get length => _byId.length;
  Iterable<String> get keys => _byId.keys;
  Iterable<OutboxEntry> get values => _byId.values;

  OutboxEntry? operator [](String clientId) => _byId[clientId];

  bool containsKey(String clientId) => _byId.containsKey(clientId);

  bool hasChanges(String conversation) => _changes.containsKey(conversation);

  /// The pending edits, recalls and reactions of the message [seq], or with null the pending leaves.
  Iterable<OutboxEntry> changesOf(String? conversation, Object? seq) => _changes[conversation]?[seq] ?? const {};

  void add(OutboxEntry entry) {
    remove(entry.clientId);
    _byId[entry.clientId] = entry;
    fileBytes += sizeOf(entry.localFiles);
    update(entry);
  }

  OutboxEntry? remove(String clientId) {
    final entry = _byId.remove(clientId);
    if (entry == null) return null;
    fileBytes -= sizeOf(entry.localFiles);
    _index(entry, isQueued: false);
    return entry;
  }

  void clear() => keys.toList().forEach(remove);

  void update(OutboxEntry entry) {
    if (_byId[entry.clientId] == entry) _index(entry, isQueued: true);
  }

  void _index(OutboxEntry entry, {required bool isQueued}) {
    final isFailed = isQueued && entry.error != null;
    final isPending = isQueued && !isFailed;
    unpublished.add(entry.clientId);
    answered.include(entry, isQueued && entry.sent != null);
    unreported.include(entry, isFailed);
    _edit(_queues, (entry.to, entry.conversation, entry.withdraws), (queue) {
      if (queue.isNotEmpty) heads.remove(queue.first);
      queue.include(entry, isPending && entry.sent == null);
      if (queue.isNotEmpty) heads.add(queue.first);
    });
    if (entry.isSend) return;
    failedChanges.include(entry, isFailed);
    final byMessage = _changes[entry.conversation] ??= {};
    final Object? seq = entry.operation == 'leave' ? null : entry.fields['seq'];
    _edit(byMessage, seq, (changes) => changes.include(entry, isPending));
    if (byMessage.isEmpty) _changes.remove(entry.conversation);
  }
}

/// Changes one group, and keeps no empty one.
void _edit<K>(Map<K, Set<OutboxEntry>> groups, K key, void Function(Set<OutboxEntry>) change) {
  final group = groups[key] ??= _entrySet();
  change(group);
  if (group.isEmpty) groups.remove(key);
}

extension on Set<OutboxEntry> {
  void include(OutboxEntry entry, bool isMember) => isMember ? add(entry) : remove(entry);
}
