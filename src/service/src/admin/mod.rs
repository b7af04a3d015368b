//! Cluster and node administration, as typed methods of [`Service`](crate::Service). Each feature's methods are in its
//! own module.
//!
//! Each takes a [proof](crate::Proof) of the rights that it needs, validates its request, and executes it.

mod links;
pub mod demo_users;
mod dev;

pub(crate) mod conditional;
pub mod status;
mod nodes;
mod join;
mod keys;
mod check;

use roost_protocol::ErrorBody;

use crate::errors::bad_request;
use crate::limits::MAX_OUTLET_NAME_BYTES;

pub(crate) use self::check::Check;
pub use self::conditional::{ChangeError, Precondition, Tagged};

pub(crate) use self::links::Links;
pub use self::links::console_device;

/// The reason recorded for a manual pause.
pub const PAUSED: &str = "an administrator paused it";

/// Validates the name of a push sender, WeChat bridge or site.
pub fn check_name(name: &str) -> Result<(), ErrorBody> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if is_plain && (1..=MAX_OUTLET_NAME_BYTES).contains(&name.len()) {
        return Ok(());
    }
    Err(bad_request(format!(
        "`name` must be 1 to {MAX_OUTLET_NAME_BYTES} letters, digits, `-` or `_`"
    )))
}
