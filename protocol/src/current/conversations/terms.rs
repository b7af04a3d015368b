//! A conversation's permissions.

use serde::{Deserialize, Serialize};

use crate::wire::fields::{Fields, Refusal};
use crate::wire::serialize::text_enum;
use crate::wire::value::Value;

text_enum! {
    /// Who may do something in a conversation.
    Who {
        /// All members.
        #[default]
        Members = "members",
        /// Its owner and admins.
        Admins = "admins",
    }
}

text_enum! {
    /// How much history a new member sees.
    Past {
        /// All of it.
        #[default]
        All = "all",
        /// Messages sent after joining.
        Joined = "joined",
    }
}

/// Who may make a user a member: `added` (the default), only those who may add members; `anyone`, also the user itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Joining {
    /// Only those who may add members.
    Added,
    /// Also the user itself, by `join`.
    Anyone,
}

/// A conversation's permissions. An omitted one depends on its kind: in a channel only the owner and admins write, add
/// and change, elsewhere all members do; and new members see the whole history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Terms {
    /// Who writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub write: Option<Who>,
    /// Who adds members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub add: Option<Who>,
    /// Who changes its name, picture, data and pinned messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub change: Option<Who>,
    /// What new members see: all messages, or those sent after they joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub history: Option<Past>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub join: Option<Joining>,
}

impl Terms {
    /// Whether none is set.
    pub fn are_none(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn read(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let mut fields = Fields::new("terms", f.take("terms").unwrap_or(Value::Null))?;
        Ok(Self {
            write: fields.optional_word("write", Who::from_text)?,
            add: fields.optional_word("add", Who::from_text)?,
            change: fields.optional_word("change", Who::from_text)?,
            history: fields.optional_word("history", Past::from_text)?,
            join: fields.optional_word("join", |text| match text {
                "added" => Some(Joining::Added),
                "anyone" => Some(Joining::Anyone),
                _ => None,
            })?,
        })
    }
}
