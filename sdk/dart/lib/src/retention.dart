/// How long the server keeps a conversation's messages.
final class Retention {
  const Retention._(this._name) : ttl = null;

  /// Keeps each message for [ttl].
  const Retention.limited(Duration this.ttl) : _name = null;

  /// Parses the wire format.
  factory Retention.fromJson(Object? json) => switch (json) {
    'until_delivered' => untilDelivered,
    {'ttl_ms': final int ms} => Retention.limited(Duration(milliseconds: ms)),
    _ => forever,
  };

  /// As long as the conversation exists.
  static const forever = Retention._('forever');

  /// The server deletes messages once all devices have them. After that, they exist only in the devices' stores.
  static const untilDelivered = Retention._('until_delivered');

  final String? _name;

  /// Each message's lifetime; null unless the retention is limited.
  final Duration? ttl;

  /// Converts to the wire format.
  Object toJson() => _name ?? {'ttl_ms': ttl?.inMilliseconds};

  @override
  bool operator ==(Object other) => other is Retention && other._name == _name && other.ttl == ttl;

  @override
  int get hashCode => Object.hash(_name, ttl);
}
