import 'dart:convert';

import 'connection.dart';
import 'engine.dart';
import 'fetcher.dart';
import 'json.dart';
import 'model.dart';
import 'timing.dart';
import 'value_stream.dart';
import 'wire.dart';

const _streamQuietMs = 3000;

/// One run of a streaming message. Regenerating it starts another, with a new `edited_at_ms`.
typedef _Run = (String conversation, int seq, int? editedAtMs);

final class _Reply {
  _Reply(this.text);

  final List<int> text;
  final fetchCooldown = Cooldown();
  var isFetching = false;
}

/// Ephemeral state that is never stored: typing indicators, presence, signals and the partial text of streamed replies.
/// This class also subscribes to profile changes.
final class EphemeralState {
  EphemeralState(this._engine);

  final typing = MutableValueStream<Map<String, Set<String>>>(const {});
  final presence = MutableValueStream<Map<String, Set<String>>>(const {});
  List<String>? watched;

  final Engine _engine;
  final _typingUsers = <(String, String), Cooldown>{};
  final _ownTyping = <String, Cooldown>{};
  final _replies = <_Run, _Reply>{};

  /// Pushes received while a watch request is in flight. They are applied again afterwards, since the response may be
  /// older.
  List<Json>? _pushesDuringWatch;

  Future<void> run(Connection connection) async {
    List<String>? users;
    while (true) {
      await _engine.until(() => watched != users, connection.scope);
      await connection.scope.retry(() => _watch(connection, users = watched!));
    }
  }

  void handlePush(Json push) {
    switch (push) {
      case {'typing': {'conversation': final String id, 'user': final String user}}:
        _typingUsers[(id, user)] = Cooldown()..start(5000);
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
        _engine.cache.write(() => _engine.cache.mergeProfiles([user], {user: profile})).ignore();
      case {'signal': final Json signal}:
        _engine.events.add(SignalReceived(Signal.fromJson(signal)));
      case {'piece': final Json piece}:
        final run = (piece.string('conversation'), piece.integer('seq'), piece['edited_at_ms'] as int?);
        _append(run, piece.integer('offset'), piece.string('body'));
    }
  }

  void sendTyping(String conversation) {
    final connection = _engine.connections.session?.connection;
    if (connection == null || _ownTyping[conversation]?.hasElapsed == false) return;
    _ownTyping[conversation] = Cooldown()..start(3000);
    connection.request('typing', {'conversation': conversation}).ignore();
  }

  void stopTyping(String conversation, String user) {
    if (_typingUsers.remove((conversation, user)) != null) _publishTyping();
  }

  /// A streaming message's text so far.
  String streamed(String conversation, Message message) {
    final reply = _replies[(conversation, message.seq, message.editedAtMs)] ??= _Reply([...message.bytes]);
    return utf8.decode(reply.text, allowMalformed: true);
  }

  void tick() {
    if (_typingUsers.values.any((expiry) => expiry.hasElapsed)) _publishTyping();
    _ownTyping.removeWhere((_, next) => next.hasElapsed);
    final visibleStreams = {
      for (final timeline in _engine.views.histories.map((history) => history.timeline.value))
        for (final message in timeline.messages.where((message) => message.streaming))
          (timeline.conversation, message.seq, message.editedAtMs),
    };
    _replies.removeWhere((key, _) => !visibleStreams.contains(key));
    final connection = _engine.connections.session?.connection;
    for (final MapEntry(key: (id, seq, _), value: reply) in _replies.entries) {
      if (connection == null || reply.isFetching || !reply.fetchCooldown.hasElapsed) continue;
      reply
        ..isFetching = true
        ..fetchCooldown.start(_streamQuietMs);
      connection
          .request('partial', {'conversation': id, 'seq': seq})
          .then((partial) {
            if (!partial.flag('streaming')) return;
            _append((id, seq, partial['edited_at_ms'] as int?), 0, partial.string('body'));
          })
          .whenComplete(() => reply.isFetching = false)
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

  void _append(_Run run, int offset, String body) {
    final reply = _replies[run];
    if (reply == null) return;
    final (bytes, overlap) = (utf8.encode(body), reply.text.length - offset);
    reply.fetchCooldown.start(overlap < 0 ? 0 : _streamQuietMs);
    if (overlap < 0 || overlap >= bytes.length) return;
    reply.text.addAll(bytes.skip(overlap));
    for (final history in _engine.views.histories) {
      history.update({run.$1});
    }
  }

  void _publishTyping() {
    _typingUsers.removeWhere((_, expiry) => expiry.hasElapsed);
    final users = <String, Set<String>>{};
    for (final (id, user) in _typingUsers.keys) {
      (users[id] ??= {}).add(user);
    }
    typing.value = users;
  }

  Future<void> _watch(Connection connection, List<String> users) async {
    final pushes = _pushesDuringWatch = [];
    final Json online = {}, fetchedProfiles = {};
    try {
      // An empty list cancels the previous subscriptions.
      for (final batch in [<String>[], ...batches(users)]) {
        online.addAll(await connection.request('presence', {'users': batch}));
        fetchedProfiles.addAll(await connection.request('profiles', {'users': batch, 'watch': true}));
      }
    } finally {
      _pushesDuringWatch = null;
    }
    presence.value = {
      for (final user in users) user: online.list<Json>(user).map((entry) => entry.string('device')).toSet(),
    };
    final cache = _engine.cache;
    cache
      ..watchedUsers = users
      ..mergeProfiles(users, fetchedProfiles);
    pushes.forEach(handlePush);
    await cache.write(() {});
  }
}
