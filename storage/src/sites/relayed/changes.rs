//! Runs a site's [`Change`] through the handler that the same person's request at the hub would get.

use super::{Writer, no_message};
use crate::command::{Actor, Reach};
use crate::conversations::{ConversationUpdate, Terms, update};
use crate::files::query::FileLookup as _;
use crate::files::{Holder, removal};
use crate::governance::Governance;
use crate::members::apply as members;
use crate::model::{ConversationId, SiteId};
use crate::reports::{self, MessageReport, Reported};
use crate::sites::{Change, copies, registry, require_users};
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, metadata};
use crate::users::ERASE_WORK;
use crate::users::delete::check_not_deleted;
use crate::users::query::DeletionLookup as _;
use crate::{profiles, relations};

impl Change {
    pub(super) fn reach<'a>(&self, id: &'a ConversationId) -> Reach<'a> {
        match self {
            Self::Add(users) | Self::Remove(users) => Reach::Changes(id, users.len()),
            Self::Leave | Self::Join => Reach::Changes(id, 1),
            Self::Describe { .. } | Self::Pin(..) => Reach::Members(id),
            Self::RemoveFile(_) => Reach::Users(ERASE_WORK as usize),
            Self::Profile(..)
            | Self::Relate(..)
            | Self::ReportUser { .. }
            | Self::ReportMessage { .. } => Reach::Users(2),
        }
    }
}

impl Writer<'_> {
    pub(super) fn change(self, tx: &mut Tx<'_>, change: Change) -> Result<(), Refusal> {
        let Self { user, id, .. } = self;
        check_not_deleted(tx, [user])?;
        let actor = &Actor::User(user.clone());
        let seq_of = |tx: &Tx<'_>, message| {
            let found = copies::find(tx, (id, &SiteId::hub()), &message)?;
            Ok::<_, Refusal>(found.ok_or_else(no_message)?.seq)
        };
        match change {
            Change::Add(named) => {
                require_users(tx, &named)?;
                let mut users = Vec::new();
                for user in named {
                    users.extend(tx.deletion(&user)?.is_none().then_some(user));
                }
                members::add(tx, actor, id, users)?
            }
            Change::Remove(users) => members::remove(tx, actor, id, users)?,
            Change::Leave => members::leave(tx, user, id)?,
            Change::Join => members::join_open(tx, user, id)?,
            Change::Describe { name, picture, picture_file, data } => {
                let new = ConversationUpdate { name, picture, data, terms: Terms::default() };
                let picture = (picture_file.as_ref(), Holder::Conversation(id.clone()));
                return self.with_picture(tx, picture, |tx| {
                    update::describe(tx, actor, id, None, new, &Governance::default())
                });
            }
            Change::Pin(message, on) => update::pin(tx, actor, id, seq_of(tx, message)?, on)?,
            Change::Profile(Some(profile), Some(picture)) => {
                return self.with_picture(
                    tx,
                    (Some(&picture), Holder::Profile(user.clone())),
                    |tx| profiles::set_with_picture(tx, user, profile, picture.file.id),
                );
            }
            Change::Profile(profile, _) => {
                metadata::set(tx, MetadataKey::User(user.clone()), profile)?
            }
            Change::Relate(other, new) => {
                require_users(tx, [&other])?;
                relations::update(tx, user, &other, new)?
            }
            Change::ReportUser { user: other, reason } => {
                reports::report(tx, user.clone(), Reported::User(other), reason)?
            }
            Change::ReportMessage { id: message, reason, text } => {
                let report =
                    MessageReport::new(user.clone(), id.clone(), seq_of(tx, message)?, reason);
                reports::report_message(tx, MessageReport { text, ..report })?
            }
            // Here a file belongs to the first person whose message brought it, who may only have forwarded it.
            Change::RemoveFile(file) => match tx.live_file(file)?.map(|it| it.owner) {
                None => return Ok(()),
                Some(Some(owner)) if registry::was_person(tx, self.site.0, &owner)? => {
                    removal::remove(tx, &Actor::User(owner), file)?
                }
                Some(_) => removal::remove(tx, actor, file)?,
            },
        };
        Ok(())
    }
}
