//! Tracks the messages that [call for](Message::calls) each member.
//!
//! The records only list candidates, since an edit may remove a mention. A reader checks each against the message.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::revise::visible_message;
use super::{Extras, MAX_MENTIONS, MAX_MENTIONS_KEPT, Message, keys};
use crate::conversations::ConversationRecord;
use crate::model::{ConversationId, UserId};
use crate::retention::retained::Retained as _;
use crate::store::View;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::{self, Metadata};
use crate::store::tx::Tx;
use crate::{Fault, threads};

/// The most members whom one reply in a quiet thread alerts.
const MAX_ALERTS: usize = 2 * MAX_MENTIONS;

/// Whom an edited message mentions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mentioned {
    pub users: Vec<UserId>,
    pub all: bool,
}

/// The listed messages, in ascending order.
fn listed(store: &impl Metadata, key: &[u8]) -> Result<Vec<u64>, Fault> {
    store.decoded_or_default("a member's mentions", key)
}

/// Lists a message, and drops those up to `read` and the oldest.
fn list(tx: &mut Tx<'_>, key: Vec<u8>, seq: u64, read: u64) -> Result<(), Fault> {
    let mut all = listed(tx, &key)?;
    all.retain(|it| *it > read && *it != seq);
    all.insert(all.partition_point(|it| *it < seq), seq);
    all.drain(..all.len().saturating_sub(MAX_MENTIONS_KEPT));
    metadata::put_value(tx, key, Some(&all))
}

/// Records a new or edited message with each member whom it may call for.
pub(crate) fn record(tx: &mut Tx<'_>, id: &ConversationId, message: &Message) -> Result<(), Fault> {
    let Some(more) = &message.more else { return Ok(()) };
    let Extras { mentions, alerts, mention_all, .. } = &more.extras;
    if *mention_all {
        list(tx, keys::mentions_of_all(id), message.seq, 0)?;
    }
    for user in mentions.iter().chain(alerts).filter(|user| **user != message.sender) {
        if let Some(membership) = tx.membership(user, id)?.filter(|it| it.read < message.seq) {
            list(tx, keys::mentions(user, id), message.seq, membership.read)?;
        }
    }
    Ok(())
}

/// The members whom a new reply in a quiet thread alerts: those whom it mentions, and who have written or were mentioned there.
pub(crate) fn participants(
    tx: &Tx<'_>,
    (sender, id): (&UserId, &ConversationId),
    root: u64,
    mentions: &[UserId],
) -> Result<Vec<UserId>, Fault> {
    let Some(head) = tx.head(id)? else { return Ok(Vec::new()) };
    let mut named = mentions.to_vec();
    let replies = threads::newest_replies(tx, (id, root), head.gone_to + 1..head.tail + 1)?;
    for (position, seq) in [root].into_iter().chain(replies).enumerate() {
        let Some(message) = visible_message(tx, id, &head, seq)? else { continue };
        let extras = message.more.map(|more| more.extras).unwrap_or_default();
        // Such a reply names all who took part before it.
        let is_complete = position > 0 && !extras.alerts.is_empty();
        named.extend([message.sender].into_iter().chain(extras.mentions).chain(extras.alerts));
        if is_complete {
            break;
        }
    }
    let (mut seen, mut members) = (BTreeSet::from([sender.clone()]), Vec::new());
    for user in named {
        if members.len() < MAX_ALERTS
            && seen.insert(user.clone())
            && tx.membership(&user, id)?.is_some()
        {
            members.push(user);
        }
    }
    Ok(members)
}

impl View<'_> {
    /// How many unread messages call for a member, of the newest ones.
    pub(crate) fn mentions_after(
        &self,
        user: &UserId,
        id: &ConversationId,
        record: &ConversationRecord,
        read: u64,
        now_ms: u64,
    ) -> Result<u64, Fault> {
        let mut unread = BTreeSet::from_iter(listed(self, &keys::mentions(user, id))?);
        unread.extend(listed(self, &keys::mentions_of_all(id))?);
        let mut shown = 0;
        // A send lists its message before it stores it.
        for seq in unread
            .into_iter()
            .filter(|it| (read.max(record.gone_to()) + 1..=record.tail).contains(it))
        {
            let message = self.retained_messages(id, record, seq, seq)?.pop();
            shown += u64::from(message.is_some_and(|it| it.calls(user) && it.is_shown(now_ms)));
        }
        Ok(shown)
    }
}
