//! The protocol's current types, one module for each feature. The server uses no others, and new programs should do the same.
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

/// A struct literal for the `non_exhaustive` types of [`current`](crate::current). Omitted fields have their defaults.
///
/// ```
/// use roost_protocol::{build, current::History};
///
/// let request = build!(History { conversation: "g-0-1".into(), thread: Some(7) });
/// assert_eq!(request.limit, None);
/// ```
#[macro_export]
macro_rules! build {
    ($type:path { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        let mut built = <$type as ::core::default::Default>::default();
        $(built.$field = $crate::build!(@value $field $($value)?);)*
        built
    }};
    (@value $field:ident) => { $field };
    (@value $field:ident $value:expr) => { $value };
}
