//! What people do besides writing text, at any place, and what administrators do for a team.

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use roost_storage::command::{Actor, Command};
use roost_storage::conversations::{ConversationUpdate, Terms};
use roost_storage::files::{FileCommand, FileRef, Files, Holder, MAX_UNASKED_BYTES};
use roost_storage::governance::{Governance, Switch};
use roost_storage::legal_holds::HoldSubject;
use roost_storage::messages::{Extras, Target};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::relations::RelationUpdate;
use roost_storage::reports::MessageReport;
use roost_storage::store::MetadataKey;
use roost_storage::users::UserKind;

use crate::world::World;

pub(crate) fn describe(actor: Actor, id: &ConversationId, update: ConversationUpdate) -> Command {
    let (conversation, update) = (id.clone(), Box::new(update));
    Command::Govern { actor, conversation, version: None, update, governance: Box::default() }
}

/// Lets everybody find and join a conversation, or ends that.
pub(crate) fn list(id: &ConversationId, on: bool) -> Command {
    let (mut governance, conversation) = (Box::<Governance>::default(), id.clone());
    governance.controls.set_switch(Switch::Listed, Some(on));
    let terms = Terms { is_open: Some(true), ..Terms::default() };
    let update = Box::new(ConversationUpdate { terms, ..ConversationUpdate::default() });
    Command::Govern { actor: Actor::Admin, conversation, version: None, update, governance }
}

impl World {
    pub(crate) fn change(&mut self, place: Option<usize>) {
        let Some(user) = self.any_author(place) else { return };
        let own = self.node(place).view(|view| view.conversations_of(&user, None, 99));
        let Some(conversation) = own.choose(&mut self.rng).cloned() else { return };
        let tail =
            self.node(place).view(|view| view.conversation(&conversation)).map_or(0, |it| it.tail);
        let (seq, on) =
            (tail.saturating_sub(self.rng.random_range(0..3)), self.rng.random_bool(0.6));
        let (actor, other) = (Actor::User(user.clone()), self.any_user());
        let text = String::from_utf8(self.body().into()).unwrap();
        let command = match self.rng.random_range(0..40) {
            0..6 => Command::AddMembers { actor, conversation, members: self.some_users() },
            6..9 => Command::RemoveMembers { actor, conversation, members: vec![other] },
            9..11 => Command::Leave { user, conversation },
            11..15 => {
                let listed = self.node(place).view(|view| view.listed_after(None, 99));
                let Some(conversation) = listed.choose(&mut self.rng).cloned() else { return };
                Command::Join { user, conversation }
            }
            15..18 => {
                let picture = on.then(|| self.upload(place, &user, 9)).flatten();
                let picture = picture
                    .map(|id| format!("{}{id}", roost_storage::files::PICTURE_PREFIX).into());
                let update =
                    ConversationUpdate { name: Some(text.into()), picture, ..Default::default() };
                describe(actor, &conversation, update)
            }
            18..21 => Command::Pin { actor, conversation, seq, on },
            21..23 => {
                let profile = format!(r#"{{"name":"{text}"}}"#).into();
                match on.then(|| self.upload(place, &user, 9)).flatten() {
                    Some(picture) => Command::SetProfile { user, profile, picture },
                    None => Command::SetMetadata {
                        about: MetadataKey::User(user),
                        value: Some(profile),
                    },
                }
            }
            23..26 => {
                let payload = match self.rng.random() {
                    true => RelationUpdate { blocks: Some(!on), ..RelationUpdate::default() },
                    false => RelationUpdate {
                        contact: Some(on),
                        text: Some(text.into()),
                        ..Default::default()
                    },
                };
                Command::Relate { user, other, payload }
            }
            26 => Command::ReportMessage(Box::new(MessageReport::new(
                user,
                conversation,
                seq,
                text.into(),
            ))),
            27..33 => Command::ReadPrivately { user, conversation, seq },
            33..39 => return self.send_file(place, &user, (&conversation, &own)),
            _ => {
                let Some(FileRef { id, .. }) = self.any_file(place, &conversation) else { return };
                Command::File(FileCommand::Remove { actor, id })
            }
        };
        drop(self.node(place).run(command));
    }

    fn any_file(&mut self, place: Option<usize>, id: &ConversationId) -> Option<FileRef> {
        let mut messages = crate::checks::stored(self.node(place), id);
        messages.retain(|it| !it.files().is_empty());
        let message = messages.choose(&mut self.rng)?;
        Some(FileRef {
            id: message.files()[0].id,
            from: Some(Holder::Message(id.clone(), message.seq)),
        })
    }

    /// Sends a new file, or forwards one.
    fn send_file(
        &mut self,
        place: Option<usize>,
        user: &UserId,
        (id, own): (&ConversationId, &[ConversationId]),
    ) {
        let source = own.choose(&mut self.rng).unwrap().clone();
        let forwarded = self.any_file(place, &source).filter(|_| self.rng.random());
        let size = [0, 9, 9, MAX_UNASKED_BYTES + 1][self.rng.random_range(0..4usize)];
        let file =
            forwarded.or_else(|| Some(FileRef { id: self.upload(place, user, size)?, from: None }));
        let extras = Extras { files: Files::Asked(Vec::from_iter(file)), ..Extras::default() };
        let body = self.body();
        drop(self.post(place, user, Target::Conversation(id.clone()), body, extras, None));
    }

    pub(crate) fn administer_team(&mut self) {
        let Some(id) = self.conversations.choose(&mut self.rng).cloned() else { return };
        let (user, on) = (self.any_user(), self.rng.random_bool(0.7));
        let command = match self.rng.random_range(0..12) {
            0..7 => list(&id, on),
            7..9 => {
                let until_ms = self.rng.random_bool(0.3).then_some(self.hub.now_ms + 30_000);
                Command::SetKind { user, kind: (!on).then_some(UserKind::Guest { until_ms }) }
            }
            9 => Command::SetLegalHold {
                subject: HoldSubject::User(user),
                note: on.then(Default::default),
            },
            10 => Command::SetLegalHold {
                subject: HoldSubject::Conversation(id),
                note: on.then(Default::default),
            },
            _ => {
                let Some(FileRef { id, .. }) = self.any_file(None, &id) else { return };
                Command::File(FileCommand::Remove { actor: Actor::Admin, id })
            }
        };
        drop(self.hub.run(command));
    }
}
