//! Conversations: their permissions, their creation and changes, and the list of a user.

mod terms;
mod label;
mod summary;
mod field_order;
mod browse;
mod change;
mod list;

pub use self::browse::*;
pub use self::change::*;
pub use self::label::*;
pub use self::list::*;
pub use self::summary::*;
pub use self::terms::*;
