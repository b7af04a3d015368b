//! Keeps accesses ended when a cluster's history goes back.
//!
//! It compares the state that goes on with a later one from the backups. The log would not do: it also has the commands that
//! were rejected, and may have gaps between full backups. Nothing here grants an access, or deletes a message.

use roost_storage::Fault;
use roost_storage::command::{Actor, Command};
use roost_storage::conversations::{ConversationKind, Prefix};
use roost_storage::members::MuteOrBan;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::{MetadataKey, Store, View};
use roost_storage::users::{AccessChange, SignInChange};

use crate::revocations::Revocations;
use crate::settings::{decode, metadata_command};
use crate::{devices, signers};
use roost_storage::legal_holds::HoldSubject;
use roost_storage::users::Access;

/// Users, conversations or members that are read at a time.
const PAGE: usize = 500;

/// The accesses that a later state has ended.
#[derive(Debug, Default)]
pub struct Ended {
    /// The commands that end them.
    pub commands: Vec<Command>,
    /// Users who were deleted later. They keep their data, since a restore may be meant to undo that, and are suspended.
    pub deleted_users: Vec<UserId>,
}

/// Compares a state with a later one. With `undoes_removals`, the members of groups stay as they were.
///
/// # Errors
/// One of the two cannot be read.
pub fn ended(store: &Store, later: &Store, undoes_removals: bool) -> Result<Ended, Fault> {
    // In another history, what is missing may never have existed.
    let is_descendant = later.lineage().continues(&store.lineage()) == Some(true);
    let mut ended = Ended { commands: signers::carry_over(store, later)?, ..Ended::default() };
    store.view(|own| {
        later.view(|later| {
            let mut comparison = Comparison { own, later, ended: &mut ended };
            comparison.revocations()?;
            comparison.restricted_users()?;
            comparison.legal_holds()?;
            if is_descendant {
                comparison.logout_key()?;
                comparison.incoming_webhooks()?;
                comparison.users()?;
            }
            if is_descendant && !undoes_removals {
                comparison.conversations()?;
            }
            Ok(())
        })
    })?;
    Ok(ended)
}

struct Comparison<'a, 'own, 'later> {
    own: &'a View<'own>,
    later: &'a View<'later>,
    ended: &'a mut Ended,
}

impl Comparison<'_, '_, '_> {
    fn revocations(&mut self) -> Result<(), Fault> {
        let key = Revocations::metadata_key();
        let own: Revocations = decode(self.own.metadata(&key)?.as_ref()).unwrap_or_default();
        let mut merged = own.clone();
        merged.merge(&decode(self.later.metadata(&key)?.as_ref()).unwrap_or_default());
        if merged != own {
            self.ended.commands.extend(metadata_command(key, Some(&merged)));
        }
        Ok(())
    }

    fn logout_key(&mut self) -> Result<(), Fault> {
        let about = devices::logout_key_setting();
        let (own, value) = (self.own.metadata(&about)?, self.later.metadata(&about)?);
        if own.is_some() && own != value {
            self.ended.commands.push(Command::SetMetadata { about, value });
        }
        Ok(())
    }

    fn incoming_webhooks(&mut self) -> Result<(), Fault> {
        for (id, _) in self.own.incoming_webhooks(None, usize::MAX)? {
            let about = MetadataKey::IncomingWebhook(id);
            if self.later.metadata(&about)?.is_none() {
                self.ended.commands.push(Command::SetMetadata { about, value: None });
            }
        }
        Ok(())
    }

    /// Places the later holds, and lifts none.
    fn legal_holds(&mut self) -> Result<(), Fault> {
        let own = self.own.legal_holds()?;
        for (subject, hold) in self.later.legal_holds()? {
            let exists = match &subject {
                HoldSubject::Conversation(id) => self.own.conversation(id)?.is_some(),
                HoldSubject::User(_) => true,
            };
            if exists && !own.contains_key(&subject) {
                self.ended.commands.push(Command::SetLegalHold { subject, note: Some(hold.note) });
            }
        }
        Ok(())
    }

    fn restricted_users(&mut self) -> Result<(), Fault> {
        let (mut after, mut done) = (Vec::new(), std::collections::BTreeSet::new());
        loop {
            let page = self.later.restricted_users(&after, PAGE)?;
            let Some((_, last)) = page.last() else { return Ok(()) };
            after.clone_from(last);
            for (user, _) in page {
                if done.insert(user.clone()) && self.own.deletion(&user)?.is_none() {
                    self.access(&user)?;
                    self.deletion(&user)?;
                }
            }
        }
    }

    fn change(&mut self, user: &UserId, change: AccessChange, by_admin: bool) {
        self.ended.commands.push(Command::ChangeAccess { user: user.clone(), change, by_admin });
    }

    /// Repeats a name's sign-outs, its suspension, and that it is a guest.
    fn access(&mut self, user: &UserId) -> Result<(), Fault> {
        let (own, later) = (self.own.access(user)?, self.later.access(user)?);
        let of_admin = self.later.admin_access(user)?;
        let own_admin = self.own.admin_access(user)?;
        if let Some(admin) = of_admin.filter(|it| Some(*it) != own_admin) {
            let own_ms = own_admin.map_or(own.signed_out_ms, |it| it.revoked_to_ms);
            if let Some(at_ms) = admin.revoked_to_ms.filter(|ms| Some(*ms) > own_ms) {
                self.change(user, AccessChange::SignOut { device: None, at_ms }, true);
            }
            if admin.suspended_at_ms.is_some() {
                self.change(user, AccessChange::Suspend(true), true);
            }
        }
        let by_admin = of_admin.is_none();
        if let Some(at_ms) = later.signed_out_ms.filter(|ms| Some(*ms) > own.signed_out_ms) {
            self.change(user, AccessChange::SignOut { device: None, at_ms }, by_admin);
        }
        for (device, at_ms) in self.later.signed_out_devices(user, usize::MAX)? {
            if Some(at_ms) > self.own.signed_out_ms(user, &device)?.max(later.signed_out_ms) {
                let by_admin = of_admin.is_none_or(|it| it.devices_revoked_to_ms >= Some(at_ms));
                self.change(user, AccessChange::SignOut { device: Some(device), at_ms }, by_admin);
            }
        }
        // A guest's token outlasts the restore, and must not open more than it did.
        let ends_ms = |it: Access| it.ends_ms().unwrap_or(u64::MAX);
        if later.is_guest() && (own.kind.is_none() || ends_ms(later) < ends_ms(own)) {
            self.ended.commands.push(Command::SetKind { user: user.clone(), kind: later.kind });
        }
        if later.suspended_at_ms.is_some() && own.suspended_at_ms.is_none() {
            self.change(user, AccessChange::Suspend(true), by_admin);
        }
        Ok(())
    }

    /// Locks out a user who was deleted later, and whoever has had the name since.
    fn deletion(&mut self, user: &UserId) -> Result<(), Fault> {
        let at_ms = match self.later.deletion(user)? {
            Some((deletion, _)) if deletion.successor == *user => return Ok(()),
            Some((deletion, _)) => Some(deletion.at_ms),
            None => self.later.deleted_to_ms(user)?,
        };
        let own_ms = self.own.deleted_to_ms(user)?;
        let Some(at_ms) = at_ms.filter(|ms| Some(*ms) > own_ms) else { return Ok(()) };
        let by_admin = self.later.admin_access(user)?.is_none_or(|it| it.is_deleted);
        self.change(user, AccessChange::SignOut { device: None, at_ms }, by_admin);
        if self.own.has_user(user)? || self.later.deletion(user)?.is_some() {
            self.change(user, AccessChange::Suspend(true), by_admin);
            self.ended.deleted_users.push(user.clone());
        }
        Ok(())
    }

    /// Whether the later state still has this user, and not another of its name.
    fn is_same_user(&self, user: &UserId) -> Result<bool, Fault> {
        Ok(self.own.deleted_to_ms(user)? == self.later.deleted_to_ms(user)?)
    }

    fn users(&mut self) -> Result<(), Fault> {
        let mut next = Some(Vec::new());
        while let Some(after) = next {
            let page = self.own.list_users(Prefix::Id(""), &after, PAGE)?;
            for user in &page.ids {
                if self.is_same_user(user)? {
                    self.devices(user)?;
                    self.binding(user)?;
                }
            }
            next = page.next;
        }
        Ok(())
    }

    /// Removes the devices that were removed, and the push tokens that were replaced or went to another device.
    fn devices(&mut self, user: &UserId) -> Result<(), Fault> {
        for (device, record) in self.own.devices(user)? {
            let later = self.later.device(user, &device)?;
            if later.is_none_or(|it| it.registered_at_ms != record.registered_at_ms) {
                self.ended.commands.push(Command::RemoveDevice { user: user.clone(), device });
                continue;
            }
            let about = MetadataKey::Device(user.clone(), device.clone());
            if let Some(token) = self.own.metadata(&about)?
                && (self.later.metadata(&about)?.as_ref() != Some(&token)
                    || self.later.is_push_token_taken(user, &device, &token)?
                        && !self.own.is_push_token_taken(user, &device, &token)?)
            {
                self.ended.commands.push(Command::SetMetadata { about, value: None });
            }
        }
        Ok(())
    }

    /// Takes a released user from its former account.
    fn binding(&mut self, user: &UserId) -> Result<(), Fault> {
        let (own, later) = (self.own.binding(user)?, self.later.binding(user)?);
        if own.is_some() && own != later {
            let changes = [Some(SignInChange::Unbind), later.map(SignInChange::Bind)];
            let command = |change| Command::SignIn { user: user.clone(), change };
            self.ended.commands.extend(changes.into_iter().flatten().map(command));
        }
        Ok(())
    }

    fn conversations(&mut self) -> Result<(), Fault> {
        let mut next = Some(Vec::new());
        while let Some(after) = next {
            let page = self.own.list_conversations(Prefix::Id(""), &after, PAGE)?;
            for id in &page.ids {
                // A deleted conversation comes back with its members.
                if self
                    .later
                    .conversation(id)?
                    .is_some_and(|it| it.kind != ConversationKind::Direct)
                {
                    self.members(id)?;
                }
            }
            next = page.next;
        }
        Ok(())
    }

    /// Removes the members who have left, were removed or were banned.
    fn members(&mut self, id: &ConversationId) -> Result<(), Fault> {
        let mut after = None;
        loop {
            let page = self.own.members_after(id, after.as_ref(), PAGE)?;
            after = page.last().map(|(user, _)| user.clone());
            for (user, _) in page {
                if self.later.role_of(&user, id)?.is_none() && self.is_same_user(&user)? {
                    let (actor, conversation, members) = (Actor::Admin, id.clone(), vec![user]);
                    self.ended.commands.push(Command::RemoveMembers {
                        actor,
                        conversation,
                        members,
                    });
                }
            }
            if after.is_none() {
                break;
            }
        }
        for user in self.later.banned(id)?.difference(&self.own.banned(id)?) {
            self.ended.commands.push(Command::Restrain {
                actor: Actor::Admin,
                conversation: id.clone(),
                user: user.clone(),
                payload: MuteOrBan::Banned { on: true },
            });
        }
        Ok(())
    }
}
