import 'dart:math';

import 'cache.dart';
import 'json.dart';
import 'records.dart';
import 'wire.dart';

/// The sequence numbers from `first` to `last`, inclusive.
typedef Span = ({int first, int last});

/// A page of history to fetch: the messages below `seq` if `isOlder`, and otherwise those from `seq` up.
typedef PageRequest = ({ConversationRecord conv, int? thread, int seq, bool isOlder});

const Span _emptyRange = (first: infinity, last: -1);

/// A sliding window of decoded messages for one open timeline: up to `_before` messages below the sequence number
/// `_pivot`, and up to `_after` from there on. It mirrors the store from `_start` to `_end` and is updated
/// incrementally, so a change does not decode the other messages again.
final class Window {
  Window(this._cache, this._isVisible, int? around, this.thread, this._maxLength) : _pivot = around ?? infinity {
    final length = min(pageSize, _maxLength);
    _before = around == null ? length : length ~/ 2;
    _after = around == null ? infinity : length - _before;
  }

  final Cache _cache;
  final bool Function(ConversationRecord, Message) _isVisible;
  final int? thread;
  final int _maxLength;
  final messages = <Message>[];
  ConversationRecord? _conv;
  int _pivot;
  var _before = 0, _after = 0, _start = 0, _end = 0;

  /// The range that this window has fetched below the conversation's `validFrom` (where the complete, current messages
  /// begin), and the part of that range which is still current.
  var _fetched = _emptyRange, _fresh = _emptyRange;
  var hasOlder = false, hasNewer = false;

  ConversationRecord? get conv => _conv;

  /// Whether the window reaches the newest message, and grows as messages arrive.
  bool get _isFollowing => _after == infinity;
  int get _minSeq => (thread ?? 0) + 1;
  int get oldestNeeded => indexOf(_pivot) < _before ? _minSeq : min(_pivot, messages.firstOrNull?.seq ?? infinity);

  /// The next page that must be fetched to fill the window, if any.
  PageRequest? get missingPage {
    final conv = _conv;
    if (conv == null || conv.tail == null) return null;
    final (:first, :last) = _contiguousRange(conv, _fresh);
    final newestNeeded = messages.length - indexOf(_pivot) < _after ? infinity : messages.lastOrNull?.seq ?? 0;
    if (last < newestNeeded) return (conv: conv, thread: thread, seq: last + 1, isOlder: false);
    return first > oldestNeeded ? (conv: conv, thread: thread, seq: first, isOlder: true) : null;
  }

  void attach(ConversationRecord? conv) {
    _conv
      ?..windows.remove(this)
      ..unevictableBytes = 0;
    _conv = conv?..windows.add(this);
    restart();
  }

  /// Resets the window after the stored messages were replaced. A window at the newest message stays there, however
  /// many messages were skipped.
  void restart() {
    _fetched = _fresh = _emptyRange;
    if (_isFollowing && _pivot < infinity) _follow(min(pageSize, _maxLength));
    clear();
  }

  /// Drops the decoded messages, so that [fit] reloads them.
  void clear() {
    messages.clear();
    _start = _pivot;
    _end = _pivot - 1;
  }

  void older(int count) {
    _pivot = messages.firstOrNull?.seq ?? _pivot;
    _before = hasOlder || messages.isEmpty ? min(count, _maxLength) : 0;
    if (_pivot < infinity && (!_isFollowing || (_maxLength < infinity && messages.length + _before > _maxLength))) {
      _after = max(1, min(messages.length, _maxLength - _before));
      _before = min(_before, _maxLength - _after);
    }
  }

  void newer(int count) {
    if (_isFollowing) return;
    if (messages.isNotEmpty) _pivot = messages.last.seq + 1;
    _after = min(count, _maxLength - 1);
    _before = min(messages.length, _maxLength - _after);
  }

  void put(Message message) {
    final seq = message.seq;
    if (seq < _start || seq > _end) return;
    messages.replaceRange(indexOf(seq), indexOf(seq + 1), [if (_matches(message)) message]);
  }

  void delete(int first, int last) => messages.removeRange(indexOf(first), indexOf(last + 1));

  void invalidate(int below) =>
      _fresh = below >= _fresh.last ? _emptyRange : (first: max(below, _fresh.first), last: _fresh.last);

  /// Records that this range was fetched.
  void markFetched(Span page) {
    Span join(Span old) => page.first > old.last + 1 || page.last < old.first - 1
        ? page
        : (first: min(old.first, page.first), last: max(old.last, page.last));
    _fetched = join(_fetched);
    _fresh = join(_fresh);
  }

  /// The number of messages below [seq].
  int indexOf(int seq) {
    var (low, high) = (0, messages.length);
    while (low < high) {
      final middle = (low + high) ~/ 2;
      messages[middle].seq < seq ? low = middle + 1 : high = middle;
    }
    return low;
  }

  /// Loads or drops messages on both sides of the pivot until each side has its target length, as far as the store
  /// allows.
  void fit() {
    final conv = _conv;
    hasOlder = hasNewer = false;
    if (conv == null) return;
    final (:first, :last) = _displayableRange(conv);
    _trimTo(min(first, _pivot), max(last, _pivot - 1));
    _fitNewer(conv, last);
    if (!hasNewer && _contiguousRange(conv, _fresh).last == infinity) _after = infinity;
    if (_isFollowing && _before + messages.length - indexOf(_pivot) > _maxLength) _follow(_maxLength);
    _fitOlder(conv, max(first, _minSeq));
  }

  void _follow(int length) {
    _pivot = infinity;
    _before = length;
  }

  /// Each side loads one message too many, to learn whether there are more.
  void _fitNewer(ConversationRecord conv, int last) {
    final length = indexOf(_pivot) + _after;
    if (messages.length <= length) {
      messages.addAll(_decode(_cache.ascending(conv, _end + 1, last, thread)).take(length - messages.length + 1));
      _end = max(_end, last);
    }
    hasNewer = messages.length > length || last < infinity;
    if (messages.length > length) _trimTo(_start, messages[length].seq - 1);
  }

  void _fitOlder(ConversationRecord conv, int first) {
    if (indexOf(_pivot) <= _before) {
      final older = _decode(_cache.messages(conv, first, _start - 1, thread)).take(_before - indexOf(_pivot) + 1);
      messages.insertAll(0, older.toList().reversed);
      _start = min(_start, first);
    }
    final excess = indexOf(_pivot) - _before;
    hasOlder = excess > 0 || _contiguousRange(conv, _fresh).first > _minSeq;
    if (excess > 0) _trimTo(messages[excess - 1].seq + 1, _end);
  }

  void _trimTo(int first, int last) {
    delete(0, first - 1);
    delete(last + 1, infinity);
    _start = max(_start, first);
    _end = min(_end, last);
  }

  /// The range around this window that [pages] and the conversation's `validFrom` cover without a gap.
  Span _contiguousRange(ConversationRecord conv, Span pages) {
    var first = _isFollowing ? infinity : _pivot;
    final last = pages.first <= first ? max(first - 1, pages.last) : first - 1;
    first = min(first, conv.validFrom);
    return (
      first: first <= pages.last + 1 ? min(first, pages.first) : first,
      last: last + 1 >= conv.validFrom ? infinity : last,
    );
  }

  /// The range that may be displayed: the contiguous range, plus adjacent stored messages that may be outdated.
  Span _displayableRange(ConversationRecord conv) {
    final (:first, :last) = _contiguousRange(conv, _fetched);
    final isContiguous = last == infinity || _cache.keys(conv, conv.floor, last + 1).isNotEmpty;
    return (
      first: thread != null || conv.retainedUpTo > 0 ? 0 : min(first, isContiguous ? conv.floor : first),
      last: isContiguous ? infinity : max(max(last, _pivot), conv.retainedUpTo),
    );
  }

  Iterable<Message> _decode(Iterable<Json> records) => records.map(Message.fromJson).where(_matches);

  bool _matches(Message message) => (thread == null || message.thread == thread) && _isVisible(_conv!, message);
}
