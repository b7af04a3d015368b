//! Operations, responses and pushes of any version: a released type, or one that was [added](crate::added) since.

use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

use crate::added::{AddedAnswer, AddedKind, AddedOperation, AddedPush};
use crate::additions::{self, Additions};
use crate::fields::{Fields, Refusal};
use crate::reply::{ErrorBody, OkBody, Push};
use crate::request::{Operation, OperationKind};
use crate::value::Value;

/// Any operation, with all its fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AnyOperation {
    /// A released one.
    Released(Operation, Additions),
    /// One that was added since.
    Added(AddedOperation),
}

impl AnyOperation {
    /// Which operation it is.
    pub fn kind(&self) -> AnyKind {
        match self {
            Self::Released(operation, _) => operation.kind().into(),
            Self::Added(operation) => operation.kind().into(),
        }
    }

    /// Checks an operation's fields.
    pub(crate) fn read(kind: AnyKind, value: Value<'_>) -> Result<Self, Refusal> {
        let mut fields = Fields::new(kind.as_str(), value)?;
        match kind {
            AnyKind::Released(kind) => additions::read(kind, &mut fields),
            AnyKind::Added(kind) => AddedOperation::read(kind, &mut fields).map(Self::Added),
        }
    }
}

impl From<Operation> for AnyOperation {
    fn from(operation: Operation) -> Self {
        Self::Released(operation, Additions::default())
    }
}

/// The envelope of a request for any operation.
pub(crate) struct AnyRequest<'a>(pub(crate) u64, pub(crate) &'a AnyOperation);

impl Serialize for AnyRequest<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Added<'a> {
            id: u64,
            #[serde(flatten)]
            operation: &'a AddedOperation,
        }

        match *self {
            Self(id, AnyOperation::Added(operation)) => {
                Added { id, operation }.serialize(serializer)
            }
            Self(id, AnyOperation::Released(operation, additions)) => {
                let mut map = serializer.serialize_map(Some(2))?;
                map.serialize_entry("id", &id)?;
                additions.serialize_entry(operation, &mut map)?;
                map.end()
            }
        }
    }
}

/// Any operation, without its fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AnyKind {
    /// A released one.
    Released(OperationKind),
    /// One that was added since.
    Added(AddedKind),
}

impl AnyKind {
    /// All operations of this version.
    pub fn all() -> impl Iterator<Item = Self> {
        let released = OperationKind::ALL.iter().copied().map(Self::Released);
        released.chain(AddedKind::ALL.iter().copied().map(Self::Added))
    }

    /// Its position in [`AnyKind::all`].
    pub fn index(self) -> usize {
        match self {
            Self::Released(kind) => kind as usize,
            Self::Added(kind) => OperationKind::ALL.len() + kind as usize,
        }
    }

    /// The operation's key in the envelope.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Released(kind) => kind.as_str(),
            Self::Added(kind) => kind.as_str(),
        }
    }

    pub(crate) fn from_text(text: &str) -> Option<Self> {
        let released = OperationKind::from_text(text).map(Self::Released);
        released.or_else(|| AddedKind::from_text(text).map(Self::Added))
    }

    /// The same, if it is a released one.
    pub fn released(self) -> Option<OperationKind> {
        if let Self::Released(kind) = self { Some(kind) } else { None }
    }
}

/// The response to any operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum AnyAnswer {
    /// One of a released type.
    Released(OkBody),
    /// One that was added since.
    Added(AddedAnswer),
}

/// Any push.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum AnyPush {
    /// A released one.
    Released(Push),
    /// One that was added since.
    Added(AddedPush),
}

/// Any envelope from a node: a [`ServerFrame`](crate::ServerFrame), or one that was added since.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum AnyFrame {
    /// The outcome of the request with this ID.
    Outcome(u64, Result<AnyAnswer, ErrorBody>),
    /// Nobody asked for it.
    Push(AnyPush),
}

macro_rules! from {
    ($($any:ident: $released:ty, $added:ty;)*) => {$(
        impl From<$released> for $any {
            fn from(value: $released) -> Self {
                Self::Released(value)
            }
        }

        impl From<$added> for $any {
            fn from(value: $added) -> Self {
                Self::Added(value)
            }
        }
    )*};
}

from! {
    AnyKind: OperationKind, AddedKind;
    AnyAnswer: OkBody, AddedAnswer;
    AnyPush: Push, AddedPush;
}
