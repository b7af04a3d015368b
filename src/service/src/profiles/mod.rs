//! User profiles.

pub(crate) mod stored;
pub(crate) mod watch;

use std::collections::BTreeMap;

use roost_protocol::current::{Profile, Profiles, QueryProfiles};
use roost_protocol::limits::MAX_PROFILES;
use roost_protocol::size::MAX_PAGE_BYTES;
use roost_protocol::{CompactString, ErrorBody, ErrorCode, build};
use roost_storage::command::Command;
use roost_storage::model::FileId;
use roost_storage::store::MetadataKey;
use serde_json::{Value, json};

use self::stored::{decode_profile, encode_profile};
use crate::convert::user_ids;
use crate::errors::error;
use crate::filter::question::Content;
use crate::limits::{PROFILES_THAT_FIT, check_count};
use crate::reads::Reads;
use crate::requests::query::{Query, Reader};
use crate::requests::write::{Encoder, Write};

impl Write for Profile {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let user = by.user.clone();
        let value = self.is_visible().then(|| encode_profile(self));
        Ok(match value.clone().zip(self.picture.as_deref().and_then(FileId::of_picture)) {
            Some((profile, picture)) => Command::SetProfile { user, profile, picture },
            // A `Note` command sets or removes the metadata record with the key `about`.
            None => Command::Note { about: MetadataKey::User(user), value },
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
        // Before the profiles are read, so that no change is missed.
        if self.watch && by.device.is_some() && !by.notifier.is_quiet() {
            let watches = &by.service.hub.profiles;
            match self.users.len() {
                0 => watches.unwatch(&by.notifier),
                1..=MAX_PROFILES => watches.watch(&by.notifier, &user_ids(&self.users)?)?,
                _ => {}
            }
        }
        by.service.reads.profiles(&self).await
    }
}

impl Reads {
    /// Reads users' profiles.
    pub(crate) async fn profiles(&self, request: &QueryProfiles) -> Result<Profiles, ErrorBody> {
        check_count("users", request.users.len(), MAX_PROFILES)?;
        let users = user_ids(&request.users)?;
        let found = self.view(move |view| {
            let mut found = BTreeMap::<CompactString, _>::new();
            for user in users {
                let record = view.metadata(&MetadataKey::User(user.clone()))?;
                let profile = record.and_then(|record| decode_profile(&record));
                found.extend(profile.map(|profile| (user.into(), profile)));
            }
            Ok(found)
        });
        let found = found.await?;
        // JSON is the longer encoding.
        let bytes = || serde_json::to_vec(&found).map_or(usize::MAX, |json| json.len());
        if found.len() > PROFILES_THAT_FIT && bytes() > MAX_PAGE_BYTES {
            let message = format!(
                "the profiles of these `users` do not fit in one frame; request at most {PROFILES_THAT_FIT}"
            );
            return Err(error(ErrorCode::TooLarge, message));
        }
        Ok(build!(Profiles { users: found }))
    }
}
