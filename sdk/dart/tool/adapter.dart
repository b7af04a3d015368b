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
    token: () {
      if (fields['token'] case final String token) return token;
      emit({'token': true});
      return (tokens..add(Completer())).last.future;
    },
  );
  clients[fields['client']] = Client(roost);
  if (fields.flag('listen')) forwardEvents(roost);
  return roost;
}

void forwardEvents(Roost roost) {
  void emitEvent(String kind, String id, Json fields) => emit({
    'seen': {'kind': kind, 'conversation': id, ...fields},
  });
  roost.events.listen(
    (event) => switch (event) {
      MessageReceived() => emitEvent('message', event.conversation, messageJson(event.message)),
      MessageEdited() => emitEvent('edit', event.conversation, messageJson(event.message)),
      MessageRecalled() => emitEvent('recall', event.conversation, {'seq': event.seq}),
      MessageRead() => emitEvent('read', event.conversation, {'seq': event.marker.seq, 'user': event.marker.user}),
      _ => null,
    },
  );
  roost.status.where((status) => status.phase == Phase.online).take(1).listen((_) => emit({'online': true}));
}

Future<void> respond(Object? id, String operation, Json fields) async {
  try {
    final result = await (operation == 'open' ? open(fields) : clients[fields['client']]!.perform(operation, fields));
    emit({'id': id, 'ok': result is Json ? result : Json()});
  } catch (error) {
    if (error is! RoostException && error is! ArgumentError) rethrow;
    emit({'id': id, 'error': '$error'});
  }
}

final class Client {
  Client(this.roost);

  final Roost roost;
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
      'unread' => roost.unreadCount(label: fields['label'] as String?).then((count) => {'unread': count}),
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

  Future<Json> view(int older, {required bool timelines}) async {
    for (final one in timelines ? roost.conversations.value : <Conversation>[]) {
      final peer = one.terms?.managed == true ? null : one.peer;
      final history = histories[one.id] ??= roost.history(to: peer, conversation: peer == null ? one.id : null);
      if (older > 0) await history.older(older);
    }
    Json lists(Map<String, Set<String>> sets) => sets.map((key, values) => MapEntry(key, values.toList()));
    return {
      'conversations': [
        for (final one in roost.conversations.value) conversationJson(one, histories[one.id]?.timeline.value),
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
          },
      ],
      'status': roost.status.value.phase.name,
      'error': roost.status.value.error?.toString(),
      'catching_up': roost.isCatchingUp.value,
      'loss': roost.storeLoss?.message,
      'typing': lists(roost.typing.value),
      'presence': lists(roost.presence.value),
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
