//! The kinds of queue items: how each is stored and hashed, and what a reader gets. A new kind is added here.
//!
//! A queue stores references to events. A *span* is one or more consecutive references.

use serde::{Deserialize, Serialize};

use crate::conversations::ConversationChange;
use crate::members::MemberChange;
use crate::messages::Message;
use crate::model::{ConversationId, UserId};
use crate::reactions::Reaction;
use crate::store::digest;
use crate::store::digest::SetDigest;
use crate::streams::model::StreamSpan;
use crate::users::UserChange;

/// One element of a queue, resolved for reading.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    /// Its sequence in the queue.
    pub seq: u64,
    pub content: ItemContent,
}

/// The payload of an [`Item`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ItemContent {
    /// A message.
    Message { conversation: ConversationId, message: Message },
    /// A membership change.
    Member {
        conversation: ConversationId,
        /// Whose membership changed.
        user: UserId,
        change: MemberChange,
    },
    /// A message was edited.
    Edited {
        conversation: ConversationId,
        /// The message as it is now.
        message: Message,
    },
    /// A message was recalled. From then on, every reference to it resolves to this.
    Recalled {
        conversation: ConversationId,
        /// The message's tombstone.
        message: Message,
    },
    /// Somebody has read a conversation's messages.
    Read {
        conversation: ConversationId,
        user: UserId,
        /// The newest message that was read.
        seq: u64,
    },
    /// A reaction was added or removed.
    Reaction {
        conversation: ConversationId,
        message: u64,
        user: UserId,
        /// The reaction and its current count.
        reaction: Reaction,
        /// Whether it was added.
        on: bool,
    },
    /// A conversation was created, deleted or changed. User queues get only changes, and creations by an import.
    Conversation { conversation: ConversationId, change: ConversationChange },
    /// A user's relation to another, or remark for them, changed.
    Relation {
        /// Whose relation it is: the queue's owner, or any user in the feed.
        user: UserId,
        other: UserId,
    },
    /// A user lifecycle event. Only in the event feed.
    User { user: UserId, change: UserChange },
    /// A message stopped streaming. Only in the event feed; members' queues get [`ItemContent::Edited`].
    Finished {
        conversation: ConversationId,
        /// The message as it is now.
        message: Message,
    },
    /// A report was filed, and may since have been closed. Only in the event feed.
    Report { id: u64 },
    /// The referenced content has expired, or its conversation was deleted.
    Expired,
}

/// What a span refers to. `C` and `U` represent a conversation and a user as IDs, hashes or slots.
///
/// The order of variants and fields is the stored format, so a new variant goes last.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SpanContent<C = ConversationId, U = UserId> {
    /// Messages of one conversation with consecutive sequences.
    Messages {
        conversation: C,
        first_seq: u64,
        /// How many; at least one.
        count: u64,
    },
    /// One membership change.
    Member {
        conversation: C,
        /// Whose membership changed.
        user: U,
        change: MemberChange,
    },
    /// A message was edited or recalled. Its current state tells which.
    Revision { conversation: C, seq: u64 },
    /// A read position moved.
    Read {
        conversation: C,
        user: U,
        /// The newest message that was read.
        seq: u64,
    },
    /// A conversation was made or deleted; in the feed alone, as is what follows.
    Conversation { conversation: C, change: ConversationChange },
    /// Something happened to a user.
    User { user: U, change: UserChange },
    /// A reaction was added or removed.
    Reaction {
        conversation: C,
        user: U,
        seq: u64,
        /// Which of the message's reactions it is.
        place: u8,
        /// Whether it was added.
        on: bool,
    },
    /// A relation between two users changed.
    Relation {
        /// Whose relation it is.
        user: U,
        other: U,
    },
    /// Events of streams. [`Lookup::spans`](crate::store::lookup::Lookup::spans) gives the references that they stand for.
    StreamSpan(StreamSpan),
    /// A message stopped streaming; in the feed alone, since version 10, like the next one.
    Finished { conversation: C, seq: u64 },
    /// Somebody made a report.
    Report { id: u64 },
}

/// What a span resolves to.
pub(crate) enum Resolution<'a> {
    /// Messages, which the reader sees in their current state.
    Messages {
        conversation: &'a ConversationId,
        /// The first one's sequence.
        first_seq: u64,
        count: u64,
        /// The kind of event.
        event: MessageEvent<'a>,
    },
    /// A self-contained item.
    Inline(ItemContent),
}

/// The message event that a reference reports.
#[derive(Debug, Clone, Copy)]
pub(crate) enum MessageEvent<'a> {
    /// It was sent.
    New,
    /// It was edited or recalled.
    Revision,
    /// It stopped streaming.
    Finished,
    /// This user added or removed a reaction.
    Reaction { user: &'a UserId, place: u8, on: bool },
}

impl<C, U> SpanContent<C, U> {
    /// The number of references that it covers.
    pub(crate) fn count(&self) -> u64 {
        match self {
            Self::Messages { count, .. } => *count,
            Self::StreamSpan(runs) => runs.iter().fold(0, |sum, run| sum.saturating_add(run.count)),
            Self::Member { .. }
            | Self::Revision { .. }
            | Self::Read { .. }
            | Self::Conversation { .. }
            | Self::User { .. }
            | Self::Reaction { .. }
            | Self::Relation { .. }
            | Self::Finished { .. }
            | Self::Report { .. } => 1,
        }
    }

    /// Borrows the conversation and users.
    pub(crate) fn as_ref(&self) -> SpanContent<&C, &U> {
        match self {
            Self::Messages { conversation, first_seq, count } => {
                SpanContent::Messages { conversation, first_seq: *first_seq, count: *count }
            }
            Self::Member { conversation, user, change } => {
                SpanContent::Member { conversation, user, change: *change }
            }
            Self::Revision { conversation, seq } => {
                SpanContent::Revision { conversation, seq: *seq }
            }
            Self::Read { conversation, user, seq } => {
                SpanContent::Read { conversation, user, seq: *seq }
            }
            Self::Conversation { conversation, change } => {
                SpanContent::Conversation { conversation, change: *change }
            }
            Self::User { user, change } => SpanContent::User { user, change: *change },
            Self::Reaction { conversation, user, seq, place, on } => {
                SpanContent::Reaction { conversation, user, seq: *seq, place: *place, on: *on }
            }
            Self::Relation { user, other } => SpanContent::Relation { user, other },
            Self::StreamSpan(runs) => SpanContent::StreamSpan(runs.clone()),
            Self::Finished { conversation, seq } => {
                SpanContent::Finished { conversation, seq: *seq }
            }
            Self::Report { id } => SpanContent::Report { id: *id },
        }
    }

    /// Maps the conversation and users with fallible functions.
    pub(super) fn try_map<D, V, E>(
        self,
        named: impl FnOnce(C) -> Result<D, E>,
        mut other: impl FnMut(U) -> Result<V, E>,
    ) -> Result<SpanContent<D, V>, E> {
        Ok(match self {
            Self::Messages { conversation, first_seq, count } => {
                SpanContent::Messages { conversation: named(conversation)?, first_seq, count }
            }
            Self::Member { conversation, user, change } => SpanContent::Member {
                conversation: named(conversation)?,
                user: other(user)?,
                change,
            },
            Self::Revision { conversation, seq } => {
                SpanContent::Revision { conversation: named(conversation)?, seq }
            }
            Self::Read { conversation, user, seq } => {
                SpanContent::Read { conversation: named(conversation)?, user: other(user)?, seq }
            }
            Self::Conversation { conversation, change } => {
                SpanContent::Conversation { conversation: named(conversation)?, change }
            }
            Self::User { user, change } => SpanContent::User { user: other(user)?, change },
            Self::Reaction { conversation, user, seq, place, on } => SpanContent::Reaction {
                conversation: named(conversation)?,
                user: other(user)?,
                seq,
                place,
                on,
            },
            Self::Relation { user, other: with } => {
                SpanContent::Relation { user: other(user)?, other: other(with)? }
            }
            Self::StreamSpan(runs) => SpanContent::StreamSpan(runs),
            Self::Finished { conversation, seq } => {
                SpanContent::Finished { conversation: named(conversation)?, seq }
            }
            Self::Report { id } => SpanContent::Report { id },
        })
    }

    /// Maps the conversation and users.
    pub(crate) fn map<D, V>(
        self,
        named: impl FnOnce(C) -> D,
        mut other: impl FnMut(U) -> V,
    ) -> SpanContent<D, V> {
        let mapped = self.try_map(|id| Ok::<_, !>(named(id)), |id| Ok(other(id)));
        mapped.unwrap_or_else(|never| match never {})
    }
}

impl SpanContent {
    /// The content with its IDs replaced by their hashes.
    pub(crate) fn hashes(&self) -> SpanContent<u128, u128> {
        self.as_ref().map(|id| digest::id(id.as_str()), |id| digest::id(id.as_str()))
    }

    /// The source of its items.
    pub(crate) fn resolution(&self) -> Resolution<'_> {
        match self {
            Self::Messages { conversation, first_seq, count } => Resolution::Messages {
                conversation,
                first_seq: *first_seq,
                count: *count,
                event: MessageEvent::New,
            },
            Self::Revision { conversation, seq } => {
                let event = MessageEvent::Revision;
                Resolution::Messages { conversation, first_seq: *seq, count: 1, event }
            }
            Self::Reaction { conversation, user, seq, place, on } => {
                let event = MessageEvent::Reaction { user, place: *place, on: *on };
                Resolution::Messages { conversation, first_seq: *seq, count: 1, event }
            }
            Self::Member { conversation, user, change } => {
                Resolution::Inline(ItemContent::Member {
                    conversation: conversation.clone(),
                    user: user.clone(),
                    change: *change,
                })
            }
            Self::Read { conversation, user, seq } => Resolution::Inline(ItemContent::Read {
                conversation: conversation.clone(),
                user: user.clone(),
                seq: *seq,
            }),
            Self::Conversation { conversation, change } => {
                Resolution::Inline(ItemContent::Conversation {
                    conversation: conversation.clone(),
                    change: *change,
                })
            }
            Self::User { user, change } => {
                Resolution::Inline(ItemContent::User { user: user.clone(), change: *change })
            }
            Self::Relation { user, other } => Resolution::Inline(ItemContent::Relation {
                user: user.clone(),
                other: other.clone(),
            }),
            Self::Finished { conversation, seq } => Resolution::Messages {
                conversation,
                first_seq: *seq,
                count: 1,
                event: MessageEvent::Finished,
            },
            Self::Report { id } => Resolution::Inline(ItemContent::Report { id: *id }),
            Self::StreamSpan(_) => unreachable!("a reader's spans are expanded"),
        }
    }

    /// The conversation and the highest message sequence that must exist for this span to resolve.
    pub(crate) fn needs(&self) -> Option<(&ConversationId, u64)> {
        match self {
            Self::Messages { conversation, first_seq, count } => {
                Some((conversation, first_seq + (count - 1)))
            }
            Self::Member { conversation, .. } | Self::Conversation { conversation, .. } => {
                Some((conversation, 0))
            }
            Self::Revision { conversation, seq }
            | Self::Finished { conversation, seq }
            | Self::Read { conversation, seq, .. }
            | Self::Reaction { conversation, seq, .. } => Some((conversation, *seq)),
            Self::User { .. }
            | Self::Relation { .. }
            | Self::StreamSpan(_)
            | Self::Report { .. } => None,
        }
    }

    /// The conversation that it shows to be active, in this user's queue.
    pub(crate) fn active_in(&self, user: &UserId) -> Option<&ConversationId> {
        match self {
            Self::Messages { conversation, .. } => Some(conversation),
            Self::Member { conversation, user: who, change: MemberChange::Joined } => {
                (who == user).then_some(conversation)
            }
            Self::Member { .. }
            | Self::Revision { .. }
            | Self::Read { .. }
            | Self::Conversation { .. }
            | Self::User { .. }
            | Self::Reaction { .. }
            | Self::Relation { .. }
            | Self::Finished { .. }
            | Self::Report { .. }
            | Self::StreamSpan(_) => None,
        }
    }
}

impl SpanContent<u128, u128> {
    /// Gives the hashes of all its references, one by one, in the queue of the user with this hash, from `first` on.
    pub(crate) fn each_reference(&self, user: u128, first: u64, mut each: impl FnMut(u128)) {
        match *self {
            Self::Messages { conversation, first_seq, count } => {
                for i in 0..count {
                    each(digest::message_reference(user, first + i, conversation, first_seq + i));
                }
            }
            Self::Member { conversation, user: named, change } => {
                let change = match change {
                    MemberChange::Joined => 1,
                    MemberChange::Left => 2,
                    MemberChange::Removed => 3,
                    MemberChange::Role => 30,
                };
                each(digest::reference(user, first, |fields| {
                    fields.byte(change).hash(conversation).hash(named);
                }));
            }
            Self::Revision { conversation, seq } => {
                each(digest::reference(user, first, |fields| {
                    fields.byte(4).hash(conversation).number(seq);
                }));
            }
            Self::Read { conversation, user: reader, seq } => {
                each(digest::reference(user, first, |fields| {
                    fields.byte(5).hash(conversation).hash(reader).number(seq);
                }));
            }
            Self::Conversation { conversation, change } => {
                let change = match change {
                    ConversationChange::Created => 6,
                    ConversationChange::Deleted => 7,
                    ConversationChange::Changed => 11,
                };
                each(digest::reference(user, first, |fields| {
                    fields.byte(change).hash(conversation);
                }));
            }
            Self::User { user: named, change } => {
                let change = match change {
                    UserChange::Appeared => 8,
                    UserChange::Devices => 9,
                    UserChange::Profile => 20,
                };
                each(digest::reference(user, first, |fields| {
                    fields.byte(change).hash(named);
                }));
            }
            Self::Reaction { conversation, user: reacts, seq, place, on } => {
                each(digest::reference(user, first, |fields| {
                    fields.byte(10).hash(conversation).hash(reacts).number(seq);
                    fields.byte(place).byte(u8::from(on));
                }));
            }
            Self::Relation { user: whose, other } => {
                each(digest::reference(user, first, |fields| {
                    fields.byte(12).hash(whose).hash(other);
                }));
            }
            Self::Finished { conversation, seq } => {
                each(digest::reference(user, first, |fields| {
                    fields.byte(21).hash(conversation).number(seq);
                }));
            }
            Self::Report { id } => {
                each(digest::reference(user, first, |fields| {
                    fields.byte(22).number(id);
                }));
            }
            // Hash the stream span as a whole. Otherwise writing it would cost as much as writing each of its events.
            Self::StreamSpan(ref runs) => each(digest::stream_span(user, first, runs)),
        }
    }

    /// Adds all its references to a digest.
    pub(crate) fn add_to(&self, sum: &mut SetDigest, user: u128, first: u64) {
        self.each_reference(user, first, |reference| sum.add(reference));
    }
}
