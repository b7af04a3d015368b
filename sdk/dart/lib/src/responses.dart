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

  int get sortKey => json.integer('active_at_ms', 0) * sortKeysPerMs;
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
  void mergeList(List<Summary> list, int nodeTime) {
    for (final summary in list) {
      mergeSummary(summary, nodeTime);
    }
  }

  void mergeSummary(Summary summary, int nodeTime) {
    final Conversation(:id, :tail, :last, :retention) = summary.value;
    final conv = markDirty(id);
    final old = conv.summary;
    conv
      ..replace(summary.json)
      ..isStale = false
      ..refresh.start()
      ..applied = summary.applied
      ..peer = isManaged(summary.json) ? null : summary.value.peer
      ..sortKey = summary.sortKey;
    delete(conv, 1, conv.clearedTo);
    delete(conv, tail + 1, infinity);
    conv.retainedUpTo = min(conv.retainedUpTo, tail);
    retainDelivered([summary]);
    // The server has deleted the messages after its last visible one, and no history page would cover that range.
    final deleted = max(conv.retainedUpTo, last?.seq ?? 0) + 1;
    if (messages(conv, deleted, tail).any((message) => message['thread'] != null)) conv.invalidate();
    delete(conv, deleted, tail);
    if (conv.hasGap) _closeGap(conv, last?.seq ?? tail);
    if (!conv.hasReceipts) conv.reads.clear();
    conv.validFrom = min(conv.validFrom, last?.seq ?? 0);
    if (last != null) put(conv, summary.json.object('last'));
    if ((old?.retention ?? Retention.forever) != retention) conv.purgeAt = 0;
    _recountUnread(conv, summary, nodeTime);
  }

  /// Protects the messages that the server deletes on delivery, by raising `retainedUpTo`. This is saved with the
  /// conversation's next change.
  void retainDelivered(List<Summary> summaries) {
    for (final summary in summaries) {
      final conv = conversations[summary.value.id];
      if (conv == null) continue;
      markDirty(conv.id);
      summary.value.retention == Retention.untilDelivered
          ? conv.retainAll()
          : retainUpTo(conv, summary.json.integer('delivered_to', 0));
    }
  }

  /// The stored messages that [mergePage] would delete.
  List<int> missingFrom(Page page) {
    final (conv, seqs) = (page.request.conv, page.messages.map((message) => message['seq']).toSet());
    final stored = messages(conv, max(page.span.first, conv.retainedUpTo + 1), page.span.last, page.request.thread);
    return stored.map((message) => message.integer('seq')).where((seq) => !seqs.contains(seq)).toList();
  }

  void mergePage(Page page) {
    final (conv, span) = (markDirty(page.request.conv.id), page.span);
    final waitingWindows = conv.windows.where((window) => window.missingPage == page.request).toList();
    final isContiguous = page.request.thread == null && span.last + 1 >= conv.validFrom;
    for (final seq in missingFrom(page)) {
      delete(conv, seq, seq);
    }
    for (final json in page.messages) {
      final seq = json.integer('seq');
      if (!isContiguous && seq < conv.validFrom && keys(conv, seq, seq).isEmpty) conv.floor = max(conv.floor, seq + 1);
      put(conv, json);
    }
    for (final window in waitingWindows) {
      window.markFetched(span);
    }
    if (!isContiguous) return;
    // The unread messages that only this device has must be counted again.
    if (conv.needsBackfill && span.first <= 1 && (conv.summary?.unread ?? 0) > 0) conv.isStale = true;
    conv.validFrom = min(conv.validFrom, span.first);
    conv.floor = min(conv.floor, conv.validFrom);
  }

  void purge(ConversationRecord conv, int nodeTime) {
    var (next, earliest) = (infinity, nodeTime);
    for (final message in messages(conv).map(Message.fromJson)) {
      if (conv.expiry(message) <= nodeTime) {
        delete(conv, message.seq, message.seq);
        if (message.thread != null) conv.invalidate(message.seq);
      } else {
        next = min(next, conv.expiry(message));
        earliest += _purgePauseMsPerMessage;
      }
    }
    conv.purgeAt = max(next, earliest);
  }

  /// Drops the outdated messages after skipping a backlog, since a skipped item may have recalled any of them.
  void _closeGap(ConversationRecord conv, int newest) {
    delete(conv, conv.retainedUpTo + 1, conv.validFrom - 1);
    conv
      ..hasGap = false
      ..floor = min(conv.validFrom, newest);
    for (final window in conv.windows) {
      window.restart();
    }
  }

  /// Corrects the summary's counts and last message for the messages that only this device has, and schedules a refresh
  /// for when expiry next changes the summary.
  void _recountUnread(ConversationRecord conv, Summary reported, int nodeTime) {
    final summary = reported.value;
    final stored = conv.retainedUpTo > 0 ? messages(conv) : <Json>[];
    final unread = stored
        .map(Message.fromJson)
        .takeWhile((message) => message.seq > summary.read)
        .where(
          (message) =>
              conv.expiry(message) > nodeTime &&
              message.sender != user &&
              !message.silent &&
              (!message.system || message.notify),
        )
        .map((it) => (expiry: conv.expiry(it), isMention: it.mentionAll || it.mentions.contains(user)))
        .toList();
    if (conv.retainedUpTo > 0) {
      conv.edit()?.addAll({
        'unread': max(summary.unread, unread.length),
        'mentions': max(summary.mentions, unread.where((message) => message.isMention).length),
        'last': stored.where((json) => conv.expiry(Message.fromJson(json)) > nodeTime).firstOrNull,
      });
    }
    conv.refreshAt = [
      ...unread.map((message) => message.expiry),
      if (conv.summary?.last case final last?) conv.expiry(last),
      ?summary.mutedUntilMs,
      max(nodeTime + 1, reported.json.integer('stale_at_ms', infinity)),
    ].where((end) => end > nodeTime).fold(infinity, min);
  }
}
