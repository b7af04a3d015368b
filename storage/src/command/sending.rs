//! What the commands that send a message have in common.

use super::Command;
use crate::messages::{Extras, PostRequest, Target};
use crate::model::{ClientId, UserId};

/// A send, in whichever command.
#[derive(Debug, Clone, Copy)]
pub struct Sending<'a> {
    pub sender: &'a UserId,
    pub target: &'a Target,
    pub(crate) client_id: &'a ClientId,
    pub(crate) ttl_ms: Option<u64>,
    pub(crate) extras: Option<&'a Extras>,
    pub(crate) keeps_unread: bool,
}

impl Command {
    /// The message that this command sends, whatever its conditions.
    pub fn sending(&self) -> Option<Sending<'_>> {
        let command = self.unguarded();
        let keeps_unread = matches!(command, Self::PostKeepingUnread { .. });
        let (sender, target, client_id, &ttl_ms, extras) = match command {
            Self::Send { sender, target, client_id, ttl_ms, .. } => {
                (sender, target, client_id, ttl_ms, None)
            }
            Self::Post { user, client_id, payload, .. }
            | Self::PostKeepingUnread { user, client_id, payload, .. } => {
                let PostRequest::Message { target, ttl_ms, extras, .. } = payload else {
                    return None;
                };
                (user, target, client_id, ttl_ms, Some(extras))
            }
            _ => return None,
        };
        Some(Sending { sender, target, client_id, ttl_ms, extras, keeps_unread })
    }
}
