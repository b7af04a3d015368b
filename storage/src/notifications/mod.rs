//! Push tokens, badges, and each member's preferences for a conversation.

mod model;
pub(crate) mod keys;
pub(crate) mod preferences;
pub(crate) mod query;
pub(crate) mod tokens;

pub use self::model::{Preferences, PreferencesUpdate};
