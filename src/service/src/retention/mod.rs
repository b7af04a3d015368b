//! Message retention: conversation settings, the default, legal holds, queue limits and eviction.

mod default;
mod holds;
pub(crate) mod erasure;
pub(crate) mod eviction;
pub(crate) mod queue_limits;

use roost_api::conversations::RetentionChange;
use roost_protocol as protocol;
use roost_protocol::{Done, ErrorBody, SetRetention, build};
use roost_storage::command::Command;
use roost_storage::messages::MAX_TTL_MS;
use roost_storage::retention::Retention;

use crate::convert::conversation_id;
use crate::errors::bad_request;
use crate::requests::write::{Encoder, Write};
use crate::{Backend, Service};

/// The longest that until-delivered retention waits for an absent member: 30 days.
const MAX_UNDELIVERED_MS: u64 = 30 * 24 * 60 * 60 * 1_000;

impl Write for SetRetention {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        Ok(Command::Retain {
            actor: by.actor(),
            conversation: conversation_id(&self.conversation)?,
            retention: retention(self.retention)?,
        })
    }
}

/// Validates a requested retention.
pub(crate) fn retention(asked: protocol::Retention) -> Result<Retention, ErrorBody> {
    match asked {
        protocol::Retention::Forever => Ok(Retention::Forever),
        protocol::Retention::Ttl { ttl_ms } => {
            check_ttl(ttl_ms)?;
            Ok(Retention::Ttl { ttl_ms })
        }
        protocol::Retention::UntilDelivered => {
            Ok(Retention::UntilDelivered { ttl_ms: MAX_UNDELIVERED_MS })
        }
    }
}

pub(crate) fn check_ttl(ttl_ms: u64) -> Result<(), ErrorBody> {
    if (1..=MAX_TTL_MS).contains(&ttl_ms) {
        Ok(())
    } else {
        Err(bad_request(format!("`ttl_ms` must be between 1 and {MAX_TTL_MS}")))
    }
}

/// A retention, for clients.
pub(crate) fn retention_out(retention: Retention) -> protocol::Retention {
    match retention {
        Retention::Forever => protocol::Retention::Forever,
        Retention::Ttl { ttl_ms } => protocol::Retention::Ttl { ttl_ms },
        Retention::UntilDelivered { .. } => protocol::Retention::UntilDelivered,
    }
}

impl Service {
    /// Sets how long a conversation keeps its messages, including those that it has.
    pub async fn set_retention(
        &self,
        _: &Backend,
        id: &str,
        change: RetentionChange,
    ) -> Result<Done, ErrorBody> {
        let change = build!(SetRetention { conversation: id.into(), retention: change.retention });
        self.as_backend(change).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retention_other_than_forever_has_a_bounded_end() {
        let month = Retention::UntilDelivered { ttl_ms: 30 * 24 * 60 * 60 * 1_000 };
        assert_eq!(retention(protocol::Retention::UntilDelivered), Ok(month));
        for ttl_ms in [0, MAX_TTL_MS + 1, u64::MAX] {
            assert!(retention(protocol::Retention::Ttl { ttl_ms }).is_err());
        }
    }
}
