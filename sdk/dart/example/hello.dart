import 'package:roost_im/roost_im.dart';

Future<void> main(List<String> args) async {
  final [node, token] = args;
  final roost = await Roost.open(nodes: [node], user: 'ann', store: FileStore('ann.roost'), token: () => token);
  final delivery = await roost.send(to: 'bob', body: 'hello');
  await delivery.sent;
  await roost.sync();
  for (final one in roost.conversations.value) {
    print('${one.name ?? one.peer}: ${one.last?.body}');
  }
  await roost.close();
}
