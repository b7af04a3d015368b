//! The server envelope of release 40f098e.

#![allow(unreachable_patterns, reason = "a new response or push needs no change here")]

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::Serialize;

use super::added::{AddedAnswer, AddedKind, AddedPush};
use super::any_request::AnyKind;
use super::convert::{Released, encoded_as};
use super::model::ConversationSummary;
use super::operation::OperationKind;
use super::reply::{ErrorBody, OkBody, Push};
use crate::current;
use crate::current::{Joining, Response};

/// The response to any operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum AnyAnswer {
    /// A response that [`OkBody`] can represent.
    Released(OkBody),
    /// A response added in a later release.
    Added(AddedAnswer),
}

/// Any push.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum AnyPush {
    /// A push that [`Push`] can represent.
    Released(Push),
    /// A push added in a later release.
    Added(AddedPush),
}

/// Any envelope from a node: a [`ServerFrame`](crate::ServerFrame), or one that was added since.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum AnyFrame {
    /// The outcome of the request with this ID.
    Outcome(u64, Result<AnyAnswer, ErrorBody>),
    /// An unsolicited push.
    Push(AnyPush),
}

macro_rules! from {
    ($($any:ident: $released:ty, $added:ty;)*) => {$(
        impl From<$released> for $any {
            fn from(value: $released) -> Self {
                Self::Released(value)
            }
        }

        impl From<$added> for $any {
            fn from(value: $added) -> Self {
                Self::Added(value)
            }
        }
    )*};
}

from! {
    AnyKind: OperationKind, AddedKind;
    AnyAnswer: OkBody, AddedAnswer;
    AnyPush: Push, AddedPush;
}

/// The fields of a listed conversation that [`ConversationSummary`] lacks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SummaryAdditions {
    /// Whether only mentions notify.
    pub mentions_only: bool,
    /// Its `terms.join`.
    pub join: Option<Joining>,
}

/// A response, including the fields that its released type lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct WholeAnswer {
    /// The fields that the released type can hold.
    pub ok: AnyAnswer,
    /// Any additional fields of its conversations, by ID.
    pub additions: BTreeMap<CompactString, SummaryAdditions>,
}

impl<T: Into<AnyAnswer>> From<T> for WholeAnswer {
    fn from(ok: T) -> Self {
        Self { ok: ok.into(), additions: BTreeMap::new() }
    }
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
}

encoded_as!(WholeAnswer = Response, without schema);

impl From<WholeAnswer> for Response {
    fn from(WholeAnswer { ok, additions }: WholeAnswer) -> Self {
        let mut response = match ok {
            AnyAnswer::Released(ok) => ok.into(),
            AnyAnswer::Added(AddedAnswer::Appended(ok)) => ok.into(),
            AnyAnswer::Added(AddedAnswer::Partial(ok)) => ok.into(),
            AnyAnswer::Added(AddedAnswer::Search(page)) => Self::SearchPage(page.into()),
        };
        let summaries = match &mut response {
            Self::ConversationsPage(page) => &mut page.conversations[..],
            Self::ConversationShown(one) => std::slice::from_mut(&mut one.conversation),
            _ => &mut [],
        };
        for summary in summaries {
            let added = additions.get(&summary.id).copied().unwrap_or_default();
            (summary.mentions_only, summary.terms.join) = (added.mentions_only, added.join);
        }
        response
    }
}

impl AnyAnswer {
    /// A current response in its released form; `None` if it has none.
    pub fn from_current(response: Response) -> Option<Self> {
        Some(match response {
            Response::Connected(ok) => OkBody::Connected(Released::downgrade(ok)).into(),
            Response::Sent(ok) => OkBody::Sent(ok.into()).into(),
            Response::QueuePage(ok) => OkBody::Page(ok.into()).into(),
            Response::Acked(ok) => OkBody::Acked(ok.into()).into(),
            Response::HistoryPage(ok) => OkBody::History(ok.into()).into(),
            Response::ReadMark(ok) => OkBody::Read(ok.into()).into(),
            Response::Changed(ok) => OkBody::Changed(ok.into()).into(),
            Response::Empty(ok) => OkBody::Typing(ok.into()).into(),
            Response::ConversationsPage(ok) => OkBody::Conversations(ok.into()).into(),
            Response::MembersPage(ok) => OkBody::MembersPage(ok.into()).into(),
            Response::Created(ok) => OkBody::Created(ok.into()).into(),
            Response::MembersCount(ok) => OkBody::Members(ok.into()).into(),
            Response::Presence(ok) => OkBody::Presence(Released::downgrade(ok.users)).into(),
            Response::Pong(ok) => OkBody::Pong(ok.into()).into(),
            Response::Done(ok) => OkBody::Noted(ok.into()).into(),
            Response::ConversationVersion(ok) => OkBody::Described(ok.into()).into(),
            Response::Profiles(ok) => OkBody::Profiles(Released::downgrade(ok.users)).into(),
            Response::RelationsPage(ok) => OkBody::Relations(ok.into()).into(),
            Response::ConversationShown(ok) => OkBody::Conversation(Released::downgrade(ok)).into(),
            Response::UnreadCount(ok) => OkBody::Unread(ok.into()).into(),
            Response::ReactionsPage(ok) => OkBody::Reactions(ok.into()).into(),
            Response::Appended(ok) => AddedAnswer::Appended(ok).into(),
            Response::PartialText(ok) => AddedAnswer::Partial(ok).into(),
            Response::SearchPage(ok) => AddedAnswer::Search(ok.into()).into(),
            _ => return None,
        })
    }
}

impl AnyPush {
    /// A current push in its released form; `None` if it has none.
    pub fn from_current(push: current::Push) -> Option<Self> {
        Some(match push {
            current::Push::Items(push) => Push::Items(push.into()).into(),
            current::Push::Typing(push) => Push::Typing(push.into()).into(),
            current::Push::Presence(push) => Push::Presence(push.into()).into(),
            current::Push::Closing(push) => Push::Closing(push.into()).into(),
            current::Push::Signal(push) => AddedPush::Signal(push).into(),
            current::Push::Piece(push) => AddedPush::Piece(push).into(),
            current::Push::Profile(push) => AddedPush::Profile(push.into()).into(),
            _ => return None,
        })
    }
}

impl From<AnyPush> for current::Push {
    fn from(push: AnyPush) -> Self {
        match push {
            AnyPush::Released(push) => push.into(),
            AnyPush::Added(AddedPush::Signal(push)) => Self::Signal(push),
            AnyPush::Added(AddedPush::Piece(push)) => Self::Piece(push),
            AnyPush::Added(AddedPush::Profile(push)) => Self::Profile(push.into()),
        }
    }
}
