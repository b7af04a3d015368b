//! Answering a search: each candidate is loaded as `history` would show it, and matched against its current text.

use std::collections::HashMap;
use std::fmt;
use std::ops::{Range, RangeInclusive};
use std::str::FromStr;
use std::time::{Duration, Instant};

use roost_storage::Fault;
use roost_storage::messages::Message;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::{Store, View};

use crate::candidates::{Candidates, Conditions};
use crate::document::{is_fingerprint_of, texts};
use crate::limits::{MAX_CANDIDATES, MAX_PAGE_TIME};
use crate::{Error, Index, Query, QueryError};

/// A reader's conversations are listed if there are at most this many. Otherwise each candidate's is looked up, until
/// that has cost about as much as a longer list would.
const MAX_LISTED: usize = 2_000;

/// A message's sort key, identical on every node. Results are in descending order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub(crate) at_ms: u64,
    pub(crate) conversation: ConversationId,
    pub(crate) seq: u64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.at_ms, self.seq, self.conversation)
    }
}

impl FromStr for Position {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (at_ms, rest) = text.split_once('.').ok_or(())?;
        let (seq, conversation) = rest.split_once('.').ok_or(())?;
        Ok(Self {
            at_ms: at_ms.parse().map_err(drop)?,
            conversation: conversation.parse().map_err(drop)?,
            seq: seq.parse().map_err(drop)?,
        })
    }
}

/// A search for one page.
pub struct Request {
    /// The terms to match.
    pub query: Query,
    /// The user whose view is searched; `None` for everything.
    pub reader: Option<UserId>,
    /// Whether that view includes the listed conversations that the user may read before joining.
    pub with_listed: bool,
    /// Restricts the search to this conversation.
    pub conversation: Option<ConversationId>,
    /// Restricts the search to this sender.
    pub sender: Option<UserId>,
    /// When the messages were sent, in milliseconds since the Unix epoch.
    pub times: RangeInclusive<u64>,
    /// Where the previous page ended.
    pub after: Option<Position>,
    /// Maximum number of hits; at least 1.
    pub limit: usize,
    /// The current time, for message expiry.
    pub now_ms: u64,
}

impl Request {
    /// A search of everything, without filters.
    pub fn new(query: Query, limit: usize, now_ms: u64) -> Self {
        let (reader, conversation, sender, after) = Default::default();
        Self {
            query,
            reader,
            with_listed: false,
            conversation,
            sender,
            times: 0..=u64::MAX,
            after,
            limit,
            now_ms,
        }
    }
}

/// A message that matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hit {
    /// Its conversation.
    pub conversation: ConversationId,
    /// The message, as history has it.
    pub message: Message,
    /// The matching ranges in its body.
    pub body: Vec<Range<usize>>,
    /// The matching ranges in each file name.
    pub files: Vec<Vec<Range<usize>>>,
}

/// Why a search has no result.
#[derive(Debug, thiserror::Error)]
pub enum FindError {
    /// The query is past a limit.
    #[error(transparent)]
    Query(#[from] QueryError),
    /// A snapshot is being installed.
    #[error("this node is installing a snapshot")]
    Installing,
    /// The store or the index cannot be read.
    #[error(transparent)]
    Failed(#[from] Error),
}

/// Adds a hit to the page, within the view that verified it. Returns false if the page is full, but must accept the
/// first hit.
type Accept<'a> = dyn FnMut(&View<'_>, Hit) -> Result<bool, Fault> + 'a;

impl Index {
    /// Gives a page of hits to `accept`, newest first. Returns where the next page begins, if there may be one.
    ///
    /// An index that turns out to be corrupt is rebuilt.
    ///
    /// # Errors
    /// See [`FindError`].
    pub fn find(
        &self,
        store: &Store,
        request: &Request,
        accept: &mut Accept<'_>,
    ) -> Result<Option<Position>, FindError> {
        let found = self.find_page(store, request, accept);
        if let Err(FindError::Failed(why @ Error::Index(_))) = &found {
            self.record_problem(why);
            self.rebuild();
        }
        found
    }

    fn find_page(
        &self,
        store: &Store,
        request: &Request,
        accept: &mut Accept<'_>,
    ) -> Result<Option<Position>, FindError> {
        let published = self.published();
        let listed = listed_conversations(store, request, MAX_LISTED)?;
        let until_ms = request.after.as_ref().map_or(u64::MAX, |after| after.at_ms);
        let conditions = Conditions {
            plan: request.query.plan(),
            sender: request.sender.as_ref(),
            conversations: listed.as_deref(),
            times: *request.times.start()..=until_ms.min(*request.times.end()),
        };
        let mut visibility: HashMap<ConversationId, Option<u64>> = HashMap::new();
        let (mut listed_later, mut max) = (None, MAX_LISTED);
        let mut scope = |id: &ConversationId| {
            if listed.is_none() && listed_later.is_none() && visibility.len() > max {
                max *= 4;
                listed_later = listed_conversations(store, request, max)?;
            }
            let listed = listed.as_ref().or(listed_later.as_ref());
            if listed.is_some_and(|listed| listed.binary_search(id).is_err()) {
                return Ok(None);
            }
            if !visibility.contains_key(id) {
                visibility
                    .insert(id.clone(), with_view(store, |view| first_visible(view, request, id))?);
            }
            Ok(visibility[id])
        };
        let parts = &published.parts;
        let mut candidates = Error::catch(|| Ok::<_, Error>(Candidates::new(parts, conditions)))?;
        // Only text that the reader can see counts towards the page's bounds, or becomes its end. Otherwise `more` and the
        // cursor would tell which words an expired or edited message had.
        let (mut end, mut hits, mut examined, mut spent) = (None, 0, 0, Duration::ZERO);
        while let Some((candidate, fingerprint)) = Error::catch(|| candidates.next(&mut scope))? {
            if request.after.as_ref().is_some_and(|after| candidate >= *after) {
                continue;
            }
            let (started, is_full) = (Instant::now(), hits == request.limit);
            let is_over_budget = examined == MAX_CANDIDATES || spent >= MAX_PAGE_TIME;
            let visible = with_view(store, |view| {
                let message = readable(view, request, &candidate)?;
                let message = message.filter(|it| {
                    is_fingerprint_of(it, fingerprint) || request.query.find(&texts(it)).is_some()
                });
                let accepted = message.map(|message| match is_over_budget {
                    true => Ok(Some(false)),
                    false => verify(message, request, &candidate)
                        .map(|hit| Ok(!is_full && accept(view, hit)?))
                        .transpose(),
                });
                accepted.transpose()
            })?;
            let Some(accepted) = visible else { continue };
            (examined, spent) = (examined + 1, spent + started.elapsed());
            match accepted {
                Some(false) => return Ok(end),
                Some(true) => (hits, end) = (hits + 1, Some(candidate)),
                None if is_full => {}
                None => end = Some(candidate),
            }
        }
        Ok(None)
    }
}

/// Runs `query` in a short-lived store view, so that a snapshot installation is not blocked for long.
fn with_view<T>(
    store: &Store,
    query: impl FnOnce(&View<'_>) -> Result<T, Fault>,
) -> Result<T, FindError> {
    Ok(store.try_view(query).ok_or(FindError::Installing)?.map_err(Error::from)?)
}

/// The only conversations that can have hits, in ascending order, if they are not more than `max`.
fn listed_conversations(
    store: &Store,
    request: &Request,
    max: usize,
) -> Result<Option<Vec<ConversationId>>, FindError> {
    Ok(match (&request.conversation, &request.reader) {
        (Some(conversation), _) => Some(vec![conversation.clone()]),
        (None, Some(reader)) => {
            let mut all = with_view(store, |view| view.conversation_ids(reader, max + 1))?;
            if request.with_listed {
                all.extend(with_view(store, |view| view.listed_after(None, max + 1))?);
                all.sort_unstable();
                all.dedup();
            }
            Some(all).filter(|all| all.len() <= max)
        }
        (None, None) => None,
    })
}

fn may_read(view: &View<'_>, request: &Request, id: &ConversationId) -> Result<bool, Fault> {
    match &request.reader {
        Some(reader) if request.with_listed => view.may_read(reader, id),
        Some(reader) => Ok(view.role_of(reader, id)?.is_some()),
        None => Ok(true),
    }
}

/// Where the reader's history of a conversation begins; `None` if it has none.
fn first_visible(
    view: &View<'_>,
    request: &Request,
    id: &ConversationId,
) -> Result<Option<u64>, Fault> {
    let record = if may_read(view, request, id)? { view.conversation(id)? } else { None };
    let first = |record| view.first_readable(id, &record, request.reader.as_ref(), request.now_ms);
    record.map(first).transpose()
}

/// A candidate's message, if the reader may see it now.
fn readable(view: &View<'_>, request: &Request, at: &Position) -> Result<Option<Message>, Fault> {
    if !may_read(view, request, &at.conversation)? {
        return Ok(None);
    }
    view.message(&at.conversation, request.reader.as_ref(), at.seq, request.now_ms)
}

/// A candidate's message as a hit, if it matches now. Nothing that the index says is trusted.
fn verify(message: Message, request: &Request, candidate: &Position) -> Option<Hit> {
    let Position { at_ms, conversation, .. } = candidate;
    if message.at_ms != *at_ms || request.sender.as_ref().is_some_and(|it| *it != message.sender) {
        return None;
    }
    let mut files = request.query.find(&texts(&message))?;
    let body = files.remove(0);
    Some(Hit { conversation: conversation.clone(), message, body, files })
}
