import 'cache.dart';
import 'connection.dart';
import 'engine.dart';
import 'exception.dart';
import 'files.dart';
import 'json.dart';
import 'outbox.dart';
import 'records.dart';
import 'session.dart';
import 'staged_files.dart';
import 'timing.dart';
import 'wire.dart';

/// For each operation, the error which on a retry means that an earlier attempt succeeded.
const _alreadyAppliedErrors = {'recall': 'not_found', 'leave': 'not_a_member'};

/// The longest wait between two attempts at a limit, since a backend may raise it.
const longestWaitMs = 60000;

const _unconfirmed = RoostException(
  'unconfirmed',
  'the message may have been stored, and it is too late to repeat it safely',
);

/// Transmits one outbox entry on one connection: uploads its files, sends its request, and records the outcome.
final class Transmission {
  Transmission(this._engine, this._session, this._entry)
    : _cache = _engine.cache,
      _connection = _session.connection,
      _isRetry = _entry.firstAttemptMs != null;

  final Engine _engine;
  final Session _session;
  final OutboxEntry _entry;
  final Cache _cache;
  final Connection _connection;
  bool _isRetry;
  var _hasUploaded = false;

  bool get _isQueued => _cache.outbox[_entry.clientId] == _entry;

  Future<void> run() async {
    if (_entry.earlier case final calls?) await _connection.scope.wait(calls);
    final Json? ok;
    try {
      ok = await _connection.scope.retry(_request);
    } on RoostException catch (error) {
      _connection.scope.check();
      if (_isQueued) await _cache.write(() => _cache.save(_entry..error = error));
      return;
    }
    if (ok == null) return;
    _engine.noteProgress();
    _cache.outbox.update(_entry..limited = null);
    if (_entry.isSend) {
      final sent = Sent.fromJson(ok);
      if (!_cache.conversations.containsKey(sent.conversation)) {
        await _cache.write(() => _cache.markDirty(sent.conversation).peer = _entry.to);
      }
      _cache.outbox.update(_entry..sent = sent);
    } else {
      if (_entry.operation == 'edit') _engine.outbox.conditions.recordStored(_entry);
      // Keep the entry until its queue item is applied, so that views keep showing its effect. Remove it if the
      // connection ends first, or it would be sent again.
      await succeeds(
        _connection.tail().then((tail) => _engine.until(() => _session.committed >= tail, _connection.scope)),
      );
      await _connection.scope.supervise(_cache.write(() => _cache.dequeue(_entry.clientId)));
    }
    _engine.outbox.confirm(_entry.clientId, ok);
  }

  Future<Json?> _request() async {
    // A failing store may have lost the time of an earlier attempt.
    if (_entry.firstAttemptMs == null && _isTooOld(_entry.atMs)) {
      if (await _findInHistory(_entry.atMs) case final found?) return found;
    }
    final uploaded = _isQueued && _entry.needsUpload ? await _awaitUpload() : null;
    if (_isQueued && (uploaded != null || _entry.firstAttemptMs == null)) {
      _entry
        ..uploaded = uploaded ?? _entry.uploaded
        ..firstAttemptMs = _cache.now;
      await _connection.scope.supervise(_cache.write(() => _cache.save(_entry)));
    }
    if (!_isQueued) return null;
    if (_isTooOld(_entry.firstAttemptMs!)) return await _findInHistory(_entry.firstAttemptMs!) ?? (throw _unconfirmed);
    try {
      return await _connection.request(_entry.operation, _entry.request);
    } on RoostException catch (error) {
      if (limitOf(error) case final limit?) {
        await _waitFor(limit, error.retryAfterMs);
        return _request();
      }
      if (_isRetry && error.code == _alreadyAppliedErrors[_entry.operation]) return {};
      _isRetry = true;
      if (error.code != 'not_found' || _entry.localFiles.isEmpty || _hasUploaded) rethrow;
      // The uploads may have expired.
      _entry.uploaded = [];
      return _request();
    }
  }

  /// Shows the limit, and waits for it or until the entry is discarded.
  Future<void> _waitFor(String limit, int waitMs) async {
    if (!_isQueued) return;
    _entry
      ..limited = (limit: limit, untilMs: _cache.now + waitMs)
      // A refused attempt stored nothing.
      ..firstAttemptMs = null;
    await _connection.scope.supervise(_cache.write(() => _cache.save(_entry)));
    final waiting = CancelScope(_connection.scope);
    await _connection.scope
        .sleepUntil(waitMs.clamp(100, longestWaitMs), _engine.until(() => !_isQueued, waiting))
        .whenComplete(() => waiting.end(closedError));
  }

  bool _isTooOld(int attemptMs) => _entry.isSend && _cache.now - attemptMs >= _engine.limits.dedupWindowMs * 0.95;

  /// Starts the entry's uploads, or joins those that an earlier connection started.
  Future<List<String>> _awaitUpload() async {
    _hasUploaded = true;
    try {
      return await _connection.scope.wait(_entry.upload ??= _upload());
    } on RoostException catch (error) {
      // A rejected token fails the connection, not the message.
      if (error.code == 'unauthorized') {
        _entry.upload = null;
        _connection.scope.end(error);
      }
      rethrow;
    } finally {
      if (_connection.scope.reason == null) _entry.upload = null;
    }
  }

  Future<List<String>> _upload() async {
    final scope = _entry.transfer = CancelScope(_engine.scope);
    _engine
      ..outbox.uploading.add(_entry)
      ..noteProgress()
      ..until(() => !_engine.needsConnection || !_isQueued, scope).then((_) => scope.end('suspended')).ignore();
    final (progress, total) = (_engine.outbox.progress, sizeOf(_entry.localFiles));
    var uploadedBytes = 0;
    void report(int sent, int _) {
      _engine.noteProgress();
      progress.value = {...progress.value, _entry.clientId: total == 0 ? 1 : (uploadedBytes + sent) / total};
    }

    Future<String> upload(Json record) async {
      final metadata = {...record, if (record['thumbnail'] case final Json preview) 'thumbnail': await upload(preview)}
        ..remove('size')
        ..remove('extension');
      final file = await Upload(_engine.http, scope, metadata).run(_cache.stagedFiles.fileOf(record), report);
      if (file.size != record['size']) throw const RoostException('storage', 'the copy of a local file is damaged');
      uploadedBytes += file.size;
      return file.id;
    }

    try {
      return [for (final record in _entry.localFiles) await upload(record)];
    } finally {
      _entry.transfer = null;
      _engine.outbox.uploading.remove(_entry);
      scope.end(closedError);
      progress.value = {...progress.value}..remove(_entry.clientId);
    }
  }

  /// Looks for the message in the history instead of resending it, since the server's deduplication window may have
  /// passed.
  Future<Json?> _findInHistory(int sinceMs) async {
    await _engine.until(() => _connection.isCaughtUp && !_cache.isSkipping, _connection.scope);
    final id = _entry.conversation ?? _cache.find(_entry.to, null)?.id;
    for (int? before; id != null;) {
      final page = await _connection.requestForConversation(id, 'history', {'before': ?before});
      if (page == null) break;
      final HistoryPage(:messages, :more) = HistoryPage.fromJson(page);
      final found = messages
          .where((message) => message.clientId == _entry.clientId && message.sender == _cache.user)
          .firstOrNull;
      if (found != null) return sendResponse(id, found, duplicate: true);
      if (!more || messages.isEmpty || messages.first.atMs < sinceMs - Duration.millisecondsPerHour) {
        break;
      }
      before = messages.first.seq;
    }
    return null;
  }
}
