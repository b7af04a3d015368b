//! Golden vectors of stored records and metadata.

use std::collections::BTreeMap;

use bytes::Bytes;
use roost_storage::command::{Command, Condition, Ground};
use roost_storage::conversations::{Card, ConversationKind, ConversationRecord, Existence, Terms};
use roost_storage::devices::{DeviceKind, DeviceRecord};
use roost_storage::members::{Member, Members, MembershipRecord, Role, Stay};
use roost_storage::messages::{Extras, Message, MessageDetails};
use roost_storage::model::{ConversationId, LogPosition, ShardId};
use roost_storage::notifications::Preferences;
use roost_storage::reactions::Reaction;
use roost_storage::relations::{Contact, Relation};
use roost_storage::retention::{Oldest, Released, Retention, RetentionLimits};
use roost_storage::users::{Access, AccessChange, AdminAccess, Deletion, Reuse, UserRecord};

use super::Vectors;
use crate::samples::{client_id, group, members, terms, user};

pub(super) fn records(vectors: &mut Vectors) {
    vectors.add("ShardId", &ShardId(258));
    vectors.add("Kept", &RetentionLimits { items: Some(300), ms: None });
    vectors.add("Oldest", &Oldest { is_enabled: true, before_ms: 1_760_000_000_000 });
    let (at_ms, successor) = (1_760_000_000_000, user("deleted-1"));
    let reuse = Reuse { deleted_at_ms: at_ms, successor: user("deleted-1"), first_request: 300 };
    vectors.add("Reuse", &reuse);
    vectors.add("Deletion", &Deletion { at_ms, keeps_messages: true, successor });
    vectors.add("LogPosition", &LogPosition { term: 3, index: 1_000_000 });
    vectors.add("ConversationId::direct", &ConversationId::direct(&user("bob"), &user("alice")));
    vectors.add("ConversationId::assigned", &group());
    let conversation = ConversationRecord {
        kind: ConversationKind::Group,
        name: None,
        retention: Retention::Forever,
        created_at_ms: 1_760_000_000_000,
        tail: 9,
        existence: Existence::Lasting,
        terms: Terms::default(),
        released: Released::default(),
        new_ttl_ms: None,
    };
    vectors.add("ConversationRecord", &conversation);
    let member = Member { role: Role::Admin, joined_at_ms: 1_760_000_000_000 };
    vectors.add("Member", &member);
    let members: Members = members().into_iter().map(|user| (user, member.clone())).collect();
    vectors.add("Members", &members);
    let membership =
        MembershipRecord { role: Role::Member, joined_at_ms: 1_760_000_000_000, read: 251 };
    vectors.add("MembershipRecord", &membership);
    let message = Message {
        seq: 7,
        sender: user("alice"),
        at_ms: 1_760_000_000_000,
        body: Bytes::from_static(b"hi"),
        content_type: None,
        client_id: client_id(),
        expires_at_ms: Some(1_760_000_060_000),
        changed: None,
        more: None,
    };
    vectors.add("Message", &message);
    let more = MessageDetails {
        extras: Extras::default(),
        edited_at_ms: Some(1_760_000_000_000),
        reactions: vec![Reaction { text: "+1".into(), count: 2 }],
    };
    let message = Message { more: Some(Box::new(more)), ..message };
    vectors.add("Message with more", &message);
    vectors.add("UserRecord", &UserRecord { head: 1, tail: 250, devices: 2 });
    let device = DeviceRecord {
        kind: DeviceKind::Web,
        cursor: 65_536,
        registered_at_ms: 1_760_000_000_000,
        used_at_ms: 1_760_000_000_000,
    };
    vectors.add("DeviceRecord", &device);
    vectors.add("DeviceRecord in use", &DeviceRecord { used_at_ms: 1_770_000_000_000, ..device });
    let renewed = ConversationRecord { existence: Existence::Renewed { after: 9 }, ..conversation };
    vectors.add("ConversationRecord anew", &renewed);
    let under = ConversationRecord { terms: terms(), ..renewed };
    vectors.add("ConversationRecord under terms", &under);
    let released = Released { places: 7, to: 8, former: Some((9, 60_000)) };
    let reduced = ConversationRecord { released, ..under };
    vectors.add("ConversationRecord reduced", &reduced);
    let disappearing = ConversationRecord { new_ttl_ms: Some(1_000), ..reduced };
    vectors.add("ConversationRecord with a lifetime for new messages", &disappearing);
    let relation = Relation {
        contact: Contact::Wanted,
        text: Some("hi".into()),
        remark: Some("Bobby".into()),
        blocks: false,
    };
    vectors.add("Relation", &relation);
    let preferences = Preferences {
        is_quiet: true,
        is_pinned: false,
        hidden_at: Some(300),
        unread_at: None,
        cleared_to: 251,
    };
    vectors.add("Wishes", &preferences);
    vectors.add("Stay", &Stay { after: 7, to: Some(251) });
    let card = Card { version: 3, picture: None, data: BTreeMap::new(), pinned: vec![7, 251] };
    vectors.add("Card", &card);
    let access = Access {
        suspended_at_ms: Some(300),
        signed_out_ms: Some(7),
        device_signed_out_ms: None,
        kind: None,
    };
    vectors.add("Access", &access);
    let admin = AdminAccess {
        suspended_at_ms: Some(7),
        revoked_to_ms: Some(300),
        ..AdminAccess::default()
    };
    vectors.add("AdminAccess", &admin);
    vectors.add("AccessChange::Suspend", &AccessChange::Suspend(true));
    vectors.add("AccessChange::Delete", &AccessChange::Delete { keeps_messages: true });
    vectors.add("AccessChange::Restore", &AccessChange::Restore);
}

pub(super) fn change_access() -> Command {
    let change = AccessChange::SignOut { device: "phone".parse().ok(), at_ms: 300 };
    Command::ChangeAccess { user: "bob".parse().unwrap(), change, by_admin: true }
}

pub(super) fn grounds() -> Condition {
    Condition::Grounds { user: user("bob"), grounds: vec![Ground::Writer(group())] }
}

pub(super) fn erase_reactions() -> Command {
    Command::EraseReactions { messages: vec![(group(), 7)], completes_index: true }
}

pub(super) fn sign_in() -> Command {
    let change =
        roost_storage::users::SignInChange::Invitations { old: None, new: Some("{}".into()) };
    Command::SignIn { user: user("bob"), change }
}

#[test]
fn a_push_token_with_its_access_keeps_its_bytes() {
    let (device, token, access) = ("d".parse().unwrap(), "t".into(), "{}".into());
    let change = roost_storage::users::SignInChange::Push { device, token, access };
    assert_eq!(roost_storage::codec::encode(&change), b"\x01\x03\x01d\x01t\x02{}");
}
