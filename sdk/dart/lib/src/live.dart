import 'dart:convert';

import 'connection.dart';
import 'engine.dart';
import 'json.dart';
import 'model.dart';
import 'reader.dart';
import 'timing.dart';
import 'value_stream.dart';
import 'wire.dart';

const _streamQuietMs = 3000;

final class _Reply {
  _Reply(this.text);

  final List<int> text;
  final asks = Throttle();
  var isAsking = false;
}

/// Ephemeral state that is never stored: typing indicators, presence, signals and the partial text of streamed replies.
/// This class also subscribes to profile changes.
final class Live {
  Live(this._engine);

  final typing = Variable<Map<String, Set<String>>>(const {});
  final presence = Variable<Map<String, Set<String>>>(const {});
  List<String>? watched;

  final Engine _engine;
  final _typists = <(String, String), Throttle>{};
  final _ownTyping = <String, Throttle>{};
  final _replies = <(String, int), _Reply>{};

  /// Pushes received while a watch request is in flight. They are applied again afterwards, since the response may be
  /// older.
  List<Json>? _pushesDuringWatch;

  Future<void> run(Connection connection) async {
    List<String>? users;
    while (true) {
      await _engine.until(() => watched != users, connection.life);
      await connection.life.retry(() => _watch(connection, users = watched!));
    }
  }

  void pushed(Json push) {
    switch (push) {
      case {'typing': {'conversation': final String id, 'user': final String user}}:
        _typists[(id, user)] = Throttle()..hold(5000);
        _publishTyping();
      case {'presence': {'user': final String user, 'device': final String device, 'online': final bool isOnline}}:
        _pushesDuringWatch?.add(push);
        final others = {...?presence.value[user]}..remove(device);
        presence.value = {
          ...presence.value,
          user: {...others, if (isOnline) device},
        };
      case {'profile': {'user': final String user, 'profile': final Json profile}}:
        _pushesDuringWatch?.add(push);
        _engine.cache.write(() => _engine.cache.takeProfiles([user], {user: profile})).ignore();
      case {'signal': final Json signal}:
        _engine.events.add(SignalReceived(Signal.fromJson(signal)));
      case {'piece': final Json piece}:
        _append(piece.string('conversation'), piece.integer('seq'), piece.integer('offset'), piece.string('body'));
    }
  }

  void sendTyping(String conversation) {
    final connection = _engine.link.session?.connection;
    if (connection == null || _ownTyping[conversation]?.isOpen == false) return;
    _ownTyping[conversation] = Throttle()..hold(3000);
    connection.request('typing', {'conversation': conversation}).ignore();
  }

  void stopTyping(String conversation, String user) {
    if (_typists.remove((conversation, user)) != null) _publishTyping();
  }

  /// A streaming message's text so far.
  String streamed(String conversation, Message message) =>
      utf8.decode((_replies[(conversation, message.seq)] ??= _Reply([...message.bytes])).text, allowMalformed: true);

  void tick() {
    if (_typists.values.any((shown) => shown.isOpen)) _publishTyping();
    _ownTyping.removeWhere((_, next) => next.isOpen);
    final shown = {
      for (final timeline in _engine.views.histories.map((history) => history.timeline.value))
        for (final message in timeline.messages.where((one) => one.streaming)) (timeline.conversation, message.seq),
    };
    _replies.removeWhere((key, _) => !shown.contains(key));
    final connection = _engine.link.session?.connection;
    for (final MapEntry(key: (id, seq), value: reply) in _replies.entries) {
      if (connection == null || reply.isAsking || !reply.asks.isOpen) continue;
      reply
        ..isAsking = true
        ..asks.hold(_streamQuietMs);
      connection
          .request('partial', {'conversation': id, 'seq': seq})
          .then((partial) => _append(id, seq, 0, partial.string('body')))
          .whenComplete(() => reply.isAsking = false)
          .ignore();
    }
  }

  void close() {
    for (final variable in [typing, presence]) {
      variable
        ..value = const <String, Never>{}
        ..close();
    }
  }

  void _append(String conversation, int seq, int offset, String body) {
    final reply = _replies[(conversation, seq)];
    if (reply == null) return;
    final (bytes, known) = (utf8.encode(body), reply.text.length - offset);
    reply.asks.hold(known < 0 ? 0 : _streamQuietMs);
    if (known < 0 || known >= bytes.length) return;
    reply.text.addAll(bytes.skip(known));
    for (final history in _engine.views.histories) {
      history.update({conversation});
    }
  }

  void _publishTyping() {
    _typists.removeWhere((_, shown) => shown.isOpen);
    final users = <String, Set<String>>{};
    for (final (id, user) in _typists.keys) {
      (users[id] ??= {}).add(user);
    }
    typing.value = users;
  }

  Future<void> _watch(Connection connection, List<String> users) async {
    final pushes = _pushesDuringWatch = [];
    final Json online = {}, named = {};
    try {
      // An empty list ends the earlier watches.
      for (final some in [<String>[], ...batches(users)]) {
        online.addAll(await connection.request('presence', {'users': some}));
        named.addAll(await connection.request('profiles', {'users': some, 'watch': true}));
      }
    } finally {
      _pushesDuringWatch = null;
    }
    presence.value = {
      for (final user in users) user: online.list<Json>(user).map((one) => one.string('device')).toSet(),
    };
    final cache = _engine.cache;
    final needed = {...users, ...cache.rows.values.expand((row) => row.people)};
    cache
      ..profiles.removeWhere((user, _) => !needed.contains(user))
      ..haveProfilesChanged = true
      ..takeProfiles(users, named);
    pushes.forEach(pushed);
    await cache.write(() {});
  }
}
