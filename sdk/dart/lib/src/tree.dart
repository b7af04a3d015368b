import 'dart:collection';
import 'dart:math';

const _leafCharacters = 4096, _fanOut = 32, _cachedLeaves = 256;

/// A record in a leaf, or a child [Node] with its lowest key.
typedef Slot = ({int space, int key, Object value});

/// The offset and length of a node's frame, and the total length of its subtree.
typedef Extent = ({int offset, int length, int total});

/// A B-tree node with immutable content. It is in memory ([slots]), in the file ([extent]), or both.
final class Node {
  Node(List<Slot> this.slots);

  Node.at(Extent this.extent);

  List<Slot>? slots;
  Extent? extent;
}

bool isLeaf(List<Slot> slots) => slots.firstOrNull?.value is! Node;

/// The copy-on-write B-tree of `FileStore`, which loads nodes on demand. Each [root] is an immutable snapshot, so a
/// commit can write it asynchronously.
final class Tree {
  Tree(this._read);

  final List<Slot> Function(Extent) _read;
  final _leaves = Queue<Node>();
  var root = Node([]);

  (int, String)? previous(int space, int below) {
    for (var node = root; ;) {
      final slots = load(node);
      final index = _lastUpTo(slots, space, below - 1);
      if (index < 0) return null;
      final slot = slots[index];
      if (slot.value case final String value) return slot.space == space ? (slot.key, value) : null;
      node = slot.value as Node;
    }
  }

  /// Deletes the keys from [first] to [last], and puts any [value] at [first].
  void replace(int space, int first, int last, String? value) {
    final slots = _replace(root, space, first, last, value);
    root = slots.length == 1 ? slots.single.value as Node : Node(slots);
  }

  List<Slot> load(Node node) {
    if (node.slots == null) cacheLeaf(node..slots = _read(node.extent!));
    return node.slots!;
  }

  /// Adds a persisted leaf to the bounded leaf cache. Inner nodes are never evicted, so that a compaction can update
  /// their children's file locations.
  void cacheLeaf(Node node) {
    if (node.slots case final slots? when isLeaf(slots)) {
      if (_leaves.length >= _cachedLeaves) _leaves.removeFirst().slots = null;
      _leaves.add(node..slots = slots);
    }
  }

  /// Returns the slots that replace [node] in its parent: none if it became empty, and several if it split.
  List<Slot> _replace(Node node, int space, int first, int last, String? value) {
    final slots = load(node).toList();
    final end = _lastUpTo(slots, space, last) + 1;
    if (isLeaf(slots)) {
      slots.replaceRange(_lastUpTo(slots, space, first - 1) + 1, end, [
        if (value != null) (space: space, key: first, value: value),
      ]);
    } else {
      final start = max(0, _lastUpTo(slots, space, first));
      slots.replaceRange(start, max(1, end), [
        for (final slot in slots.getRange(start, max(1, end)))
          ..._replace(slot.value as Node, space, first, last, value),
      ]);
    }
    return _split(slots);
  }

  List<Slot> _split(List<Slot> slots) {
    if (slots.isEmpty) return slots;
    final isFull = isLeaf(slots)
        ? slots.length > 1 && slots.fold(0, (sum, slot) => sum + (slot.value as String).length) > _leafCharacters
        : slots.length > _fanOut;
    if (!isFull) return [(space: slots.first.space, key: slots.first.key, value: Node(slots))];
    return [..._split(slots.sublist(0, slots.length ~/ 2)), ..._split(slots.sublist(slots.length ~/ 2))];
  }

  int _lastUpTo(List<Slot> slots, int space, int key) =>
      slots.lastIndexWhere((slot) => slot.space < space || (slot.space == space && slot.key <= key));
}
