import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'attachments.dart';
import 'cache.dart';
import 'checks.dart';
import 'conversation_list.dart';
import 'engine.dart';
import 'exception.dart';
import 'file_store.dart';
import 'files.dart';
import 'history.dart';
import 'http.dart';
import 'inbox.dart';
import 'json.dart';
import 'media_cache.dart';
import 'model.dart';
import 'pending_logouts.dart';
import 'records.dart';
import 'staged_files.dart';
import 'store.dart';
import 'timing.dart';
import 'value_stream.dart';
import 'window.dart';
import 'wire.dart';

/// A chat client for one device of one user.
///
/// Methods that need the server wait until a node is reachable or the client is closed. Errors are [RoostException]s.
final class Roost {
  Roost._(this._engine);

  final Engine _engine;

  /// Opens the store, and starts to connect. It needs no network.
  ///
  /// Each of [nodes] is `host:port` or a URL, such as `https://chat.example.com`. [token] fetches the user's token from
  /// your backend, initially and whenever a node rejects the last one. [device] is the ID for a new store, and random
  /// by default. [inBackground] starts as after [background]. [httpClient] is for your own certificates or proxy.
  ///
  /// [cacheBytes] limits the stored messages that the server also has, and [mediaBytes] the files of [media]. With your
  /// own [Store], pass a [storePath] for this user: files and unfinished logouts are kept beside it.
  static Future<Roost> open({
    required List<String> nodes,
    required String user,
    required Store store,
    required FutureOr<String> Function() token,
    String? device,
    bool inBackground = false,
    HttpClient? httpClient,
    int cacheBytes = 8 << 20,
    int mediaBytes = 64 << 20,
    String? storePath,
  }) async {
    if (![user, ?device].every(isId)) throw ArgumentError('user and device must have 1 to 64 bytes');
    RangeError.checkNotNegative(cacheBytes, 'cacheBytes');
    RangeError.checkNotNegative(mediaBytes, 'mediaBytes');
    final path = store is FileStore ? store.path : storePath;
    final stagedFiles = StagedFiles(path, isTemporary: store is MemoryStore);
    final media = MediaCache(path, mediaBytes, isTemporary: store is MemoryStore);
    final (http, cache) = (
      Http(nodes, httpClient, token),
      Cache(store, user, device ?? randomId(), stagedFiles, media, cacheBytes),
    );
    final logouts = PendingLogouts(path == null ? null : File(path).parent, httpClient);
    try {
      if (path != null) await eraseLoggedOut(File(path).parent);
      await cache.open();
      return Roost._(Engine(http, cache, logouts, lockOf(store), isInBackground: inBackground));
    } catch (_) {
      await cache.close(erase: false);
      rethrow;
    }
  }

  /// Sends the pending offline logouts of the stores in [folder], and returns whether none is left. Every open client
  /// does this automatically, so call it only while nobody is signed in.
  static Future<bool> finishLogouts(Directory folder, {HttpClient? httpClient}) async {
    await eraseLoggedOut(folder);
    final logouts = PendingLogouts(folder, httpClient);
    return logouts.send(CancelScope(), [], (_) => true).onError<RoostException>((_, _) => false);
  }

  /// For a notification handler: stores what has arrived, and returns the new messages from other users. It loads no
  /// list, uploads nothing and suppresses no notification. See [open] for the arguments.
  ///
  /// It fails with `signed_out` without a store, with `store_locked` while the application is in the foreground, and
  /// with `timeout`. It returns nothing if the device is far behind.
  static Future<List<MessageReceived>> receive({
    required List<String> nodes,
    required String user,
    required Store store,
    required FutureOr<String> Function() token,
    Duration timeout = const Duration(seconds: 4),
    HttpClient? httpClient,
  }) => Receiver(Http(nodes, httpClient, token), store, user, timeout).run();

  /// The user's ID.
  String get user => _engine.cache.user;

  /// This device's ID.
  String get device => _engine.cache.meta.device;

  /// Set once a corrupt store was replaced, in [open] or later.
  StoreLoss? get storeLoss => _engine.cache.loss;

  /// The state of the connection.
  ValueStream<Status> get status => _engine.connections.status;

  /// Whether the conversation list may be behind the server. Always true while offline.
  ValueStream<bool> get isCatchingUp => _engine.connections.isCatchingUp;

  /// Pinned conversations first, and then the most recently active. Hidden ones are omitted.
  ValueStream<List<Conversation>> get conversations => _engine.views.list.all;

  /// The first [length] rows of [conversations], each with its draft and unsent messages.
  ConversationList list({int length = pageSize}) {
    _engine.scope.check();
    return _engine.views.list.open(RangeError.checkValueInInterval(length, 1, infinity, 'length'));
  }

  /// The stored draft of a conversation.
  Draft? draft(String conversation) => _engine.cache.conversations[conversation]?.draft;

  /// Stores a conversation's draft on this device, or removes it.
  Future<void> setDraft(String conversation, Draft? draft) => _engine.access.withStore(() {
    final cache = _engine.cache;
    checkMessage({'conversation': conversation, 'body': draft?.body}, _engine.limits, 0);
    return cache.write(() => cache.markDirty(conversation).draft = draft);
  });

  /// A stored message's file at [index], or its [thumbnail], from the media cache. If it is not there, this downloads
  /// it, until [cancel] completes. Open the file at once, and do not change it: the cache may delete it later.
  Future<File> media(String conversation, int seq, {int index = 0, bool thumbnail = false, Future<void>? cancel}) {
    RangeError.checkNotNegative(index, 'index');
    return _transfer(cancel, (scope) => _engine.media(scope, conversation, seq, index, thumbnail: thumbnail));
  }

  /// The recent events as text, for a bug report. It has no content, names or tokens.
  String debugLog() => '${_engine.cache.log}';

  /// The waiting and failed messages of all conversations.
  ValueStream<List<Outgoing>> get outbox => _engine.views.outbox;

  /// The pending edits, recalls, reactions and leaves, and those that failed while no caller was waiting.
  ValueStream<List<Outgoing>> get pendingChanges => _engine.views.pendingChanges;

  /// From 0 to 1 for each message whose local files are being uploaded, by its client ID.
  ValueStream<Map<String, double>> get uploadProgress => _engine.outbox.progress;

  /// The events that arrive while this has a listener, in order. With a listener, the client downloads its whole
  /// backlog instead of skipping it.
  Stream<RoostEvent> get events => _engine.events.stream;

  /// Who is typing, by conversation.
  ValueStream<Map<String, Set<String>>> get typing => _engine.ephemeral.typing;

  /// The connected devices of each user in [watch], as last known.
  ValueStream<Map<String, Set<String>>> get presence => _engine.ephemeral.presence;

  /// The profiles of the list's peers and of stored messages' senders, even offline, and of the users in [watch].
  ValueStream<Map<String, Profile>> get profiles => _engine.views.profiles;

  /// Opens a [conversation], or the direct one with the user [to], from the store.
  ///
  /// It starts at the newest message, or [around] a `seq`. With [thread], it has only that message's replies. Past
  /// [maxLength], extending one end shortens the other.
  History history({String? to, String? conversation, int? around, int? thread, int? maxLength}) {
    _checkTarget(to, conversation);
    if ([?around, ?thread].any((seq) => seq < 1 || seq >= infinity) || (maxLength ?? 2) < 2) {
      throw ArgumentError('around and thread must be sequence numbers, and maxLength at least 2');
    }
    final window = Window(
      _engine.cache,
      _engine.views.isVisible,
      around,
      thread,
      (maxLength ?? infinity).clamp(2, infinity),
    );
    return OpenHistory(_engine, to, conversation, window);
  }

  /// Sends a message to a [conversation] or the user [to]. It completes once the message is in the outbox, even
  /// offline. While the store fails, it completes once a node has the message, or the store works again.
  ///
  /// [bytes] is a binary body, instead of [body]. [files] come from [upload]. [localFiles] are copied into the outbox,
  /// which uploads them. A [streaming] message grows with `append`, and ends with `edit`. Earlier messages stay unread
  /// until [read]; [keepUnread] has no effect in an upgraded cluster.
  Future<Delivery> send({
    String? to,
    String? conversation,
    String body = '',
    List<int>? bytes,
    String? contentType,
    List<Attachment> files = const [],
    List<LocalFile> localFiles = const [],
    List<ForwardedFile> forwarded = const [],
    bool streaming = false,
    int? replyTo,
    int? thread,
    bool keepUnread = true,
    List<String>? mentions,
    bool mentionAll = false,
    Map<String, String>? data,
    bool silent = false,
    Duration? ttl,
  }) async {
    _checkTarget(to, conversation);
    if (bytes != null && body.isNotEmpty) throw ArgumentError('pass either body or bytes');
    final fields = requestFields('send', {
      'to': ?to,
      'conversation': ?conversation,
      if (bytes == null) 'body': body else 'body_base64': base64.encode(bytes),
      'content_type': ?contentType,
      if (files.isNotEmpty || forwarded.isNotEmpty)
        'files': [
          for (final file in files) file.id,
          for (final file in forwarded) {'id': file.id, 'conversation': file.conversation, 'seq': file.seq},
        ],
      if (streaming) 'streaming': true,
      'reply_to': ?replyTo,
      if (thread != null) ...{'thread': thread, 'keep_unread': keepUnread},
      'mentions': ?mentions,
      if (mentionAll) 'mention_all': true,
      'data': ?data,
      if (silent) 'silent': true,
      'ttl_ms': ?ttl?.inMilliseconds,
    });
    return _engine.outbox.send(fields, [...localFiles]);
  }

  /// Sends a failed message again. An `unconfirmed` one may then be stored twice, and a `restored` one is refused.
  Future<Delivery> retry(String clientId) => _engine.access.withStore(() => _engine.outbox.retry(clientId));

  /// Removes a message that failed or was never transmitted. Returns false for any other.
  Future<bool> discard(String clientId) => _engine.access.withStore(() => _engine.outbox.discard(clientId));

  /// Marks a conversation as read up to [seq]. It completes once that is stored on the device, even offline.
  Future<void> read(String conversation, int seq) => _engine.access.withStore(() async {
    if (!isId(conversation)) throw ArgumentError.value(conversation, 'conversation');
    final cache = _engine.cache;
    final (conv, summary) = (cache.conversations[conversation], cache.conversations[conversation]?.summary);
    if (seq <= (conv?.pendingReadSeq ?? 0) || (summary != null && seq <= summary.read && !summary.markedUnread)) return;
    await cache.write(() => cache.markDirty(conversation).pendingReadSeq = seq);
  });

  /// Tells the other members that the user is typing. Call it at each keystroke.
  void sendTyping(String conversation) => _engine.ephemeral.sendTyping(conversation);

  /// Keeps [presence] and [profiles] current for up to 5,000 users, instead of the previous ones.
  void watch(Set<String> users) {
    if (users.length > 5000 || !users.every(isId)) throw ArgumentError('watch takes up to 5,000 IDs of 1 to 64 bytes');
    _engine.ephemeral.watched = users.toList();
    _engine.signal();
  }

  /// Uploads a file for [send]. It continues through outages, until [cancel] completes.
  ///
  /// Pass the same [clientId] again to resume after a cancellation or restart.
  Future<Attachment> upload(
    File file, {
    String contentType = 'application/octet-stream',
    String? name,
    String? clientId,
    int? width,
    int? height,
    Duration? duration,
    Attachment? thumbnail,
    void Function(int sent, int total)? onProgress,
    Future<void>? cancel,
  }) {
    final metadata = {
      'name': name ?? file.path.split('/').last,
      'content_type': contentType,
      'client_id': clientId ?? randomId(),
      'width': ?width,
      'height': ?height,
      'duration_ms': ?duration?.inMilliseconds,
      'thumbnail': ?thumbnail?.id,
    };
    return _transfer(cancel, (scope) => Upload(_engine.http, scope, metadata).run(file, onProgress));
  }

  /// Downloads a file to [target], which appears once it is complete. It continues through outages, until [cancel] completes.
  ///
  /// Pass the context that grants access to the file: a message ([conversation] and [seq]), or the picture of a
  /// [conversation] or [profile].
  Future<void> download(
    String id,
    File target, {
    String? conversation,
    int? seq,
    String? profile,
    bool thumbnail = false,
    void Function(int received)? onProgress,
    Future<void>? cancel,
  }) {
    final path = filePath(id, conversation: conversation, seq: seq, profile: profile, thumbnail: thumbnail);
    return _transfer(cancel, (scope) => downloadFile(_engine.http, scope, path, target, onProgress));
  }

  /// A URL for an image loader or player, which needs no token for at least five minutes. See [download] for the arguments.
  Future<Uri> fileUrl(
    String id, {
    String? conversation,
    int? seq,
    String? profile,
    bool thumbnail = false,
    Future<void>? cancel,
  }) {
    final file = {
      'id': id.replaceFirst('roost-file:', ''),
      'conversation': ?conversation,
      'seq': ?seq,
      'profile': ?profile,
      'thumbnail': thumbnail,
    };
    return _transfer(cancel, (scope) => _engine.fileUrls.get(scope, file));
  }

  /// Performs any operation of the protocol, with retries, and returns its `ok`.
  ///
  /// `edit`, `recall`, `react` and `leave` go through the outbox. Any other does not survive a restart.
  Future<Json> call(String operation, [Json fields = const {}]) async {
    if (const {'connect', 'ack', 'id'}.contains(operation)) throw ArgumentError('$operation is reserved for the SDK');
    return _engine.call(operation, requestFields(operation, fields));
  }

  /// Sends the outbox and catches up, even in the background. After [timeout] it fails with `timeout`, and keeps its
  /// progress.
  Future<void> sync({Duration timeout = const Duration(seconds: 25)}) => _engine.sync(timeout);

  /// Enters background mode, in which new messages cause push notifications. Once nothing is left to send, or after 25 s
  /// without progress, the client disconnects and releases the store.
  void background() {
    _engine
      ..isInBackground = true
      ..noteProgress()
      ..signal();
  }

  /// Connects at once, and stays connected.
  void foreground() {
    _engine.isInBackground = false;
    _engine.connections.reclaim();
  }

  /// Call it when the network changes: dead connections and transfers are replaced at once. It also works in the background.
  void reconnect() => _engine
    ..noteProgress()
    ..connections.wake();

  /// Closes the client and its streams. The next client that opens this store sends what is left in the outbox.
  Future<void> close() => _engine.close();

  /// Closes the client, erases the store with its outbox, and removes the device with its push token.
  ///
  /// Returns whether a node removed the token within five seconds. If not, the next client in the store's folder does.
  Future<bool> logout() => _engine.logout();

  Future<T> _transfer<T>(Future<void>? cancel, Future<T> Function(CancelScope) action) {
    final scope = CancelScope(_engine.scope);
    void end() => scope.end(const RoostException('cancelled', 'the transfer was cancelled'));
    cancel?.whenComplete(end).ignore();
    return action(scope).whenComplete(end);
  }

  void _checkTarget(String? to, String? conversation) {
    if ((to == null) == (conversation == null)) throw ArgumentError('pass either to or conversation');
  }
}
