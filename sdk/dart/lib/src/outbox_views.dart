import 'dart:collection';

import 'cache.dart';
import 'keyed_list.dart';
import 'model.dart';
import 'records.dart';

typedef _Shown = ({int key, Outgoing outgoing});

/// The sends or the changes. Sends are also grouped by address: those in one thread, and with null all.
typedef _Group = ({bool isSend, (String? to, String? conversation, int? thread)? address});

/// The outbox as the application sees it: immutable lists, in which only the entries that changed are replaced.
final class OutboxViews {
  OutboxViews(this._cache);

  final Cache _cache;
  final _shown = <String, _Shown>{};
  final _lists = <_Group, KeyedList<Outgoing>>{};

  /// The client IDs of the entries that are shown as not durable, by key.
  final _uncommitted = SplayTreeMap<int, String>();

  List<Outgoing> get sends => _list((isSend: true, address: null)).values;
  List<Outgoing> get changes => _list((isSend: false, address: null)).values;

  /// The unsent messages to a [conversation] or its [peer], except those with the client IDs [except].
  List<Outgoing> unsent(String? conversation, String? peer, {int? thread, Iterable<String> except = const []}) {
    var all = _list((isSend: true, address: (null, conversation, thread)));
    all = all.merged(_list((isSend: true, address: (peer, null, thread))));
    if (all.isEmpty) return const [];
    return except.map((id) => _shown[id]).nonNulls.fold(all, (rest, entry) => rest.without(entry.key)).values;
  }

  /// Catches up with the cache. Returns the conversations whose pending changes differ now.
  Set<String> update() {
    final ids = _cache.outbox.unpublished;
    // Entries are committed in order.
    ids.addAll(_uncommitted.values.takeWhile(_isSettled));
    final removed = ids.map((id) => _shown[id]).nonNulls.toList();
    final added = ids.map((id) => _cache.outbox[id]).nonNulls.map(_describe).toList();
    ids.clear();
    // A reload may give a key to another entry, so all removals come first.
    removed.forEach(_remove);
    added.forEach(_add);
    return {
      for (final (key: _, :outgoing) in removed.followedBy(added))
        if (outgoing.operation != 'send') ?outgoing.conversation,
    };
  }

  bool _isSettled(String clientId) {
    final entry = _cache.outbox[clientId];
    return entry == null || _cache.isCommitted(entry);
  }

  void _add(_Shown entry) {
    final (:key, :outgoing) = entry;
    _shown[outgoing.clientId] = entry;
    if (!outgoing.isDurable) _uncommitted[key] = outgoing.clientId;
    for (final group in _groupsOf(outgoing)) {
      _lists[group] = _list(group).merged(KeyedList.of(key, outgoing));
    }
  }

  void _remove(_Shown entry) {
    _shown.remove(entry.outgoing.clientId);
    _uncommitted.remove(entry.key);
    for (final group in _groupsOf(entry.outgoing)) {
      final rest = _lists[group] = _list(group).without(entry.key);
      if (rest.isEmpty) _lists.remove(group);
    }
  }

  KeyedList<Outgoing> _list(_Group group) => _lists[group] ?? const KeyedList.empty();

  Set<_Group> _groupsOf(Outgoing entry) => {
    (isSend: entry.operation == 'send', address: null),
    if (entry.operation == 'send')
      for (final thread in [null, entry.thread]) (isSend: true, address: (entry.to, entry.conversation, thread)),
  };

  _Shown _describe(OutboxEntry entry) => (
    key: entry.key,
    outgoing: Outgoing(
      entry.isSend ? entry.fields : {...entry.fields, 'client_id': entry.clientId},
      entry.atMs,
      entry.error,
      operation: entry.operation,
      limited: entry.error == null ? entry.limited : null,
      isDurable: _cache.isCommitted(entry),
      localFiles: entry.localFiles.map(_cache.stagedFiles.describe).toList(),
    ),
  );
}
