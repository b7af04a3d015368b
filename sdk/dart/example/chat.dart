// A terminal chat with one other user. It also starts offline.

import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'package:roost_im/roost_im.dart';

const help =
    'Type a message, or /list /older /edit N TEXT /recall N /react N TEXT /file PATH /save N PATH '
    '/discard /away /back /logout /quit';

Future<void> main(List<String> args) async {
  if (args.length != 4) {
    stderr.writeln('arguments: NODE[,NODE...] USER TOKEN PEER');
    exit(2);
  }
  final [nodes, user, token, peer] = args;
  final roost = await Roost.open(
    nodes: nodes.split(','),
    user: user,
    store: FileStore('$user.roost'),
    token: () => token,
  );
  final chat = roost.history(to: peer);
  print(help);
  if (roost.storeLoss case final loss?) print('! ${loss.message}');
  roost.status.listen((status) => print('* $status'));
  show(roost, chat);
  await for (final line in stdin.transform(utf8.decoder).transform(const LineSplitter())) {
    if (line == '/logout') print('* push token removed: ${await roost.logout()}');
    if (line == '/logout' || line == '/quit') break;
    unawaited(perform(roost, chat, peer, line).onError<RoostException>((error, _) => print('! $error')));
  }
  await roost.close();
}

void show(Roost roost, History chat) {
  var shown = <String>{};
  chat.timeline.listen((timeline) {
    final lines = {
      for (final message in timeline.messages)
        [
          '${message.seq} ${message.sender}: ${message.body ?? ''}',
          for (final file in message.files) '[${file.name}]',
          for (final reaction in message.reactions) '[${reaction.text} ${reaction.count}]',
        ].join(' '),
      for (final one in timeline.pending) '(${one.error ?? 'sending'}) ${one.body}',
    };
    lines.difference(shown).forEach(print);
    shown = lines;
    if (timeline.messages.isNotEmpty) roost.read(timeline.conversation!, timeline.messages.last.seq).ignore();
  });
}

Future<void> perform(Roost roost, History chat, String peer, String line) async {
  final words = line.split(' ');
  final timeline = chat.timeline.value;
  final (id, text) = (timeline.conversation ?? '', words.skip(2).join(' '));
  final message = timeline.messages.where((one) => '${one.seq}' == words.elementAtOrNull(1)).firstOrNull;
  switch (words.first) {
    case '/list':
      roost.conversations.value.map((one) => '${one.name ?? one.peer} (${one.unread} unread)').forEach(print);
    case '/older':
      await chat.older();
    case '/edit' when message != null:
      await roost.edit(id, message.seq, body: text);
    case '/recall' when message != null:
      await roost.recall(id, message.seq);
    case '/react' when message != null:
      await roost.react(id, message.seq, text);
    case '/file':
      await roost.send(to: peer, localFiles: [LocalFile(File(words.skip(1).join(' ')))]);
    case '/save' when message != null && message.files.isNotEmpty:
      await roost.download(message.files.first.id, File(text), conversation: id, seq: message.seq);
    case '/discard':
      await Future.wait(timeline.pending.map((one) => roost.discard(one.clientId)));
    case '/away':
      roost.background();
    case '/back':
      roost.foreground();
    case _ when line.trim().isEmpty || line.startsWith('/'):
      print(help);
    default:
      await roost.send(to: peer, body: line);
  }
}
