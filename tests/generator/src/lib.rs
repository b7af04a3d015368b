//! One generator of commands, for the model test and the simulation.
//!
//! It is deterministic: the same seed, options and outcomes give the same commands, and it reads no clock. It
//! [learns](Generator::learn) from outcomes, so that most commands name something that exists. Each field is drawn empty,
//! ordinary, at its limit and just past it, and a [`Burst`] makes more of something than one step of a background job handles.
//!
//! A new command does not compile until it has a [`Kind`] and an arm in `commands`, and a new field until it is drawn
//! there. `tests/coverage` then checks that it takes all of its values.
//!
//! In reading order: `rng`, `kind`, `known` (what was learned), `values` (fields), `commands`, `deliveries`, `files`,
//! `application`, `governance`, `teams`, `imports`, `bucket`, `burst`.

mod rng;
mod kind;
mod known;
mod links;
mod metadata;
mod sign_in;
mod values;
mod commands;
mod deliveries;
mod files;
mod application;
mod governance;
mod teams;
mod imports;
mod bucket;
mod burst;

use std::collections::VecDeque;

use roost_storage::Fault;
use roost_storage::command::{Command, Forwarded, Outcome, Pipelined};
use roost_storage::limits::MAX_BATCH_COMMANDS;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::{NEWEST_VERSION, Store};

pub use self::burst::Burst;
pub use self::kind::{Issuer, Kind};
use self::known::KnownState;
pub use self::rng::{Rng, seed_from_env};
pub use sign_in::ACCOUNTS;

/// Limits on the generated commands.
#[derive(Debug, Clone)]
pub struct Options {
    /// The start of every name of a user, device, webhook and setting; at most 32 bytes.
    pub prefix: String,
    /// The number of active users; at least two. Bursts and mentions add others with the same prefix.
    pub users: usize,
    /// The kinds that are drawn, in bursts too; at least one.
    pub kinds: Vec<Kind>,
    /// Whether to draw fields past their limits, and ids that name nothing.
    pub invalid: bool,
    /// Whether to generate commands that affect other users: the feed, its webhooks, and cluster-wide metadata.
    pub shared: bool,
    /// The start of the address of every webhook.
    pub url: String,
    /// The highest state machine version to generate.
    pub state_version: u32,
    /// The share of fields that are drawn at their limit, in per cent.
    pub large: u32,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            prefix: String::new(),
            users: 6,
            kinds: Kind::ALL.to_vec(),
            invalid: true,
            shared: true,
            url: "http://127.0.0.1/hook".to_owned(),
            state_version: NEWEST_VERSION,
            large: 8,
        }
    }
}

/// Draws commands.
#[derive(Debug)]
pub struct Generator {
    rng: Rng,
    options: Options,
    active_users: Vec<UserId>,
    known: KnownState,
    /// Makes names unique.
    serial: u64,
    /// The newest commands with a client id, to be retried.
    requests: VecDeque<Command>,
    /// A burst that is waiting for a group, its size, and the remaining attempts to create one.
    waiting: Option<(Burst, usize, u32)>,
    /// What is left of the current burst.
    planned: VecDeque<Command>,
}

impl Generator {
    /// A generator that knows of nothing in the store yet.
    ///
    /// # Panics
    /// If the options are outside their stated bounds.
    pub fn new(seed: u64, mut options: Options) -> Self {
        options.kinds.retain(|kind| {
            options.shared || !matches!(kind, Kind::Feed | Kind::SetEviction | Kind::Evict)
        });
        assert!(options.users >= 2 && !options.kinds.is_empty() && options.prefix.len() <= 32);
        Self {
            rng: Rng::new(seed),
            active_users: values::active_users(&options),
            known: KnownState::new(options.state_version),
            options,
            serial: 0,
            requests: VecDeque::new(),
            waiting: None,
            planned: VecDeque::new(),
        }
    }

    /// The next command: of the current burst, or of any allowed kind. `now_ms` is about the time that it will be
    /// stamped with.
    pub fn draw(&mut self, now_ms: u64) -> Command {
        if let Some(command) = self.next_of_burst() {
            return command;
        }
        loop {
            let weights: Vec<_> =
                self.options.kinds.iter().map(|kind| (self.weight(*kind), *kind)).collect();
            let kind = self.rng.weighted(&weights);
            let command = self.draw_kind(kind, now_ms);
            // Most commands should be valid in the active version.
            if command.required_version() <= self.known.state_version || self.rng.chance(15) {
                return command;
            }
        }
    }

    /// A command of this kind, whatever the options allow and whether or not a burst is under way.
    pub fn draw_kind(&mut self, kind: Kind, now_ms: u64) -> Command {
        if let Some(retry) = self.retry(kind) {
            return retry;
        }
        let command = self.command(kind, now_ms);
        if matches!(
            kind,
            Kind::BeginFile
                | Kind::AddParts
                | Kind::Send
                | Kind::Post
                | Kind::Revise
                | Kind::CreateConversation
                | Kind::Create
                | Kind::Amend
                | Kind::Report
                | Kind::EndStreaming
                | Kind::ReportMessage
                | Kind::PostKeepingUnread
                | Kind::Import
                | Kind::ByBackend
                | Kind::CreateGoverned
                | Kind::EditVersion
        ) {
            self.requests.truncate(31);
            self.requests.push_front(command.clone());
        }
        command
    }

    /// Records a command's outcome. Missing or reordered outcomes only make fewer commands succeed.
    pub fn learn(&mut self, command: &Command, outcome: &Outcome) {
        self.known.learn(command, outcome);
    }

    /// Reads the exact queue tails and webhook cursors, which are otherwise estimated.
    ///
    /// # Errors
    /// A failed store query.
    pub fn observe(&mut self, store: &Store) -> Result<(), Fault> {
        self.known.observe(store, &self.active_users, &self.options.prefix)
    }

    /// The active users.
    pub fn users(&self) -> &[UserId] {
        &self.active_users
    }

    /// The conversations that it has learned of, including deleted ones.
    pub fn conversations(&self) -> impl Iterator<Item = &ConversationId> {
        self.known.all.iter()
    }

    /// Generates a forwarded batch's header: new, duplicate or late, and starting at any offset.
    fn forwarded(&mut self) -> Forwarded {
        let (batch, limit) = (self.serial / 16 + self.rng.below(2), MAX_BATCH_COMMANDS as u32);
        // The extreme numbers have an origin of their own, since every later batch of it is late.
        let origins =
            [(0, batch), (1, batch), (0, batch), (1, batch), (2, 0), (u64::MAX, u64::MAX)];
        let (origin, batch) = self.rng.pick(&origins);
        let mut run = Forwarded::new(origin, batch, 0..0);
        run.first = self.rng.pick(&[0, 0, 0, 0, 0, 0, 1, 1, 2, limit, u32::MAX]);
        run.count = self.rng.pick(&[0, 1, 1, 2, 2, 3, 3, 9, limit, u32::MAX]);
        run
    }

    /// A forwarded batch whose predecessor is settled, applied, partly applied or missing.
    fn pipelined(&mut self) -> Command {
        let mut run = self.forwarded();
        if self.rng.below(4) > 0 {
            // Numbers that rise slowly, so that most have their predecessor.
            (run.origin, run.batch) = (3, self.serial / 256 + self.rng.below(3));
        }
        let settled = run.batch.saturating_sub(self.rng.pick(&[0, 1, 1, 2, 3, 4, u64::MAX]));
        Command::Pipelined(Pipelined::new(run, settled, self.rng.pick(&[0, 0, 0, 1, 2, u32::MAX])))
    }

    /// A kind's current weight, which is higher when the state makes it relevant.
    fn weight(&self, kind: Kind) -> u32 {
        let deleted = &self.known.deleted;
        match kind {
            Kind::CreateConversation if self.known.groups().count() < 2 => 200,
            Kind::Erase | Kind::EraseSteps if deleted.values().any(|is_done| !is_done) => 60,
            Kind::RestoreUser if deleted.values().any(|is_done| *is_done) => 30,
            Kind::SetWebhook if self.known.webhooks.is_empty() => 12,
            _ => kind.weight(),
        }
    }
}

/// The command that makes a change of access only in the user's own records.
pub fn own_change(
    user: &roost_storage::model::UserId,
    change: &roost_storage::users::AccessChange,
) -> roost_storage::command::Command {
    use roost_storage::command::{Command, Retired};
    use roost_storage::users::AccessChange;

    let user = user.clone();
    match change.clone() {
        AccessChange::SignOut { device, at_ms } => {
            Command::Retired(Retired::SignOut { user, device, at_ms })
        }
        AccessChange::Suspend(on) => Command::Retired(Retired::Suspend { user, on }),
        AccessChange::Delete { keeps_messages } => {
            Command::Retired(Retired::DeleteUser { user, keeps_messages })
        }
        AccessChange::Restore => Command::RestoreUser { user },
    }
}
