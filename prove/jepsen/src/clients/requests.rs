//! Generates random requests for every protocol operation, with fields up to their limits.
//!
//! What a member knows may be out of date, so some of its requests are refused.

use std::collections::BTreeMap;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use roost_client::protocol::limits::{
    MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_DATA_BYTES, MAX_ID_BYTES, MAX_MENTIONS,
    MAX_NAME_BYTES, MAX_REACTION_BYTES,
};
use roost_client::protocol::{
    AddMembers, Allowed, Arrange, Ban, Browse, ChangeConversation, CompactString, ConversationKind,
    Conversations, CreateConversation, Edit, History, Join, Joining, Leave, MarkRead, Members,
    Mute, Notification, OneConversation, Past, Permission, Pin, Ping, Profile, QueryPresence,
    QueryProfiles, QueryQuietHours, QuietHours, React, Reactions, Readers, Recall, Relations,
    RemoveMembers, Report, Request, RequestKind as Kind, Retention, Role, SendMessage,
    SetNotifications, SetPush, SetRelation, SetRetention, SetRole, Signal, Switch, Target, Terms,
    Typing, Unread, build, format_compact,
};
use roost_storage::messages::MAX_TTL_MS;
use roost_storage::reactions::MAX_REACTIONS;

/// The operations that members pick at random, with their weights.
const WEIGHTS: [(Kind, u32); 39] = [
    (Kind::Send, 70),
    (Kind::Edit, 12),
    (Kind::Recall, 6),
    (Kind::React, 12),
    (Kind::Read, 6),
    (Kind::History, 14),
    (Kind::CreateConversation, 2),
    (Kind::AddMembers, 6),
    (Kind::RemoveMembers, 2),
    (Kind::Leave, 1),
    (Kind::SetRetention, 3),
    (Kind::ChangeConversation, 4),
    (Kind::SetRole, 2),
    (Kind::Mute, 2),
    (Kind::Ban, 2),
    (Kind::Pin, 2),
    (Kind::Arrange, 2),
    (Kind::SetRelation, 2),
    (Kind::SetProfile, 1),
    (Kind::SetPush, 1),
    (Kind::SetNotifications, 1),
    (Kind::Conversations, 1),
    (Kind::Conversation, 1),
    (Kind::Members, 1),
    (Kind::Reactions, 1),
    (Kind::Relations, 1),
    (Kind::Profiles, 1),
    (Kind::Unread, 1),
    (Kind::Typing, 1),
    (Kind::Presence, 1),
    (Kind::Ping, 1),
    (Kind::Join, 3),
    (Kind::Browse, 1),
    (Kind::Report, 1),
    (Kind::Signal, 1),
    (Kind::Readers, 1),
    (Kind::Notification, 1),
    (Kind::SetQuietHours, 1),
    (Kind::QuietHours, 1),
];

/// The length of a burst of short messages with maximum-size `data`: enough to overflow a storage segment.
const BURST: usize = 64;

/// A message: its conversation and its sequence.
pub(super) type MessageRef = (CompactString, u64);

/// The inputs for generating a member's next requests.
pub(super) struct RequestGenerator<'a> {
    pub(super) rng: &'a mut StdRng,
    /// Counts the member's client ids.
    pub(super) client_id_counter: &'a mut u64,
    /// The other users.
    pub(super) others: &'a [CompactString],
    /// The groups and channels that the member believes it belongs to.
    pub(super) groups: &'a [CompactString],
    /// Those that it created.
    pub(super) owned: &'a [CompactString],
    /// Those of all members, which it may try to join.
    pub(super) all_groups: &'a [CompactString],
    /// The member's latest sent and received messages.
    pub(super) sent: &'a [MessageRef],
    pub(super) seen: &'a [MessageRef],
    /// The first messages of threads that it knows.
    pub(super) threads: &'a [MessageRef],
}

impl RequestGenerator<'_> {
    /// The next requests: usually one, none if the member knows nothing to act on.
    pub(super) fn next(&mut self) -> Vec<Request> {
        let generated = WEIGHTS.choose_weighted(self.rng, |(_, weight)| *weight);
        let kind = generated.map_or(Kind::Send, |(kind, _)| *kind);
        let kind = if self.owned.is_empty() { Kind::CreateConversation } else { kind };
        let requests = match kind {
            Kind::Send if self.rng.random_bool(0.012) => self.max_data_burst(),
            Kind::React if self.rng.random_bool(0.04) => self.max_reactions_burst(),
            kind => self.request(kind).map(|request| vec![request]),
        };
        requests.unwrap_or_default()
    }

    fn request(&mut self, kind: Kind) -> Option<Request> {
        self.user_request(kind)
            .or_else(|| self.message_request(kind))
            .or_else(|| self.group_request(kind))
    }

    /// The requests that need no conversation.
    fn user_request(&mut self, kind: Kind) -> Option<Request> {
        Some(match kind {
            Kind::Send if self.rng.random_bool(0.4) => Request::Send(self.message()?),
            Kind::Send => Request::Send(self.message_with_extras()?),
            Kind::CreateConversation => Request::CreateConversation(build!(CreateConversation {
                kind: match self.rng.random_bool(0.25) {
                    true => ConversationKind::Channel,
                    false => ConversationKind::Group,
                },
                members: self.users(4),
                name: Some(self.text(MAX_NAME_BYTES)),
                retention: Some(self.retention()),
                client_id: self.next_client_id()
            })),
            Kind::SetRelation => Request::SetRelation(build!(SetRelation {
                user: self.user()?,
                contact: Some(self.rng.random()),
                remark: Some(self.text(MAX_NAME_BYTES)),
                blocked: Some(self.rng.random_bool(0.1))
            })),
            Kind::SetProfile => Request::SetProfile(build!(Profile {
                name: Some(self.text(MAX_NAME_BYTES)),
                data: self.data()
            })),
            Kind::SetPush => {
                let token = self.rng.random_bool(0.5).then(|| self.text(MAX_NAME_BYTES));
                let service = token.as_ref().map(|_| "apns".into());
                Request::SetPush(build!(SetPush { token, service }))
            }
            Kind::Conversations => Request::Conversations(Conversations::default()),
            Kind::Relations => Request::Relations(Relations::default()),
            Kind::Profiles => Request::Profiles(build!(QueryProfiles { users: self.users(3) })),
            Kind::Presence => Request::Presence(build!(QueryPresence { users: self.users(3) })),
            Kind::Unread => Request::Unread(Unread::default()),
            Kind::Browse => Request::Browse(Browse::default()),
            Kind::Join => Request::Join(build!(Join {
                conversation: self.all_groups.choose(self.rng)?.clone()
            })),
            Kind::QuietHours => Request::QuietHours(QueryQuietHours::default()),
            Kind::SetQuietHours => Request::SetQuietHours(build!(QuietHours {
                from_minute: Some(self.rng.random_range(0..720)),
                to_minute: Some(self.rng.random_range(720..1_440)),
                time_zone: Some("Europe/Berlin".into())
            })),
            Kind::Ping => Request::Ping(Ping::default()),
            _ => return None,
        })
    }

    /// The requests that start from a message, in a conversation of any kind.
    fn message_request(&mut self, kind: Kind) -> Option<Request> {
        let is_own = kind == Kind::Edit || self.rng.random_bool(0.5);
        let (conversation, seq) =
            if is_own { self.sent } else { self.seen }.choose(self.rng)?.clone();
        Some(match kind {
            Kind::Edit => {
                let client_id = self.next_client_id();
                let body = Some(self.body(&client_id).into());
                Request::Edit(build!(Edit { conversation, seq, client_id, body }))
            }
            Kind::Recall => Request::Recall(build!(Recall {
                conversation,
                seq,
                client_id: self.next_client_id()
            })),
            Kind::React => {
                let reaction = format_compact!("r{}", self.rng.random_range(0..2));
                let on = self.rng.random_bool(0.7);
                Request::React(build!(React { conversation, seq, reaction, on }))
            }
            Kind::Read => Request::Read(build!(MarkRead { conversation, seq })),
            Kind::Pin => {
                Request::Pin(build!(Pin { conversation, seq, on: self.rng.random_bool(0.7) }))
            }
            Kind::Arrange => Request::Arrange(build!(Arrange {
                conversation,
                pinned: Some(self.rng.random()),
                hidden: Some(self.rng.random()),
                unread: Some(self.rng.random()),
                cleared_to: self.rng.random_bool(0.3).then_some(seq)
            })),
            Kind::History => Request::History(build!(History {
                conversation,
                after: Some(seq.saturating_sub(self.rng.random_range(1..60))),
                limit: Some(self.rng.random_range(1..100))
            })),
            Kind::Reactions => Request::Reactions(build!(Reactions { conversation, seq })),
            Kind::SetRetention if self.rng.random_bool(0.3) => {
                Request::SetRetention(build!(SetRetention {
                    conversation,
                    retention: self.retention()
                }))
            }
            Kind::SetNotifications => {
                let on = self.rng.random();
                Request::SetNotifications(build!(SetNotifications { conversation, on }))
            }
            Kind::Conversation => Request::Conversation(build!(OneConversation { conversation })),
            Kind::Readers => Request::Readers(build!(Readers { conversation, seq })),
            Kind::Notification => Request::Notification(build!(Notification { conversation, seq })),
            Kind::Signal => Request::Signal(build!(Signal { conversation, kind: "wave".into() })),
            Kind::Report => Request::Report(build!(Report {
                conversation: Some(conversation),
                seq: Some(seq),
                reason: "spam".into()
            })),
            Kind::Typing => Request::Typing(build!(Typing { conversation })),
            _ => return None,
        })
    }

    /// The requests that manage a group or channel, mostly one of the member's own.
    fn group_request(&mut self, kind: Kind) -> Option<Request> {
        let is_own = kind != Kind::Leave && self.rng.random_bool(0.8);
        let conversation = if is_own { self.owned } else { self.groups }.choose(self.rng)?.clone();
        let (user, on) = (self.user()?, self.rng.random_bool(0.4));
        Some(match kind {
            Kind::AddMembers => {
                Request::AddMembers(build!(AddMembers { conversation, members: self.users(2) }))
            }
            Kind::RemoveMembers => {
                Request::RemoveMembers(build!(RemoveMembers { conversation, members: vec![user] }))
            }
            Kind::Leave => Request::Leave(build!(Leave { conversation })),
            Kind::Members => Request::Members(build!(Members { conversation })),
            Kind::SetRetention => Request::SetRetention(build!(SetRetention {
                conversation,
                retention: self.retention()
            })),
            Kind::ChangeConversation => Request::ChangeConversation(build!(ChangeConversation {
                conversation,
                name: Some(self.text(MAX_NAME_BYTES)),
                data: Some(self.data()),
                terms: self.terms()?
            })),
            Kind::SetRole => {
                let role = *Role::ALL.choose(self.rng)?;
                Request::SetRole(build!(SetRole { conversation, user, role }))
            }
            Kind::Mute => Request::Mute(build!(Mute { conversation, user, on })),
            Kind::Ban => Request::Ban(build!(Ban { conversation, user, on })),
            _ => return None,
        })
    }

    fn message(&mut self) -> Option<SendMessage> {
        let group = self.groups.choose(self.rng).filter(|_| self.rng.random_bool(0.8));
        let target = match group {
            Some(group) => Target::Conversation(group.clone()),
            None => Target::User(self.user()?),
        };
        let client_id = self.next_client_id();
        let lifetimes = [1, 1_500, 15_000, MAX_TTL_MS];
        Some(build!(SendMessage {
            target,
            body: self.body(&client_id).into(),
            client_id,
            content_type: self.rng.random_bool(0.2).then(|| self.text(MAX_CONTENT_TYPE_BYTES)),
            ttl_ms: lifetimes.choose(self.rng).copied().filter(|_| self.rng.random_bool(0.15))
        }))
    }

    fn message_with_extras(&mut self) -> Option<SendMessage> {
        let mut message = self.message()?;
        message.silent = self.rng.random_bool(0.1);
        if self.rng.random_bool(0.3)
            && let Some((conversation, seq)) = self.seen.choose(self.rng)
        {
            message.target = Target::Conversation(conversation.clone());
            message.reply_to = Some(*seq);
        } else if self.rng.random_bool(0.4) {
            let continues = !self.threads.is_empty() && self.rng.random_bool(0.7);
            let roots = if continues { self.threads } else { self.seen };
            if let Some((conversation, root)) = roots.choose(self.rng) {
                message.target = Target::Conversation(conversation.clone());
                message.thread = Some(*root);
            }
        }
        if self.rng.random_bool(0.4) {
            message.mentions = self.users(3);
        }
        if self.rng.random_bool(0.03) {
            let more =
                (message.mentions.len()..MAX_MENTIONS).map(|n| padded_number(n, MAX_ID_BYTES));
            message.mentions.extend(more);
        }
        if self.rng.random_bool(0.5) {
            message.data = self.data();
        }
        Some(message)
    }

    fn max_data_burst(&mut self) -> Option<Vec<Request>> {
        let target = Target::Conversation(self.owned.choose(self.rng)?.clone());
        let post = |_| {
            let client_id = self.next_client_id();
            let data = [("d".into(), padded_number(0, MAX_DATA_BYTES - 1))].into();
            Request::Send(build!(SendMessage {
                target: target.clone(),
                body: client_id.as_str().into(),
                client_id,
                data
            }))
        };
        Some((0..BURST).map(post).collect())
    }

    fn max_reactions_burst(&mut self) -> Option<Vec<Request>> {
        let (conversation, seq) = self.sent.last()?;
        let react = |n| {
            build!(React {
                conversation: conversation.clone(),
                seq: *seq,
                reaction: padded_number(n, MAX_REACTION_BYTES),
                on: true
            })
        };
        Some((0..MAX_REACTIONS).map(react).map(Request::React).collect())
    }

    /// Hides or shows the past, or else opens or closes the conversation. Also changes one permission.
    fn terms(&mut self) -> Option<Terms> {
        let mut terms = Terms::default();
        if self.rng.random() {
            terms.history = Past::ALL.choose(self.rng).copied();
        } else {
            let is_open = self.rng.random_bool(0.7);
            terms.join = Some(if is_open { Joining::Anyone } else { Joining::Added });
            terms.set_switch(Switch::Listed, Some(is_open));
        }
        let allowed = if self.rng.random() { Allowed::Members } else { Allowed::Admins };
        terms.set(*Permission::ALL.choose(self.rng)?, Some(allowed));
        Some(terms)
    }

    fn retention(&mut self) -> Retention {
        match self.rng.random_range(0..8) {
            0..3 => Retention::UntilDelivered,
            3 => Retention::Ttl { ttl_ms: 4_000 },
            4 => Retention::Ttl { ttl_ms: MAX_TTL_MS },
            _ => Retention::Forever,
        }
    }

    fn next_client_id(&mut self) -> CompactString {
        *self.client_id_counter += 1;
        format_compact!("a{}", self.client_id_counter)
    }

    /// A body that no other message of the member has.
    fn body(&mut self, client_id: &str) -> String {
        let length = if self.rng.random_bool(0.01) { MAX_BODY_BYTES } else { 32 };
        let mut body = format!("{client_id} {} {:x} ", topic(self.rng), self.rng.random::<u32>());
        body += &"x".repeat(length - body.len());
        body
    }

    /// A text that is either short or of the maximum length.
    fn text(&mut self, max: usize) -> CompactString {
        let length = if self.rng.random_bool(0.3) { max } else { 8 };
        padded_number(self.rng.random_range(0..1_000_000), length)
    }

    fn data(&mut self) -> BTreeMap<CompactString, CompactString> {
        [("d".into(), self.text(MAX_DATA_BYTES - 1))].into()
    }

    fn user(&mut self) -> Option<CompactString> {
        self.others.choose(self.rng).cloned()
    }

    /// A non-empty random selection of the other users.
    fn users(&mut self, max: usize) -> Vec<CompactString> {
        let count = self.rng.random_range(1..=max);
        self.others.sample(self.rng, count).cloned().collect()
    }
}

/// A random search keyword. Each body contains one.
pub(super) fn topic(rng: &mut StdRng) -> String {
    format!("topic{}", rng.random_range(0..5))
}

/// A number, padded to a length.
fn padded_number(number: usize, length: usize) -> CompactString {
    format_compact!("{number:x<length$}")
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng as _;
    use roost_client::protocol::Encoding;

    use super::*;

    /// The operations that members do not draw, and why.
    const LEFT_OUT: [(Kind, &str); 6] = [
        (Kind::Connect, "every session begins with it"),
        (Kind::Pull, "writers and members follow their queues"),
        (Kind::Ack, "listeners and members acknowledge what they got"),
        (Kind::Search, "members search between these requests"),
        (Kind::Append, "the streamer sends it"),
        (Kind::Partial, "listeners send it"),
    ];

    fn generated() -> Vec<Request> {
        let (groups, messages) = (["g".into()], [("g".into(), 1)]);
        let mut generator = RequestGenerator {
            rng: &mut StdRng::seed_from_u64(1),
            client_id_counter: &mut 0,
            others: &["m1".into(), "m2".into()],
            groups: &groups,
            owned: &groups,
            all_groups: &groups,
            sent: &messages,
            seen: &messages,
            threads: &messages,
        };
        (0..5_000).flat_map(|_| generator.next()).collect()
    }

    #[test]
    fn every_operation_of_the_protocol_is_issued_or_named_as_left_out() {
        let generated = generated();
        for kind in Kind::ALL {
            let is_generated = generated.iter().any(|operation| operation.kind() == *kind);
            let is_left_out = LEFT_OUT.iter().any(|(left_out, _)| left_out == kind);
            assert!(is_generated != is_left_out, "{kind:?}: add it to WEIGHTS, or to LEFT_OUT");
        }
    }

    #[test]
    fn requests_reach_the_limits_and_do_not_pass_them() {
        let generated = generated();
        for operation in &generated {
            let (encoding, mut bytes) = (Encoding::MessagePack, "".into());
            encoding.write_request(1, operation, false, &mut bytes);
            assert_eq!(encoding.read_request(&bytes).unwrap().1, *operation);
        }
        let has = |is: fn(&SendMessage) -> bool| {
            generated.iter().any(|operation| matches!(operation, Request::Send(post) if is(post)))
        };
        assert!(has(|post| post.mentions.len() == MAX_MENTIONS));
        assert!(has(|post| post.data.values().any(|it| it.len() + 1 == MAX_DATA_BYTES)));
        assert!(has(|post| post.body.text().unwrap().len() == MAX_BODY_BYTES));
        assert!(has(|post| post.ttl_ms == Some(MAX_TTL_MS)));
    }
}
