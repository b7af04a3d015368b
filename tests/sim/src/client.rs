//! Simulated clients that connect to any node, send, read, acknowledge, hang, disconnect and reconnect.

mod actions;
mod burst;
mod editor;
mod idle;
mod leaver;
mod sends;
mod members;
mod resident;
mod retries;
mod streamer;
mod toggler;

pub(crate) use editor::Editor;
pub(crate) use idle::{IdleDevice, Messages};
pub(crate) use leaver::{DeletionPlan, DeletionScenario, GUEST, HOST};
pub(crate) use resident::Resident;
pub(crate) use streamer::{LISTENER, STREAMER, Streamer, any_is_streaming, find_corrupt_stream};
pub(crate) use toggler::toggle_member;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use roost_checker::history::{Answer, Op};
use roost_protocol::{
    Ack, CompactString, Connect, ConversationKind, CreateConversation, Device, DeviceKind,
    Encoding, History, Pull, Request, Response, Retention, build,
};
use tokio::time::{Instant, sleep};

use self::sends::PendingSend;
use crate::connection::{CallError, Connection};
use crate::net::Net;
use crate::random::Random;
use crate::record::{Caller, Record};

/// A group's id, and its members.
type Group = (String, Vec<String>);

/// A message that clients may refer to.
#[derive(Debug, Clone)]
pub(crate) struct KnownMessage {
    conversation: CompactString,
    seq: u64,
    sender: String,
}

/// State shared by clients.
#[derive(Clone)]
pub(crate) struct Clients {
    /// The network.
    pub(crate) net: Net,
    /// The history recorder.
    pub(crate) record: Record,
    /// Nodes, numbered from 1.
    pub(crate) nodes: u64,
    /// Each user's name and token.
    pub(crate) users: Arc<Vec<(String, String)>>,
    /// Groups that exist, with their members.
    pub(crate) groups: Arc<Mutex<Vec<Group>>>,
    /// Users who may be in groups, and never write there.
    pub(crate) silent_members: Vec<&'static str>,
    /// Messages that were acknowledged.
    pub(crate) messages: Arc<Mutex<Vec<KnownMessage>>>,
    /// The percentage of calls other than plain chat.
    pub(crate) other_ops_percent: u64,
    /// Signals clients to stop.
    pub(crate) stop: Arc<AtomicBool>,
    /// The maximum pause between a client's calls.
    pub(crate) pause_ms: u64,
}

/// One client.
pub(crate) struct Client {
    shared: Clients,
    random: Random,
    process: u64,
    user: String,
    token: String,
    device: String,
    applied: u64,
    /// The newest item that it has without a gap.
    seen: u64,
    /// Response timeout.
    pub(crate) timeout: Duration,
    /// Whether it requests only items after the last tail that it saw.
    pub(crate) only_new: bool,
    sends: u64,
    /// Sent, with an unknown outcome.
    unconfirmed: Vec<PendingSend>,
    last_acked: Option<PendingSend>,
}

impl Client {
    /// The client of this number.
    pub(crate) fn new(
        shared: Clients,
        process: u64,
        user: usize,
        device: &str,
        random: Random,
    ) -> Self {
        let (user, token) = shared.users[user].clone();
        Self {
            shared,
            random,
            process,
            user,
            token,
            device: device.to_owned(),
            applied: 0,
            seen: 0,
            timeout: Duration::from_secs(6),
            only_new: false,
            sends: 0,
            unconfirmed: Vec::new(),
            last_acked: None,
        }
    }

    /// Whether something that it sent was acknowledged.
    pub(crate) fn has_acked_send(&self) -> bool {
        self.last_acked.is_some()
    }

    fn stopping(&self) -> bool {
        self.shared.stop.load(Ordering::Relaxed)
    }

    /// Runs until clients are stopped.
    pub(crate) async fn run(mut self) {
        while !self.stopping() {
            let node = self.random.within(1, self.shared.nodes);
            if let Some(mut connection) = self.connect(node).await {
                self.session(&mut connection, node).await;
                self.applied = self.applied.max(connection.applied);
                self.seen = self.seen.max(connection.seen);
                let quietly = self.random.percent(30);
                connection.leave(quietly);
            }
            sleep(Duration::from_millis(self.random.within(5, 300))).await;
        }
    }

    async fn session(&mut self, connection: &mut Connection, node: u64) {
        for _ in 0..self.random.within(1, 60) {
            let pause = self.random.within(1, self.shared.pause_ms);
            connection.listen(Instant::now() + Duration::from_millis(pause)).await;
            if connection.has_ended() || self.stopping() {
                return;
            }
            let caller = Caller { process: self.process, node };
            let is_usable = match self.random.within(0, 99) {
                _ if self.random.percent(self.shared.other_ops_percent) => {
                    self.act(connection, caller).await
                }
                0..50 => self.send(connection, caller).await,
                50..55 => self.burst(connection, caller).await,
                55..70 => self.pull(connection, caller).await,
                70..90 => self.acknowledge(connection, caller).await,
                90..95 => self.history(connection, caller).await,
                95 => self.create(connection, caller).await,
                96 => self.change_members(connection, caller).await,
                97 => {
                    let time = Duration::from_millis(self.random.within(100, 8_000));
                    connection.hang(time).await;
                    true
                }
                _ => {
                    let time = Duration::from_millis(self.random.within(100, 2_000));
                    connection.listen(Instant::now() + time).await;
                    true
                }
            };
            if !is_usable {
                return;
            }
        }
    }

    /// Connects to a node; `None` on failure.
    pub(crate) async fn connect(&mut self, node: u64) -> Option<Connection> {
        let encoding = *self.random.pick(&[Encoding::Json, Encoding::MessagePack]);
        let caller = Caller { process: self.process, node };
        let after = self.random.percent(40).then_some(self.seen);
        let window = *self.random.pick(&[None, Some(1), Some(3), Some(20), Some(0)]);
        let (after, window) = if self.only_new { (Some(self.seen), None) } else { (after, window) };
        let (user, device) = (self.user.clone(), self.device.clone());
        let op = Op::Connect { user, device, after, window };
        let mut connection = Connection::open(
            self.shared.net.clone(),
            self.shared.record.clone(),
            caller,
            self.user.clone(),
            encoding,
        );
        let call = self.shared.record.begin(caller, op);
        connection.call = call;
        connection.timeout = self.timeout;
        let kind = DeviceKind::App;
        let request = build!(Connect {
            token: self.token.clone().into(),
            device: build!(Device { id: CompactString::new(&self.device), kind }),
            after,
            window,
            applied: self.random.percent(80).then_some(self.applied)
        });
        match connection.call(Request::Connect(request)).await {
            Ok(Response::Connected(connected)) => {
                let start = match connected.resumed {
                    true => after.unwrap_or(connected.cursor),
                    false => connected.head - 1,
                };
                connection.start = start;
                connection.seen = connection.seen.max(start);
                connection.applied = connected.applied;
                if self.only_new {
                    self.seen = connected.tail;
                }
                let answer = Answer::Connected {
                    head: connected.head,
                    tail: connected.tail,
                    cursor: connected.cursor,
                    resumed: connected.resumed,
                    applied: connected.applied,
                };
                self.shared.record.ok(caller, call, answer);
                Some(connection)
            }
            result => {
                self.record_failure(caller, call, result);
                connection.leave(self.random.percent(50));
                None
            }
        }
    }

    /// Records a failed call. Returns whether the connection is still usable.
    fn record_failure(
        &self,
        caller: Caller,
        call: u64,
        result: Result<Response, CallError>,
    ) -> bool {
        match result {
            Ok(_) => {
                self.shared.record.unknown(caller, call, "an answer to something else");
                false
            }
            Err(CallError::Gone(why)) => {
                self.shared.record.unknown(caller, call, why);
                false
            }
            Err(CallError::Answered(error)) if error.code.outcome_unknown() => {
                self.shared.record.unknown(caller, call, error.code.as_str());
                true
            }
            Err(CallError::Answered(error)) => {
                self.shared.record.fail(caller, call, error.code.as_str());
                true
            }
        }
    }

    async fn pull(&mut self, connection: &mut Connection, caller: Caller) -> bool {
        let after = if self.random.percent(50) { 0 } else { self.random.within(0, self.seen) };
        let linearizable = self.random.percent(40);
        let limit = Some(u32::try_from(self.random.within(1, 80)).expect("a small number"));
        self.page(connection, caller, after, limit, linearizable, false).await.is_some()
    }

    /// Reads a page of the user's queue. Returns its last sequence and whether more follows.
    pub(crate) async fn page(
        &mut self,
        connection: &mut Connection,
        caller: Caller,
        after: u64,
        limit: Option<u32>,
        linearizable: bool,
        last: bool,
    ) -> Option<(u64, bool)> {
        self.applied = self.applied.max(connection.applied);
        let applied = Some(self.applied);
        let op = Op::Pull { user: self.user.clone(), after, linearizable, applied, last };
        let call = self.shared.record.begin(caller, op);
        match connection
            .call(Request::Pull(build!(Pull { after, limit, linearizable, applied })))
            .await
        {
            Ok(Response::QueuePage(page)) => {
                self.applied = self.applied.max(page.applied);
                let newest = page.items.last().map_or(after, |item| item.seq);
                let (items, head, tail) = (page.items, page.head, page.tail);
                let (more, applied) = (page.more, page.applied);
                self.shared.record.ok(
                    caller,
                    call,
                    Answer::Items { items, head, tail, more, applied },
                );
                Some((newest, more))
            }
            result => self.record_failure(caller, call, result).then_some((after, false)),
        }
    }

    async fn acknowledge(&mut self, connection: &mut Connection, caller: Caller) -> bool {
        if connection.seen == 0 {
            return true;
        }
        let low =
            if self.random.percent(80) { connection.seen.saturating_sub(3).max(1) } else { 1 };
        let seq = self.random.within(low, connection.seen);
        let op = Op::Ack { user: self.user.clone(), device: self.device.clone(), seq };
        let call = self.shared.record.begin(caller, op);
        match connection.call(Request::Ack(build!(Ack { seq, lazy: seq.is_multiple_of(5) }))).await
        {
            Ok(Response::Acked(acked)) => {
                self.applied = self.applied.max(acked.applied);
                self.shared.record.ok(caller, call, Answer::Acked { cursor: acked.cursor });
                true
            }
            result => self.record_failure(caller, call, result),
        }
    }

    async fn history(&mut self, connection: &mut Connection, caller: Caller) -> bool {
        let group =
            self.shared.groups.lock().iter().find(|(_, all)| all.contains(&self.user)).cloned();
        let Some((conversation, _)) = group else { return true };
        let op = Op::History {
            user: self.user.clone(),
            conversation: conversation.clone(),
            after: 0,
            last: false,
        };
        let call = self.shared.record.begin(caller, op);
        let conversation = CompactString::new(&conversation);
        let applied = Some(self.applied);
        let request = build!(History { conversation, after: Some(0), limit: Some(100), applied });
        match connection.call(Request::History(request)).await {
            Ok(page @ Response::HistoryPage(_)) => {
                self.shared.record.ok(caller, call, Answer::of(&page));
                true
            }
            result => self.record_failure(caller, call, result),
        }
    }

    /// Makes a group or a channel with some users.
    pub(crate) async fn create(&mut self, connection: &mut Connection, caller: Caller) -> bool {
        self.sends += 1;
        let client_id = format!("{}-{}", self.process, self.sends);
        let mut members: Vec<String> =
            self.shared.users.iter().map(|(user, _)| user.clone()).collect();
        self.random.shuffle(&mut members);
        let member_count = self.random.within(1, members.len() as u64);
        members.truncate(usize::try_from(member_count).expect("a few users"));
        members.retain(|user| *user != self.user);
        // A separate random stream keeps existing seeds' other choices unchanged.
        let mut random = self.random.fork(&client_id);
        let silent_members = self.shared.silent_members.iter().filter(|_| random.percent(40));
        members.extend(silent_members.map(|name| (*name).to_owned()));
        let until_delivered = random.percent(30);
        let is_channel = random.percent(self.shared.other_ops_percent);
        let request = build!(CreateConversation {
            kind: if is_channel { ConversationKind::Channel } else { ConversationKind::Group },
            members: members.iter().map(CompactString::new).collect(),
            retention: until_delivered.then_some(Retention::UntilDelivered),
            client_id: CompactString::new(&client_id)
        });
        members.push(self.user.clone());
        let operation = Request::CreateConversation(request);
        let call = self.begin(caller, &operation);
        match connection.call(operation).await {
            Ok(Response::Created(created)) => {
                self.applied = self.applied.max(created.applied);
                let conversation = String::from(created.conversation);
                self.shared.groups.lock().push((conversation.clone(), members));
                self.shared.record.ok(caller, call, Answer::Created { conversation });
                true
            }
            result => self.record_failure(caller, call, result),
        }
    }
}
