//! User profiles.

pub mod stored;
pub(crate) mod watch;

use std::collections::BTreeMap;

use roost_protocol::limits::MAX_PROFILES;
use roost_protocol::size::MAX_PAGE_BYTES;
use roost_protocol::{
    CompactString, ErrorBody, ErrorCode, Profile, Profiles, QueryProfiles, build,
};
use roost_storage::command::Command;
use roost_storage::files::FileId;
use roost_storage::model::UserId;
use roost_storage::store::MetadataKey;
use serde_json::{Value, json};

use self::stored::{decode_profile, encode_profile};
use roost_storage::Fault;
use roost_storage::store::View;
use roost_storage::users::UserKind;

use crate::convert::user_ids;
use crate::errors::error;
use crate::filter::question::Content;
use crate::limits::{PROFILES_THAT_FIT, check_count};
use crate::policies::audience_of;
use crate::policies::{may_read_profile, stored_in};
use crate::providers;
use crate::reads::Reads;
use crate::requests::query::{Query, Reader};
use crate::requests::write::{Encoder, Write};

/// A user's profile with its kind; `None` if it has neither.
pub(crate) fn shown(view: &View<'_>, user: &UserId) -> Result<Option<Profile>, Fault> {
    let stored =
        view.metadata(&MetadataKey::User(user.clone()))?.and_then(|it| decode_profile(&it));
    let kind = view.access(user)?.kind.map(|kind| match kind {
        UserKind::Guest { .. } => roost_protocol::UserKind::Guest,
        UserKind::Bot => roost_protocol::UserKind::Bot,
    });
    Ok(stored.or(kind.map(|_| Profile::default())).map(|it| build!(Profile { kind, ..it })))
}

impl Write for Profile {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let user = by.user.clone();
        let value = self.is_visible().then(|| encode_profile(self));
        Ok(match value.clone().zip(self.picture.as_deref().and_then(FileId::of_picture)) {
            Some((profile, picture)) => Command::SetProfile { user, profile, picture },
            None => Command::SetMetadata { about: MetadataKey::User(user), value },
        })
    }
}

impl Content for Profile {
    fn is_visible(&self) -> bool {
        *self != Self::default()
    }

    fn filter_payload(&self) -> Value {
        json!(self)
    }
}

impl Query for QueryProfiles {
    async fn answer(self, by: Reader<'_>) -> Result<Profiles, ErrorBody> {
        by.catch_up(None).await?;
        let watches = &by.service.hub.profiles;
        let is_watching = self.watch && by.device.is_some() && !by.notifier.is_quiet();
        check_count("users", self.users.len(), MAX_PROFILES)?;
        let users = user_ids(&self.users)?;
        // Before the profiles are read, so that no change is missed.
        if is_watching && users.is_empty() {
            watches.unwatch(&by.notifier);
        } else if is_watching {
            watches.watch(&by, &users)?;
        }
        // Policies do not restrict a backend.
        let reader = by.device.is_some().then_some(by.user);
        if reader.is_some() && !users.is_empty() {
            // A policy or a block may have been acknowledged at another node. Without a leader, this node's state decides.
            providers::catch_up(by.service).await;
        }
        let (profiles, hidden) = by.service.reads.profiles(reader, users).await?;
        if is_watching {
            watches.hide(&by.notifier, hidden);
        }
        Ok(profiles)
    }
}

impl Reads {
    /// The profiles that a user, or a backend, may read; and the users whose profiles are hidden.
    async fn profiles(
        &self,
        reader: Option<UserId>,
        users: Vec<UserId>,
    ) -> Result<(Profiles, Vec<UserId>), ErrorBody> {
        let found = self.view(move |view| {
            let policy = stored_in(view)?.profile_readers;
            let audience =
                reader.as_ref().map_or(Ok(policy), |it| audience_of(view, it, policy))?;
            let mut found = BTreeMap::<CompactString, _>::new();
            let mut hidden = Vec::new();
            for user in users {
                // The record first: whoever sees a change also sees the block that preceded it.
                let profile = shown(view, &user)?;
                if let Some(reader) = &reader
                    && !may_read_profile(view, audience, reader, &user)?
                {
                    hidden.push(user);
                } else if let Some(profile) = profile {
                    found.insert(user.into(), profile);
                }
            }
            Ok((found, hidden))
        });
        let (found, hidden) = found.await?;
        // JSON is the longer encoding.
        let bytes = || serde_json::to_vec(&found).map_or(usize::MAX, |json| json.len());
        if found.len() > PROFILES_THAT_FIT && bytes() > MAX_PAGE_BYTES {
            let message = format!(
                "the profiles of these `users` do not fit in one frame; request at most {PROFILES_THAT_FIT}"
            );
            return Err(error(ErrorCode::TooLarge, message));
        }
        Ok((build!(Profiles { users: found }), hidden))
    }
}
