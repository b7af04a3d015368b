//! A round's coverage of operations and faults.

use std::collections::BTreeMap;

use clap::ValueEnum as _;
use parking_lot::Mutex;
use roost_client::protocol::{
    ConversationKind, Permission, Request, RequestKind, Retention, Terms,
};

use crate::nemesis::Kind;

pub(crate) const DELETE_CONVERSATION: &str = "delete a conversation";
pub(crate) const DELETE_USER: &str = "delete a user, keeping its messages";
pub(crate) const DELETE_USER_AND_MESSAGES: &str = "delete a user and its messages";
pub(crate) const LIMIT_QUEUE_ITEMS: &str = "limit a queue by items";
pub(crate) const LIMIT_QUEUE_TIME: &str = "limit a queue by time";
pub(crate) const FOLLOW: &str = "follow the feed";
pub(crate) const UPLOAD: &str = "upload a file";
pub(crate) const FIND: &str = "search with hits";
pub(crate) const RECEIVE_CHUNK: &str = "receive a piece of a streamed reply";
pub(crate) const SIGN_IN: &str = "sign in by invitation";
pub(crate) const PLACE_HOLD: &str = "place a legal hold";
pub(crate) const LIFT_HOLD: &str = "lift a legal hold";
const READ_THREAD: &str = "read a thread";

/// Backend and operator operations. This runner issues only those that have a constant.
const BACKEND: [&str; 23] = [
    DELETE_CONVERSATION,
    DELETE_USER,
    DELETE_USER_AND_MESSAGES,
    LIMIT_QUEUE_ITEMS,
    LIMIT_QUEUE_TIME,
    FOLLOW,
    UPLOAD,
    SIGN_IN,
    PLACE_HOLD,
    LIFT_HOLD,
    "sign in at a provider",
    "guests",
    "incoming webhooks",
    "the default retention",
    "imports",
    "send a file",
    "send over HTTP",
    "reuse a deleted user's name",
    "remove a device",
    "webhooks and bots",
    "filters and policies",
    "retire a token key",
    "eviction on a full disk",
];

/// A separately counted form of an operation, and its predicate.
type Form = (&'static str, fn(&Request) -> bool);

const FORMS: [Form; 12] = [
    ("edit on a condition", |it| matches!(it, Request::Edit(it) if it.version.is_some())),
    ("change a permission", |it| {
        let sets = |terms: Terms| Permission::ALL.iter().any(|right| terms.who(*right).is_some());
        matches!(it, Request::ChangeConversation(it) if sets(it.terms))
    }),
    ("send into a thread", |it| matches!(it, Request::Send(it) if it.thread.is_some())),
    ("send a streamed reply", |it| matches!(it, Request::Send(it) if it.streaming)),
    ("send with data", |it| matches!(it, Request::Send(it) if !it.data.is_empty())),
    ("send with mentions", |it| matches!(it, Request::Send(it) if !it.mentions.is_empty())),
    ("send as a reply", |it| matches!(it, Request::Send(it) if it.reply_to.is_some())),
    ("send with a lifetime", |it| matches!(it, Request::Send(it) if it.ttl_ms.is_some())),
    (READ_THREAD, |it| matches!(it, Request::History(it) if it.thread.is_some())),
    (
        "create a channel",
        |it| matches!(it, Request::CreateConversation(it) if it.kind == ConversationKind::Channel),
    ),
    ("retention by time", |it| matches!(retention(it), Some(Retention::Ttl { .. }))),
    ("retention until delivered", |it| retention(it) == Some(Retention::UntilDelivered)),
];

fn retention(operation: &Request) -> Option<Retention> {
    match operation {
        Request::CreateConversation(request) => request.retention,
        Request::SetRetention(request) => Some(request.retention),
        _ => None,
    }
}

/// The names under which a request is counted.
pub(crate) fn names(request: &Request) -> Vec<&'static str> {
    let forms = FORMS.iter().filter(|(_, is)| is(request)).map(|(name, _)| *name);
    forms.chain([request.kind().as_str()]).collect()
}

/// The operations that were issued, and how often each succeeded.
#[derive(Debug, Default)]
pub(crate) struct OperationCounts(Mutex<BTreeMap<&'static str, u64>>);

impl OperationCounts {
    /// Counts a completed request.
    pub(crate) fn record_outcome(&self, name: &'static str, succeeded: bool) {
        *self.0.lock().entry(name).or_default() += u64::from(succeeded);
    }

    /// The operations that succeeded, and how often.
    pub(crate) fn successes(&self) -> String {
        let issued = self.0.lock();
        let succeeded = issued.iter().filter(|(_, count)| **count > 0);
        succeeded.map(|(name, count)| format!("{name} ({count})")).collect::<Vec<_>>().join("; ")
    }

    /// The round's coverage gaps by category, given the faults that were selected and those actually injected.
    pub(crate) fn gaps(&self, selected: &[Kind], made: &[Kind]) -> Vec<Gap> {
        let issued = self.0.lock();
        let mut all: Vec<&str> = RequestKind::ALL.iter().map(|kind| kind.as_str()).collect();
        all.extend(FORMS.iter().map(|(name, _)| *name).chain(BACKEND));
        all.extend([RECEIVE_CHUNK, FIND]);
        let operations = |successes: Option<&u64>| {
            let names = all.iter().filter(|name| issued.get(**name) == successes);
            names.map(|name| (*name).to_owned()).collect()
        };
        let faults = |is_selected: bool| {
            let kinds = Kind::value_variants().iter();
            let left = kinds.filter(|kind| !made.contains(kind));
            let left = left.filter(|kind| selected.contains(kind) == is_selected);
            left.filter_map(|kind| Some(kind.to_possible_value()?.get_name().to_owned())).collect()
        };
        [
            ("Operations not tried", operations(None)),
            ("Operations tried, but never successful", operations(Some(&0))),
            ("Faults not tried in this time", faults(true)),
            (
                "Faults not tried, because they were not selected or not possible here",
                faults(false),
            ),
        ]
        .into_iter()
        .map(|(title, names)| Gap { title, names })
        .filter(|gap| !gap.names.is_empty())
        .collect()
    }
}

/// One category of a round's missing coverage.
#[derive(Debug)]
pub(crate) struct Gap {
    pub(crate) title: &'static str,
    pub(crate) names: Vec<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lists_follow_from_what_was_issued() {
        let tried = OperationCounts::default();
        tried.record_outcome("edit", false);
        tried.record_outcome("edit", true);
        tried.record_outcome("recall", false);
        assert_eq!(tried.successes(), "edit (1)");
        let gaps = tried.gaps(&[Kind::Kill, Kind::BackUp], &[Kind::Kill]);
        let lists = |name: &str| {
            let with = gaps.iter().filter(|gap| gap.names.iter().any(|one| one == name));
            with.map(|gap| gap.title).collect::<Vec<_>>()
        };
        assert!(lists("edit").is_empty() && lists("kill").is_empty());
        assert_eq!(lists("recall"), ["Operations tried, but never successful"]);
        for name in ["react", "send with data", "search", READ_THREAD, DELETE_USER] {
            assert_eq!(lists(name), ["Operations not tried"]);
        }
        assert_eq!(lists("back-up"), ["Faults not tried in this time"]);
        assert!(lists("clock")[0].contains("not selected"));
    }
}
