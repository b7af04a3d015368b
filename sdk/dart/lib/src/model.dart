// The values that the SDK adds to the wire types.

import 'dart:convert';
import 'dart:io';
import 'dart:typed_data';

import 'edit_conditions.dart';
import 'exception.dart';
import 'json.dart';
import 'wire.dart';

/// Access to binary bodies.
extension MessageBytes on Message {
  /// The body, whether it is text or binary.
  Uint8List get bytes => bodyBase64 == null ? utf8.encode(body ?? '') : base64.decode(bodyBase64!);
}

/// What the connection is doing.
enum Phase {
  connecting,
  online,

  /// In the background, with nothing to send.
  suspended,

  /// The same device connected elsewhere. `foreground` connects again.
  replaced,
  closed,
}

/// The state of the connection.
final class Status {
  const Status(this.phase, {this.node, this.error, this.isDurable = true});

  final Phase phase;

  /// The connected node, while online.
  final Uri? node;

  /// The previous attempt's error, while connecting.
  final RoostException? error;

  /// False while the store fails, as on a full disk. The client then works in memory, and loses that when it ends.
  final bool isDurable;

  @override
  String toString() => [phase.name, ?node, ?error, if (!isDurable) 'not durable'].join(' ');
}

/// An event from the server. Later versions may add kinds.
abstract final class RoostEvent {}

/// A new message, which may be the user's own.
final class MessageReceived implements RoostEvent {
  const MessageReceived(this.conversation, this.message);
  final String conversation;
  final Message message;
}

/// A message has a new body or data.
final class MessageEdited implements RoostEvent {
  const MessageEdited(this.conversation, this.message);
  final String conversation;
  final Message message;
}

/// A message was withdrawn.
final class MessageRecalled implements RoostEvent {
  const MessageRecalled(this.conversation, this.seq);
  final String conversation;
  final int seq;
}

/// A read receipt.
final class MessageRead implements RoostEvent {
  const MessageRead(this.conversation, this.marker);
  final String conversation;
  final ReadMarker marker;
}

/// A reaction was added or removed.
final class ReactionChanged implements RoostEvent {
  const ReactionChanged(this.conversation, this.reaction);
  final String conversation;
  final Reacted reaction;
}

/// A user joined, left or was removed.
final class MemberChanged implements RoostEvent {
  const MemberChanged(this.conversation, this.user, this.change);
  final String conversation;
  final String user;
  final MemberChange change;
}

/// A contact or block changed.
final class RelationChanged implements RoostEvent {
  const RelationChanged(this.relation);
  final Relation relation;
}

/// A signal, which is never stored.
final class SignalReceived implements RoostEvent {
  const SignalReceived(this.signal);
  final Signal signal;
}

/// A file on this device, to be sent through the outbox.
final class LocalFile {
  LocalFile(
    this.file, {
    this.contentType = 'application/octet-stream',
    String? name,
    this.width,
    this.height,
    this.duration,
    this.thumbnail,
  }) : name = name ?? file.path.split('/').last;

  final File file;
  final String contentType, name;
  final int? width, height;
  final Duration? duration;
  final LocalFile? thumbnail;
}

/// A file to forward, and the message in which the user sees it.
typedef ForwardedFile = ({String id, String conversation, int seq});

/// A wait until `untilMs` for a `limit`: one of the user's, such as `user_bytes_per_day`, or the conversation's
/// `slow_ms`.
typedef LimitWait = ({String limit, int untilMs});

/// A message or change in the outbox. With an [error], it waits for `retry` or `discard`.
final class Outgoing {
  const Outgoing(
    this._fields,
    this.atMs,
    this.error, {
    this.operation = 'send',
    this.localFiles = const [],
    this.isDurable = true,
    this.limited,
  });

  final Json _fields;
  final int atMs;
  final RoostException? error;

  /// `send`, `edit`, `recall`, `react` or `leave`.
  final String operation;

  /// The outbox's own copies, which exist as long as this entry.
  final List<LocalFile> localFiles;

  /// False while it is only in memory.
  final bool isDurable;

  /// Why it waits, if a node has refused it for now. It can be discarded meanwhile.
  final LimitWait? limited;

  /// Whether this edit failed because the message had changed. `retry` then overwrites the version that the device has
  /// now.
  bool get isConflict => isEditConflict(operation, error);

  /// The message that a change refers to.
  int? get seq => _fields['seq'] as int?;
  String get clientId => _fields.string('client_id');
  String? get to => _fields['to'] as String?;
  String? get conversation => _fields['conversation'] as String?;
  String? get body => _fields['body'] as String?;
  String? get contentType => _fields['content_type'] as String?;
  int? get replyTo => _fields['reply_to'] as int?;
  int? get thread => _fields['thread'] as int?;
  Map<String, String> get data => Map.from(_fields['data'] as Json? ?? {});
  List<String> get fileIds => [
    for (final file in _fields.list<Object>('files')) file is Json ? file.string('id') : '$file',
  ];
}

/// A message that the outbox has accepted. It is sent whether or not anybody awaits [sent].
final class Delivery {
  const Delivery(this.clientId, this.sent);

  final String clientId;

  /// Completes when the cluster has stored the message, or with the server's error.
  final Future<Sent> sent;
}

/// What a chat screen shows: [messages] from oldest to newest, and then the [pending] ones.
final class Timeline {
  const Timeline(
    this.conversation,
    this.messages,
    this.pending, {
    required this.hasOlder,
    this.hasNewer = false,
    this.reads = const {},
  });

  /// Null until a direct conversation exists.
  final String? conversation;
  final List<Message> messages;
  final List<Outgoing> pending;
  final bool hasOlder;

  /// Whether the timeline ends before the conversation's newest message. If so, [pending] is empty.
  final bool hasNewer;

  /// The other members' read positions, in conversations of up to 20 members.
  final Map<String, int> reads;
}

/// What the user is writing in a conversation. After a restore of the cluster, it refers to no message.
final class Draft {
  const Draft(this.body, {this.replyTo, this.edit});

  /// Reads the stored form.
  Draft.fromJson(Json json) : this(json.string('body'), replyTo: json['reply_to'] as int?, edit: json['edit'] as int?);

  final String body;

  /// The `seq` of the message that it replies to, or edits.
  final int? replyTo, edit;

  /// Converts to the stored form.
  Json toJson() => {'body': body, 'reply_to': ?replyTo, 'edit': ?edit};
}

/// A row of the conversation list. It stays the same object until it changes.
final class ListRow {
  const ListRow(this.conversation, this.draft, this.pending, this.senders);

  final Conversation conversation;
  final Draft? draft;

  /// Its waiting and failed messages, oldest first.
  final List<Outgoing> pending;

  /// The profiles of its stored messages' senders.
  final Map<String, Profile> senders;
}

/// The first [rows] of the conversation list.
final class ListWindow {
  const ListWindow(this.rows, {required this.hasMore});

  final List<ListRow> rows;
  final bool hasMore;
}

/// A corrupt store was moved to [path]. [message] says what may be lost.
final class StoreLoss {
  const StoreLoss(this.path, this.message);

  final String? path;
  final String message;
}

/// The permissions to set in a group or channel; see [Terms].
final class NewTerms {
  const NewTerms({
    this.write,
    this.add,
    this.change,
    this.history,
    this.join,
    this.remove,
    this.recall,
    this.edit,
    this.react,
    this.pin,
    this.attach,
    this.delete,
    this.slowMs,
    this.mentionAll,
    this.listed,
    this.archived,
    this.notices,
    this.quietThreads,
  });

  final Who? write, add, change, remove, recall, edit, react, pin, attach, delete, mentionAll;
  final Past? history;
  final Joining? join;
  final int? slowMs;
  final bool? listed, archived, notices, quietThreads;

  /// Converts to the wire format.
  Json toJson() => {
    'write': ?write?.name,
    'add': ?add?.name,
    'change': ?change?.name,
    'history': ?history?.name,
    'join': ?join?.name,
    'remove': ?remove?.name,
    'recall': ?recall?.name,
    'edit': ?edit?.name,
    'react': ?react?.name,
    'pin': ?pin?.name,
    'attach': ?attach?.name,
    'delete': ?delete?.name,
    'slow_ms': ?slowMs,
    'mention_all': ?mentionAll?.name,
    'listed': ?listed,
    'archived': ?archived,
    'notices': ?notices,
    'quiet_threads': ?quietThreads,
  };
}
