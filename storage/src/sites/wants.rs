//! What a site has yet to ask its hub for. The feed continues only once it has asked for all that it can.
//!
//! Filling again is the only repair: histories are never compared.

use serde::{Deserialize, Serialize};

use super::mirror::{self, Holding};
use super::{MAX_LISTED, MessageId, Progress, copies, keys, link, outbox, roster};
use crate::model::{ConversationId, SiteId, UserId};
use crate::store::View;
use crate::store::keys::with_number;
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::Tx;
use crate::{Fault, codec};

/// The order of variants and fields is the format of the link and of the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Want {
    /// A person's conversations, after one.
    Conversations(UserId, Option<ConversationId>),
    /// A person's relations, after that to one user.
    Relations(UserId, Option<UserId>),
    /// The users whose profiles the site's people may read, after one.
    Users(Option<UserId>),
    Fill(ConversationId, Fill),
    /// The state of the message with this sequence at the site, after the site has ignored or contradicted it.
    Message(ConversationId, u64),
    /// The site removes this conversation itself, once its outbox has nothing for it.
    Drop(ConversationId),
    /// A drop, if the hub lacks the site's oldest message, which has this sequence. The conversation was deleted and started again.
    Past(ConversationId, u64),
    /// The open conversations, after one.
    Listed(Option<ConversationId>),
    /// The hub's state of something, once the request with this number is confirmed. Until then the site keeps its own.
    State(Subject, u64),
    /// The hub is to hear that a person has read up to this sequence at the site.
    Read(ConversationId, UserId, u64),
}

/// What a [`Change`](super::Change) replaces at a site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Subject {
    Member(ConversationId, UserId),
    /// A conversation's name, picture, data and pins.
    Header(ConversationId),
    Profile(UserId),
    /// The first user's relation to the second.
    Relation(UserId, UserId),
}

/// The tag of [`Want::Read`] in its key.
const READS: u8 = 8;

/// Brings a conversation up to date. Sequences are the hub's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fill {
    /// Its last message; `None` for the newest. The feed continues there.
    pub to: Option<u64>,
    /// From which message on those that the site has may have changed unnoticed.
    pub repairs_from: Option<u64>,
    pub stage: Stage,
}

/// What a fill continues with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    Header,
    /// The members after this one. Those who have left go first, so that they get none of the messages from this one on.
    Leavers(Option<UserId>, u64),
    Messages(u64),
    Members(Option<UserId>),
}

impl Want {
    /// Wants are served in the order of these keys. A conversation is either filled or dropped.
    fn key(&self) -> Vec<u8> {
        let key = |tag: u8, id: &str| [&keys::wants(), &[tag][..], id.as_bytes()].concat();
        match self {
            Self::Conversations(user, _) => key(0, user.as_str()),
            Self::Relations(user, _) => key(1, user.as_str()),
            Self::Users(_) => key(2, ""),
            Self::Fill(id, _) | Self::Drop(id) => key(3, id.as_str()),
            Self::Message(id, seq) => with_number(key(4, id.as_str()), *seq),
            Self::Past(id, _) => key(5, id.as_str()),
            Self::Listed(_) => key(6, ""),
            Self::State(subject, _) => [key(7, ""), codec::encode(subject)].concat(),
            Self::Read(id, user, _) => [key(READS, ""), codec::encode(&(id, user))].concat(),
        }
    }
}

pub(super) fn put(tx: &mut Tx<'_>, want: &Want) -> Result<(), Fault> {
    metadata::put_value(tx, want.key(), Some(want))
}

pub(super) fn remove(tx: &mut Tx<'_>, want: &Want) -> Result<(), Fault> {
    metadata::put(tx, want.key(), None)
}

/// A conversation's fill or drop.
pub(super) fn of(store: &impl Lookup, id: &ConversationId) -> Result<Option<Want>, Fault> {
    store.decoded("a want", &Want::Drop(id.clone()).key())
}

/// Whether the site has changed something, and the hub has not yet decided that.
pub(super) fn is_undecided(store: &impl Lookup, subject: Subject) -> Result<bool, Fault> {
    Ok(match store.decoded("a want", &Want::State(subject, 0).key())? {
        Some(Want::State(_, number)) => {
            link::stored(store)?.is_some_and(|link| link.confirmed.count < number)
        }
        _ => false,
    })
}

/// Wants the header of each conversation again.
pub(super) fn headers(tx: &mut Tx<'_>) -> Result<(), Fault> {
    for id in mirror::held_conversations(tx)? {
        let want = Want::State(Subject::Header(id), 0);
        if tx.metadata_at(&want.key())?.is_none() {
            put(tx, &want)?;
        }
    }
    Ok(())
}

/// Wants a conversation up to a message. `repairs_from` is lowered to the first message that the site has.
pub(super) fn fill(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    mut to: Option<u64>,
    repairs_from: Option<u64>,
) -> Result<(), Fault> {
    let oldest = mirror::holding(tx, id)?.and_then(Holding::oldest);
    let mut repairs_from = repairs_from.zip(oldest).map(|(from, oldest)| from.min(oldest));
    match of(tx, id)? {
        Some(Want::Fill(_, old)) => {
            to = to.zip(old.to).map(|(new, old)| new.max(old));
            repairs_from = repairs_from.into_iter().chain(old.repairs_from).min();
        }
        Some(_) => return Ok(()),
        None => {}
    }
    put(tx, &Want::Fill(id.clone(), Fill { to, repairs_from, stage: Stage::Header }))
}

/// Records the hub's progress, unless the site has come to want more meanwhile.
pub(super) fn advance(tx: &mut Tx<'_>, Progress { asked, rest }: Progress) -> Result<(), Fault> {
    if tx.decoded("a want", &asked.key())?.as_ref() != Some(&asked) {
        return Ok(());
    }
    match (rest, &asked) {
        (Some(rest), _) => put(tx, &rest),
        (None, Want::Fill(id, _)) => remove(tx, &asked).and_then(|()| mirror::end_fill(tx, id)),
        // It has ignored the answer, since it has changed the message again.
        (None, Want::Message(id, seq)) if outbox::is_unconfirmed(tx, id, *seq)? => Ok(()),
        (None, _) => remove(tx, &asked),
    }
}

/// Wants all that a person's arrival brings.
pub(super) fn person(tx: &mut Tx<'_>, user: &UserId) -> Result<(), Fault> {
    put(tx, &Want::Conversations(user.clone(), None))?;
    put(tx, &Want::Relations(user.clone(), None))?;
    put(tx, &Want::Listed(None))?;
    put(tx, &Want::Users(None))
}

/// Wants everything again. If the hub's sequences `are_reused`, the site forgets how far it had come.
pub(super) fn everything(tx: &mut Tx<'_>, are_reused: bool) -> Result<(), Fault> {
    for (user, _) in roster::people(tx)? {
        person(tx, &user)?;
    }
    for id in mirror::held_conversations(tx)? {
        fill(tx, &id, None, Some(u64::MAX))?;
        if are_reused {
            mirror::forget_sequences(tx, &id)?;
        }
    }
    Ok(())
}

impl View<'_> {
    /// The first wants that need not wait for the outbox.
    pub fn wants(&self, limit: usize) -> Result<Vec<Want>, Fault> {
        let mut ready = Vec::new();
        for (_, bytes) in self.metadata_after(keys::wants(), &[], MAX_LISTED)? {
            let want = metadata::read("a want", &bytes)?;
            let waits = match &want {
                // The hub may not know a pair's conversation before its first message.
                Want::Fill(id, _)
                    if id.is_derived()
                        && mirror::holding(self, id)?.is_some_and(|it| it.first == 0) =>
                {
                    outbox::first_unconfirmed(self, id)?.is_some()
                }
                Want::Fill(id, _) => outbox::is_unconfirmed(self, id, 0)?,
                Want::Drop(id) => outbox::first_unconfirmed(self, id)?.is_some(),
                Want::Message(id, seq) | Want::Past(id, seq) => {
                    outbox::is_unconfirmed(self, id, *seq)?
                }
                Want::State(subject, _) => is_undecided(self, subject.clone())?,
                Want::Read(id, _, seq) => {
                    outbox::first_unconfirmed(self, id)?.is_some_and(|first| first <= *seq)
                }
                _ => false,
            };
            ready.extend((!waits).then_some(want));
            if ready.len() == limit {
                break;
            }
        }
        Ok(ready)
    }

    /// Whether the hub has yet to hear of a read position.
    pub fn has_untold_reads(&self) -> Result<bool, Fault> {
        let prefix = [keys::wants(), vec![READS]].concat();
        Ok(!self.metadata_after(prefix, &[], 1)?.is_empty())
    }

    /// How many wants there are, up to [`MAX_LISTED`].
    pub fn count_wants(&self) -> Result<usize, Fault> {
        Ok(self.metadata_after(keys::wants(), &[], MAX_LISTED)?.len())
    }

    /// What a site has of a conversation.
    pub fn holding(&self, id: &ConversationId) -> Result<Option<Holding>, Fault> {
        mirror::holding(self, id)
    }

    /// The ID of a site's message.
    pub fn message_id(
        &self,
        at: (&ConversationId, &SiteId),
        seq: u64,
    ) -> Result<Option<MessageId>, Fault> {
        copies::id_at(self, at, seq)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wants_keep_their_keys() {
        let (user, id): (UserId, ConversationId) = ("u".parse().unwrap(), "g".parse().unwrap());
        let fill = Fill { to: None, repairs_from: None, stage: Stage::Header };
        let golden: [(_, &[u8]); _] = [
            (Want::Conversations(user.clone(), None), b"\0u"),
            (Want::Relations(user.clone(), None), b"\x01u"),
            (Want::Users(None), b"\x02"),
            (Want::Fill(id.clone(), fill), b"\x03g"),
            (Want::Drop(id.clone()), b"\x03g"),
            (Want::Past(id.clone(), 258), b"\x05g"),
            (Want::Listed(None), b"\x06"),
            (Want::State(Subject::Header(id.clone()), 258), b"\x07\x01\x01\x01g"),
            (Want::Read(id.clone(), user, 258), b"\x08\x01\x01g\x01u"),
            (Want::Message(id, 258), b"\x04g\0\0\0\0\0\0\x01\x02"),
        ];
        for (want, bytes) in golden {
            assert_eq!(want.key(), [&keys::wants(), bytes].concat());
        }
    }
}
