//! Operations that change the state: from a request to its command in the log, and from the reply to a response.

use roost_cluster::{Committed, SubmitError};
use roost_config::auth::Credential;
use roost_protocol::{
    Acked, Changed, ConversationVersion, Created, Done, ErrorBody, MembersCount, ReadMark,
    Response, Sent, build,
};
use roost_storage::command::{Actor, Attempt, Command, Reply};
use roost_storage::model::{DeviceId, UserId};

use crate::Service;
use crate::errors::{submit_error, unexpected_reply};
use crate::filter::Rewrite;

/// An operation that goes through the log.
pub(crate) trait Write: Sync {
    /// Validates the operation, and encodes it as a command for the active state machine version.
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody>;
}

/// The context for encoding a write as a command.
pub(crate) struct Encoder<'a> {
    pub(crate) service: &'a Service,
    /// The token with which somebody acts for the device.
    pub(crate) credential: Option<&'a Credential>,
    pub(crate) user: &'a UserId,
    pub(crate) device: Option<&'a DeviceId>,
    /// Whether it has the backend's rights, and not only its user's.
    pub(crate) is_privileged: bool,
    pub(crate) attempt: Attempt,
    /// The active state machine version.
    pub(crate) version: u32,
    /// The filter's replacement content.
    pub(crate) rewrite: Option<&'a Rewrite>,
}

impl Encoder<'_> {
    pub(crate) fn actor(&self) -> Actor {
        if self.is_privileged { Actor::Admin } else { Actor::User(self.user.clone()) }
    }
}

/// The response to a request whose command is done.
pub fn response(result: Result<Committed, SubmitError>) -> Result<Response, ErrorBody> {
    let Committed { reply, index: applied } = result.map_err(|why| submit_error(&why))?;
    Ok(match reply {
        Reply::Sent { conversation, seq, at_ms, duplicate } => {
            build!(Sent { conversation: conversation.into(), seq, at_ms, duplicate, applied })
                .into()
        }
        Reply::Created { conversation, duplicate } => {
            build!(Created { conversation: conversation.into(), duplicate, applied }).into()
        }
        Reply::Members { count } => {
            build!(MembersCount { members: u64::from(count), applied }).into()
        }
        Reply::Cursor { cursor } => build!(Acked { cursor, applied }).into(),
        Reply::Revised { seq, at_ms } => build!(Changed { seq, at_ms, applied }).into(),
        Reply::Edited { seq, at_ms, version } => {
            build!(Changed { seq, at_ms, applied, version: Some(version) }).into()
        }
        Reply::Read { seq } => build!(ReadMark { seq, applied }).into(),
        Reply::Done => build!(Done { applied }).into(),
        Reply::Described { version, done } => {
            build!(ConversationVersion { version, done, applied }).into()
        }
        // No request of the client protocol deletes, uploads, or is the nodes' own.
        Reply::Deleted | Reply::Refused(_) | Reply::File { .. } => return Err(unexpected_reply()),
    })
}
