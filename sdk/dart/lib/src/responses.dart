import 'dart:math';

import 'cache.dart';
import 'json.dart';
import 'records.dart';
import 'retention.dart';
import 'window.dart';
import 'wire.dart';

const _purgePauseMsPerMessage = 10;

/// A conversation as the server reported it.
final class Summary {
  Summary(this.json, this.applied) : value = Conversation.fromJson(json);

  final Json json;
  final int applied;
  final Conversation value;

  /// Older nodes report neither `active_at_ms` nor `stale_at_ms`.
  bool get hasTimes => json['active_at_ms'] != null;
  int get rank => json.integer('active_at_ms', value.last?.atMs ?? 0) * ranksPerMs;
}

/// A response of `history`.
final class Page {
  Page(this.request, Json json) : messages = json.list('messages'), _hasMore = json.flag('more');

  final PageRequest request;
  final List<Json> messages;
  final bool _hasMore;

  /// The `seq` range that this page covers completely.
  Span get span {
    final isLast = !_hasMore || messages.isEmpty;
    return request.isOlder
        ? (first: isLast ? 0 : messages.first.integer('seq'), last: request.seq - 1)
        : (first: request.seq, last: isLast ? infinity : messages.last.integer('seq'));
  }
}

/// Merges server responses (conversation summaries and history pages) into the cache, and purges expired messages. All
/// writes here run inside a transaction. See "Reading rows" and "Reading pages" in docs/clients.md.
extension Responses on Cache {
  void takeList(List<Summary> list, int nodeTime) {
    Row? below;
    for (final summary in list.reversed) {
      final row = takeSummary(summary, nodeTime);
      final least = below == null ? 0 : below.rank + (row.id.compareTo(below.id) < 0 ? 0 : 1);
      if (!summary.hasTimes) row.rank = max(summary.rank, least);
      below = row;
    }
  }

  Row takeSummary(Summary summary, int nodeTime) {
    final Conversation(:id, :tail, :last, :retention) = summary.value;
    final row = change(id);
    final old = row.summary;
    row
      ..replace(summary.json)
      ..isStale = false
      ..refresh.hold()
      ..applied = summary.applied
      ..peer = summary.value.peer
      ..rank = summary.hasTimes ? summary.rank : max(row.rank, old == null ? nodeTime * ranksPerMs : summary.rank);
    delete(row, 1, row.clearedTo);
    delete(row, tail + 1, infinity);
    row.keptTo = min(row.keptTo, tail);
    keepDelivered([summary]);
    // The server has deleted the messages after its last visible one, and no history page would cover that range.
    final gone = max(row.keptTo, last?.seq ?? 0) + 1;
    if (messages(row, gone, tail).any((one) => one['thread'] != null)) row.outdate();
    delete(row, gone, tail);
    if (row.hasGap) _closeGap(row, last?.seq ?? tail);
    if (!row.hasReceipts) row.reads.clear();
    row.from = min(row.from, last?.seq ?? 0);
    if (last != null) put(row, summary.json.object('last'));
    if ((old?.retention ?? Retention.forever) != retention) row.purgeAt = 0;
    _review(row, summary, nodeTime);
    return row;
  }

  /// Protects the messages that the server deletes on delivery, by raising `keptTo`. This is saved with the row's next
  /// change.
  void keepDelivered(List<Summary> summaries) {
    for (final one in summaries) {
      final row = rows[one.value.id];
      if (row == null) continue;
      one.value.retention == Retention.untilDelivered ? row.keepAll() : keep(row, one.json.integer('delivered_to', 0));
    }
  }

  /// The stored messages that [takePage] would delete.
  List<int> missingFrom(Page page) {
    final (row, seqs) = (page.request.row, page.messages.map((one) => one['seq']).toSet());
    final stored = messages(row, max(page.span.first, row.keptTo + 1), page.span.last, page.request.thread);
    return stored.map((one) => one.integer('seq')).where((seq) => !seqs.contains(seq)).toList();
  }

  void takePage(Page page) {
    final (row, span) = (change(page.request.row.id), page.span);
    final readers = row.windows.where((window) => window.lacking == page.request).toList();
    final adjoins = page.request.thread == null && span.last + 1 >= row.from;
    for (final seq in missingFrom(page)) {
      delete(row, seq, seq);
    }
    for (final json in page.messages) {
      final seq = json.integer('seq');
      if (!adjoins && seq < row.from && keys(row, seq, seq).isEmpty) row.floor = max(row.floor, seq + 1);
      put(row, json);
    }
    for (final window in readers) {
      window.cover(span);
    }
    if (!adjoins) return;
    // The unread messages that only this device has must be counted again.
    if (row.lacksUndelivered && span.first <= 1 && (row.summary?.unread ?? 0) > 0) row.isStale = true;
    row.from = min(row.from, span.first);
    row.floor = min(row.floor, row.from);
  }

  void purge(Row row, int nodeTime) {
    var (next, earliest) = (infinity, nodeTime);
    for (final message in messages(row).map(Message.fromJson)) {
      if (row.expiry(message) <= nodeTime) {
        delete(row, message.seq, message.seq);
        if (message.thread != null) row.outdate(message.seq);
      } else {
        next = min(next, row.expiry(message));
        earliest += _purgePauseMsPerMessage;
      }
    }
    row.purgeAt = max(next, earliest);
  }

  /// Drops the outdated messages after skipping a backlog, since a skipped item may have recalled any of them.
  void _closeGap(Row row, int newest) {
    delete(row, row.keptTo + 1, row.from - 1);
    row
      ..hasGap = false
      ..floor = min(row.from, newest);
    for (final window in row.windows) {
      window.restart();
    }
  }

  /// Corrects the summary's counts and last message for the messages that only this device has, and schedules a refresh
  /// for when expiry next changes the summary.
  void _review(Row row, Summary reported, int nodeTime) {
    final summary = reported.value;
    final stored = row.keptTo > 0 || (!reported.hasTimes && row.purgeAt < infinity) ? messages(row) : <Json>[];
    final unread = stored
        .map(Message.fromJson)
        .takeWhile((one) => one.seq > summary.read)
        .where((one) => row.expiry(one) > nodeTime && one.sender != user && !one.silent && (!one.system || one.notify))
        .map((one) => (expiry: row.expiry(one), isMention: one.mentions.contains(user)))
        .toList();
    if (row.keptTo > 0) {
      row.edit()?.addAll({
        'unread': max(summary.unread, unread.length),
        'mentions': max(summary.mentions, unread.where((one) => one.isMention).length),
        'last': stored.where((json) => row.expiry(Message.fromJson(json)) > nodeTime).firstOrNull,
      });
    }
    row.reviewAt = [
      ...unread.map((one) => one.expiry),
      if (row.summary?.last case final last?) row.expiry(last),
      ?summary.mutedUntilMs,
      max(nodeTime + 1, reported.json.integer('stale_at_ms', infinity)),
      if (!reported.hasTimes && row.ttlMs != null && summary.unread > unread.length)
        nodeTime + Duration.millisecondsPerMinute,
    ].where((end) => end > nodeTime).fold(infinity, min);
  }
}
