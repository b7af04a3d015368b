import 'json.dart';
import 'retention.dart';
import 'roost.dart';
import 'wire.dart';

/// Typed forms of [Roost.call].
extension RoostOperations on Roost {
  /// Replaces a message's [body], its [data], or both.
  Future<void> edit(String conversation, int seq, {String? body, Map<String, String>? data}) =>
      call('edit', {'conversation': conversation, 'seq': seq, 'body': ?body, 'data': ?data});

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
  }) async {
    final fields = {'kind': kind.name, 'members': members, 'name': ?name, 'retention': ?retention};
    return (await call('create_conversation', fields)).string('conversation');
  }

  /// Adds users to a group or channel.
  Future<void> addMembers(String conversation, List<String> members) =>
      call('add_members', {'conversation': conversation, 'members': members});

  /// Removes members, as the owner or an admin.
  Future<void> removeMembers(String conversation, List<String> members) =>
      call('remove_members', {'conversation': conversation, 'members': members});

  /// Leaves a group or channel, whose messages then leave the store.
  Future<void> leave(String conversation) => call('leave', {'conversation': conversation});

  /// A page of members with their read positions. Pass its `next` as [after].
  Future<MembersPage> members(String conversation, {String? after}) =>
      call('members', {'conversation': conversation, 'after': ?after}).then(MembersPage.fromJson);

  /// The newest replies, or those below [before], in the thread that starts at [seq].
  Future<HistoryPage> thread(String conversation, int seq, {int? before}) =>
      call('history', {'conversation': conversation, 'thread': seq, 'before': ?before}).then(HistoryPage.fromJson);

  /// Searches the user's messages on the server. Pass a page's `next` as [after].
  Future<SearchPage> search(String text, {String? conversation, String? sender, String? after}) => call('search', {
    'text': text,
    'conversation': ?conversation,
    'sender': ?sender,
    'after': ?after,
  }).then(SearchPage.fromJson);

  /// Replaces the user's whole profile.
  Future<void> setProfile({String? name, String? picture, Map<String, String>? data}) =>
      call('set_profile', {'name': ?name, 'picture': ?picture, 'data': ?data});

  /// Registers this device's push [token] with the push sender named [service]. Null unregisters it.
  Future<void> setPush(String? token, {String? service}) => call('set_push', {'token': ?token, 'service': ?service});
}
