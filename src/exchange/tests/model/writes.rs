//! What people do at any place, and administrators at the hub.

use bytes::Bytes;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use roost_storage::command::{Actor, Attempt, Command, Outcome, Reply};
use roost_storage::conversations::{ConversationKind, ConversationUpdate, Terms};
use roost_storage::governance::{Allowed, Governance, Permission, Switch};
use roost_storage::members::{MuteOrBan, Role};
use roost_storage::messages::{Extras, PostRequest, Revision, Target};
use roost_storage::model::{ClientId, ConversationId, SiteId, UserId};
use roost_storage::relations::RelationUpdate;
use roost_storage::retention::Retention;
use roost_storage::sites::{MessageId, SiteChange};
use roost_storage::users::AccessChange;

use crate::world::{USERS, World, user};

const ATTEMPT: Attempt = Attempt(1);

impl World {
    pub(crate) fn any_user(&mut self) -> UserId {
        user(USERS.choose(&mut self.rng).unwrap())
    }

    pub(crate) fn some_users(&mut self) -> Vec<UserId> {
        (0..self.rng.random_range(1..5)).map(|_| self.any_user()).collect()
    }

    pub(crate) fn client_id(&mut self) -> ClientId {
        self.count += 1;
        self.count.to_string().parse().unwrap()
    }

    pub(crate) fn body(&mut self) -> Bytes {
        let word = ["spam", "rude", "text"][self.rng.random_range(0..14usize).min(2)];
        format!("{word} {}", self.count).into()
    }

    pub(crate) fn name_of(&self, place: Option<usize>) -> SiteId {
        place.map_or_else(SiteId::hub, |site| self.sites[site].name.clone())
    }

    fn id_at(&mut self, place: Option<usize>, id: &ConversationId, seq: u64) -> Option<MessageId> {
        let name = self.name_of(place);
        self.node(place).view(|view| view.message_id((id, &name), seq))
    }

    pub(crate) fn post(
        &mut self,
        place: Option<usize>,
        by: &UserId,
        target: Target,
        body: Bytes,
        extras: Extras,
        ttl_ms: Option<u64>,
    ) -> Outcome {
        let payload = PostRequest::Message { target, body, content_type: None, ttl_ms, extras };
        let client_id = self.client_id();
        let outcome = self.node(place).run(Command::Post {
            user: by.clone(),
            client_id,
            attempt: ATTEMPT,
            asked: None,
            payload,
        });
        if let Ok(Reply::Sent { conversation: id, seq, .. }) = &outcome {
            let ids = [seq - 1, *seq].map(|seq| self.id_at(place, id, seq));
            if let [Some(seen), Some(new)] = ids {
                self.seen.push((id.clone(), seen, new));
            }
            self.learn(id);
        }
        outcome
    }

    pub(crate) fn create(
        &mut self,
        place: Option<usize>,
        owner: &UserId,
        kind: ConversationKind,
        members: Vec<UserId>,
    ) -> Option<ConversationId> {
        let (client_id, name, retention) =
            (self.client_id(), Some(format!("group {}", self.count)), Retention::Forever);
        let name = name.filter(|_| kind != ConversationKind::Direct);
        let create = Command::CreateConversation {
            owner: owner.clone(),
            kind,
            members,
            name,
            retention,
            client_id,
            attempt: ATTEMPT,
        };
        let Ok(Reply::Created { conversation, .. }) = self.node(place).run(create) else {
            return None;
        };
        self.learn(&conversation);
        Some(conversation)
    }

    pub(crate) fn revise(
        &mut self,
        place: Option<usize>,
        by: &UserId,
        (id, seq): (&ConversationId, u64),
        revision: Revision,
    ) -> Outcome {
        let (user, conversation, client_id) = (by.clone(), id.clone(), self.client_id());
        let command = Command::Revise {
            user,
            conversation,
            seq,
            client_id,
            attempt: ATTEMPT,
            revision: revision.clone(),
        };
        let outcome = self.node(place).run(command);
        if let (Some(site), Ok(_), Revision::Edit { body }) = (place, &outcome, revision) {
            let message = self.id_at(place, id, seq).unwrap();
            self.sites[site].edits.insert((id.clone(), message), body);
        }
        outcome
    }

    fn learn(&mut self, id: &ConversationId) {
        if !self.conversations.contains(id) {
            self.conversations.push(id.clone());
        }
    }

    /// `None` if no token works for the one who was drawn.
    pub(crate) fn any_author(&mut self, place: Option<usize>) -> Option<UserId> {
        let people = self.node(place).view(|view| view.local_people());
        let by = people.choose(&mut self.rng).cloned().unwrap_or_else(|| self.any_user());
        let node = self.node(place);
        (!node.view(|view| view.access(&by)).is_locked_out(node.now_ms)).then_some(by)
    }

    pub(crate) fn write(&mut self, place: Option<usize>) {
        let Some(by) = self.any_author(place) else { return };
        let own = self.node(place).view(|view| view.conversations_of(&by, None, 99));
        let (choice, body, other) = (self.rng.random_range(0..40), self.body(), self.any_user());
        let id = match own.choose(&mut self.rng) {
            Some(id) if choice >= 5 => id.clone(),
            _ if choice % 5 < 3 => {
                return drop(self.post(
                    place,
                    &by,
                    Target::User(other),
                    body,
                    Extras::default(),
                    None,
                ));
            }
            _ => {
                let kinds =
                    [ConversationKind::Direct, ConversationKind::Channel, ConversationKind::Group];
                let kind = kinds[self.rng.random_range(0..6usize).min(2)];
                let members =
                    if kind == ConversationKind::Direct { vec![other] } else { self.some_users() };
                return drop(self.create(place, &by, kind, members));
            }
        };
        let tail = self.node(place).view(|view| view.conversation(&id)).map_or(0, |it| it.tail);
        let seq = tail.saturating_sub(self.rng.random_range(0..4));
        let now_ms = self.node(place).now_ms;
        let sender =
            self.node(place).view(|view| view.message(&id, None, seq, now_ms)).map(|it| it.sender);
        let author = sender.filter(|_| self.rng.random_bool(0.8)).unwrap_or_else(|| by.clone());
        let plain = Extras::default();
        let extras = match choice {
            5..17 => plain,
            17..19 => Extras { reply_to: Some(seq), mentions: vec![other], ..plain },
            19..23 => Extras { thread: Some(seq), ..plain },
            23..30 => {
                return drop(self.revise(place, &author, (&id, seq), Revision::Edit { body }));
            }
            30..33 => return drop(self.revise(place, &author, (&id, seq), Revision::Recall)),
            _ => {
                let (reaction, on) = (["a", "b"][choice % 2].into(), self.rng.random_bool(0.7));
                return drop(self.node(place).run(Command::React {
                    user: by,
                    conversation: id,
                    seq,
                    reaction,
                    on,
                }));
            }
        };
        let ttl_ms = self.rng.random_bool(0.03).then_some(20_000);
        drop(self.post(place, &by, Target::Conversation(id), body, extras, ttl_ms));
    }

    pub(crate) fn administer(&mut self) {
        let Some(conversation) = self.conversations.choose(&mut self.rng).cloned() else { return };
        let (user, other, site, on) = (
            self.any_user(),
            self.any_user(),
            self.rng.random_range(0..2),
            self.rng.random_bool(0.5),
        );
        let access = |change| Command::ChangeAccess { user: user.clone(), change, by_admin: true };
        let actor = Actor::Admin;
        let command = match self.rng.random_range(0..60) {
            0..12 => Command::AddMembers { actor, conversation, members: self.some_users() },
            12..18 => Command::RemoveMembers { actor, conversation, members: self.some_users() },
            18..22 => Command::Leave { user, conversation },
            22..25 => Command::SetRole {
                actor,
                conversation,
                user,
                role: if on { Role::Admin } else { Role::Owner },
            },
            25..28 => {
                let payload = MuteOrBan::Muted { until_ms: if on { u64::MAX / 2 } else { 0 } };
                Command::Restrain { actor, conversation, user, payload }
            }
            28..31 => {
                Command::Restrain { actor, conversation, user, payload: MuteOrBan::Banned { on } }
            }
            31..34 => Command::Relate {
                user,
                other,
                payload: RelationUpdate { blocks: Some(on), ..RelationUpdate::default() },
            },
            34..42 => {
                let mut governance = Governance::default();
                let (name, mut terms) =
                    (Some(format!("name {}", self.count).into()), Terms::default());
                match self.rng.random_range(0..6) {
                    0 => governance.controls.set(
                        Permission::Recall,
                        Some(if on { Allowed::Backend } else { Allowed::Members }),
                    ),
                    1 => governance.controls.set_switch(Switch::Notices, Some(true)),
                    2 => governance.controls.set_switch(Switch::QuietThreads, Some(on)),
                    _ => terms.hides_past = Some(true),
                }
                let update =
                    Box::new(ConversationUpdate { name, terms, ..ConversationUpdate::default() });
                Command::Govern {
                    actor,
                    conversation,
                    version: None,
                    update,
                    governance: Box::new(governance),
                }
            }
            42..44 => Command::DeleteConversation { conversation },
            44..49 => access(AccessChange::Suspend(self.rng.random_bool(0.3))),
            49 => access(AccessChange::Delete { keeps_messages: on }),
            50..53 => access(AccessChange::Restore),
            53..58 => return drop(self.change_site(site, SiteChange::Add(vec![user]))),
            _ => return drop(self.change_site(site, SiteChange::Remove(vec![user]))),
        };
        drop(self.hub.run(command));
    }
}
