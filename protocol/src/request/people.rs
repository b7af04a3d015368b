//! What a client says of people and conversations: names, pictures, rights.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::fields::{Fields, FromFields, Refusal};
use crate::limits::{MAX_DATA_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES};
use crate::model::{Role, Terms};

/// Changes a conversation's name, picture, data or permissions. Omitted fields stay; an empty string clears one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChangeConversation {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// Changes it only if it still has this version.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub version: Option<u64>,
    /// Its display name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Name))]
    pub name: Option<CompactString>,
    /// Where its picture is.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Picture))]
    pub picture: Option<CompactString>,
    /// The application's own data, all of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Data))]
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    /// Its permissions.
    #[serde(skip_serializing_if = "Terms::are_none")]
    pub terms: Terms,
}

impl FromFields for ChangeConversation {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            version: f.optional_u64("version")?,
            name: f.text("name", MAX_NAME_BYTES)?.map(CompactString::from),
            picture: f.text("picture", MAX_PICTURE_BYTES)?.map(CompactString::from),
            data: f.optional_texts("data", MAX_DATA_BYTES)?,
            // Read with the additions.
            terms: Terms::default(),
        })
    }
}

/// Changes a member's role. A new owner replaces the previous one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SetRole {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// Whose.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub user: CompactString,
    /// What the member is from now on.
    pub role: Role,
}

impl FromFields for SetRole {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            user: f.id("user")?,
            role: f.word("role", Role::from_text)?,
        })
    }
}

/// What a user shows to others. `set_profile` replaces all of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Profile {
    /// The name that others read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Name))]
    pub name: Option<CompactString>,
    /// Where the picture is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Picture))]
    pub picture: Option<CompactString>,
    /// The application's own data.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Data))]
    pub data: BTreeMap<CompactString, CompactString>,
}

impl FromFields for Profile {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            name: f.text("name", MAX_NAME_BYTES)?.map(CompactString::from),
            picture: f.text("picture", MAX_PICTURE_BYTES)?.map(CompactString::from),
            data: f.optional_texts("data", MAX_DATA_BYTES)?.unwrap_or_default(),
        })
    }
}

/// Asks what users show of themselves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct QueryProfiles {
    /// The users.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::ProfileUsers))]
    pub users: Vec<CompactString>,
}

impl FromFields for QueryProfiles {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self { users: f.ids("users")? })
    }
}
