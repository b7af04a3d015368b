//! The protocol's types, one module for each feature. The crate's root exports them too.
//!
//! [`operations!`](crate::operations) declares every operation. Structs may gain fields, so other
//! crates create them with [`build!`](crate::build) or from their `Default`. The error envelope and
//! the string enums, such as [`Role`], are exhaustive.

mod errors;
mod responses;
mod devices;
mod files;
mod reactions;
mod messages;
mod receipts;
mod retention;
mod members;
mod conversations;
mod relations;
mod profiles;
mod queues;
mod notifications;
mod presence;
mod signals;
mod reports;
mod search;
mod operations;
mod frames;

pub use self::conversations::*;
pub use self::devices::*;
pub use self::errors::*;
pub use self::files::*;
pub use self::frames::*;
pub use self::members::*;
pub use self::messages::*;
pub use self::notifications::*;
pub use self::operations::*;
pub use self::presence::*;
pub use self::profiles::*;
pub use self::queues::*;
pub use self::reactions::*;
pub use self::receipts::*;
pub use self::relations::*;
pub use self::reports::*;
pub use self::responses::*;
pub use self::retention::*;
pub use self::search::*;
pub use self::signals::*;

/// A struct literal for the `non_exhaustive` types of this crate. Omitted fields have their defaults, or the values of a `..base`.
///
/// ```
/// use roost_protocol::{History, build};
///
/// let request = build!(History { conversation: "g-0-1".into(), thread: Some(7) });
/// assert_eq!(request.limit, None);
/// ```
#[macro_export]
macro_rules! build {
    ($type:path { $($field:ident $(: $value:expr)?),* $(,)? }) => {
        $crate::build!($type { $($field $(: $value)?,)* ..::core::default::Default::default() })
    };
    ($type:path { $($field:ident $(: $value:expr)?,)* ..$base:expr }) => {{
        let mut built: $type = $base;
        $(built.$field = $crate::build!(@value $field $($value)?);)*
        built
    }};
    (@value $field:ident) => { $field };
    (@value $field:ident $value:expr) => { $value };
}
