import 'dart:math';

import 'timing.dart';

/// Numbers the transactions, and knows whether a commit of any has failed or was put off. See "A failing store" in
/// docs/clients.md.
final class Durability {
  final _backoff = Cooldown();
  var _failures = 0, _missed = 0;

  /// The newest transaction in memory, and the newest that is committed.
  var staged = 0, committed = 0;

  bool get isDurable => committed >= _missed;
  bool get mayCommit => _backoff.hasElapsed;

  void succeed(int transaction) {
    committed = max(committed, transaction);
    _failures = 0;
    _backoff.start(0);
  }

  void putOff(int transaction) => _missed = max(_missed, transaction);

  void fail(int transaction) {
    putOff(transaction);
    if (mayCommit) _backoff.start(min(1000 << min(_failures++, 4), 15000));
  }
}
