import 'json.dart';

/// An error from the server or the client.
final class RoostException implements Exception {
  const RoostException(this.code, this.message, {this.isRetryable = false, this.retryAfterMs = 0})
    : reason = null,
      values = const {};

  /// Converts an error of the protocol.
  RoostException.fromJson(Json json)
    : code = json['code'] as String? ?? 'other',
      message = json['message'] as String? ?? '',
      isRetryable = json.flag('retry'),
      retryAfterMs = json.integer('retry_after_ms', 0),
      reason = json['reason'] as String?,
      values = json['values'] as Json? ?? const {};

  /// One of the server's error codes, or of those in docs/mobile.md.
  final String code;
  final String message;

  /// The exact cause, such as `muted`, if the node names one.
  final String? reason;

  /// The reason's values.
  final Map<String, Object?> values;

  /// Whether the same request may succeed later.
  final bool isRetryable;

  /// The retry delay that the node asked for.
  final int retryAfterMs;

  @override
  String toString() => '$code: $message';
}

const closedError = RoostException('closed', 'the client is closed');
const lockedError = RoostException('store_locked', 'the store is open in another client');
const memoryFullError = RoostException('storage', 'the store fails, and too many messages are only in memory');
const restoredError = RoostException(
  'restored',
  'the cluster was restored from a backup, which may lack what this refers to',
);
const unknownDeviceError = RoostException(
  'unknown_device',
  'the cluster no longer knows this device, so its user may have been deleted',
);

/// The limit that a write must wait for, if this refusal names one.
String? limitOf(RoostException error) {
  if (error.code == 'rate_limited') return error.values['limit'] as String?;
  if (error.isRetryable || error.retryAfterMs <= 0) return null;
  return error.code == 'forbidden' ? 'slow_ms' : error.code;
}

RoostException connectionLost(Object cause) => RoostException('connection_lost', '$cause', isRetryable: true);

RoostException asRoost(Object error) => error is RoostException ? error : connectionLost(error);

/// Reports a disk error as a non-retryable `storage` error, so that it is not mistaken for a network failure.
Future<T> onDisk<T>(Future<T> Function() action) async {
  try {
    return await action();
  } on RoostException {
    rethrow;
  } on Exception catch (error) {
    throw RoostException('storage', '$error');
  }
}

/// Waits for a step whose failure needs no handling, and returns whether it succeeded.
Future<bool> succeeds(Future<Object?> step) => step.then((_) => true).onError<Exception>((_, _) => false);
