//! The client workload that runs during fault injection.
//!
//! - Writers send and read, in fixed groups that keep all messages.
//! - Listeners receive pushes and acknowledge them; idle listeners check delivery during long faults.
//! - A backend follows the event feed.
//! - Probes detect when a node accepts writes again.
//! - Members issue every operation, while an operator limits their queues and deletes conversations and users.
//! - An uploader stores files, and a streamer sends streamed replies.
//! - Togglers try to make a request take effect twice, and rivals race for a version or an invitation.

pub(crate) mod follower;
mod idle;
mod listener;
pub(crate) mod member;
pub(crate) mod operator;
mod probe;
mod requests;
mod rivals;
mod session;
mod streamer;
mod toggler;
pub(crate) mod uploader;
mod writer;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use roost_checker::{Answer, Op};
use roost_client::protocol::{ConversationKind, CreateConversation, Token, build};
use roost_client::{Calls as _, Transport};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::cluster::Cluster;
use crate::options::Options;
use crate::recorder::Recorder;
use crate::tried::OperationCounts;

pub(crate) use idle::Idle;
pub(crate) use probe::Probes;

/// Groups that the users share.
const GROUPS: usize = 3;
/// Members of each.
const MEMBERS: usize = 5;
/// Users who issue every operation, besides the guests.
const COMMUNITY: u64 = 5;
/// Their processes are numbered from here.
const COMMUNITY_PROCESSES: u64 = 50_000;
/// The recipient of probe messages.
const SINK: &str = "sink";

/// State shared by all clients.
pub(crate) struct Shared {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) recorder: Arc<Recorder>,
    /// True when clients must stop.
    pub(crate) stop: watch::Receiver<bool>,
    pub(crate) think: Duration,
    pub(crate) groups: Vec<Group>,
    pub(crate) users: Vec<User>,
    /// The backend's feed position.
    pub(crate) feed_position: Mutex<Option<String>>,
    pub(crate) community: Mutex<member::Community>,
    pub(crate) uploads: Mutex<uploader::Uploads>,
    pub(crate) tried: OperationCounts,
    /// What clients have found wrong by themselves.
    pub(crate) problems: Mutex<Vec<String>>,
    /// True from shortly before a fault until it has begun.
    pub(crate) is_fault_near: AtomicBool,
}

/// A conversation and its members.
#[derive(Debug, Clone)]
pub(crate) struct Group {
    pub(crate) id: String,
    pub(crate) members: Vec<String>,
}

/// A user with a token.
#[derive(Debug, Clone)]
pub(crate) struct User {
    pub(crate) name: String,
    pub(crate) token: Token,
}

/// The running client tasks.
pub(crate) struct Clients {
    pub(crate) shared: Arc<Shared>,
    pub(crate) probes: Arc<Probes>,
    stop: watch::Sender<bool>,
    tasks: Vec<JoinHandle<()>>,
}

impl Shared {
    /// Whether the workload is still running.
    pub(crate) fn is_running(&self) -> bool {
        !*self.stop.borrow()
    }

    /// Creates a user unknown to the members, whose queue is included in the final read.
    async fn extra_user(&self, name: &str) -> anyhow::Result<User> {
        let user = user(&self.cluster, name).await?;
        let all_users = &mut self.community.lock().all_users;
        if !all_users.contains(&user.name) {
            all_users.push(user.name.clone());
        }
        Ok(user)
    }
}

/// Picks a random transport.
pub(crate) fn any_transport(rng: &mut StdRng) -> Transport {
    match rng.random_range(0..4) {
        0 => Transport::WebSocketJson,
        1 => Transport::WebSocketMessagePack,
        _ => Transport::Quic,
    }
}

impl Clients {
    /// Creates users and groups, and starts the clients.
    pub(crate) async fn start(
        options: &Options,
        seed: u64,
        cluster: Arc<Cluster>,
        recorder: Arc<Recorder>,
    ) -> anyhow::Result<Self> {
        let (stop, stopped) = watch::channel(false);
        let mut users = Vec::new();
        for n in 0..options.users {
            users.push(user(&cluster, &format!("u{n}")).await?);
        }
        let mut shared = Shared {
            cluster,
            recorder,
            stop: stopped,
            think: Duration::from_millis(options.think_ms),
            groups: Vec::new(),
            users,
            feed_position: Mutex::default(),
            community: Mutex::default(),
            uploads: Mutex::default(),
            tried: OperationCounts::default(),
            problems: Mutex::default(),
            is_fault_near: AtomicBool::new(false),
        };
        shared.groups = make_groups(&shared).await?;
        let shared = Arc::new(shared);
        let mut clients =
            Self { shared: shared.clone(), probes: Arc::default(), stop, tasks: Vec::new() };

        clients.tasks.push(tokio::spawn(operator::enable_search(shared.clone())));
        let rng = |of: u64| StdRng::seed_from_u64(seed.wrapping_mul(1_000).wrapping_add(of));
        for (n, user) in shared.users.iter().enumerate() {
            let process = 2 * n as u64 + 1;
            let writer = writer::run(shared.clone(), user.clone(), process, rng(process));
            clients.tasks.push(tokio::spawn(writer));
            let process = process + 1;
            let listener = listener::run(shared.clone(), user.clone(), process, rng(process));
            clients.tasks.push(tokio::spawn(listener));
        }
        for n in 0..COMMUNITY {
            shared.community.lock().add(&format!("m{n}"));
        }
        for n in 0..COMMUNITY {
            let user = user(&shared.cluster, &format!("m{n}")).await?;
            let process = COMMUNITY_PROCESSES + 2 * n;
            let member = member::run(shared.clone(), user.clone(), process, rng(process), None);
            clients.tasks.push(tokio::spawn(member));
            let listener = listener::run(shared.clone(), user, process + 1, rng(process + 1));
            clients.tasks.push(tokio::spawn(listener));
        }
        let host = user(&shared.cluster, toggler::HOST).await?;
        for n in 0..toggler::PER_NODE * options.nodes {
            let toggler = toggler::run(shared.clone(), host.clone(), n, rng(900 + n));
            clients.tasks.push(tokio::spawn(toggler));
        }
        clients.tasks.push(tokio::spawn(rivals::race_for_versions(shared.clone(), rng(993))));
        clients.tasks.push(tokio::spawn(rivals::race_for_invitations(shared.clone(), rng(994))));
        clients.tasks.push(tokio::spawn(operator::place_holds(shared.clone(), rng(995))));
        clients.tasks.push(tokio::spawn(streamer::run(shared.clone(), rng(996))));
        clients.tasks.push(tokio::spawn(uploader::run(shared.clone(), rng(997))));
        clients.tasks.push(tokio::spawn(operator::run(shared.clone(), rng(998))));
        clients.tasks.push(tokio::spawn(operator::host_guests(shared.clone(), rng(999))));
        let rng = StdRng::seed_from_u64(seed.wrapping_add(3));
        clients.tasks.push(tokio::spawn(follower::run(shared.clone(), rng)));
        for node in shared.cluster.numbers() {
            let user = user(&shared.cluster, &format!("probe{node}")).await?;
            let probe = probe::run(shared.clone(), clients.probes.clone(), user, node);
            clients.tasks.push(tokio::spawn(probe));
        }
        Ok(clients)
    }

    /// Stops the clients and waits for their calls in flight.
    pub(crate) async fn stop(self) -> anyhow::Result<()> {
        self.stop.send_replace(true);
        for task in self.tasks {
            task.await?;
        }
        Ok(())
    }

    /// All users with a queue, except members and guests.
    pub(crate) fn all_users(&self) -> Vec<String> {
        let users = self.shared.users.iter().map(|user| user.name.clone());
        let probes = self.shared.cluster.numbers().into_iter().map(|node| format!("probe{node}"));
        users
            .chain(probes)
            .chain([SINK, toggler::HOST, toggler::VISITOR].map(str::to_owned))
            .collect()
    }
}

async fn user(cluster: &Cluster, name: &str) -> anyhow::Result<User> {
    Ok(User { name: name.to_owned(), token: cluster.token(name).await?.into() })
}

/// Creates overlapping groups before any fault, each through its first member.
async fn make_groups(shared: &Shared) -> anyhow::Result<Vec<Group>> {
    let mut groups = Vec::new();
    for n in 0..GROUPS {
        let member = |m: usize| &shared.users[(2 * n + m) % shared.users.len()];
        let count = MEMBERS.min(shared.users.len());
        let members: Vec<String> = (0..count).map(|m| member(m).name.clone()).collect();
        let owner = member(0);
        let options = shared.cluster.options(1, Transport::Quic, &owner.token, "setup")?;
        let (connection, _pushes) = roost_client::Connection::open(&options).await?;
        let request = build!(CreateConversation {
            kind: ConversationKind::Group,
            members: members[1..].iter().map(Into::into).collect(),
            client_id: format!("group{n}").into()
        });
        let ticket =
            shared.recorder.invoke(0, 1, Op::of(&owner.name, "setup", &request.clone().into()));
        let created = connection.create_conversation(request).await?;
        let id = created.conversation.to_string();
        shared.recorder.ok(ticket, Answer::Created { conversation: id.clone() });
        groups.push(Group { id, members });
    }
    Ok(groups)
}
