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
//! | `retry` | Applied twice, it `Repeats` its effect, is `Idempotent`, is that and `Fingerprinted`, or is `Like` another. |
//! | `apply` | Its handler. |
//!
//! A command's size follows from its fields.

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
pub(super) const DELETION_STEPS: Reach<'_> = Reach::Users(MAX_FAN_OUT + 2 * ERASE_WORK as usize);

/// Rejects an older command whose values need [`version::THREADS`] or later, until that version is active.
pub(crate) fn check_extended(tx: &Tx<'_>, needed: u32) -> Result<(), Rejection> {
    if needed >= version::THREADS { tx.ledger.state.require(needed) } else { Ok(()) }
}

macro_rules! commands {
    (@idempotent Repeats) => { false };
    (@idempotent Idempotent) => { true };
    (@idempotent Fingerprinted $fingerprint:expr) => { true };
    (@idempotent Like $other:expr) => { $other.is_idempotent() };
    (@fingerprint Repeats) => { None };
    (@fingerprint Idempotent) => { None };
    (@fingerprint Fingerprinted $fingerprint:expr) => { Some($fingerprint) };
    (@fingerprint Like $other:expr) => { $other.fingerprint() };
    (|$tx:ident| $(
        $(#[$doc:meta])*
        $name:ident
        $({ $($(#[$attribute:meta])* $field:ident: $type:ty),* $(,)? })?
        $(($value:ident: $value_type:ty))?
        => {
            version: $version:ident,
            $(values: $values:expr,)?
            $(precheck: $precheck:expr,)?
            reach: $reach:expr,
            adds: $adds:expr,
            retry: $retry:ident $(($retry_with:expr))?,
            apply: $apply:expr,
        }
    )*) => {
        /// A request to change the store.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Command {
            $($(#[$doc])* $name $({ $($(#[$attribute])* $field: $type),* })? $(($value_type))?,)*
        }

        #[allow(unused_variables, reason = "every column sees all fields")]
        impl Command {
            /// Its encoded size in a log entry.
            pub fn encoded_len(&self) -> usize {
                $crate::codec::encoded_len(self)
            }

            /// The oldest state machine version that has it. An older node could not even decode it.
            pub fn required_version(&self) -> u32 {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => version::$version $(.max($values))?,)*
                }
            }

            /// Whose queues it writes to.
            pub fn reach(&self) -> Reach<'_> {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => $reach,)*
                }
            }

            /// Whether it adds data, and so is rejected when a disk is full.
            pub fn adds(&self) -> bool {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => $adds,)*
                }
            }

            /// Whether applying it again changes nothing, whatever came in between: it has a client ID, or only moves a
            /// position forward.
            pub fn is_idempotent(&self) -> bool {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => commands!(@idempotent $retry $($retry_with)?),)*
                }
            }

            /// The content hash that distinguishes sends, edits and recalls with the same client ID.
            pub fn fingerprint(&self) -> Option<Fingerprint> {
                match self {
                    $(Self::$name $({ $($field),* })? $(($value))? => commands!(@fingerprint $retry $($retry_with)?),)*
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
                }
            }
        }
    };
}

pub(super) use commands;
