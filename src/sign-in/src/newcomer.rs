//! Whether a user ID is free for a person, and that person's name and first groups.

use roost_config::auth::COMMAND_LINE;
use roost_protocol::limits::MAX_NAME_BYTES;
use roost_protocol::{
    AddMembers, ConversationKind, CreateConversation, ErrorBody, ErrorCode, Profile, Switch, Terms,
    Who, build,
};
use roost_storage::model::UserId;
use roost_storage::store::MetadataKey;

use super::record::{self, Record};
use crate::SignIn;
use crate::needs::admin::demo_users;
use crate::needs::convert::user_id;
use crate::needs::errors::error;
use crate::needs::profiles::stored::decode_profile;
use crate::needs::requests::backend::unique_key;
use roost_storage::users::{Access, UserKind};

/// A user with more conversations than this counts as in use, without reading them all.
const MAX_CONVERSATIONS: usize = 100;
/// The default device of `roost tail`.
const TAIL_DEVICE: &str = "cli";

/// What the cluster has under a user ID.
pub(super) struct Standing {
    /// Why no person can have it, in words that follow the ID.
    pub(super) obstacle: Option<&'static str>,
    /// Whether somebody has used it. Others' messages to an unknown ID do not count, or anybody could block it.
    pub(super) is_in_use: bool,
    /// Whether somebody has connected as this user, other than with the command line.
    pub(super) has_signed_in: bool,
    /// Whether that began when the tokens of `token_jwks` were not yet bound.
    pub(super) predates_bindings: bool,
    pub(super) binding: Option<u128>,
    pub(super) has_account: bool,
    pub(super) is_imported: bool,
    pub(super) has_conversations: bool,
    pub(super) access: Access,
    pub(super) profile: Profile,
    pub(super) record: Record,
}

pub(super) async fn standing(service: &SignIn, user: &UserId) -> Result<Standing, ErrorBody> {
    let (_, record) = record::read(service, user).await?;
    let hooks = service.cluster().store().feed().webhooks;
    let is_bot = hooks.iter().any(|(_, hook)| hook.settings.user.as_ref() == Some(user));
    let (id, now_ms) = (user.clone(), service.unix_ms());
    let read = service.reads.view(move |view| {
        let access = view.access(&id)?;
        let obstacle = if view.deleted_to_ms(&id)? == Some(u64::MAX) {
            Some("which was deleted; `roost user restore` allows it again")
        } else if is_bot || access.kind == Some(UserKind::Bot) {
            Some("which is a bot")
        } else if id.as_str().starts_with(COMMAND_LINE) || demo_users::name(&id).is_some() {
            Some("which Roost uses itself")
        } else {
            None
        };
        let profile = view.metadata(&MetadataKey::User(id.clone()))?;
        let (conversations, more) = view.conversations(&id, None, MAX_CONVERSATIONS, now_ms)?;
        // Writing marks as read too, also by a backend or an import.
        let has_read = more || conversations.iter().any(|it| it.read > 0);
        let (was_seen, devices) = (view.last_seen_ms(&id)?.is_some(), view.devices(&id)?);
        let is_operators = !devices.is_empty()
            && devices.iter().all(|(it, _)| it.is_passive() || it.as_str() == TAIL_DEVICE);
        // After the devices, since an account is bound before it connects.
        let binding = view.binding(&id)?;
        Ok(Standing {
            obstacle,
            is_in_use: has_read
                || was_seen
                || binding.is_some()
                || profile.is_some()
                || record.unused_name.is_some(),
            has_signed_in: was_seen && !is_operators,
            predates_bindings: view.predates_bindings(&id)?,
            binding,
            has_account: crate::needs::users::providers::has_account(view, &id)?,
            is_imported: view.has_imported_profile(&id)?.is_some(),
            has_conversations: !conversations.is_empty(),
            access,
            profile: profile.and_then(|it| decode_profile(&it)).unwrap_or_default(),
            record,
        })
    });
    read.await
}

/// A user whom an administrator has named.
pub(super) async fn existing_user(service: &SignIn, user: &str) -> Result<UserId, ErrorBody> {
    let user = user_id(user)?;
    service.read_barrier().await?;
    let exists = service.reads.read_inline(|view| view.has_user(&user))?;
    exists.then_some(user).ok_or_else(|| error(ErrorCode::NotFound, "user not found"))
}

pub(super) fn profile(service: &SignIn, user: &UserId) -> Result<Profile, ErrorBody> {
    let stored = service.reads.metadata(&MetadataKey::User(user.clone()))?;
    Ok(stored.and_then(|it| decode_profile(&it)).unwrap_or_default())
}

/// Changes the name in a user's profile, and keeps the rest.
pub(super) async fn set_name(service: &SignIn, user: &UserId, name: &str) -> Result<(), ErrorBody> {
    let mut profile = profile(service, user)?;
    let name = (0..=name.len().min(MAX_NAME_BYTES))
        .rev()
        .find_map(|end| name.get(..end))
        .unwrap_or_default();
    // A site's names are its hub's.
    if profile.name.replace(name.into()).as_deref() != Some(name) && !service.is_site()? {
        service.as_user(user.clone(), profile).await?;
    }
    Ok(())
}

/// Adds a user to the groups with these keys, except a guest, and those that the user has left. The next sign-in repeats what fails.
pub(super) async fn join_groups(service: &SignIn, user: &UserId, keys: &[String]) {
    for key in keys {
        if let Err(why) = join(service, user, key).await {
            tracing::warn!(
                user = user.as_str(),
                key,
                why = why.message,
                "a person could not join a group"
            );
        }
    }
}

async fn join(service: &SignIn, user: &UserId, key: &str) -> Result<(), ErrorBody> {
    let (member, name) = (user.clone(), key.to_owned());
    let read = service.reads.view(move |view| {
        let (id, mut stays_out) = (view.keyed(&name)?, view.access(&member)?.is_guest());
        if let Some(id) = &id {
            stays_out |= view.role_of(&member, id)?.is_some()
                || view.has_left(id, &member)?
                || view.banned(id)?.contains(&member);
        }
        Ok((id, stays_out))
    });
    let members = vec![user.as_str().into()];
    let conversation = match read.await? {
        (_, true) => return Ok(()),
        (Some(id), _) => id.into(),
        // The first to sign in must not own everybody's group.
        (None, _) => {
            let creation = build!(CreateConversation {
                kind: ConversationKind::Group,
                members: members.clone(),
                name: Some(key.into()),
                key: Some(key.into()),
                terms: build!(Terms {
                    managed: Some(true),
                    add: Some(Who::Admins),
                    change: Some(Who::Admins)
                })
                .with(Switch::Notices)
                .with(Switch::QuietThreads),
                client_id: unique_key()
            });
            service.as_user(user.clone(), creation).await?.conversation
        }
    };
    service.as_backend(build!(AddMembers { conversation, members })).await.map(drop)
}
