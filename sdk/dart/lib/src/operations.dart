import 'json.dart';
import 'model.dart';
import 'retention.dart';
import 'roost.dart';
import 'wire.dart';

/// Typed wrappers around [Roost.call] for the operations of the client protocol.
extension RoostOperations on Roost {
  /// Replaces a message's [body], its [data], or both. If the message has changed since [version], by default the
  /// stored one, this fails with `already_exists` and the edit stays in [pendingChanges]; see [Outgoing.isConflict].
  Future<void> edit(String conversation, int seq, {String? body, Map<String, String>? data, int? version}) =>
      call('edit', {'conversation': conversation, 'seq': seq, 'body': ?body, 'data': ?data, 'version': ?version});

  /// Withdraws a message for everybody.
  Future<void> recall(String conversation, int seq) => call('recall', {'conversation': conversation, 'seq': seq});

  /// Adds or removes a reaction.
  Future<void> react(String conversation, int seq, String reaction, {bool on = true}) =>
      call('react', {'conversation': conversation, 'seq': seq, 'reaction': reaction, 'on': on});

  /// Stops a streamed reply, and keeps its text so far.
  Future<void> stop(String conversation, int seq) =>
      call('edit', {'conversation': conversation, 'seq': seq, 'interrupted': true, 'final': true});

  /// Creates a group or channel that the user owns, and returns its ID.
  Future<String> createConversation(
    List<String> members, {
    String? name,
    ConversationKind kind = ConversationKind.group,
    Retention? retention,
    String? picture,
    Map<String, String>? data,
    NewTerms? terms,
  }) async {
    final fields = {
      'kind': kind.name,
      'members': members,
      'name': ?name,
      'retention': ?retention,
      'picture': ?picture,
      'data': ?data,
      'terms': ?terms,
    };
    return (await call('create_conversation', fields)).string('conversation');
  }

  /// Adds users to a group or channel.
  Future<void> addMembers(String conversation, List<String> members) =>
      call('add_members', {'conversation': conversation, 'members': members});

  /// Removes members, as the owner or an admin.
  Future<void> removeMembers(String conversation, List<String> members) =>
      call('remove_members', {'conversation': conversation, 'members': members});

  /// Leaves a group or channel. Its messages are then deleted from the local store.
  Future<void> leave(String conversation) => call('leave', {'conversation': conversation});

  /// A page of members with their read positions. Pass its `next` as [after].
  Future<MembersPage> members(String conversation, {String? after}) =>
      call('members', {'conversation': conversation, 'after': ?after}).then(MembersPage.fromJson);

  /// The newest replies, or those below [before], in the thread that starts at [seq].
  Future<HistoryPage> thread(String conversation, int seq, {int? before}) =>
      call('history', {'conversation': conversation, 'thread': seq, 'before': ?before}).then(HistoryPage.fromJson);

  /// Searches the user's messages on the server. Pass a page's `next` as [after].
  Future<SearchPage> search(
    String text, {
    String? conversation,
    String? sender,
    String? after,
    int? fromMs,
    int? toMs,
    bool? listed,
  }) => call('search', {
    'text': text,
    'conversation': ?conversation,
    'sender': ?sender,
    'after': ?after,
    'from_ms': ?fromMs,
    'to_ms': ?toMs,
    'listed': ?listed,
  }).then(SearchPage.fromJson);

  /// Joins a group or channel that is open to anyone.
  Future<void> join(String conversation) => call('join', {'conversation': conversation});

  /// Blocks or unblocks a user.
  Future<void> block(String user, {bool on = true}) => call('set_relation', {'user': user, 'blocked': on});

  /// Requests, accepts or ends a [contact], with a [text] for the request. [remark] is a private name for that user.
  Future<void> setRelation(String user, {bool? contact, String? text, String? remark}) =>
      call('set_relation', {'user': user, 'contact': ?contact, 'text': ?text, 'remark': ?remark});

  /// A page of contacts and blocked users. Pass its `next` as [after].
  Future<RelationsPage> relations({String? after}) => call('relations', {'after': ?after}).then(RelationsPage.fromJson);

  /// Reports a user to the moderators.
  Future<void> reportUser(String user, {String? reason}) => call('report', {'user': user, 'reason': ?reason});

  /// Reports a message. Pass its [sender] and [text] as shown, in case it has changed since.
  Future<void> reportMessage(String conversation, int seq, {String? reason, String? sender, String? text}) =>
      call('report', {'conversation': conversation, 'seq': seq, 'reason': ?reason, 'sender': ?sender, 'text': ?text});

  /// Pins, hides, marks as unread or clears a conversation, on all of the user's devices.
  Future<void> arrange(String conversation, {bool? pinned, bool? hidden, bool? unread, int? clearedTo}) => call(
    'arrange',
    {'conversation': conversation, 'pinned': ?pinned, 'hidden': ?hidden, 'unread': ?unread, 'cleared_to': ?clearedTo},
  );

  /// Turns a conversation's notifications on or off. With [mentions], those that mention the user stay on.
  Future<void> setNotifications(String conversation, {required bool on, bool? mentions}) =>
      call('set_notifications', {'conversation': conversation, 'on': on, 'mentions': ?mentions});

  /// Changes the given details. With [version], it does so only if that is still current.
  Future<ConversationVersion> changeConversation(
    String conversation, {
    String? name,
    String? picture,
    Map<String, String>? data,
    NewTerms? terms,
    int? version,
  }) => call('change_conversation', {
    'conversation': conversation,
    'name': ?name,
    'picture': ?picture,
    'data': ?data,
    'terms': ?terms,
    'version': ?version,
  }).then(ConversationVersion.fromJson);

  /// Sets how long the server keeps messages, including existing ones. In a direct conversation, a shorter time
  /// covers only later ones.
  Future<void> setRetention(String conversation, Retention retention) =>
      call('set_retention', {'conversation': conversation, 'retention': retention});

  /// Sets a member's role, as the owner.
  Future<void> setRole(String conversation, String user, Role role) =>
      call('set_role', {'conversation': conversation, 'user': user, 'role': role.name});

  /// Stops a member from writing, or allows it again.
  Future<void> mute(String conversation, String user, {bool on = true, int? untilMs}) =>
      call('mute', {'conversation': conversation, 'user': user, 'on': on, 'until_ms': ?untilMs});

  /// Removes a user and prevents rejoining, or lifts the ban.
  Future<void> ban(String conversation, String user, {bool on = true}) =>
      call('ban', {'conversation': conversation, 'user': user, 'on': on});

  /// Pins or unpins a message for all members.
  Future<void> pin(String conversation, int seq, {bool on = true}) =>
      call('pin', {'conversation': conversation, 'seq': seq, 'on': on});

  /// A page of the members who have read a message, or with [unread] of the others.
  Future<ReadersPage> readers(String conversation, int seq, {bool unread = false, String? after}) => call('readers', {
    'conversation': conversation,
    'seq': seq,
    'unread': unread,
    'after': ?after,
  }).then(ReadersPage.fromJson);

  /// A page of the members who reacted to a message.
  Future<ReactionsPage> reactions(String conversation, int seq, {String? after}) =>
      call('reactions', {'conversation': conversation, 'seq': seq, 'after': ?after}).then(ReactionsPage.fromJson);

  /// Sends a signal to the members' connected devices, or only [to] one member's. It is never stored.
  Future<void> signal(String conversation, String type, {Map<String, String>? data, String? to}) =>
      call('signal', {'conversation': conversation, 'type': type, 'data': ?data, 'to': ?to});

  /// The users who are banned from a conversation, for its owner and admins.
  Future<List<String>> bannedUsers(String conversation) async =>
      (await call('conversation', {'conversation': conversation})).list('banned');

  /// A page of the server's list, which includes hidden conversations. Pass its `next` as [after].
  Future<ConversationsPage> fetchConversations({String? after, String? label}) =>
      call('conversations', {'order': 'activity', 'after': ?after, 'label': ?label}).then(ConversationsPage.fromJson);

  /// The server's count of the messages that the list shows as unread, in all conversations or in those with [label].
  /// Without [muted], it leaves out the conversations whose notifications are off.
  Future<int> unreadCount({String? label, bool muted = true}) async =>
      (await call('unread', {'label': ?label, if (!muted) 'muted': false})).integer('unread');

  /// Adds text to a streaming message at [offset], in bytes of UTF-8. Returns the offset to continue from.
  Future<int> append(String conversation, int seq, int offset, String body) async => (await call('append', {
    'conversation': conversation,
    'seq': seq,
    'offset': offset,
    'body': body,
  })).integer('offset');

  /// Reads up to 32 profiles once. Users without one are omitted.
  Future<Map<String, Profile>> fetchProfiles(List<String> users) async {
    final found = await call('profiles', {'users': users});
    return {for (final user in users.where(found.containsKey)) user: Profile.fromJson(found.object(user))};
  }

  /// Replaces the user's whole profile.
  Future<void> setProfile({String? name, String? picture, Map<String, String>? data}) =>
      call('set_profile', {'name': ?name, 'picture': ?picture, 'data': ?data});

  /// Registers this device's push [token] with the push sender named [service]. Null unregisters it.
  Future<void> setPush(String? token, {String? service}) => call('set_push', {'token': ?token, 'service': ?service});
}
