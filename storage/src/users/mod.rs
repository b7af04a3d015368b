//! Users: sign-in, guests, suspension, sign-out, export and deletion.

mod model;
mod limits;
pub(crate) mod keys;
pub(crate) mod access;
pub(crate) mod admin_access;
pub(crate) mod kind;
pub(crate) mod own_limits;
pub(crate) mod sign_in;
pub(crate) mod delete;
mod anonymize;
pub(crate) mod traces;
pub(crate) mod query;
mod export;

pub use self::access::Access;
pub use self::admin_access::{AccessChange, AdminAccess};
pub use self::export::{Reading, Writings};
pub use self::kind::UserKind;
pub use self::limits::{
    ERASE_STEP_WORK, ERASE_WORK, ERASE_WORK_BYTES, ERASED_PER_COMMAND, ERASED_RELATIONS,
};
pub use self::model::{Deletion, Erasing, Reuse, Trace, UserChange, UserRecord};
pub use self::sign_in::SignInChange;
