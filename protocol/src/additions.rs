//! Fields that requests gained after their Rust types were released.
//!
//! A new field in one of those types would break the callers that build it. So these are read beside the [`Request`].

use crate::fields::{Fields, Refusal};
use crate::request::{Operation, OperationKind, Request};
use crate::value::Value;

/// The fields of a request that its [`Operation`] has no place for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Additions {
    /// Of `set_notifications`: messages that mention the user notify even while notifications are off.
    pub mentions: bool,
}

/// A request with all its fields.
pub type WholeRequest = (Request, Additions);

/// Reads an operation's fields, the added ones too.
pub(crate) fn read(
    kind: OperationKind,
    value: Value<'_>,
) -> Result<(Operation, Additions), Refusal> {
    let mut fields = Fields::new(kind.as_str(), value)?;
    let operation = Operation::read(kind, &mut fields)?;
    let mentions = kind == OperationKind::SetNotifications && fields.flag("mentions")?;
    Ok((operation, Additions { mentions }))
}
