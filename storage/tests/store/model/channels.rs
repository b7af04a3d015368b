//! Reference model: listed and archived conversations, lines for changes, quiet threads, and guests.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use roost_storage::command::{Command, Outcome, Rejection, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::governance::{Permission, Switch};
use roost_storage::members::MAX_MEMBERS_TOLD_OF_CHANGES;
use roost_storage::messages::{
    Extras, MAX_MENTIONS, Message, MessageDetails, NOTICE_TYPE, REPLY_LOOKBACK, Tone,
};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::users::UserKind;
use roost_storage::version;

use super::people::is_permitted;
use super::{Model, Reference, forbidden, unsupported_version};

/// The guests that one command ends.
const GUESTS_PER_STEP: usize = 64;

impl Model {
    /// Refuses the commands and values of version 22 under older ones.
    pub(super) fn check_has_channels(&self, command: &Command) -> Result<(), Rejection> {
        let is_checked_later = matches!(
            command,
            Command::If { .. }
                | Command::ByBackend(_)
                | Command::SetMetadata { .. }
                | Command::SignIn { .. }
                | Command::File(_)
                | Command::Activate { .. }
        );
        let is_new = !is_checked_later && command.required_version() >= version::CHANNELS;
        if is_new && !self.safeguards.are_active { Err(unsupported_version()) } else { Ok(()) }
    }

    pub(super) fn check_not_archived(&self, id: &ConversationId) -> Result<(), Rejection> {
        if self.controls(id).is_on(Switch::Archived) { Err(forbidden()) } else { Ok(()) }
    }

    /// Refuses a member who may not add anything now.
    pub(super) fn check_contributor(
        &self,
        user: &UserId,
        id: &ConversationId,
    ) -> Result<(), Rejection> {
        self.check_not_archived(id)?;
        self.check_muted(user, id)
    }

    pub(super) fn check_mention_of_all(
        &self,
        user: &UserId,
        id: &ConversationId,
    ) -> Result<(), Rejection> {
        let is_allowed = self.check_controls(user, id, Permission::MentionAll)?
            || is_permitted(&self.conversations[id], self.role(user, id)?, |_| None);
        if is_allowed { Ok(()) } else { Err(forbidden()) }
    }

    pub(crate) fn is_listed(&self, id: &ConversationId) -> bool {
        self.controls(id).is_on(Switch::Listed)
            && self.terms(id).is_some_and(|it| it.is_open == Some(true))
    }

    /// Whether a user is a member, or may read before joining.
    pub(crate) fn may_read(&self, user: &UserId, id: &ConversationId) -> bool {
        self.is_member(user, id)
            || self.is_listed(id) && !self.is_guest(user) && {
                let known = &self.conversations[id];
                !known.banned.contains(user)
                    && known.terms.hides_past != Some(true)
                    && !known.cleared.contains_key(user)
            }
    }

    /// Leaves a line for a change of members.
    pub(super) fn note_members(
        &mut self,
        id: &ConversationId,
        actor: Option<&UserId>,
        change: &str,
        users: &BTreeSet<UserId>,
    ) {
        if !users.is_empty() && self.conversations[id].members.len() <= MAX_MEMBERS_TOLD_OF_CHANGES
        {
            self.note(id, (actor, change), users, "");
        }
    }

    pub(super) fn note(
        &mut self,
        id: &ConversationId,
        (actor, change): (Option<&UserId>, &str),
        users: &BTreeSet<UserId>,
        text: &str,
    ) {
        if !self.controls(id).is_on(Switch::Notices) {
            return;
        }
        let sender = actor.cloned().unwrap_or_else(|| "system".parse().unwrap());
        let mut data = BTreeMap::from([("change".into(), change.into())]);
        data.extend(
            (users.len() > MAX_MENTIONS).then(|| ("count".into(), users.len().to_string().into())),
        );
        let mentions = users.iter().take(MAX_MENTIONS).cloned().collect();
        let extras = Extras { mentions, data, tone: Tone::System, ..Extras::default() };
        self.users.entry(sender.clone()).or_default();
        let known = self.conversations.get_mut(id).unwrap();
        if !known.members.contains_key(&sender) {
            known.departures.entry(sender.clone()).or_insert(0);
        }
        let index = known.messages.len();
        known.messages.push(Message {
            seq: index as u64 + 1,
            sender,
            at_ms: self.now_ms,
            body: Bytes::copy_from_slice(text.as_bytes()),
            content_type: Some(NOTICE_TYPE.into()),
            client_id: format!("change-{}", index + 1).parse().unwrap(),
            expires_at_ms: None,
            changed: None,
            more: Some(Box::new(MessageDetails { extras, ..MessageDetails::default() })),
        });
        self.notify_members(id, &Reference::Message(id.clone(), index));
    }

    /// Makes a new reply in a quiet thread silent, and names the members who take part.
    pub(super) fn quieten(&self, sender: &UserId, id: &ConversationId, extras: &mut Extras) {
        let is_quiet = self.controls(id).is_on(Switch::QuietThreads)
            && extras.tone == Tone::Normal
            && !extras.mention_all;
        let Some(root) = extras.thread.filter(|_| is_quiet) else { return };
        let mut replies = self.stored_replies(id, root);
        replies.retain(|seq| *seq > self.conversations[id].soft_deleted_seq as u64);
        let mut named = extras.mentions.clone();
        for seq in [root].into_iter().chain(replies.into_iter().rev().take(REPLY_LOOKBACK)) {
            let Ok(message) = self.visible_message(None, id, seq) else { continue };
            let Extras { mentions, alerts, .. } = message.more.clone().unwrap_or_default().extras;
            named
                .extend([message.sender.clone()].into_iter().chain(mentions).chain(alerts.clone()));
            if seq != root && !alerts.is_empty() {
                break;
            }
        }
        let mut seen = BTreeSet::from([sender.clone()]);
        named.retain(|user| self.is_member(user, id) && seen.insert(user.clone()));
        named.truncate(2 * MAX_MENTIONS);
        (extras.alerts, extras.tone) = (named, Tone::Silent);
    }

    pub(super) fn is_guest(&self, user: &UserId) -> bool {
        self.access_state
            .access
            .get(user)
            .is_some_and(|it| matches!(it.kind, Some(UserKind::Guest { .. })))
    }

    pub(super) fn check_no_guest<'a>(
        &self,
        users: impl IntoIterator<Item = &'a UserId>,
    ) -> Result<(), Rejection> {
        let is_refused =
            !self.governed.by_backend && users.into_iter().any(|user| self.is_guest(user));
        if is_refused { Err(forbidden()) } else { Ok(()) }
    }

    /// Refuses a guest and somebody who is in none of the guest's groups.
    pub(super) fn check_reach(&self, user: &UserId, other: &UserId) -> Result<(), Rejection> {
        let mut groups =
            self.conversations.iter().filter(|(_, known)| known.kind != ConversationKind::Direct);
        let is_shared = user == other || groups.any(|(id, _)| self.are_members(id, [user, other]));
        if is_shared { Ok(()) } else { self.check_no_guest([user, other]) }
    }

    pub(super) fn set_kind(&mut self, user: &UserId, kind: Option<UserKind>) -> Outcome {
        self.check_exist([user])?;
        if self.access_state.access.get(user).and_then(|it| it.kind) != kind {
            self.users.entry(user.clone()).or_default();
            self.store_kind(user, kind);
            self.count_revocation(user);
        }
        Ok(Reply::Done)
    }

    pub(super) fn store_kind(&mut self, user: &UserId, kind: Option<UserKind>) {
        self.access_state.access.entry(user.clone()).or_default().kind = kind;
        self.access_state.guest_ends.retain(|(_, guest)| guest != user);
        if let Some(UserKind::Guest { until_ms: Some(until_ms) }) = kind {
            self.access_state.guest_ends.insert((until_ms, user.clone()));
        }
    }

    pub(super) fn end_guests(&mut self) -> Outcome {
        for (until_ms, user) in
            self.access_state.guest_ends.clone().into_iter().take(GUESTS_PER_STEP)
        {
            if until_ms <= self.visibility_time_ms() {
                self.count_revocation(&user);
                self.access_state.guest_ends.remove(&(until_ms, user));
            }
        }
        Ok(Reply::Done)
    }
}
