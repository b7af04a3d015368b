// The Dart SDK's test adapter: runs requests from stdin, and prints results and events. See tests/sdk/README.md.

import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'package:roost_im/roost_im.dart';
import 'package:roost_im/src/json.dart';

final tokens = <Completer<String>>[];
final clients = <Object?, Client>{};

Future<void> main() async {
  await for (final text in stdin.transform(utf8.decoder).transform(const LineSplitter())) {
    final line = jsonDecode(text) as Json;
    final id = line.remove('id');
    switch (line.keys.single) {
      case 'token':
        tokens.removeAt(0).complete(line.string('token'));
      case 'start':
        await open({...line.object('start'), 'listen': true});
      case final operation:
        unawaited(respond(id, operation, line.object(operation)));
    }
  }
  await Future.wait(clients.values.map((client) => client.roost.close()));
}

void emit(Json line) => print(jsonEncode(line));

Future<Roost> open(Json fields) async {
  final roost = await Roost.open(
    nodes: fields.list('nodes'),
    user: fields.string('user'),
    device: fields['device'] as String?,
    store: fields['store'] == null ? MemoryStore() : FileStore(fields.string('store')),
    inBackground: fields.flag('background'),
    cacheBytes: fields.integer('cache_bytes', 8 << 20),
    mediaBytes: fields.integer('media_bytes', 64 << 20),
    token: () => tokenFor(fields),
  );
  clients[fields['client']] = Client(roost);
  if (fields.flag('listen')) forwardEvents(roost);
  return roost;
}

FutureOr<String> tokenFor(Json fields) {
  if (fields['token'] case final String token) return token;
  emit({'token': true});
  return (tokens..add(Completer())).last.future;
}

Future<Json> receive(Json fields) async {
  final received = await Roost.receive(
    nodes: fields.list('nodes'),
    user: fields.string('user'),
    store: FileStore(fields.string('store')),
    token: () => tokenFor(fields),
    timeout: Duration(milliseconds: fields.integer('timeout_ms', 4000)),
  );
  return {
    'messages': [
      for (final one in received) {'conversation': one.conversation, ...messageJson(one.message)},
    ],
  };
}

void forwardEvents(Roost roost) {
  void emitEvent(String kind, String id, Json fields) => emit({
    'seen': {'kind': kind, 'conversation': id, ...fields},
  });
  roost.status.where((status) => status.phase == Phase.online).take(1).listen((_) => emit({'online': true}));
  roost.events.listen(
    (event) => switch (event) {
      MessageReceived() => emitEvent('message', event.conversation, messageJson(event.message)),
      MessageEdited() => emitEvent('edit', event.conversation, messageJson(event.message)),
      MessageRecalled() => emitEvent('recall', event.conversation, {'seq': event.seq}),
      MessageRead() => emitEvent('read', event.conversation, {'seq': event.marker.seq, 'user': event.marker.user}),
      _ => null,
    },
  );
}

Future<void> respond(Object? id, String operation, Json fields) async {
  try {
    final result = await switch (operation) {
      'open' => open(fields),
      'receive' => receive(fields),
      'finish_logouts' => Roost.finishLogouts(Directory(fields.string('folder'))).then((done) => {'done': done}),
      _ => clients[fields['client']]!.perform(operation, fields),
    };
    emit({'id': id, 'ok': result is Json ? result : Json()});
  } catch (error) {
    if (error is! RoostException && error is! ArgumentError) rethrow;
    emit({'id': id, 'error': '$error'});
  }
}

final class Client {
  Client(this.roost);

  final Roost roost;
  StreamSubscription<RoostEvent>? slowListener;
  final lists = <String, (ConversationList, int)>{};
  final histories = <String, History>{};

  Future<Object?> perform(String operation, Json fields) {
    late final id = fields.string('conversation'), seq = fields.integer('seq');
    return switch (operation) {
      'send' => send(fields).then((one) => one.sent).then((one) => {'conversation': one.conversation, 'seq': one.seq}),
      'accept' => send(fields).then((one) => {'client_id': one.clientId}),
      'retry' => roost.retry(fields.string('client_id')).then((one) => one.sent),
      'discard' => roost.discard(fields.string('client_id')).then((done) => {'done': done}),
      'create' => roost.createConversation(fields.list('members')).then((id) => {'conversation': id}),
      'edit' => roost.edit(id, seq, body: fields.string('body'), version: fields['version'] as int?),
      'recall' => roost.recall(id, seq),
      'react' => roost.react(id, seq, fields.string('reaction')),
      'stop' => roost.stop(id, seq),
      'read' => roost.read(id, seq),
      'add_members' => roost.addMembers(id, fields.list('members')),
      'remove_members' => roost.removeMembers(id, fields.list('members')),
      'leave' => roost.leave(id),
      'members' => roost.members(id).then((page) => {'users': page.members.map((one) => one.user).toList()}),
      'thread' => roost.thread(id, seq).then((page) => {'messages': page.messages.map(messageJson).toList()}),
      'search' =>
        roost
            .search(fields.string('text'))
            .then((page) => {'messages': page.hits.map((hit) => messageJson(hit.message)).toList()}),
      'history' =>
        roost.call('history', {'conversation': id}).then((ok) => {'count': HistoryPage.fromJson(ok).messages.length}),
      'call' => roost.call(fields.string('name'), fields.object('fields')),
      'unread' =>
        roost
            .unreadCount(label: fields['label'] as String?, muted: fields['muted'] != false)
            .then((count) => {'unread': count}),
      'set_terms' => roost.changeConversation(
        id,
        terms: NewTerms(react: Who.admins, slowMs: fields['slow_ms'] as int?),
      ),
      'set_profile' => roost.setProfile(name: fields.string('name')),
      'set_push' => roost.setPush(fields.string('token'), service: fields.string('service')),
      'typing' => Future<void>.sync(() => roost.sendTyping(id)),
      'watch' => Future<void>.sync(() => roost.watch(fields.list<String>('users').toSet())),
      'upload' => upload(fields),
      'download' => roost.download(fields.string('file'), File(fields.string('path')), conversation: id, seq: seq),
      'view' => view(fields.integer('older', 0), timelines: fields['timelines'] != false),
      'timeline' => timeline(fields),
      'list' => Future.sync(() => list(fields.string('name'), fields.integer('length'))),
      'draft' => roost.setDraft(id, fields['body'] == null ? null : Draft.fromJson(fields)),
      'media' => roost.media(id, seq, index: fields.integer('index', 0)).then(fileJson),
      'log' => Future.value({'text': roost.debugLog()}),
      'take_events' => takeEvents(fields.integer('count')),
      'file_url' => roost.fileUrl(fields.string('file'), conversation: id, seq: seq).then((url) => {'url': '$url'}),
      'sync' => roost.sync(timeout: Duration(milliseconds: fields.integer('timeout_ms', 25000))),
      'background' => Future<void>.sync(roost.background),
      'foreground' => Future<void>.sync(roost.foreground),
      'logout' => roost.logout().then((done) => {'done': done}),
      'close' => roost.close(),
      _ => throw UnsupportedError('unknown operation $operation'),
    };
  }

  Future<Delivery> send(Json fields) => roost.send(
    to: fields['to'] as String?,
    conversation: fields['conversation'] as String?,
    body: fields['body'] as String? ?? '',
    bytes: fields['body_base64'] == null ? null : base64.decode(fields.string('body_base64')),
    contentType: fields['content_type'] as String?,
    files: fields.list<Json>('files').map(Attachment.fromJson).toList(),
    localFiles: [
      for (final path in fields.list<String>('paths'))
        LocalFile(
          File(path),
          thumbnail: fields['thumbnail'] == null ? null : LocalFile(File(fields.string('thumbnail'))),
        ),
    ],
    replyTo: fields['reply_to'] as int?,
    thread: fields['thread'] as int?,
    mentions: fields.list('mentions'),
    data: (fields['data'] as Json?)?.cast(),
    silent: fields.flag('silent'),
    ttl: fields['ttl_ms'] == null ? null : Duration(milliseconds: fields.integer('ttl_ms')),
  );

  Future<Json> upload(Json fields) async {
    final file = await roost.upload(
      File(fields.string('path')),
      clientId: fields.string('client_id'),
      onProgress: (sent, _) => emit({
        'seen': {'kind': 'progress', 'sent': sent},
      }),
    );
    return {'id': file.id, 'name': file.name, 'content_type': file.contentType, 'size': file.size};
  }

  Future<Json> timeline(Json fields) async {
    final history = histories[fields.string('name')] ??= roost.history(
      conversation: fields.string('conversation'),
      around: fields['around'] as int?,
      thread: fields['thread'] as int?,
      maxLength: fields['max_length'] as int?,
    );
    if (fields['older'] case final int count) await history.older(count);
    if (fields['newer'] case final int count) await history.newer(count);
    return timelineJson(history.timeline.value);
  }

  /// A listener that reads only when it is asked to.
  Future<Json> takeEvents(int count) async {
    final (listener, seqs, done) = (slowListener ??= (roost.events.listen(null)..pause()), <int>[], Completer<void>());
    listener.onData((event) {
      if (event is MessageReceived) seqs.add(event.message.seq);
      if (seqs.length < count) return;
      listener.pause();
      done.complete();
    });
    if (count > 0) {
      listener.resume();
      await done.future;
    }
    return {'seqs': seqs};
  }

  Json list(String name, int length) {
    final (list, shown) = lists[name] ?? (roost.list(length: length), length);
    if (length > shown) list.more(length - shown);
    lists[name] = (list, length);
    final ListWindow(:rows, :hasMore) = list.window.value;
    return {
      'conversations': [
        for (final row in rows) {...conversationJson(row.conversation, null), ...rowJson(row)},
      ],
      'has_more': hasMore,
    };
  }

  Future<Json> view(int older, {required bool timelines}) async {
    for (final one in timelines ? roost.conversations.value : <Conversation>[]) {
      final peer = one.terms?.managed == true ? null : one.peer;
      final history = histories[one.id] ??= roost.history(to: peer, conversation: peer == null ? one.id : null);
      if (older > 0) await history.older(older);
    }
    final list = roost.status.value.phase == Phase.closed ? null : (roost.list(length: 1 << 30)..close());
    final rows = {for (final row in list?.window.value.rows ?? <ListRow>[]) row.conversation.id: rowJson(row)};
    Json asLists(Map<String, Set<String>> sets) => sets.map((key, values) => MapEntry(key, values.toList()));
    return {
      'conversations': [
        for (final one in roost.conversations.value)
          {...conversationJson(one, histories[one.id]?.timeline.value), ...?rows[one.id]},
      ],
      'outbox': [
        for (final one in [...roost.outbox.value, ...roost.pendingChanges.value])
          {
            'operation': one.operation,
            'paths': [for (final local in one.localFiles) local.file.path],
            'client_id': one.clientId,
            'body': one.body,
            'error': one.error?.code,
            'conflict': one.isConflict,
            'limit': one.limited?.limit,
            'durable': one.isDurable,
          },
      ],
      'status': roost.status.value.phase.name,
      'error': roost.status.value.error?.toString(),
      'durable': roost.status.value.isDurable,
      'catching_up': roost.isCatchingUp.value,
      'loss': roost.storeLoss?.message,
      'typing': asLists(roost.typing.value),
      'presence': asLists(roost.presence.value),
      'names': roost.profiles.value.map((user, profile) => MapEntry(user, profile.name)),
    };
  }
}

Json conversationJson(Conversation one, Timeline? timeline) => {
  'id': one.id,
  'name': one.name,
  'role': one.role.name,
  'with': one.peer,
  'tail': one.tail,
  'read': one.read,
  'unread': one.unread,
  'mentions': one.mentions,
  'member_count': one.memberCount,
  'cleared_to': one.clearedTo,
  'pinned': one.pinned,
  'pins': one.pins,
  'label': one.label,
  'may': one.may,
  'terms': {'react': one.terms?.react?.name, 'slow_ms': one.terms?.slowMs},
  'marked_unread': one.markedUnread,
  'last': one.last == null ? null : messageJson(one.last!),
  ...timelineJson(timeline),
};

Json rowJson(ListRow row) => {
  'draft': row.draft?.toJson(),
  'unsent': [for (final one in row.pending) one.body],
  'senders': row.senders.map((user, profile) => MapEntry(user, profile.name)),
};

Future<Json> fileJson(File file) async {
  final digest = await Process.run('sha256sum', [file.path]);
  return {'path': file.path, 'sha256': '${digest.stdout}'.split(' ').first};
}

Json timelineJson(Timeline? timeline) => {
  'has_older': timeline?.hasOlder,
  'has_newer': timeline?.hasNewer,
  'reads': timeline?.reads,
  'messages': [...?timeline?.messages.map(messageJson)],
  'pending': [...?timeline?.pending.map((one) => one.body)],
};

Json messageJson(Message one) => {
  'seq': one.seq,
  'sender': one.sender,
  'body': one.body,
  'body_base64': one.bodyBase64,
  'client_id': one.clientId,
  'thread': one.thread,
  'expires_at_ms': one.expiresAtMs,
  'reply_count': one.replyCount,
  'streaming': one.streaming,
  'version': one.version,
  'files': [
    for (final it in one.files) {'id': it.id, 'name': it.name, 'size': it.size},
  ],
  'reactions': [
    for (final it in one.reactions) {'text': it.text, 'count': it.count, 'mine': it.mine},
  ],
};
