import 'dart:math';

import 'cache.dart';
import 'json.dart';
import 'records.dart';
import 'retention.dart';
import 'wire.dart';

const _counted = 1000;
const _purgePauseMsPerMessage = 10;

/// A conversation as the server reported it.
final class Summary {
  Summary(this.json, this.applied) : value = Conversation.fromJson(json);

  final Json json;
  final int applied;
  final Conversation value;

  int get rank => (value.last?.atMs ?? 0) * ranksPerMs;
}

/// What summaries, pages and a node's time do to the store. Whatever writes here runs inside a transaction.
extension Responses on Cache {
  void takeList(List<Summary> list, int nodeTime) {
    Row? below;
    for (final summary in list.reversed) {
      final row = takeSummary(summary, nodeTime);
      row.rank = max(summary.rank, below == null ? 0 : below.rank + (row.id.compareTo(below.id) < 0 ? 0 : 1));
      below = row;
    }
    meta.isListStale = false;
  }

  Row takeSummary(Summary summary, int nodeTime) {
    final Conversation(:id, :tail, :last, :retention) = summary.value;
    final row = change(id);
    final old = row.summary;
    row
      ..replace(summary.json)
      ..isStale = false
      ..reads.hold()
      ..applied = summary.applied
      ..peer = summary.value.peer
      ..keptTo = retention == Retention.untilDelivered ? infinity : min(row.keptTo, tail)
      ..from = min(row.from, last?.seq ?? 0)
      ..rank = max(row.rank, summary.rank);
    delete(row, 1, row.clearedTo);
    delete(row, tail + 1, infinity);
    if (last != null) put(row, summary.json.object('last'));
    if ((old?.retention ?? Retention.forever) != retention) row.purgeAt = 0;
    _review(row, summary.value, nodeTime);
    if (tail > (old?.tail ?? 0) && tail != last?.seq) meta.isListStale = true;
    return row;
  }

  /// Notes where the device may hold the only copy. It is saved with the row's next change.
  void keepDelivered(List<Summary> summaries) {
    for (final one in summaries.where((one) => one.value.retention == Retention.untilDelivered)) {
      rows[one.value.id]?.keptTo = infinity;
    }
  }

  /// Whether [takePage] may delete messages that are older than all of the server's.
  bool losesOldest(Row row, Json? page) {
    if (page == null || page.flag('more') || row.keptTo == infinity) return false;
    return hasBelow(row, page.list<Json>('messages').firstOrNull?.integer('seq') ?? row.from);
  }

  void takePage(Row row, Json page) {
    final messages = page.list<Json>('messages');
    final from = page.flag('more') && messages.isNotEmpty ? messages.first.integer('seq') : 0;
    if (row.lacksUnread) row.isStale = true;
    delete(row, max(from, row.keptTo + 1), row.from - 1);
    for (final message in messages) {
      put(row, message);
    }
    row.from = from;
  }

  void purge(Row row, int nodeTime) {
    var (next, earliest) = (infinity, nodeTime);
    for (final message in messages(row).map(Message.fromJson)) {
      if (row.expiry(message) <= nodeTime) {
        delete(row, message.seq, message.seq);
        if (message.thread != null) row.from = max(row.from, message.seq);
      } else {
        next = min(next, row.expiry(message));
        earliest += _purgePauseMsPerMessage;
      }
    }
    row.purgeAt = max(next, earliest);
  }

  /// Adds what only this device has, and finds when expiry next changes the summary.
  void _review(Row row, Conversation summary, int nodeTime) {
    final stored = messages(row).take(row.keptTo > 0 || row.purgeAt < infinity ? _counted : 0);
    final unread = stored
        .map(Message.fromJson)
        .takeWhile((one) => one.seq > summary.read)
        .where((one) => row.expiry(one) > nodeTime && one.sender != user && !one.silent && (!one.system || one.notify))
        .toList();
    if (row.keptTo > 0) {
      row.edit()?.addAll({
        'unread': max(summary.unread, unread.length),
        'mentions': max(summary.mentions, unread.where((one) => one.mentions.contains(user)).length),
        'last': stored.where((json) => row.expiry(Message.fromJson(json)) > nodeTime).firstOrNull,
      });
    }
    row.reviewAt = [
      ...[...unread, ?row.summary?.last].map(row.expiry),
      ?summary.mutedUntilMs,
      if (row.ttlMs != null && summary.unread > unread.length) nodeTime + Duration.millisecondsPerMinute,
    ].where((end) => end > nodeTime).fold(infinity, min);
  }
}
