//! The responses that many operations share.

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize};

response! {
    /// The operation took effect.
    #[derive(Copy)]
    pub struct Done {
        /// A node that applied this log index shows the effect.
        applied: defaulted(u64),
    }
}

/// A response without fields. Any value decodes as one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Empty {}

impl<'de> Deserialize<'de> for Empty {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        IgnoredAny::deserialize(deserializer).map(|_| Self {})
    }
}
