//! Sample envelopes added after the first release: replies, reactions, names, permissions and relations.

use roost_protocol::reply::{
    Connected, ConversationShown, Described, Noted, Reacting, ReactionsPage, RelationsPage,
    UnreadCount,
};
use roost_protocol::request::{
    Arrange, Ban, ChangeConversation, Mute, OneConversation, Pin, Profile, QueryProfiles, React,
    Reactions, Relations, SendMessage, SetRelation, SetRetention, SetRole, Unread,
};
use roost_protocol::{
    Attachment, Body, Contact, ConversationSummary, Extras, FileRef, Item, ItemContent, Message,
    More, OkBody, Operation, OperationKind, Past, Post, Reacted, Reaction, Relation, Retention,
    Role, Status, Target, Terms, Who,
};

use crate::samples;

const FILE: &str = "0123456789abcdef0123456789abcdef";

/// A message's optional fields.
fn extras() -> Extras {
    Extras {
        reply_to: Some(6),
        mentions: vec!["bob".into()],
        data: [("color".into(), "red".into())].into(),
        silent: true,
    }
}

/// Items of the less common kinds.
pub(crate) fn items() -> Vec<Item> {
    let conversation = || "g-0-1".into();
    let more = More {
        extras: extras(),
        system: true,
        edited_at_ms: Some(1_760_000_000_100),
        reactions: vec![
            Reaction { text: "\u{1f44d}".into(), count: 2, mine: true },
            Reaction { text: "+1".into(), count: 1, mine: false },
        ],
    };
    let message = Message { more: Some(Box::new(more)), ..samples::message("hi".into()) };
    let reaction =
        Reacted { seq: 7, user: "bob".into(), text: "\u{1f44d}".into(), on: true, count: 2 };
    let contents = [
        ItemContent::Message { conversation: conversation(), message },
        ItemContent::Reaction { conversation: conversation(), reaction },
        ItemContent::Conversation { conversation: conversation() },
        ItemContent::Relation { relation: relation() },
    ];
    (41..).zip(contents).map(|(seq, content)| Item { seq, content }).collect()
}

/// A message with a picture and a recording.
pub(crate) fn item_with_files() -> Item {
    let mut picture = Attachment::default();
    (picture.id, picture.name, picture.content_type) =
        (FILE.into(), "cat.png".into(), "image/png".into());
    let mut recording = picture.clone();
    (picture.size, picture.width, picture.height, picture.thumbnail) =
        (70_000, Some(640), Some(480), true);
    recording.duration_ms = Some(1_500);
    let message =
        samples::message(Body::from("hi").sent_with(vec![picture, recording], Status::default()));
    Item { seq: 41, content: ItemContent::Message { conversation: "g-0-1".into(), message } }
}

fn terms() -> Terms {
    Terms {
        write: Some(Who::Admins),
        add: Some(Who::Members),
        change: None,
        history: Some(Past::Joined),
    }
}

fn relation() -> Relation {
    Relation {
        user: "bob".into(),
        contact: Some(Contact::Asks),
        text: Some("It's me".into()),
        remark: Some("Bobby".into()),
        blocked: true,
    }
}

fn profile() -> Profile {
    Profile {
        name: Some("Bob".into()),
        picture: Some("https://a/bob".into()),
        data: [("color".into(), "red".into())].into(),
    }
}

/// Operations by file name.
pub(crate) fn operations() -> Vec<(&'static str, Operation)> {
    let conversation = || "g-0-1".into();
    let message = SendMessage {
        target: Target::User("bob".into()),
        client_id: "c-1".into(),
        body: "hi".into(),
        content_type: None,
        ttl_ms: None,
    };
    let change = ChangeConversation {
        conversation: conversation(),
        version: Some(3),
        name: Some("Lunch".into()),
        picture: Some("https://a/lunch".into()),
        data: Some([("color".into(), "red".into())].into()),
        terms: terms(),
    };
    let role = SetRole { conversation: conversation(), user: "bob".into(), role: Role::Admin };
    let react =
        React { conversation: conversation(), seq: 7, reaction: "\u{1f44d}".into(), on: true };
    let files = vec![FileRef::uploaded(FILE), FileRef::forwarded(FILE, "g-0-1", 7)];
    let with_files =
        SendMessage { body: message.body.clone().with_files(files), ..message.clone() };
    vec![
        ("send_files", Operation::Send(with_files)),
        ("send_more", Operation::Post(Post { message, extras: Box::new(extras()) })),
        ("react", Operation::React(react)),
        ("change_conversation", Operation::ChangeConversation(change)),
        (
            "set_retention",
            Operation::SetRetention(SetRetention {
                conversation: conversation(),
                retention: Retention::UntilDelivered,
            }),
        ),
        ("set_role", Operation::SetRole(role)),
        ("set_profile", Operation::SetProfile(profile())),
        ("profiles", Operation::Profiles(QueryProfiles { users: vec!["bob".into()] })),
        (
            "set_relation",
            Operation::SetRelation(SetRelation {
                user: "bob".into(),
                contact: Some(true),
                text: Some("It's me".into()),
                remark: Some("Bobby".into()),
                blocked: Some(false),
            }),
        ),
        (
            "relations",
            Operation::Relations(Relations {
                after: Some("bob".into()),
                limit: Some(50),
                applied: Some(9),
            }),
        ),
        (
            "conversation",
            Operation::Conversation(OneConversation {
                conversation: conversation(),
                applied: Some(9),
            }),
        ),
        ("unread", Operation::Unread(Unread::default())),
        (
            "arrange",
            Operation::Arrange(Arrange {
                conversation: conversation(),
                pinned: Some(true),
                hidden: Some(false),
                unread: Some(true),
                cleared_to: Some(7),
            }),
        ),
        (
            "mute",
            Operation::Mute(Mute {
                conversation: conversation(),
                user: "bob".into(),
                until_ms: Some(1_760_000_000_000),
                on: true,
            }),
        ),
        (
            "ban",
            Operation::Ban(Ban { conversation: conversation(), user: "bob".into(), on: false }),
        ),
        ("pin", Operation::Pin(Pin { conversation: conversation(), seq: 7, on: true })),
        (
            "reactions",
            Operation::Reactions(Reactions {
                conversation: conversation(),
                seq: 7,
                after: Some("bob".into()),
                limit: Some(50),
                applied: Some(9),
            }),
        ),
    ]
}

/// Replies by file name, with the operation that they answer.
pub(crate) fn replies() -> Vec<(&'static str, OperationKind, OkBody)> {
    let described = Described { version: 4, done: true, applied: 906 };
    let (more, next, applied) = (true, Some("bob".into()), 907);
    let relations =
        RelationsPage { relations: vec![relation()], more, next: next.clone(), applied };
    let banned = vec!["mallory".into()];
    let shown = ConversationShown { conversation: summary(), banned, applied };
    let reacting = Reacting { user: "bob".into(), texts: vec!["+1".into()] };
    let reactions = ReactionsPage { reactions: vec![reacting], more, next, applied };
    let resumed = false;
    let trimmed = Connected { head: 21, resumed, missed: 18, ..samples::connected() };
    vec![
        ("trimmed", OperationKind::Connect, OkBody::Connected(Box::new(trimmed))),
        ("relations", OperationKind::Relations, OkBody::Relations(relations)),
        ("conversation", OperationKind::Conversation, OkBody::Conversation(Box::new(shown))),
        ("unread", OperationKind::Unread, OkBody::Unread(UnreadCount { unread: 3, applied })),
        ("reactions", OperationKind::Reactions, OkBody::Reactions(reactions)),
        ("react", OperationKind::React, OkBody::Noted(Noted { applied: 905 })),
        ("change_conversation", OperationKind::ChangeConversation, OkBody::Described(described)),
        ("profiles", OperationKind::Profiles, OkBody::Profiles([("bob".into(), profile())].into())),
    ]
}

/// A conversation summary with its optional fields set.
pub(crate) fn summary() -> ConversationSummary {
    ConversationSummary {
        mentions: 1,
        picture: Some("https://a/lunch".into()),
        data: [("color".into(), "red".into())].into(),
        version: 4,
        pins: vec![7, u64::MAX],
        terms: terms(),
        muted_until_ms: Some(u64::MAX),
        pinned: true,
        hidden: true,
        marked_unread: true,
        cleared_to: u64::MAX,
        retention: Some(Retention::Ttl { ttl_ms: u64::MAX }),
        ..samples::summary()
    }
}
