// Generated from docs/reference/openapi.json by `just sdk-types`. Do not edit.
// dart format off
import 'json.dart';
import 'retention.dart';

/// One conversation in its member's list.
final class Conversation {
  /// Ignores unknown fields.
  Conversation.fromJson(Json json) :
    id = json['id'] as String,
    kind = ConversationKind.fromJson(json['kind']),
    name = json['name'] == null ? null : json['name'] as String,
    role = Role.fromJson(json['role']),
    tail = json['tail'] as int,
    read = json['read'] as int,
    unread = json['unread'] as int,
    last = json['last'] == null ? null : Message.fromJson(json['last'] as Json),
    peer = json['with'] == null ? null : json['with'] as String,
    memberCount = json['member_count'] as int,
    notifications = json['notifications'] == null ? true : json['notifications'] as bool,
    mentions = json['mentions'] == null ? 0 : json['mentions'] as int,
    picture = json['picture'] == null ? null : json['picture'] as String,
    data = json['data'] == null ? const {} : Map.unmodifiable(json['data'] as Json),
    version = json['version'] == null ? null : json['version'] as int,
    pins = json['pins'] == null ? const [] : List<int>.unmodifiable((json['pins'] as List<Object?>).map((it) => it as int)),
    terms = json['terms'] == null ? null : Terms.fromJson(json['terms'] as Json),
    mutedUntilMs = json['muted_until_ms'] == null ? null : json['muted_until_ms'] as int,
    pinned = json['pinned'] == null ? false : json['pinned'] as bool,
    hidden = json['hidden'] == null ? false : json['hidden'] as bool,
    markedUnread = json['marked_unread'] == null ? false : json['marked_unread'] as bool,
    clearedTo = json['cleared_to'] == null ? 0 : json['cleared_to'] as int,
    retention = json['retention'] == null ? Retention.forever : Retention.fromJson(json['retention']),
    newTtlMs = json['new_ttl_ms'] == null ? null : json['new_ttl_ms'] as int,
    mentionsOnly = json['mentions_only'] == null ? false : json['mentions_only'] as bool,
    activeAtMs = json['active_at_ms'] == null ? null : json['active_at_ms'] as int,
    staleAtMs = json['stale_at_ms'] == null ? null : json['stale_at_ms'] as int,
    deliveredTo = json['delivered_to'] == null ? null : json['delivered_to'] as int,
    label = json['label'] == null ? null : json['label'] as String,
    may = json['may'] == null ? null : List<String>.unmodifiable((json['may'] as List<Object?>).map((it) => it as String));

  final String id;

  final ConversationKind kind;

  /// Its display name.
  final String? name;

  /// The user's role.
  final Role role;

  /// The newest message's sequence.
  final int tail;

  /// The newest sequence that the user has read.
  final int read;

  /// How many visible messages after `read` are neither silent nor the user's own.
  final int unread;

  /// The newest message that is still shown.
  final Message? last;

  /// In a direct conversation: the other user, or the user itself in a note to self.
  final String? peer;

  /// How many members it has.
  final int memberCount;

  /// Present, and false, if the user turned notifications off.
  final bool notifications;

  /// How many messages after `read` mention the user or all, or have the user in `alerts`; absent for
  /// none.
  final int mentions;

  /// Its picture's address.
  final String? picture;

  /// The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have
  /// 16384 more.
  final Map<String, String> data;

  /// How often name, picture or data were changed.
  final int? version;

  /// Messages that are pinned for all, by their sequences.
  final List<int> pins;

  /// The permissions that were set. In `write`, `add` and `change`, `backend` is shown as `admins`; see
  /// `may`.
  final Terms? terms;

  /// Until when the user may not write, in milliseconds since the Unix epoch.
  final int? mutedUntilMs;

  /// Present, and true, if the user pinned it to the top of the list.
  final bool pinned;

  /// Present, and true, if the user hid it until the next message.
  final bool hidden;

  /// Present, and true, if the user marked it as unread.
  final bool markedUnread;

  /// The newest message cleared for this user only.
  final int clearedTo;

  /// How long it keeps its messages; forever by default.
  final Retention retention;

  /// The lifetime of messages from now on, in milliseconds: a user's shorter retention in a direct
  /// conversation.
  final int? newTtlMs;

  /// Present, and true, if notifications are off except for messages that mention the user.
  final bool mentionsOnly;

  /// With `times`: its sort key in the list by activity, in milliseconds since the Unix epoch.
  final int? activeAtMs;

  /// With `times`: when an expiry or the end of a mute next changes this summary, in milliseconds since
  /// the Unix epoch.
  final int? staleAtMs;

  /// With `times`: the newest message that an earlier `until_delivered` retention removed. Devices may
  /// hold the only copies up to it.
  final int? deliveredTo;

  /// The backend's label for it in this user's list.
  final String? label;

  /// What the user may do: `write`, `attach`, `edit`, `recall`, `recall_others`, `react`, `pin`, `clear`,
  /// `delete`, `change`, `add`, `remove`, `leave`, `mute`, `set_role`, `set_terms` and `mention_all`.
  /// Nodes before 0.1.5 omit it.
  final List<String>? may;
}

/// A page of a conversation's messages.
final class HistoryPage {
  /// Ignores unknown fields.
  HistoryPage.fromJson(Json json) :
    messages = List<Message>.unmodifiable((json['messages'] as List<Object?>).map((it) => Message.fromJson(it as Json))),
    more = json['more'] as bool,
    mark = json['mark'] == null ? null : json['mark'] as String;

  /// Messages in ascending order.
  final List<Message> messages;

  /// Whether there are more in the request's direction.
  final bool more;

  /// On request: the resume token that covers this response, for the `cache_mark` of `connect`.
  final String? mark;
}

/// A connection's limits, as returned by `connect`.
final class Limits {
  /// Ignores unknown fields.
  Limits.fromJson(Json json) :
    maxFrameBytes = json['max_frame_bytes'] == null ? 1048576 : json['max_frame_bytes'] as int,
    maxBodyBytes = json['max_body_bytes'] == null ? 65536 : json['max_body_bytes'] as int,
    maxIdBytes = json['max_id_bytes'] == null ? 64 : json['max_id_bytes'] as int,
    maxContentTypeBytes = json['max_content_type_bytes'] == null ? 128 : json['max_content_type_bytes'] as int,
    maxNameBytes = json['max_name_bytes'] == null ? 256 : json['max_name_bytes'] as int,
    maxUsersPerRequest = json['max_users_per_request'] == null ? 1000 : json['max_users_per_request'] as int,
    maxInFlight = json['max_in_flight'] == null ? 1024 : json['max_in_flight'] as int,
    maxPage = json['max_page'] == null ? 500 : json['max_page'] as int,
    window = json['window'] == null ? 256 : json['window'] as int,
    dedupWindowMs = json['dedup_window_ms'] == null ? 86400000 : json['dedup_window_ms'] as int,
    idleTimeoutMs = json['idle_timeout_ms'] == null ? 60000 : json['idle_timeout_ms'] as int;

  /// Longest envelope, in bytes.
  final int maxFrameBytes;

  /// Longest message body, in bytes.
  final int maxBodyBytes;

  /// Longest id, in bytes.
  final int maxIdBytes;

  /// Longest content type, in bytes.
  final int maxContentTypeBytes;

  /// Longest conversation name, in bytes.
  final int maxNameBytes;

  /// Most users in one request.
  final int maxUsersPerRequest;

  /// Most requests that may wait for a reply.
  final int maxInFlight;

  /// Most elements in one page.
  final int maxPage;

  /// The window of this connection: how many items may be pushed ahead of the acknowledged one.
  final int window;

  /// The deduplication window for client IDs, in milliseconds.
  final int dedupWindowMs;

  /// Silence after which the connection is closed, in milliseconds.
  final int idleTimeoutMs;
}

/// A page of a conversation's members.
final class MembersPage {
  /// Ignores unknown fields.
  MembersPage.fromJson(Json json) :
    members = List<Member>.unmodifiable((json['members'] as List<Object?>).map((it) => Member.fromJson(it as Json))),
    more = json['more'] as bool,
    next = json['next'] == null ? null : json['next'] as String;

  /// In the order of their ids.
  final List<Member> members;

  /// Whether there are more.
  final bool more;

  /// The next page's `after`; null on the last page.
  final String? next;
}

/// A user's public profile. `set_profile` replaces all of it.
final class Profile {
  /// Ignores unknown fields.
  Profile.fromJson(Json json) :
    name = json['name'] == null ? null : json['name'] as String,
    picture = json['picture'] == null ? null : json['picture'] as String,
    data = json['data'] == null ? const {} : Map.unmodifiable(json['data'] as Json),
    kind = json['kind'] == null ? null : UserKind.fromJson(json['kind']);

  /// The display name.
  final String? name;

  /// The picture's address.
  final String? picture;

  /// The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have
  /// 16384 more.
  final Map<String, String> data;

  /// Only the node sets it, and it is absent for an ordinary user.
  final UserKind? kind;
}

/// A reaction was added or removed.
final class Reacted {
  /// Ignores unknown fields.
  Reacted.fromJson(Json json) :
    seq = json['seq'] as int,
    user = json['user'] as String,
    text = json['text'] as String,
    on = json['on'] as bool,
    count = json['count'] as int;

  /// The message's sequence in the conversation.
  final int seq;

  final String user;

  /// An emoji, or the application's own word.
  final String text;

  /// False if the user removed the reaction.
  final bool on;

  /// The reaction's new count.
  final int count;
}

enum MemberChange {
  joined,
  left,
  removed,

  /// A value from a later version.
  unknown;

  /// Converts its name in the protocol.
  factory MemberChange.fromJson(Object? json) => switch (json) {
    'joined' => joined,
    'left' => left,
    'removed' => removed,
    _ => unknown,
  };
}

/// How far a user has read a conversation.
final class ReadMarker {
  /// Ignores unknown fields.
  ReadMarker.fromJson(Json json) :
    user = json['user'] as String,
    seq = json['seq'] as int;

  /// Who read.
  final String user;

  /// The newest message that was read.
  final int seq;
}

/// The user's relation to another user.
final class Relation {
  /// Ignores unknown fields.
  Relation.fromJson(Json json) :
    user = json['user'] as String,
    contact = json['contact'] == null ? null : Contact.fromJson(json['contact']),
    text = json['text'] == null ? null : json['text'] as String,
    remark = json['remark'] == null ? null : json['remark'] as String,
    blocked = json['blocked'] == null ? false : json['blocked'] as bool;

  /// The other user.
  final String user;

  /// `asked`: the user sent a contact request. `asks`: the other user did. `yes`: they are contacts.
  final Contact? contact;

  /// The text of the contact request.
  final String? text;

  /// The user's own name for the other.
  final String? remark;

  /// Present, and true, if the user blocks the other.
  final bool blocked;
}

/// A page of the messages that a search found.
final class SearchPage {
  /// Ignores unknown fields.
  SearchPage.fromJson(Json json) :
    hits = List<SearchHit>.unmodifiable((json['hits'] as List<Object?>).map((it) => SearchHit.fromJson(it as Json))),
    more = json['more'] as bool,
    next = json['next'] == null ? null : json['next'] as String,
    complete = json['complete'] as bool;

  /// The newest first.
  final List<SearchHit> hits;

  /// Whether there may be more.
  final bool more;

  /// The next page's `after`; present exactly if `more` is true.
  final String? next;

  /// False if the node's index is being built or is behind, so that matching messages may be missing.
  final bool complete;
}

/// The message is in every recipient's queue.
final class Sent {
  /// Ignores unknown fields.
  Sent.fromJson(Json json) :
    conversation = json['conversation'] as String,
    seq = json['seq'] as int,
    atMs = json['at_ms'] as int,
    duplicate = json['duplicate'] as bool;

  /// The message's conversation.
  final String conversation;

  /// The message's sequence in it.
  final int seq;

  /// The message's time, in milliseconds since the Unix epoch.
  final int atMs;

  /// Whether an earlier attempt had stored it.
  final bool duplicate;
}

/// A member sent a signal.
final class Signal {
  /// Ignores unknown fields.
  Signal.fromJson(Json json) :
    conversation = json['conversation'] as String,
    user = json['user'] as String,
    device = json['device'] == null ? null : json['device'] as String,
    type = json['type'] as String,
    data = Map.unmodifiable(json['data'] as Json);

  final String conversation;

  final String user;

  /// From which device; absent if a backend sent it for the user.
  final String? device;

  /// The application's own name for this kind of signal.
  final String type;

  /// The application's own data. At most 16384 bytes, keys included.
  final Map<String, String> data;
}

/// The result of a change to a conversation.
final class ConversationVersion {
  /// Ignores unknown fields.
  ConversationVersion.fromJson(Json json) :
    version = json['version'] as int,
    done = json['done'] as bool;

  /// Its version now.
  final int version;

  /// False if the request's `version` did not match.
  final bool done;
}

/// A page of a message's reactions, by user.
final class ReactionsPage {
  /// Ignores unknown fields.
  ReactionsPage.fromJson(Json json) :
    reactions = List<Reacting>.unmodifiable((json['reactions'] as List<Object?>).map((it) => Reacting.fromJson(it as Json))),
    more = json['more'] as bool,
    next = json['next'] == null ? null : json['next'] as String;

  /// In the order of their ids.
  final List<Reacting> reactions;

  /// Whether there are more.
  final bool more;

  /// The next page's `after`; null on the last page.
  final String? next;
}

/// A page of a message's readers or non-readers. Its sender and later members are neither.
final class ReadersPage {
  /// Ignores unknown fields.
  ReadersPage.fromJson(Json json) :
    readCount = json['read_count'] as int,
    unreadCount = json['unread_count'] as int,
    users = List<String>.unmodifiable((json['users'] as List<Object?>).map((it) => it as String)),
    more = json['more'] as bool,
    next = json['next'] == null ? null : json['next'] as String;

  /// How many members have read the message.
  final int readCount;

  /// How many have not.
  final int unreadCount;

  /// In the order of their IDs.
  final List<String> users;

  /// Whether there are more.
  final bool more;

  /// The next page's `after`; null on the last page.
  final String? next;
}

/// A page of the user's relations.
final class RelationsPage {
  /// Ignores unknown fields.
  RelationsPage.fromJson(Json json) :
    relations = List<Relation>.unmodifiable((json['relations'] as List<Object?>).map((it) => Relation.fromJson(it as Json))),
    more = json['more'] as bool,
    next = json['next'] == null ? null : json['next'] as String;

  /// In the order of the others' ids.
  final List<Relation> relations;

  /// Whether there are more.
  final bool more;

  /// The next page's `after`; null on the last page.
  final String? next;
}

/// A page of the user's conversations.
final class ConversationsPage {
  /// Ignores unknown fields.
  ConversationsPage.fromJson(Json json) :
    conversations = List<Conversation>.unmodifiable((json['conversations'] as List<Object?>).map((it) => Conversation.fromJson(it as Json))),
    more = json['more'] as bool,
    next = json['next'] == null ? null : json['next'] as String,
    mark = json['mark'] == null ? null : json['mark'] as String;

  /// In the order that was asked for.
  final List<Conversation> conversations;

  /// Whether there are more.
  final bool more;

  /// The next page's `after`; null on the last page.
  final String? next;

  /// On request: the resume token that covers this response, for the `cache_mark` of `connect`.
  final String? mark;
}

enum ConversationKind {
  direct,
  group,
  channel,

  /// A value from a later version.
  unknown;

  /// Converts its name in the protocol.
  factory ConversationKind.fromJson(Object? json) => switch (json) {
    'direct' => direct,
    'group' => group,
    'channel' => channel,
    _ => unknown,
  };
}

enum Role {
  owner,
  admin,
  member,

  /// A value from a later version.
  unknown;

  /// Converts its name in the protocol.
  factory Role.fromJson(Object? json) => switch (json) {
    'owner' => owner,
    'admin' => admin,
    'member' => member,
    _ => unknown,
  };
}

/// A message. It has either `body` or `body_base64`.
final class Message {
  /// Ignores unknown fields.
  Message.fromJson(Json json) :
    seq = json['seq'] as int,
    sender = json['sender'] as String,
    atMs = json['at_ms'] as int,
    body = json['body'] == null ? null : json['body'] as String,
    bodyBase64 = json['body_base64'] == null ? null : json['body_base64'] as String,
    contentType = json['content_type'] == null ? null : json['content_type'] as String,
    clientId = json['client_id'] as String,
    expiresAtMs = json['expires_at_ms'] == null ? null : json['expires_at_ms'] as int,
    replyTo = json['reply_to'] == null ? null : json['reply_to'] as int,
    mentions = json['mentions'] == null ? const [] : List<String>.unmodifiable((json['mentions'] as List<Object?>).map((it) => it as String)),
    data = json['data'] == null ? const {} : Map.unmodifiable(json['data'] as Json),
    silent = json['silent'] == null ? false : json['silent'] as bool,
    system = json['system'] == null ? false : json['system'] as bool,
    editedAtMs = json['edited_at_ms'] == null ? null : json['edited_at_ms'] as int,
    reactions = json['reactions'] == null ? const [] : List<Reaction>.unmodifiable((json['reactions'] as List<Object?>).map((it) => Reaction.fromJson(it as Json))),
    files = json['files'] == null ? const [] : List<Attachment>.unmodifiable((json['files'] as List<Object?>).map((it) => Attachment.fromJson(it as Json))),
    thread = json['thread'] == null ? null : json['thread'] as int,
    replyCount = json['reply_count'] == null ? 0 : json['reply_count'] as int,
    lastReply = json['last_reply'] == null ? null : json['last_reply'] as int,
    streaming = json['streaming'] == null ? false : json['streaming'] as bool,
    interrupted = json['interrupted'] == null ? false : json['interrupted'] as bool,
    notify = json['notify'] == null ? false : json['notify'] as bool,
    version = json['version'] == null ? 0 : json['version'] as int,
    mentionAll = json['mention_all'] == null ? false : json['mention_all'] as bool,
    alerts = json['alerts'] == null ? const [] : List<String>.unmodifiable((json['alerts'] as List<Object?>).map((it) => it as String)),
    origin = json['origin'] == null ? null : Origin.fromJson(json['origin'] as Json);

  /// Its sequence in the conversation.
  final int seq;

  final String sender;

  /// When it was sent, in milliseconds since the Unix epoch.
  final int atMs;

  /// Text of at most 65536 bytes.
  final String? body;

  /// Instead of `body`, for bytes that are not text.
  final String? bodyBase64;

  final String? contentType;

  /// The sender's idempotency key.
  final String clientId;

  /// When it expires, in milliseconds since the Unix epoch.
  final int? expiresAtMs;

  /// The message of the same conversation that this one replies to.
  final int? replyTo;

  /// The users that it mentions.
  final List<String> mentions;

  /// The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have
  /// 16384 more.
  final Map<String, String> data;

  /// Whether it neither counts as unread nor causes a notification.
  final bool silent;

  /// Like `silent`, and it is from the application rather than the sender.
  final bool system;

  /// When it was last edited.
  final int? editedAtMs;

  final List<Reaction> reactions;

  final List<Attachment> files;

  /// For a thread reply, the root message.
  final int? thread;

  /// The number of replies in its thread; absent for none.
  final int replyCount;

  /// The newest reply that was sent in that thread, even if it is gone.
  final int? lastReply;

  /// Whether its text is still arriving, in `piece` pushes. An edit ends that.
  final bool streaming;

  /// Whether its text stopped arriving before it was complete.
  final bool interrupted;

  /// Whether it counts as unread and causes a notification, although it is a `system` message.
  final bool notify;

  /// A number that grows with each edit, by any amount; absent before the first.
  final int version;

  /// Whether it mentions all members.
  final bool mentionAll;

  /// For a silent reply in a quiet thread: the members who take part there, whom it alerts like a
  /// mention.
  final List<String> alerts;

  final Origin? origin;
}

/// A conversation's permissions. An omitted one has its default.
final class Terms {
  /// Ignores unknown fields.
  Terms.fromJson(Json json) :
    write = json['write'] == null ? null : Who.fromJson(json['write']),
    add = json['add'] == null ? null : Who.fromJson(json['add']),
    change = json['change'] == null ? null : Who.fromJson(json['change']),
    history = json['history'] == null ? null : Past.fromJson(json['history']),
    join = json['join'] == null ? null : Joining.fromJson(json['join']),
    leave = json['leave'] == null ? null : Allowed.fromJson(json['leave']),
    remove = json['remove'] == null ? null : Allowed.fromJson(json['remove']),
    recall = json['recall'] == null ? null : Allowed.fromJson(json['recall']),
    edit = json['edit'] == null ? null : Allowed.fromJson(json['edit']),
    react = json['react'] == null ? null : Allowed.fromJson(json['react']),
    pin = json['pin'] == null ? null : Allowed.fromJson(json['pin']),
    attach = json['attach'] == null ? null : Allowed.fromJson(json['attach']),
    clear = json['clear'] == null ? null : Allowed.fromJson(json['clear']),
    delete = json['delete'] == null ? null : Allowed.fromJson(json['delete']),
    mentionAll = json['mention_all'] == null ? null : Allowed.fromJson(json['mention_all']),
    slowMs = json['slow_ms'] == null ? null : json['slow_ms'] as int,
    managed = json['managed'] == null ? false : json['managed'] as bool,
    listed = json['listed'] == null ? false : json['listed'] as bool,
    archived = json['archived'] == null ? false : json['archived'] as bool,
    notices = json['notices'] == null ? false : json['notices'] as bool,
    quietThreads = json['quiet_threads'] == null ? false : json['quiet_threads'] as bool;

  /// Who writes: by default admins in a channel, and elsewhere members.
  final Who? write;

  /// Who adds members: by default admins in a channel, and elsewhere members.
  final Who? add;

  /// Who changes its name, picture and data: by default admins in a channel, and elsewhere members.
  final Who? change;

  /// What new members see: all messages, or those sent after they joined.
  final Past? history;

  final Joining? join;

  /// Who leaves; members by default.
  final Allowed? leave;

  /// Who removes other members; admins by default.
  final Allowed? remove;

  /// Who recalls their own messages, or sends them with a lifetime; members by default.
  final Allowed? recall;

  /// Who edits their own messages; members by default.
  final Allowed? edit;

  /// Who reacts; members by default.
  final Allowed? react;

  /// Who pins messages; by default as `change`.
  final Allowed? pin;

  /// Who sends files; members by default.
  final Allowed? attach;

  /// Who clears the history for themselves; members by default.
  final Allowed? clear;

  /// Who deletes the history for everybody, by setting the retention; admins by default.
  final Allowed? delete;

  /// Who mentions all members: by default admins in a channel, and elsewhere members.
  final Allowed? mentionAll;

  /// Slow mode: the minimum time between two messages of a plain member, in milliseconds. 0 turns it off.
  final int? slowMs;

  /// Whether it has no owner, and only the backend sets its permissions and roles.
  final bool managed;

  /// Whether users find it with `browse` and read it before they join, as long as `join` is `anyone`.
  final bool listed;

  /// Whether it is archived: nobody writes, edits, reacts, pins, changes its description, adds or joins.
  final bool archived;

  /// Whether a change of its members, owner or name leaves a system message.
  final bool notices;

  /// Whether a reply in a thread is silent, and alerts only those who take part.
  final bool quietThreads;
}

/// One member of a conversation.
final class Member {
  /// Ignores unknown fields.
  Member.fromJson(Json json) :
    user = json['user'] as String,
    role = Role.fromJson(json['role']),
    read = json['read'] as int,
    mutedUntilMs = json['muted_until_ms'] == null ? null : json['muted_until_ms'] as int;

  final String user;

  /// The member's role.
  final Role role;

  /// The newest message that it has read.
  final int read;

  /// Until when the member is muted, in milliseconds since the Unix epoch; absent if not muted.
  final int? mutedUntilMs;
}

enum UserKind {
  guest,
  bot,

  /// A value from a later version.
  unknown;

  /// Converts its name in the protocol.
  factory UserKind.fromJson(Object? json) => switch (json) {
    'guest' => guest,
    'bot' => bot,
    _ => unknown,
  };
}

enum Contact {
  asked,
  asks,
  yes,

  /// A value from a later version.
  unknown;

  /// Converts its name in the protocol.
  factory Contact.fromJson(Object? json) => switch (json) {
    'asked' => asked,
    'asks' => asks,
    'yes' => yes,
    _ => unknown,
  };
}

/// A message that a search found.
final class SearchHit {
  /// Ignores unknown fields.
  SearchHit.fromJson(Json json) :
    conversation = json['conversation'] as String,
    message = Message.fromJson(json['message'] as Json),
    ranges = List<List<int>>.unmodifiable((json['ranges'] as List<Object?>).map((it) => List<int>.unmodifiable((it as List<Object?>).map((it) => it as int)))),
    files = json['files'] == null ? const [] : List<FileHit>.unmodifiable((json['files'] as List<Object?>).map((it) => FileHit.fromJson(it as Json)));

  final String conversation;

  /// The message, as `history` shows it.
  final Message message;

  /// What matched in its body; empty if only file names did.
  final List<List<int>> ranges;

  /// Its files whose names matched.
  final List<FileHit> files;
}

/// One member's reactions to a message.
final class Reacting {
  /// Ignores unknown fields.
  Reacting.fromJson(Json json) :
    user = json['user'] as String,
    texts = List<String>.unmodifiable((json['texts'] as List<Object?>).map((it) => it as String));

  final String user;

  /// The reactions.
  final List<String> texts;
}

/// A reaction to a message.
final class Reaction {
  /// Ignores unknown fields.
  Reaction.fromJson(Json json) :
    text = json['text'] as String,
    count = json['count'] as int,
    mine = json['mine'] == null ? false : json['mine'] as bool;

  /// An emoji, or the application's own word.
  final String text;

  /// How many members added it.
  final int count;

  /// Present, and true, if the reader is one of them.
  final bool mine;
}

/// A message attachment.
final class Attachment {
  /// Ignores unknown fields.
  Attachment.fromJson(Json json) :
    id = json['id'] as String,
    name = json['name'] as String,
    contentType = json['content_type'] as String,
    size = json['size'] as int,
    width = json['width'] == null ? null : json['width'] as int,
    height = json['height'] == null ? null : json['height'] as int,
    durationMs = json['duration_ms'] == null ? null : json['duration_ms'] as int,
    thumbnail = json['thumbnail'] == null ? false : json['thumbnail'] as bool;

  /// The file's ID.
  final String id;

  /// Its name, as the uploader gave it. It is text, and never safe to use as a path.
  final String name;

  /// Its media type, as the uploader gave it.
  final String contentType;

  /// Its length in bytes.
  final int size;

  /// The width of a picture or video, in pixels.
  final int? width;

  /// Its height.
  final int? height;

  /// How long a recording lasts, in milliseconds.
  final int? durationMs;

  /// Present, and true, if it has a thumbnail.
  final bool thumbnail;
}

/// Where a message comes from that was written at another site, or at the hub.
final class Origin {
  /// Ignores unknown fields.
  Origin.fromJson(Json json) :
    id = json['id'] as String,
    writtenAtMs = json['written_at_ms'] as int;

  /// Its ID in its conversation at every place. It begins with the place's name and a dot.
  final String id;

  /// When it was written, in milliseconds since the Unix epoch. `at_ms` is when it arrived.
  final int writtenAtMs;
}

/// Who has a permission. `admins` includes the owner.
enum Who {
  members,
  admins,

  /// A value from a later version.
  unknown;

  /// Converts its name in the protocol.
  factory Who.fromJson(Object? json) => switch (json) {
    'members' => members,
    'admins' => admins,
    _ => unknown,
  };
}

enum Past {
  all,
  joined,

  /// A value from a later version.
  unknown;

  /// Converts its name in the protocol.
  factory Past.fromJson(Object? json) => switch (json) {
    'all' => all,
    'joined' => joined,
    _ => unknown,
  };
}

/// Who may make a user a member: `added` (the default), only those who may add members; `anyone`, also
/// the user itself.
enum Joining {
  added,
  anyone,

  /// A value from a later version.
  unknown;

  /// Converts its name in the protocol.
  factory Joining.fromJson(Object? json) => switch (json) {
    'added' => added,
    'anyone' => anyone,
    _ => unknown,
  };
}

enum Allowed {
  members,
  admins,
  backend,

  /// A value from a later version.
  unknown;

  /// Converts its name in the protocol.
  factory Allowed.fromJson(Object? json) => switch (json) {
    'members' => members,
    'admins' => admins,
    'backend' => backend,
    _ => unknown,
  };
}

/// A file whose name matched.
final class FileHit {
  /// Ignores unknown fields.
  FileHit.fromJson(Json json) :
    index = json['index'] as int,
    ranges = List<List<int>>.unmodifiable((json['ranges'] as List<Object?>).map((it) => List<int>.unmodifiable((it as List<Object?>).map((it) => it as int))));

  /// Its position in the message's `files`, from 0.
  final int index;

  /// What matched in its name.
  final List<List<int>> ranges;
}
