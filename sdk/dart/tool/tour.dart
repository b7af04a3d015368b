// Uses the SDK as an application does, over TLS. Its arguments are the nodes, the CA's file and a backend's token.

import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'package:roost_im/roost_im.dart';

late final List<String> nodes;
late final HttpClient https;
late final String backendToken;

Future<void> main(List<String> args) async {
  nodes = args[0].split(',');
  https = HttpClient(context: SecurityContext()..setTrustedCertificates(args[1]));
  backendToken = args[2];
  await untrusted();
  await chat();
  await operations();
  await openedTwice();
  await outboxWork();
  https.close(force: true);
}

Future<String> token(String user, int ttlS) async {
  final request = await https.postUrl(Uri.parse('${([...nodes]..shuffle()).first}/v1/tokens'));
  request
    ..headers.set('Authorization', 'Bearer $backendToken')
    ..headers.contentType = ContentType.json
    ..write(jsonEncode({'user': user, 'ttl_s': ttlS}));
  return (jsonDecode(await utf8.decodeStream(await request.close())) as Json)['token'] as String;
}

Future<Roost> open(String user, {Store? store, bool offline = false, int ttlS = 3}) => Roost.open(
  nodes: nodes,
  user: user,
  store: store ?? FileStore('$user.roost'),
  httpClient: https,
  token: () => offline ? throw const SocketException('no network') : token(user, ttlS),
);

Future<void> untrusted() async {
  final roost = await Roost.open(nodes: nodes, user: 'dai', store: MemoryStore(), token: () => 'unused');
  await roost.status.firstWhere((status) => '$status'.contains('CERTIFICATE_VERIFY_FAILED'));
  await roost.close();
}

Future<void> chat() async {
  final texts = ['😀' * 16384, '', 'a\u2028"\\/\n', for (var n = 0; n < 60; n++) '$n'];
  bool hasAllTexts(Timeline snapshot) => snapshot.messages.map((one) => one.body).join('|') == texts.join('|');
  var dai = await open('戴', offline: true);
  await expectError('too_large', dai.send(to: 'dot', body: '${texts[0]}!'));
  await Future.wait(texts.map((text) => dai.send(to: 'dot', body: text)));
  await dai.close();
  dai = await open('戴');
  var dot = await open('dot');
  print('kill ${(await dai.status.firstWhere((status) => status.phase == Phase.online)).node}');
  await dai.outbox.firstWhere((waiting) => waiting.isEmpty);
  await dot.sync();
  var chat = dot.history(to: '戴');
  await chat.older(100);
  await chat.timeline.firstWhere(hasAllTexts);

  final photo = File('photo, 1.bin')..writeAsStringSync(List.generate(200000, (n) => n).join());
  final file = await dai.upload(photo);
  await expectError('too_large', dai.send(to: 'dot', files: List.filled(11, file)));
  final sent = await (await dai.send(to: 'dot', files: [file])).sent;
  await dot.download(file.id, File('copy'), conversation: sent.conversation, seq: sent.seq);
  expectEqual(File('copy').readAsStringSync(), photo.readAsStringSync());

  await dot.setPush('t' * 2048, service: 'fcm');
  dot.background();
  await dot.status.firstWhere((status) => status.phase == Phase.suspended);
  await dai.recall(sent.conversation, sent.seq);
  await (await dai.send(to: 'dot', body: 'brief', ttl: const Duration(seconds: 2))).sent;
  dot.foreground();
  await dot.sync();
  await dot.conversations.firstWhere((list) => list.single.last?.body == '59' && list.single.unread == 63);
  await dot.call('set_relation', {'user': '戴', 'blocked': true});
  await expectError('blocked', (await dai.send(to: 'dot', body: 'hello?')).sent);
  expectEqual((await dai.logout(), File('戴.roost').existsSync()), (true, false));
  await dot.close();

  dot = await open('dot', offline: true);
  await (chat = dot.history(to: '戴')).older();
  expectEqual(hasAllTexts(chat.timeline.value), true);
  await dot.close();
  await expectError('store_wrong_user', open('Dot', store: FileStore('dot.roost')));
  File('dot.roost').writeAsBytesSync(File('dot.roost').readAsBytesSync().reversed.toList());
  await (dot = await open('dot')).sync();
  expectEqual((dot.storeLoss?.path, dot.conversations.value.single.unread), ('dot.roost.corrupt', 63));
  await dot.close();
}

Future<void> operations() async {
  final (dee, dob) = (await open('dee', ttlS: 600), await open('dob', ttlS: 600));
  final id = await dee.createConversation([], terms: const NewTerms(join: Joining.anyone));
  await dob.join(id);
  final seq = (await (await dee.send(conversation: id, body: 'a', streaming: true)).sent).seq;
  expectEqual(await dee.append(id, seq, 1, 'b'), 2);
  await dee.edit(id, seq, body: 'ab');
  expectEqual((await dee.changeConversation(id, name: 'Lunch')).done, true);
  await dee.setRetention(id, const Retention.limited(Duration(days: 1)));
  await dee.pin(id, seq);
  await dee.setProfile(name: 'Dee');
  await dob.arrange(id, pinned: true);
  await dob.setNotifications(id, on: false, mentions: true);
  final summary = (await dob.fetchConversations()).conversations.single;
  expectEqual(
    (summary.name, summary.pins.single, summary.pinned, summary.mentionsOnly, summary.retention.ttl?.inDays),
    ('Lunch', seq, true, true, 1),
  );
  expectEqual((await dob.unreadCount(), (await dob.fetchProfiles(['dee', 'dob'])).values.single.name), (1, 'Dee'));
  await dob.react(id, seq, '+');
  expectEqual(
    (await dob.reactions(id, seq)).reactions.single.user,
    (await dob.readers(id, seq, unread: true)).users.single,
  );
  await Future.wait([dob.events.firstWhere((event) => event is SignalReceived), dee.signal(id, 'offer', to: 'dob')]);
  await expectError('bad_request', dee.send(conversation: id, localFiles: [LocalFile(File('copy'), width: 7)]));
  final sent = await (await dee.send(
    conversation: id,
    localFiles: [LocalFile(File('copy'), width: 7, height: 5)],
  )).sent;
  final file = (await dob.conversations.firstWhere((list) => list.single.tail == sent.seq)).single.last!.files.single;
  expectEqual(dob.conversations.value.single.activeAtMs, sent.atMs);
  expectEqual(file.width, 7);
  await (await dob.send(to: 'dob', forwarded: [(id: file.id, conversation: id, seq: sent.seq)])).sent;
  await dob.reportMessage(id, seq, reason: 'spam', sender: 'dee', text: 'ab');
  await dob.reportUser('dee');
  await dob.setRelation('dee', remark: 'boss');
  await dob.block('dee');
  expectEqual((await dob.relations()).relations.map((one) => (one.blocked, one.remark)).single, (true, 'boss'));
  await dee.setRole(id, 'dob', Role.admin);
  await dob.ban(id, 'eve');
  expectEqual((await dob.bannedUsers(id)).single, 'eve');
  await dee.setRole(id, 'dob', Role.member);
  await dee.mute(id, 'dob');
  await expectError('forbidden', dob.react(id, seq, '-'));
  await Future.wait([dee.close(), dob.close()]);
  final untrusting = await Roost.open(nodes: nodes, user: 'dob', store: FileStore('dob.roost'), token: () => 'unused');
  expectEqual((await untrusting.logout(), await Roost.finishLogouts(Directory.current)), (false, false));
  expectEqual(await Roost.finishLogouts(Directory.current, httpClient: https), true);
}

/// The failed second open must leave the first client's store open, also for its next compaction.
Future<void> openedTwice() async {
  final store = FileStore('dan.roost');
  var roost = await open('dan', store: store, offline: true);
  await roost.send(to: 'dot', body: 'kept');
  await expectError('store_locked', open('dan', store: store));
  for (var n = 0; n < 20; n++) {
    await roost.discard((await roost.send(to: 'dot', body: 'x' * 60000)).clientId);
  }
  await roost.close();
  roost = await open('dan', store: store, offline: true);
  expectEqual(roost.outbox.value.map((one) => one.body).join(), 'kept');
  await roost.logout();
  await (await open('next', store: store, offline: true)).close();
  roost = await open('next', store: store, offline: true);
  expectEqual((roost.storeLoss, roost.outbox.value.length), (null, 0));
  await roost.close();
}

/// A send rebuilds only its own entry of the views, however long the outbox is.
Future<void> outboxWork() async {
  const backlog = 900, measured = 40;
  // An entry is built when it is accepted, committed, tried and answered.
  const maxBuilt = 2 * measured * 4;
  final online = Completer<String>();
  final roost = await Roost.open(
    nodes: nodes,
    user: 'dov',
    store: MemoryStore(),
    httpClient: https,
    token: () => online.future,
  );
  final history = roost.history(to: 'dee');
  final deliveries = await Future.wait([for (var n = 0; n < backlog; n++) roost.send(to: 'dee', body: '$n')]);
  final seen = Set<Outgoing>.identity()..addAll(roost.outbox.value);
  roost.outbox.listen(seen.addAll);
  for (var n = backlog; n < backlog + measured; n++) {
    await roost.send(to: 'dee', body: '$n');
  }
  final accepted = history.timeline.value.pending;
  online.complete(await token('dov', 600));
  await deliveries[measured - 1].sent;
  await roost.close();
  if (seen.length - backlog > maxBuilt) throw StateError('the views built ${seen.length - backlog} entries');
  // A published list stays as it was.
  expectEqual(accepted.map((one) => one.body).join(' '), Iterable<int>.generate(backlog + measured).join(' '));
}

void expectEqual(Object? found, Object? expected) {
  if (found != expected) throw StateError('"$found" instead of "$expected"');
}

Future<void> expectError(String code, Future<Object?> action) async =>
    expectEqual(await action.then((_) => 'success').onError<RoostException>((error, _) => error.code), code);
