//! The columns of the [table of commands](super::table), and the macro that turns its rows into code.
//!
//! A row's expressions see the command's fields. A row that lacks a required column does not compile.
//!
//! | column | meaning |
//! | --- | --- |
//! | `version` | The [version] that introduced the command. Under an older one it is rejected before its handler runs. |
//! | `values` | Optional: the version that its values need, if a field's type has grown since. The handler checks it. |
//! | `precheck` | Optional: a check whose rejection precedes that of `version` in released logs. A new command has none. |
//! | `reach` | Whose queues it writes to, or a number of users that stands for other work of a similar cost. |
//! | `adds` | Whether it adds data, and so is rejected when a disk is full. |
//! | `fingerprint` | Optional: the hash by which a retry with the same client ID is recognized. |
//! | `apply` | Its handler. |
//!
//! A row begins with the command's number in the log. Its size follows from its fields.

use super::Rejection;
use crate::bots::{Answer, FullAnswer};
use crate::limits::MAX_FAN_OUT;
use crate::model::ConversationId;
use crate::store::tx::Tx;
use crate::users::ERASE_WORK;
use crate::version;

/// A command's fan-out: the users whose queues it appends to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach<'a> {
    /// At most this many users.
    Users(usize),
    /// A conversation's members.
    Members(&'a ConversationId),
    /// A conversation's members, once for each of this many joins or departures.
    Changes(&'a ConversationId, usize),
    /// The recipients of these bot replies.
    Answers(&'a [Answer]),
    /// Like `Answers`, for answers with all fields of a send.
    FullAnswers(&'a [FullAnswer]),
}

/// The fan-out of a user deletion, whose last step may recall a message in a conversation of the maximum size.
pub(crate) const DELETION_STEPS: Reach<'_> = Reach::Users(MAX_FAN_OUT + 2 * ERASE_WORK as usize);

/// Rejects an older command whose values need [`version::THREADS`] or later, until that version is active.
pub(crate) fn check_extended(tx: &Tx<'_>, needed: u32) -> Result<(), Rejection> {
    if needed >= version::THREADS { tx.ledger.state.require(needed) } else { Ok(()) }
}

macro_rules! commands {
    (@fingerprint) => { None };
    (@fingerprint $fingerprint:expr) => { $fingerprint };
    (@other $number:ident $fields:ident) => { Err(serde::de::Error::custom("an unknown command")) };
    (@other $number:ident $fields:ident $rest:ident) => { $rest::decode($number, $fields).map(Self::$rest) };
    ($(#[$enum_doc:meta])* pub enum $enum:ident $(or $rest:ident)?; |$tx:ident| $(
        $(#[$doc:meta])*
        $number:literal $name:ident
        $({ $($(#[$attribute:meta])* $field:ident: $type:ty),* $(,)? })?
        $(($value:ident: $value_type:ty))?
        => {
            version: $version:ident,
            $(values: $values:expr,)?
            $(precheck: $precheck:expr,)?
            reach: $reach:expr,
            adds: $adds:expr,
            $(fingerprint: $fingerprint:expr,)?
            apply: $apply:expr,
        }
    )*) => {
        $(#[$enum_doc])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum $enum {
            $($(#[$doc])* $name $({ $($field: $type),* })? $(($value_type))?,)*
            $(#[doc = "A command of the other table."] $rest($rest),)?
        }

        impl serde::Serialize for $enum {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => {
                        let fields = ($($($field,)*)? $($value,)?);
                        to.serialize_newtype_variant("Command", $number, stringify!($name), &fields)
                    })*
                    $(Self::$rest(command) => serde::Serialize::serialize(command, to),)?
                }
            }
        }

        #[allow(unused_variables, reason = "every column sees all fields")]
        impl $enum {
            /// Decodes the fields of the command with this number.
            pub(crate) fn decode<'de, A: serde::de::VariantAccess<'de>>(number: u32, fields: A) -> Result<Self, A::Error> {
                match number {
                    $($number => {
                        #[derive(serde::Deserialize)]
                        struct Fields { $($($(#[$attribute])* $field: $type,)*)? $($value: $value_type,)? }
                        let Fields { $($($field,)*)? $($value,)? } = fields.newtype_variant()?;
                        Ok(Self::$name $({ $($field),* })? $(($value))?)
                    })*
                    _ => commands!(@other number fields $($rest)?),
                }
            }

            /// The oldest state machine version that has it. An older node could not even decode it.
            pub fn required_version(&self) -> u32 {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => version::$version $(.max($values))?,)*
                    $(Self::$rest(command) => command.required_version(),)?
                }
            }

            /// Whose queues it writes to.
            pub fn reach(&self) -> Reach<'_> {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => $reach,)*
                    $(Self::$rest(command) => command.reach(),)?
                }
            }

            /// Whether it adds data, and so is rejected when a disk is full.
            pub fn adds(&self) -> bool {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => $adds,)*
                    $(Self::$rest(command) => command.adds(),)?
                }
            }

            /// The content hash that distinguishes sends, edits and recalls with the same client ID.
            pub fn fingerprint(&self) -> Option<Fingerprint> {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => commands!(@fingerprint $($fingerprint)?),)*
                    $(Self::$rest(command) => command.fingerprint(),)?
                }
            }

            /// Checks its version, and runs its handler.
            pub(crate) fn apply(self, $tx: &mut Tx<'_>) -> Result<Reply, Refusal> {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => {
                        $($precheck?;)?
                        if version::$version > version::INITIAL {
                            $tx.ledger.state.require(version::$version)?;
                        }
                        $apply
                    })*
                    $(Self::$rest(command) => command.apply($tx),)?
                }
            }
        }
    };
}

pub(crate) use commands;
