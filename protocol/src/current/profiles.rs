//! User profiles.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};
#[cfg(feature = "schema")]
use utoipa::ToSchema as _;
#[cfg(feature = "schema")]
use utoipa::openapi::{ObjectBuilder, Ref};

use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::{MAX_NAME_BYTES, MAX_PICTURE_BYTES};
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::text_enum;

text_enum! {
    /// What sets a user apart from ordinary ones.
    UserKind {
        /// Reaches only the conversations that an administrator has chosen, and their members.
        #[default]
        Guest = "guest",
        /// A program.
        Bot = "bot",
    }
}

wire_struct! {
    /// A user's public profile. `set_profile` replaces all of it.
    #[derive(Deserialize)]
    pub struct Profile {
        /// The display name.
        name: optional_text(Name, MAX_NAME_BYTES),
        /// The picture's address.
        picture: optional_text(Picture, MAX_PICTURE_BYTES),
        /// The application's own data.
        data: data,
        /// Only the node sets it, and it is absent for an ordinary user.
        kind: optional(UserKind),
    }
}

impl FromFields for Profile {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            name: f.optional_text("name", MAX_NAME_BYTES)?,
            picture: f.optional_text("picture", MAX_PICTURE_BYTES)?,
            data: f.texts("data", crate::wire::limits::MAX_DATA_BYTES)?,
            kind: None,
        })
    }
}

wire_struct! {
    /// Reads users' profiles.
    pub struct QueryProfiles {
        users: described((Vec<CompactString>) as schema::ProfileUsers),
        /// Subscribes this connection to these profiles. An empty `users` unsubscribes from all.
        watch: flag,
    }
}

impl FromFields for QueryProfiles {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self { watch: f.flag("watch")?, users: f.ids("users")? })
    }
}

/// Profiles by user. Users without one are left out.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
#[non_exhaustive]
pub struct Profiles {
    pub users: BTreeMap<CompactString, Profile>,
}

#[cfg(feature = "schema")]
crate::impl_schema!(
    Profiles,
    "Profiles",
    ObjectBuilder::new()
        .description(Some("Profiles by user. Users without one are left out."))
        .additional_properties(Some(schema::Schema::from(Ref::from_schema_name(Profile::name())))),
    refers to Profile
);

response! {
    /// A watched user's profile changed.
    pub struct ProfilePush {
        user: id,
        /// The new profile; empty if the user has none.
        profile: plain(Profile),
    }
}
