import 'dart:collection';

/// An immutable list in the order of its values' keys. A changed list shares all but one path of its tree with the
/// original, so that publishing it copies nothing. See Okasaki and Gill, "Fast Mergeable Integer Maps". Keys must not be
/// negative.
final class KeyedList<T> {
  const KeyedList.empty() : _root = null;

  KeyedList.of(int key, T value) : _root = _Leaf(key, value);

  const KeyedList._(this._root);

  final _Node<T>? _root;

  bool get isEmpty => _root == null;

  List<T> get values => UnmodifiableListView(_Values(_root));

  /// The values of both lists, which must have no key in common.
  KeyedList<T> merged(KeyedList<T> other) => switch ((_root, other._root)) {
    (final a?, final b?) => KeyedList._(_merge(a, b)),
    (final a, final b) => KeyedList._(a ?? b),
  };

  KeyedList<T> without(int key) => KeyedList._(_root?.without(key));
}

/// `UnmodifiableListView` needs only these members to be fast.
final class _Values<T> extends Iterable<T> {
  const _Values(this._root);

  final _Node<T>? _root;

  @override
  int get length => _root?.length ?? 0;

  @override
  T elementAt(int index) {
    IndexError.check(index, length);
    return _root!.valueAt(index);
  }

  @override
  Iterator<T> get iterator => Iterable.generate(length, elementAt).iterator;
}

/// A subtree whose keys equal [key], except in the lowest [bits].
sealed class _Node<T> {
  const _Node(this.key, this.bits, this.length);

  final int key, bits, length;

  T valueAt(int index);

  _Node<T>? without(int removed);
}

final class _Leaf<T> extends _Node<T> {
  const _Leaf(int key, this.value) : super(key, 0, 1);

  final T value;

  @override
  T valueAt(int index) => value;

  @override
  _Node<T>? without(int removed) => key == removed ? null : this;
}

final class _Branch<T> extends _Node<T> {
  _Branch(this.low, this.high) : super(low.key, (low.key ^ high.key).bitLength, low.length + high.length);

  final _Node<T> low, high;

  bool isHigh(int key) => (key >> (bits - 1)).isOdd;

  @override
  T valueAt(int index) => index < low.length ? low.valueAt(index) : high.valueAt(index - low.length);

  @override
  _Node<T>? without(int removed) {
    final (a, b) = isHigh(removed) ? (low, high.without(removed)) : (low.without(removed), high);
    return a == null || b == null ? a ?? b : _Branch(a, b);
  }
}

_Node<T> _merge<T>(_Node<T> a, _Node<T> b) {
  if (a.bits < b.bits) return _merge(b, a);
  if (a is! _Branch<T> || (a.key ^ b.key).bitLength > a.bits) return a.key < b.key ? _Branch(a, b) : _Branch(b, a);
  if (b is _Branch<T> && a.bits == b.bits) return _Branch(_merge(a.low, b.low), _merge(a.high, b.high));
  return a.isHigh(b.key) ? _Branch(a.low, _merge(a.high, b)) : _Branch(_merge(a.low, b), a.high);
}
