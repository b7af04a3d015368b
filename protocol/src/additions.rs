//! Fields that requests and answers gained after their Rust types were released.
//!
//! A new field in one of those types would break the callers that build it. So these are kept beside the [`Operation`] or
//! the [`OkBody`]. Those of a message are in its [`Body`](crate::Body).

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};

use crate::fields::{Fields, Refusal};
use crate::limits::{MAX_DATA_BYTES, MAX_PICTURE_BYTES};
use crate::model::{ConversationSummary, Past, Terms, Who};
use crate::reply::{ConversationShown, ConversationsPage, OkBody};
use crate::request::{ChangeConversation, Edit, Operation, OperationKind, Recall};
use crate::whole::{AnyAnswer, AnyOperation};

/// Who may make a user a member: `added` (the default), only those who may add members; `anyone`, also the user itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Joining {
    /// Only those who may add members.
    Added,
    /// Also the user itself, by `join`.
    Anyone,
}

/// [`Terms`] with all its fields.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WholeTerms {
    /// Who writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write: Option<Who>,
    /// Who adds members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub add: Option<Who>,
    /// Who changes its name, picture, data and pinned messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Who>,
    /// What new members see.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<Past>,
    /// Whether users may join by themselves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub join: Option<Joining>,
}

impl WholeTerms {
    /// These terms, and who may join.
    pub fn new(Terms { write, add, change, history }: Terms, join: Option<Joining>) -> Self {
        Self { write, add, change, history, join }
    }

    /// Whether none is set.
    pub fn are_none(&self) -> bool {
        *self == Self::default()
    }
}

/// The fields of a request that its [`Operation`] has no place for. Other operations ignore them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Additions {
    /// Of `set_notifications`: messages that mention the user notify even while notifications are off.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub mentions: bool,
    /// Of `profiles`: changes of these profiles are pushed from now on. Without users, that ends for all.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub watch: bool,
    /// Of `history`: only the replies in the thread that starts at this message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub thread: Option<u64>,
    /// Of `edit`: the message's body stays, and the operation's is ignored.
    #[serde(skip)]
    pub keeps_body: bool,
    /// Of `edit`: the message stops streaming, and is marked as incomplete.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub interrupted: bool,
    /// Of `edit` and `create_conversation`: the application's own data, all of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    /// Of `create_conversation`: where its picture is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub picture: Option<CompactString>,
    /// Of `create_conversation` and `change_conversation`: its permissions. If any is set, these replace the operation's own.
    #[serde(skip_serializing_if = "WholeTerms::are_none")]
    pub terms: WholeTerms,
}

/// Reads a released operation's fields, the added ones too.
pub(crate) fn read(kind: OperationKind, f: &mut Fields<'_>) -> Result<AnyOperation, Refusal> {
    let mut additions = Additions::default();
    match kind {
        OperationKind::SetNotifications => additions.mentions = f.flag("mentions")?,
        OperationKind::Profiles => additions.watch = f.flag("watch")?,
        OperationKind::History => additions.thread = f.optional_u64("thread")?,
        OperationKind::Edit => {
            additions.interrupted = f.flag("interrupted")?;
            additions.data = f.optional_texts("data", MAX_DATA_BYTES)?;
            additions.keeps_body =
                (additions.interrupted || additions.data.is_some()) && f.lacks_body();
        }
        OperationKind::CreateConversation => {
            if f.has("key") {
                return Err(Refusal::bad("key", "can only be set by `POST /v1/conversations`"));
            }
            additions.data = f.optional_texts("data", MAX_DATA_BYTES)?;
            additions.picture = f.text("picture", MAX_PICTURE_BYTES)?.map(CompactString::from);
            additions.terms = f.terms()?;
        }
        OperationKind::ChangeConversation => additions.terms = f.terms()?,
        _ => {}
    }
    let mut operation = match additions.keeps_body {
        true => Operation::Edit(Edit::without_body(f)?),
        false => Operation::read(kind, f)?,
    };
    if let Operation::ChangeConversation(wanted) = &mut operation {
        let WholeTerms { write, add, change, history, join: _ } = additions.terms;
        wanted.terms = Terms { write, add, change, history };
    }
    Ok(AnyOperation::Released(operation, additions))
}

impl Additions {
    /// Writes an operation's key, and its fields together with these.
    pub(crate) fn serialize_entry<M: SerializeMap>(
        &self,
        operation: &Operation,
        map: &mut M,
    ) -> Result<(), M::Error> {
        let name = operation.kind().as_str();
        match operation {
            _ if *self == Self::default() => operation.serialize_entry(map),
            Operation::SetNotifications(fields) => map.serialize_entry(name, &self.with(fields)),
            Operation::Profiles(fields) => map.serialize_entry(name, &self.with(fields)),
            Operation::History(fields) => map.serialize_entry(name, &self.with(fields)),
            Operation::CreateConversation(fields) => map.serialize_entry(name, &self.with(fields)),
            Operation::Edit(Edit { conversation, seq, client_id, .. }) if self.keeps_body => {
                let (conversation, client_id) = (conversation.clone(), client_id.clone());
                map.serialize_entry(name, &self.with(Recall { conversation, seq: *seq, client_id }))
            }
            Operation::Edit(fields) => map.serialize_entry(name, &self.with(fields)),
            Operation::ChangeConversation(fields) if !self.terms.are_none() => {
                let fields = ChangeConversation { terms: Terms::default(), ..fields.clone() };
                let own = Self { terms: self.terms, ..Self::default() };
                map.serialize_entry(name, &own.with(fields))
            }
            _ => operation.serialize_entry(map),
        }
    }

    fn with<T: Serialize>(&self, fields: T) -> impl Serialize {
        #[derive(Serialize)]
        struct Both<'a, T> {
            #[serde(flatten)]
            fields: T,
            #[serde(flatten)]
            additions: &'a Additions,
        }

        Both { fields, additions: self }
    }
}

/// What a conversation in a list has besides its [`ConversationSummary`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SummaryAdditions {
    /// Whether only mentions notify.
    pub mentions_only: bool,
    /// Its `terms.join`.
    pub join: Option<Joining>,
}

/// An answer with all its fields.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct WholeAnswer {
    /// Those that have a place in its type.
    pub ok: AnyAnswer,
    /// The others of its conversations, by their IDs, as far as they have any.
    pub additions: BTreeMap<CompactString, SummaryAdditions>,
}

impl<T: Into<AnyAnswer>> From<T> for WholeAnswer {
    fn from(ok: T) -> Self {
        Self { ok: ok.into(), additions: BTreeMap::new() }
    }
}

#[derive(Serialize)]
struct WholeSummary {
    /// Without its terms.
    #[serde(flatten)]
    summary: ConversationSummary,
    #[serde(skip_serializing_if = "WholeTerms::are_none")]
    terms: WholeTerms,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    mentions_only: bool,
}

/// The answers that list conversations.
#[derive(Serialize)]
#[serde(untagged)]
enum Listing<'a> {
    Page {
        conversations: Vec<WholeSummary>,
        more: bool,
        next: Option<&'a str>,
        applied: u64,
    },
    One {
        conversation: Box<WholeSummary>,
        #[serde(skip_serializing_if = "<[_]>::is_empty")]
        banned: &'a [CompactString],
        applied: u64,
    },
}

impl WholeAnswer {
    /// The conversations that it lists.
    pub fn conversations(&self) -> &[ConversationSummary] {
        match &self.ok {
            AnyAnswer::Released(OkBody::Conversations(page)) => &page.conversations,
            AnyAnswer::Released(OkBody::Conversation(one)) => {
                std::slice::from_ref(&one.conversation)
            }
            _ => &[],
        }
    }

    fn whole(&self, summary: &ConversationSummary) -> WholeSummary {
        let SummaryAdditions { mentions_only, join } =
            self.additions.get(&summary.id).copied().unwrap_or_default();
        WholeSummary {
            summary: ConversationSummary { terms: Terms::default(), ..summary.clone() },
            terms: WholeTerms::new(summary.terms, join),
            mentions_only,
        }
    }
}

impl Serialize for WholeAnswer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let listing = match &self.ok {
            ok if self.additions.is_empty() => return ok.serialize(serializer),
            AnyAnswer::Released(OkBody::Conversations(page)) => {
                let ConversationsPage { conversations, more, next, applied } = page;
                let conversations = conversations.iter().map(|one| self.whole(one)).collect();
                Listing::Page {
                    conversations,
                    more: *more,
                    next: next.as_deref(),
                    applied: *applied,
                }
            }
            AnyAnswer::Released(OkBody::Conversation(one)) => {
                let ConversationShown { conversation, banned, applied } = &**one;
                let conversation = Box::new(self.whole(conversation));
                Listing::One { conversation, banned, applied: *applied }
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
