//! Members: joining and leaving, roles, mutes, bans and permissions.

mod model;
mod limits;
pub(crate) mod keys;
pub(crate) mod set;
pub(crate) mod apply;
pub(crate) mod stays;
pub(crate) mod consent;
mod authors;
pub(crate) mod moderation;
pub(crate) mod rights;
pub(crate) mod query;

pub use self::limits::{
    MAX_BANNED, MAX_LISTED_MEMBERS, MAX_MEMBERS, MAX_MEMBERS_PER_COMMAND,
    MAX_MEMBERS_TOLD_OF_CHANGES,
};
pub use self::model::{Member, MemberChange, Members, MembershipRecord, MuteOrBan, Role, Stay};
pub use self::query::MemberSummary;
