//! Upgrade to [`BOT_REPLIES`](crate::version::BOT_REPLIES): marks the events that bots have already acknowledged as
//! replied to.

use crate::bots::put_answered;
use crate::store::tx::Tx;
use crate::{Fault, version};

/// When version 7 is activated, a bot may have replied to every item that it acknowledged.
pub(crate) fn migrate(tx: &mut Tx<'_>, version: u32) -> Result<(), Fault> {
    if version < version::BOT_REPLIES || !tx.before(version::BOT_REPLIES) {
        return Ok(());
    }
    for (id, hook) in tx.ledger.state.feed.status().webhooks {
        if let Some(user) = hook.settings.user.filter(|_| hook.taken > 0) {
            put_answered(tx, &user, &id, &[(0, hook.taken)])?;
        }
    }
    Ok(())
}
