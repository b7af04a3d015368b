//! Reference model: request deduplication.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use compact_str::CompactString;
use roost_storage::command::{Attempt, Fingerprint, Outcome, Rejection, Reply};
use roost_storage::conversations::{ConversationKind, Details};
use roost_storage::governance::Governance;
use roost_storage::limits::DEDUP_WINDOW_MS;
use roost_storage::messages::{Extras, Revision};
use roost_storage::model::{ClientId, ConversationId, UserId};
use roost_storage::retention::Retention;

use super::Model;

/// A request's content, for recognizing retries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Request {
    Send(ConversationId, Vec<u8>, Option<String>, Option<u64>, Extras),
    Create(ConversationKind, BTreeSet<UserId>, Option<String>, Retention),
    /// A creation with its details.
    Detailed(Box<(Self, Details, Governance)>),
    /// An edit that streams its message again.
    Restart(Box<Self>),
    Amend(ConversationId, u64, Option<Bytes>, Option<BTreeMap<CompactString, CompactString>>, bool),
    Revise(ConversationId, u64, Revision),
    /// A rewritten request, identified by its original fingerprint.
    Asked(Fingerprint),
}

#[derive(Debug, Clone)]
pub(super) struct DedupRecord {
    /// An upper bound on the request's time.
    pub(super) created_ms: u64,
    /// Its position among all accepted requests, from 1.
    pub(super) number: u64,
    attempt: Attempt,
    request: Request,
    reply: Reply,
    /// Whether an earlier owner of the name made it.
    is_inherited: bool,
}

impl Model {
    pub(super) fn deduplicate(
        &self,
        sender: &UserId,
        client_id: &ClientId,
        request: &Request,
        attempt: Attempt,
    ) -> Option<Outcome> {
        let known = self.remembered(sender, client_id)?;
        if known.is_inherited && (&known.request, known.attempt) != (request, attempt) {
            return None;
        }
        if known.request != *request {
            return Some(Err(Rejection::ClientIdReused));
        }
        let again = known.attempt != attempt;
        let mut reply = known.reply.clone();
        match &mut reply {
            Reply::Sent { duplicate, .. } | Reply::Created { duplicate, .. } => *duplicate |= again,
            Reply::Revised { .. } => {}
            _ => unreachable!(),
        }
        Some(Ok(reply))
    }

    /// A request that is still in the window.
    pub(super) fn remembered(&self, sender: &UserId, client_id: &ClientId) -> Option<&DedupRecord> {
        let known = self.dedup.get(&(sender.clone(), client_id.clone()));
        known.filter(|it| self.settled_ms().saturating_sub(it.created_ms) < DEDUP_WINDOW_MS)
    }

    /// Called when the name is reused.
    pub(super) fn mark_requests_inherited(&mut self, user: &UserId) {
        let own = self.dedup.iter_mut().filter(|((sender, _), _)| sender == user);
        own.for_each(|(_, known)| known.is_inherited = true);
    }

    pub(super) fn record_request(
        &mut self,
        sender: UserId,
        client_id: ClientId,
        request: Request,
        attempt: Attempt,
        reply: Reply,
    ) -> Outcome {
        self.governed.requests += 1;
        let dedup = DedupRecord {
            number: self.governed.requests,
            created_ms: self.now_ms,
            attempt,
            request,
            reply: reply.clone(),
            is_inherited: false,
        };
        self.dedup.insert((sender, client_id), dedup);
        Ok(reply)
    }
}
