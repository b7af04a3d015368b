//! A client that issues every operation of the protocol, among users whose conversations change and end.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use roost_client::protocol::{
    CompactString, Effect, History, Item, ItemContent, MemberChange, Request, Response, Search,
    build,
};
use tokio::time::{Instant, sleep};

use super::requests::{MessageRef, RequestGenerator, topic};
use super::session::Session;
use super::{Shared, User};

/// Retry limit for a request with a client ID and an unknown outcome.
const MAX_RETRIES: usize = 20;
/// Maximum sent or received messages that a member remembers.
const MAX_REMEMBERED: usize = 12;

/// The members, and their conversations.
#[derive(Debug, Default)]
pub(crate) struct Community {
    /// The users that requests may refer to.
    pub(super) present: Vec<CompactString>,
    /// All users ever created.
    pub(crate) all_users: Vec<String>,
    /// Every conversation seen in a response.
    pub(crate) conversations: BTreeSet<CompactString>,
    /// The groups and channels that nobody tried to delete, oldest first.
    pub(super) groups: Vec<CompactString>,
}

impl Community {
    pub(super) fn add(&mut self, user: &str) {
        self.present.push(user.into());
        self.all_users.push(user.to_owned());
    }
}

/// A client and its local state.
struct Member {
    session: Session,
    client_id_counter: u64,
    groups: Vec<CompactString>,
    owned: Vec<CompactString>,
    sent: Vec<MessageRef>,
    seen: Vec<MessageRef>,
    /// The first messages of the threads that it got replies in.
    threads: Vec<MessageRef>,
    read_to: u64,
}

/// Issues requests until the workload stops or the deadline passes.
pub(super) async fn run(
    shared: Arc<Shared>,
    user: User,
    process: u64,
    rng: StdRng,
    until: Option<Instant>,
) {
    let session = Session::new(shared.clone(), user, process, "desktop", rng);
    let (groups, owned, sent, seen, threads) = Default::default();
    // A deleted user's messages lose their sender, and are then known by their client ids alone.
    let client_id_counter = process * 1_000_000;
    let mut member =
        Member { session, client_id_counter, groups, owned, sent, seen, threads, read_to: 0 };
    while shared.is_running() && until.is_none_or(|until| Instant::now() < until) {
        sleep(shared.think.mul_f64(member.session.rng.random_range(0.2..1.8))).await;
        if member.session.rng.random_bool(0.01) {
            member.session.connection = None;
        }
        if !member.session.connect_anywhere().await {
            continue;
        }
        if member.session.rng.random_bool(0.15) {
            member.read().await;
            continue;
        }
        if member.session.rng.random_bool(0.1) {
            let query = member.query();
            // The result is recorded in the history.
            let _ = member.session.call(query).await;
            continue;
        }
        for request in member.next_requests() {
            if !member.issue(request).await {
                break;
            }
        }
    }
}

impl Member {
    fn next_requests(&mut self) -> Vec<Request> {
        let Session { shared, user, rng, .. } = &mut self.session;
        let mut others = shared.community.lock().present.clone();
        others.retain(|other| *other != user.name);
        let all_groups = shared.community.lock().groups.clone();
        let mut generator = RequestGenerator {
            rng,
            client_id_counter: &mut self.client_id_counter,
            others: &others,
            groups: &self.groups,
            owned: &self.owned,
            all_groups: &all_groups,
            sent: &self.sent,
            seen: &self.seen,
            threads: &self.threads,
        };
        generator.next()
    }

    /// A request for a page of a thread, or a search.
    fn query(&mut self) -> Request {
        let rng = &mut self.session.rng;
        if rng.random_bool(0.5)
            && let Some((conversation, root)) = self.threads.choose(rng).cloned()
        {
            let after = Some(if rng.random_bool(0.3) { root + rng.random_range(0..20) } else { 0 });
            let limit = [2, 100].choose(rng).copied();
            return Request::History(build!(History {
                conversation,
                after,
                limit,
                thread: Some(root)
            }));
        }
        let mut search = Search::new(topic(rng));
        search.limit = Some(rng.random_range(1..=100));
        if rng.random_bool(0.3) {
            search.conversation = self.seen.choose(rng).map(|message| message.0.clone());
        }
        search.into()
    }

    /// Makes a request, retrying where that is safe. Returns whether it succeeded.
    async fn issue(&mut self, request: Request) -> bool {
        for _ in 0..MAX_RETRIES {
            if !self.session.shared.is_running() {
                break;
            }
            if !self.session.connect_anywhere().await {
                sleep(Duration::from_millis(20)).await;
                continue;
            }
            match self.session.call(request.clone()).await {
                Ok(ok) => {
                    self.record_response(ok);
                    return true;
                }
                Err(error)
                    if error.outcome_unknown() && request.kind().effect() == Effect::Idempotent => {
                }
                Err(_) => break,
            }
        }
        false
    }

    fn record_response(&mut self, ok: Response) {
        let mut community = self.session.shared.community.lock();
        match ok {
            Response::Sent(sent) => {
                community.conversations.insert(sent.conversation.clone());
                remember(&mut self.sent, (sent.conversation, sent.seq));
            }
            Response::Created(created) => {
                community.conversations.insert(created.conversation.clone());
                community.groups.push(created.conversation.clone());
                self.owned.push(created.conversation);
            }
            _ => {}
        }
    }

    /// Reads the next page of the member's queue, and usually acknowledges it.
    async fn read(&mut self) {
        let linearizable = self.session.rng.random_bool(0.3);
        let Some(items) = self.session.pull(self.read_to, linearizable).await else { return };
        let Some(last) = items.last() else { return };
        self.read_to = last.seq;
        for item in items {
            self.record_item(item);
        }
        if self.session.rng.random_bool(0.5) {
            self.session.ack(self.read_to).await;
        }
    }

    fn record_item(&mut self, item: Item) {
        match item.content {
            ItemContent::Message { conversation, message } => {
                if let Some(root) = message.thread {
                    remember(&mut self.threads, (conversation.clone(), root));
                }
                remember(&mut self.seen, (conversation, message.seq));
            }
            ItemContent::Member { conversation, user, change }
                if user == self.session.user.name =>
            {
                self.groups.retain(|group| *group != conversation);
                if change == MemberChange::Joined {
                    self.groups.push(conversation);
                } else {
                    self.threads.retain(|(group, _)| *group != conversation);
                    self.owned.retain(|group| *group != conversation);
                }
            }
            _ => {}
        }
    }
}

fn remember(messages: &mut Vec<MessageRef>, message: MessageRef) {
    if messages.len() == MAX_REMEMBERED {
        messages.remove(0);
    }
    messages.push(message);
}
