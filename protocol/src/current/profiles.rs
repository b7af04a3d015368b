//! User profiles.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};
#[cfg(feature = "schema")]
use utoipa::ToSchema as _;
#[cfg(feature = "schema")]
use utoipa::openapi::{ObjectBuilder, Ref};

use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::{MAX_DATA_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES};
#[cfg(feature = "schema")]
use crate::wire::schema;

/// A user's public profile. `set_profile` replaces all of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Profile {
    /// The display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Name))]
    pub name: Option<CompactString>,
    /// The picture's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Picture))]
    pub picture: Option<CompactString>,
    /// The application's own data.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Data))]
    pub data: BTreeMap<CompactString, CompactString>,
}

impl FromFields for Profile {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            name: f.optional_text("name", MAX_NAME_BYTES)?,
            picture: f.optional_text("picture", MAX_PICTURE_BYTES)?,
            data: f.optional_texts("data", MAX_DATA_BYTES)?.unwrap_or_default(),
        })
    }
}

/// Reads users' profiles.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct QueryProfiles {
    #[cfg_attr(feature = "schema", schema(value_type = schema::ProfileUsers))]
    pub users: Vec<CompactString>,
    /// Subscribes this connection to these profiles. An empty `users` unsubscribes from all.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "schema", schema(default = false))]
    pub watch: bool,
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

/// A watched user's profile changed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ProfilePush {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub user: CompactString,
    /// The new profile; empty if the user has none.
    pub profile: Profile,
}
