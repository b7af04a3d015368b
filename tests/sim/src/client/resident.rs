//! A client in a run with [sites](crate::sites), which stays at one place and writes text, reads, and changes its groups.
//!
//! It finds its conversations and messages in the place's reference store, and repeats each write until it is answered.

use std::sync::Arc;
use std::time::Duration;

use roost_config::keys::TokenKeys;
use roost_protocol::{
    AddMembers, ChangeConversation, CompactString, ConversationKind, CreateConversation, Edit,
    ErrorCode, Leave, MarkRead, Pin, React, Recall, Request, Response, SendMessage, Target, build,
};
use roost_storage::Fault;
use roost_storage::model::ConversationId;
use roost_storage::store::{Store, View};
use tokio::time::sleep;

use super::{Client, Clients};
use crate::connection::{CallError, Connection};
use crate::epilogue::user;
use crate::random::Random;
use crate::sites::{Ledger, USERS};
use crate::tokens::token_at;
use crate::world::World;

const NO_FAULT: &str = "the reference store meets no fault";
/// The poll interval while its place does not admit it, and the delay of a retry.
const PAUSE: Duration = Duration::from_millis(100);
/// Its response timeout. A short one causes retries, and wastes less of a short run.
const TIMEOUT: Duration = Duration::from_secs(2);
/// It refers to one of so many of a conversation's newest messages, so that places change the same ones.
const RECENT: u64 = 3;

pub(crate) struct Resident {
    client: Client,
    connection: Option<Connection>,
    store: Arc<Store>,
    keys: TokenKeys,
    ledger: Ledger,
    /// The conversation of its last write.
    current: Option<ConversationId>,
}

impl Resident {
    /// `process` must be unique among all places.
    pub(crate) fn new(
        world: &World,
        process: u64,
        name: &str,
        ledger: Ledger,
        random: &Random,
    ) -> Self {
        // It gets its token when it first connects.
        let users = Arc::new(vec![(name.to_owned(), String::new())]);
        let shared = Clients { users, ..world.clients.clone() };
        let device = format!("device-{process}");
        let client = Client::new(shared, process, 0, &device, random.fork(&device));
        let (store, keys) = (world.reference.store.clone(), world.environment.keys.clone());
        Self { client, connection: None, store, keys, ledger, current: None }
    }

    /// Runs until clients are stopped.
    pub(crate) async fn run(mut self) {
        let store = self.store.clone();
        while !self.client.stopping() {
            if self.is_admitted() {
                let client_id = self.client.client_id();
                let request = store.view(|view| self.draw(view, &client_id)).expect(NO_FAULT);
                self.write(request, client_id).await;
            }
            let pause_ms = self.client.random.within(1, self.client.shared.pause_ms);
            sleep(Duration::from_millis(pause_ms)).await;
        }
    }

    /// Starts a direct conversation and a group, and writes in both. No write may be refused.
    pub(crate) async fn probe(mut self) {
        let (own, client_id) = (CompactString::new(&self.client.user), self.client.client_id());
        let creation = creation(ConversationKind::Group, vec![own.clone()], &client_id);
        let Some(Response::Created(created)) = self.write(creation, client_id).await else {
            return self.violate("a group was not created");
        };
        for target in [Target::Conversation(created.conversation), Target::User(own)] {
            let client_id = self.client.client_id();
            if self.write(Request::Send(message(target, &client_id)), client_id).await.is_none() {
                return self.violate("a message was refused");
            }
        }
    }

    fn violate(&self, what: &str) {
        self.client.shared.record.violate("promise 1", what.to_owned());
    }

    /// Whether its user exists at its place, and may sign in there.
    fn is_admitted(&self) -> bool {
        let id = user(&self.client.user);
        let is_admitted = |view: &View<'_>| {
            let is_known = view.users_after(None, 100)?.contains(&id);
            Ok(is_known && !view.is_stranger(&id)? && view.access(&id)?.suspended_at_ms.is_none())
        };
        self.store.view(is_admitted).expect(NO_FAULT)
    }

    /// `None` if it is refused, or its user is no longer admitted.
    async fn write(&mut self, request: Request, client_id: CompactString) -> Option<Response> {
        while self.is_admitted() {
            let result = self.call(request.clone()).await;
            let Client { shared, user, .. } = &self.client;
            shared.record.trace(&format!("{user} calls {}: {result:?}", describe(&request)));
            match result {
                Ok(response) => {
                    if matches!(
                        request,
                        Request::Send(_)
                            | Request::Edit(_)
                            | Request::Recall(_)
                            | Request::CreateConversation(_)
                    ) {
                        self.ledger.acknowledge(client_id);
                    }
                    return Some(response);
                }
                // A site revokes the tokens of a person who goes home.
                Err(CallError::Answered(error)) if error.code == ErrorCode::Unauthorized => {
                    self.client.token.clear();
                }
                Err(CallError::Answered(error)) if !error.retry => return None,
                Err(_) => {}
            }
            if let Some(connection) = self.connection.take() {
                connection.leave(self.client.random.percent(30));
            }
            sleep(PAUSE).await;
        }
        None
    }

    async fn call(&mut self, request: Request) -> Result<Response, CallError> {
        let client = &mut self.client;
        if client.token.is_empty() {
            let token = token_at(&self.keys, &client.user, self.store.now_ms());
            client.token = token.expect("the place's keys are valid");
        }
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => client.connect_anywhere().await?,
        };
        connection.timeout = TIMEOUT;
        self.connection.insert(connection).call(request).await
    }

    fn draw(&mut self, view: &View<'_>, client_id: &CompactString) -> Result<Request, Fault> {
        let (random, own) = (&mut self.client.random, user(&self.client.user));
        let conversations = view.conversations_of(&own, None, 100)?;
        self.current.take_if(|id| !conversations.contains(id) || random.percent(30));
        if conversations.is_empty() || random.percent(7) {
            return Ok(self.draw_start(client_id));
        }
        let id = &*self.current.get_or_insert_with(|| random.pick(&conversations).clone());
        let tail = view.conversation(id)?.map_or(0, |record| record.tail);
        let seq = tail.saturating_sub(random.within(0, RECENT - 1));
        let sender = view.message(id, None, seq, view.now_ms())?.map(|it| it.sender);
        let is_own = sender.as_ref() == Some(&own);
        let conversation = CompactString::new(id.as_str());
        let send = message(Target::Conversation(conversation.clone()), client_id);
        let client_id = client_id.clone();
        Ok(match random.within(0, 25) {
            _ if sender.is_none() => Request::Send(send),
            0..8 if is_own => {
                let body = Some(format!("edit {client_id}").into());
                Request::Edit(build!(Edit { conversation, seq, client_id, body }))
            }
            8..10 if is_own || random.percent(30) => {
                Request::Recall(build!(Recall { conversation, seq, client_id }))
            }
            10..14 => {
                let (reaction, on) = ((*random.pick(&["+1", "❤"])).into(), random.percent(70));
                Request::React(build!(React { conversation, seq, reaction, on }))
            }
            14..16 => Request::Send(build!(SendMessage { thread: Some(seq), ..send })),
            16 => Request::Send(build!(SendMessage { reply_to: Some(seq), ..send })),
            20 | 21 => Request::Read(build!(MarkRead { conversation, seq })),
            22 => Request::Pin(build!(Pin { conversation, seq, on: random.percent(70) })),
            23 => Request::ChangeConversation(build!(ChangeConversation {
                conversation,
                name: Some(client_id)
            })),
            24 => {
                let members = vec![CompactString::new(random.pick(&USERS))];
                Request::AddMembers(build!(AddMembers { conversation, members }))
            }
            25 if random.percent(40) => Request::Leave(build!(Leave { conversation })),
            _ => Request::Send(send),
        })
    }

    /// A write that may start a conversation.
    fn draw_start(&mut self, client_id: &CompactString) -> Request {
        let mut others = USERS.map(CompactString::new).to_vec();
        others.retain(|name| *name != self.client.user);
        let random = &mut self.client.random;
        random.shuffle(&mut others);
        let (kind, count) = match random.within(0, 9) {
            0..3 => return Request::Send(message(Target::User(others.remove(0)), client_id)),
            3 => (ConversationKind::Direct, 1),
            _ => (ConversationKind::Group, *random.pick(&[1, 2, 3, 5])),
        };
        others.truncate(count);
        creation(kind, others, client_id)
    }
}

fn message(target: Target, client_id: &CompactString) -> SendMessage {
    let body = format!("text {client_id}").into();
    build!(SendMessage { target, client_id: client_id.clone(), body })
}

fn creation(kind: ConversationKind, members: Vec<CompactString>, id: &CompactString) -> Request {
    let (name, client_id) = ((kind == ConversationKind::Group).then(|| id.clone()), id.clone());
    Request::CreateConversation(build!(CreateConversation { kind, members, name, client_id }))
}

/// A request as a client would write it in JSON.
fn describe(request: &Request) -> String {
    let mut bytes = bytes::BytesMut::new();
    roost_protocol::Encoding::Json.write_request(0, request, false, &mut bytes);
    String::from_utf8_lossy(&bytes).into_owned()
}
