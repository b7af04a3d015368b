//! Fields that requests and answers gained after their Rust types were released.
//!
//! A new field in one of those types would break the callers that build it. So these are kept beside the [`Request`] or
//! the [`OkBody`].

use std::collections::BTreeSet;

use compact_str::CompactString;
use serde::{Serialize, Serializer};

use crate::fields::{Fields, Refusal};
use crate::model::ConversationSummary;
use crate::reply::{ConversationShown, ConversationsPage, OkBody};
use crate::request::{Operation, OperationKind, Request};
use crate::value::Value;

/// The fields of a request that its [`Operation`] has no place for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Additions {
    /// Of `set_notifications`: messages that mention the user notify even while notifications are off.
    pub mentions: bool,
}

/// A request with all its fields.
pub type WholeRequest = (Request, Additions);

/// Reads an operation's fields, the added ones too.
pub(crate) fn read(
    kind: OperationKind,
    value: Value<'_>,
) -> Result<(Operation, Additions), Refusal> {
    let mut fields = Fields::new(kind.as_str(), value)?;
    let operation = Operation::read(kind, &mut fields)?;
    let mentions = kind == OperationKind::SetNotifications && fields.flag("mentions")?;
    Ok((operation, Additions { mentions }))
}

/// An answer with all its fields.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct WholeAnswer {
    /// Those that have a place in its type.
    pub ok: OkBody,
    /// The ids of its conversations in which only mentions notify.
    pub mentions_only: BTreeSet<CompactString>,
}

impl From<OkBody> for WholeAnswer {
    fn from(ok: OkBody) -> Self {
        Self { ok, mentions_only: BTreeSet::new() }
    }
}

#[derive(Serialize)]
struct WholeSummary<'a> {
    #[serde(flatten)]
    summary: &'a ConversationSummary,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    mentions_only: bool,
}

/// The answers that list conversations.
#[derive(Serialize)]
#[serde(untagged)]
enum Listing<'a> {
    Page {
        conversations: Vec<WholeSummary<'a>>,
        more: bool,
        next: Option<&'a str>,
        applied: u64,
    },
    One {
        conversation: WholeSummary<'a>,
        #[serde(skip_serializing_if = "<[_]>::is_empty")]
        banned: &'a [CompactString],
        applied: u64,
    },
}

impl WholeAnswer {
    /// The conversations that it lists.
    pub fn conversations(&self) -> &[ConversationSummary] {
        match &self.ok {
            OkBody::Conversations(page) => &page.conversations,
            OkBody::Conversation(one) => std::slice::from_ref(&one.conversation),
            _ => &[],
        }
    }

    fn whole<'a>(&self, summary: &'a ConversationSummary) -> WholeSummary<'a> {
        WholeSummary { summary, mentions_only: self.mentions_only.contains(&summary.id) }
    }
}

impl Serialize for WholeAnswer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let adds = !self.mentions_only.is_empty();
        let listing = match &self.ok {
            OkBody::Conversations(ConversationsPage { conversations, more, next, applied })
                if adds =>
            {
                let conversations = conversations.iter().map(|one| self.whole(one)).collect();
                Listing::Page {
                    conversations,
                    more: *more,
                    next: next.as_deref(),
                    applied: *applied,
                }
            }
            OkBody::Conversation(one) if adds => {
                let ConversationShown { conversation, banned, applied } = &**one;
                Listing::One { conversation: self.whole(conversation), banned, applied: *applied }
            }
            ok => return ok.serialize(serializer),
        };
        listing.serialize(serializer)
    }
}

/// The envelope of a [`WholeAnswer`].
#[derive(Serialize)]
pub(crate) struct WholeReply<'a> {
    pub(crate) id: u64,
    pub(crate) ok: &'a WholeAnswer,
}
