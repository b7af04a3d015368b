//! A client that edits, reacts to and recalls its messages, sets remarks, and verifies the results on every node.
//!
//! It writes only to itself, so it knows the expected state without the checker. An acknowledged change must be visible
//! on any node that has reached the response's applied index, and a recalled body must not be.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use roost_protocol::{
    CompactString, Edit, ErrorCode, History, ItemContent, Pull, React, Recall, Relations, Request,
    Response, SendMessage, SetRelation, Target, build,
};
use tokio::time::sleep;

use super::Client;
use super::retries::{Settled, Until};

/// Messages that it sends, all of which fit into one page.
const MAX_MESSAGES: usize = 60;

/// The client and its conversation's expected contents.
pub(crate) struct Editor {
    client: Client,
    conversation: CompactString,
    /// Bodies by sequence; `None` if recalled. Excludes duplicates stored by retries after the dedup window.
    messages: BTreeMap<u64, Option<String>>,
    /// Messages that it reacts to.
    reacted: BTreeSet<u64>,
    /// Its remark (private nickname) for a contact.
    remark: Option<CompactString>,
    changes: u64,
}

impl Editor {
    /// Creates an editor. No other client may share its user.
    pub(crate) fn new(client: Client) -> Self {
        let conversation = CompactString::default();
        let (messages, reacted) = Default::default();
        Self { client, conversation, messages, reacted, remark: None, changes: 0 }
    }

    /// Runs until clients are stopped.
    pub(crate) async fn run(mut self) {
        while !self.client.stopping() {
            let seqs: Vec<u64> = self.live_seqs().collect();
            match self.client.random.within(0, 12) {
                0..4 if self.messages.len() < MAX_MESSAGES => self.send().await,
                4..7 if !seqs.is_empty() => self.edit(seqs).await,
                7 if !seqs.is_empty() => self.recall(seqs).await,
                8 | 9 if !seqs.is_empty() => self.react(seqs).await,
                10 => self.remark().await,
                _ if !self.messages.is_empty() => self.read().await,
                _ => {}
            }
            sleep(Duration::from_millis(self.client.random.within(5, 300))).await;
        }
    }

    /// The sequences of the messages that were not recalled.
    fn live_seqs(&self) -> impl Iterator<Item = u64> {
        self.messages.iter().filter(|(_, body)| body.is_some()).map(|(seq, _)| *seq)
    }

    fn next_client_id(&mut self) -> String {
        self.changes += 1;
        format!("editor-{}", self.changes)
    }

    async fn send(&mut self) {
        let name = self.next_client_id();
        let request = build!(SendMessage {
            target: Target::User(CompactString::new(&self.client.user)),
            client_id: CompactString::new(&name),
            body: name.clone().into()
        });
        if let Some((Ok(Response::Sent(sent)), _)) =
            self.retry_until_known(Request::Send(request)).await
        {
            self.client.applied = self.client.applied.max(sent.applied);
            self.conversation = sent.conversation;
            self.messages.insert(sent.seq, Some(name));
        }
    }

    async fn edit(&mut self, seqs: Vec<u64>) {
        let (seq, name) = (*self.client.random.pick(&seqs), self.next_client_id());
        let request = build!(Edit {
            conversation: self.conversation.clone(),
            seq,
            client_id: CompactString::new(&name),
            body: Some(name.clone().into())
        });
        let outcome = self.retry_until_known(Request::Edit(request)).await;
        self.record_change(seq, Some(name), outcome);
    }

    async fn recall(&mut self, seqs: Vec<u64>) {
        let (seq, name) = (*self.client.random.pick(&seqs), self.next_client_id());
        let client_id = CompactString::new(&name);
        let request = build!(Recall { conversation: self.conversation.clone(), seq, client_id });
        let outcome = self.retry_until_known(Request::Recall(request)).await;
        self.record_change(seq, None, outcome);
    }

    /// Adds or removes a reaction.
    async fn react(&mut self, seqs: Vec<u64>) {
        let seq = *self.client.random.pick(&seqs);
        let on = !self.reacted.contains(&seq);
        let (conversation, reaction) = (self.conversation.clone(), "+1".into());
        if self
            .commit_metadata(Request::React(build!(React { conversation, seq, reaction, on })))
            .await
        {
            if on {
                self.reacted.insert(seq)
            } else {
                self.reacted.remove(&seq)
            };
        } else {
            self.messages.remove(&seq);
        }
    }

    /// Gives a friend another name.
    async fn remark(&mut self) {
        let remark = CompactString::new(self.next_client_id());
        let request = build!(SetRelation { user: "friend".into(), remark: Some(remark.clone()) });
        let noted = self.commit_metadata(Request::SetRelation(request)).await;
        self.remark = noted.then_some(remark);
    }

    /// Commits a metadata change; `false` if the run ends before the outcome is known.
    async fn commit_metadata(&mut self, operation: Request) -> bool {
        match self.retry_until_known(operation).await {
            Some((Ok(Response::Done(noted)), _)) => {
                self.client.applied = self.client.applied.max(noted.applied);
                true
            }
            Some((result, _)) => {
                self.violate(format!("something was not noted: {result:?}"));
                false
            }
            None => false,
        }
    }

    /// Records a change. A recall that is retried after the dedup window finds no message.
    fn record_change(&mut self, seq: u64, body: Option<String>, outcome: Option<Settled>) {
        match outcome {
            Some((Ok(Response::Changed(changed)), _)) => {
                self.client.applied = self.client.applied.max(changed.applied);
            }
            Some((Err(ErrorCode::NotFound), true)) if body.is_none() => {}
            Some((result, _)) => {
                self.violate(format!("message {seq} did not change: {result:?}"));
            }
            // The run is over.
            None => {
                self.messages.remove(&seq);
                return;
            }
        }
        self.messages.insert(seq, body);
    }

    async fn retry_until_known(&mut self, operation: Request) -> Option<Settled> {
        self.client.retry_until_known(operation, Until::Stopped).await
    }

    /// Checks that one node's history and queue reflect all acknowledged changes.
    async fn read(&mut self) {
        let Ok(mut connection) = self.client.connect_anywhere().await else { return };
        let history = build!(History {
            conversation: self.conversation.clone(),
            limit: Some(500),
            applied: Some(self.client.applied)
        });
        if let Ok(Response::HistoryPage(page)) = connection.call(Request::History(history)).await {
            let found: BTreeMap<u64, Option<&str>> =
                page.messages.iter().map(|message| (message.seq, message.body.text())).collect();
            let body_at = |seq: &u64| found.get(seq).copied().flatten();
            let mismatch = self.messages.iter().find(|(seq, body)| body_at(seq) != body.as_deref());
            if let Some((seq, body)) = mismatch {
                let found = body_at(seq);
                self.violate(format!("history shows {found:?} as message {seq}, not {body:?}"));
            }
            let tracked = page.messages.iter().filter(|one| self.messages.contains_key(&one.seq));
            for message in tracked {
                if message.reactions.iter().any(|one| one.mine)
                    != self.reacted.contains(&message.seq)
                {
                    self.violate(format!("other reactions than there are: {message:?}"));
                }
            }
        }
        let request = build!(Relations { applied: Some(self.client.applied) });
        if let Ok(Response::RelationsPage(page)) =
            connection.call(Request::Relations(request)).await
        {
            let found = page.relations.first().and_then(|relation| relation.remark.clone());
            if self.remark.is_some() && found != self.remark {
                self.violate(format!("relations show {found:?}, not {:?}", self.remark));
            }
        }
        let after = self.client.random.within(0, 50);
        let pull = build!(Pull { after, applied: Some(self.client.applied) });
        if let Ok(Response::QueuePage(page)) = connection.call(Request::Pull(pull)).await {
            for item in &page.items {
                let (ItemContent::Message { message, .. } | ItemContent::Edit { message, .. }) =
                    &item.content
                else {
                    continue;
                };
                let expected = self.messages.get(&message.seq);
                if expected.is_some_and(|expected| expected.as_deref() != message.body.text()) {
                    let what = format!("item {} is {:?}, not {expected:?}", item.seq, message.body);
                    self.violate(what);
                }
            }
        }
        connection.leave(false);
    }

    fn violate(&self, what: String) {
        self.client.shared.record.violate("changed messages", what);
    }
}
