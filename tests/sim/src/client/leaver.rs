//! A user who is deleted while it writes, and whose name is then used again.
//!
//! The guest is a silent member of the clients' groups. It writes only to a host, directly and in a group of their own, so
//! that these two know what must be shown without the checker.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use roost_checker::history::Op;
use roost_config::keys::TokenKeys;
use roost_protocol::{
    CompactString, ConversationKind, CreateConversation, ErrorCode, History, ItemContent, Message,
    Pull, Request, Response, SendMessage, Target, build,
};
use roost_storage::Fault;
use roost_storage::command::{Command, Retired};
use roost_storage::model::UserId;
use tokio::time::sleep;

use super::Client;
use super::retries::Until;
use crate::backend::Backend;
use crate::tokens::token_at;

/// The user who is deleted.
pub(crate) const GUEST: &str = "guest";
/// Its partner.
pub(crate) const HOST: &str = "host";
/// Poll interval for the deletion's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The deletion's seeded parameters.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DeletionPlan {
    /// The time of the request.
    pub(crate) at_ms: u64,
    /// Whether the guest's messages stay.
    pub(crate) keeps_messages: bool,
}

/// The guest and host clients, and their acknowledged operations.
pub(crate) struct DeletionScenario {
    guest: Client,
    host: Client,
    /// The bodies of acknowledged messages, by conversation and sequence. Each starts with its sender's name.
    sent: BTreeMap<(CompactString, u64), String>,
    /// Whether messages may be evicted in this run.
    may_evict: bool,
    /// Whether a clock jumps in this run. A token from after the deletion may then be ahead of a node's time, and is refused.
    has_clock_jumps: bool,
}

fn guest() -> UserId {
    UserId::new(GUEST).expect("a short name")
}

fn send_request(target: Target, client_id: &str, body: &str) -> Request {
    Request::Send(build!(SendMessage {
        target,
        client_id: client_id.into(),
        body: body.to_owned().into_bytes().into()
    }))
}

fn is_sent_by(message: &Message, name: &str) -> bool {
    message.body.text().is_some_and(|body| body.starts_with(name))
}

impl DeletionScenario {
    /// The two act through these clients.
    pub(crate) fn new(guest: Client, host: Client, may_evict: bool, has_clock_jumps: bool) -> Self {
        Self { guest, host, sent: BTreeMap::new(), may_evict, has_clock_jumps }
    }

    /// Runs the whole scenario, even past the end of the faults.
    pub(crate) async fn run(mut self, backend: Backend, keys: TokenKeys, plan: DeletionPlan) {
        let record = self.host.shared.record.clone();
        let group = self.create().await;
        let DeletionPlan { at_ms, keeps_messages } = plan;
        let delete = async {
            backend.sleep_until(at_ms).await;
            let op = Op::DeleteUser { user: GUEST.to_owned(), keeps_messages };
            backend
                .record(op, Command::Retired(Retired::DeleteUser { user: guest(), keeps_messages }))
                .await;
        };
        tokio::join!(self.write(group), delete);
        let store = &backend.store;
        let deletion = || store.view(|view| view.deletion(&guest())).ok().flatten();
        while deletion().is_none_or(|(_, step)| step.is_some()) {
            sleep(POLL_INTERVAL).await;
        }
        let leftovers = store.view(|view| {
            let (conversations, _) = view.conversations(&guest(), None, 1, 0)?;
            let queue = view.queue_page(&guest(), 0, 1, 0)?.items;
            Ok::<_, Fault>(conversations.len() + queue.len() + view.devices(&guest())?.len())
        });
        if !leftovers.is_ok_and(|leftovers| leftovers == 0) {
            record.violate("deleted users", "something is left of the guest".to_owned());
        }
        let first = deletion().map(|(deletion, _)| deletion);
        let deleted_ms = first.as_ref().map_or(0, |deletion| deletion.at_ms);
        let checked = async {
            self.check_deleted(&backend, keeps_messages).await?;
            while backend.retry_until_known(Command::RestoreUser { user: guest() }).await.is_err() {
                sleep(POLL_INTERVAL).await;
            }
            self.check_deleted(&backend, keeps_messages).await?;
            let issued_ms = deleted_ms.max(store.now_ms()) + 2_000;
            self.guest.token = token_at(&keys, GUEST, issued_ms).map_err(|why| why.to_string())?;
            if !self.has_clock_jumps {
                self.check_recreated_user().await?;
            }
            self.check_history(keeps_messages).await
        };
        // A request for the deletion whose outcome was unknown may have deleted the new guest.
        if let Err(what) = checked.await
            && deletion().is_none_or(|(found, _)| Some(found) == first)
        {
            record.violate("deleted users", what);
        }
    }

    /// The host makes their group.
    async fn create(&mut self) -> CompactString {
        let request = build!(CreateConversation {
            kind: ConversationKind::Group,
            members: vec![GUEST.into()],
            client_id: "group".into()
        });
        match self
            .host
            .retry_until_known(Request::CreateConversation(request), Until::Answered)
            .await
        {
            Some((Ok(Response::Created(created)), _)) => created.conversation,
            other => panic!("the host's group was not created: {other:?}"),
        }
    }

    /// Both write until the guest is refused.
    async fn write(&mut self, group: CompactString) {
        for n in 1.. {
            let is_guest = self.guest.random.percent(70);
            let (client, other) =
                if is_guest { (&mut self.guest, HOST) } else { (&mut self.host, GUEST) };
            let target = match client.random.percent(50) {
                true => Target::User(other.into()),
                false => Target::Conversation(group.clone()),
            };
            let body = format!("{}-{n}", client.user);
            match client
                .retry_until_known(send_request(target, &body, &body), Until::Answered)
                .await
            {
                Some((Ok(Response::Sent(sent)), _)) => {
                    self.sent.insert((sent.conversation, sent.seq), body);
                }
                _ if is_guest => return,
                _ => {}
            }
            sleep(Duration::from_millis(client.random.within(5, 400))).await;
        }
    }

    /// The old token is refused, and the host sees what it should.
    async fn check_deleted(
        &mut self,
        backend: &Backend,
        keeps_guest_messages: bool,
    ) -> Result<(), String> {
        let applied = backend.store.applied_state().applied.map_or(0, |position| position.index);
        (self.guest.applied, self.host.applied) = (applied, applied);
        match self.guest.retry_until_known(Request::Pull(Pull::default()), Until::Answered).await {
            Some((Err(ErrorCode::Unauthorized), _)) => {
                self.check_history(keeps_guest_messages).await
            }
            other => Err(format!("a token from before the deletion got {other:?}")),
        }
    }

    /// The host has its own messages, and the old guest's only if they are kept, under another name.
    async fn check_history(&mut self, keeps_guest_messages: bool) -> Result<(), String> {
        let conversations: BTreeSet<_> = self.sent.keys().map(|(id, _)| id.clone()).collect();
        for conversation in conversations {
            let visible = history(&mut self.host, &conversation).await?;
            let mut guest_messages = visible.iter().filter(|message| is_sent_by(message, GUEST));
            if let Some(message) =
                guest_messages.find(|message| !keeps_guest_messages || message.sender == GUEST)
            {
                return Err(format!("the host still sees {message:?}"));
            }
            for ((id, seq), body) in &self.sent {
                let must_remain =
                    *id == conversation && (keeps_guest_messages || body.starts_with(HOST));
                let is_match = |it: &Message| it.seq == *seq && it.body.text() == Some(body);
                if must_remain && !self.may_evict && !visible.iter().any(is_match) {
                    return Err(format!("the host lost {body}, message {seq} of {id}"));
                }
            }
        }
        Ok(())
    }

    /// A new user of that name reaches the host, and sees nothing of what was written before.
    async fn check_recreated_user(&mut self) -> Result<(), String> {
        // The old guest may have used this client id.
        let first = send_request(Target::User(HOST.into()), &format!("{GUEST}-1"), "new");
        let sent = match self.guest.retry_until_known(first, Until::Answered).await {
            Some((Ok(Response::Sent(sent)), _)) => sent,
            other => return Err(format!("the new guest's message got {other:?}")),
        };
        (self.guest.applied, self.host.applied) = (sent.applied, sent.applied);
        let visible = history(&mut self.host, &sent.conversation).await?;
        if !self.may_evict && !visible.iter().any(|it| it.sender == GUEST && is_sent_by(it, "new"))
        {
            return Err("the new guest's message did not reach the host".to_owned());
        }
        let mut seen = history(&mut self.guest, &sent.conversation).await?;
        let pull = build!(Pull { applied: Some(sent.applied) });
        let page = match self.guest.retry_until_known(Request::Pull(pull), Until::Answered).await {
            Some((Ok(Response::QueuePage(page)), _)) => page,
            other => return Err(format!("the new guest's queue: {other:?}")),
        };
        seen.extend(page.items.into_iter().filter_map(|item| match item.content {
            ItemContent::Message { message, .. } => Some(message),
            _ => None,
        }));
        match seen.iter().find(|message| is_sent_by(message, GUEST) || is_sent_by(message, HOST)) {
            Some(message) => Err(format!("the new guest sees {message:?}")),
            None => Ok(()),
        }
    }
}

/// All that a client is shown of a conversation.
async fn history(client: &mut Client, id: &CompactString) -> Result<Vec<Message>, String> {
    let mut all: Vec<Message> = Vec::new();
    loop {
        let request = build!(History {
            conversation: id.clone(),
            after: Some(all.last().map_or(0, |message| message.seq)),
            applied: Some(client.applied)
        });
        let page = match client.retry_until_known(Request::History(request), Until::Answered).await
        {
            Some((Ok(Response::HistoryPage(page)), _)) => page,
            other => return Err(format!("{}'s history of {id}: {other:?}", client.user)),
        };
        all.extend(page.messages);
        if !page.more {
            return Ok(all);
        }
    }
}
