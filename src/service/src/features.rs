//! The border between the core and the crates above it: what they may use, and what it asks of them.

use std::ops::Deref;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use roost_api::Deleted;
use roost_api::backups::BackupHealth;
use roost_api::sites::Sites;
use roost_api::wechat::Follower;
use roost_cluster::{Cluster, Committed, Pending, SubmitError, Wait};
use roost_config::auth::{Auth, Credential};
use roost_outbound::{Health, Network};
use roost_protocol::{ErrorBody, Operation, SendMessage, SetPush};
use roost_storage::Fault;
use roost_storage::bots::FullAnswer;
use roost_storage::command::Command;
use roost_storage::files::bucket::Destination;
use roost_storage::files::{FileId, Holder};
use roost_storage::model::{DeviceId, UserId, WebhookId};
use roost_storage::store::View;
use roost_storage::webhooks::WebhookSettings;
use tokio::time::Instant;

use crate::errors::submit_error;
use crate::policies::rates::RateLimiters;
use crate::requests::budget::Budget;
use crate::requests::caller::Caller;
use crate::settings::active::{Active, Cache};
use crate::{Authenticated, Hub, Service};

/// What the core asks of the crates above it.
pub trait Features: Send + Sync {
    /// Checks that a provider's account may be the user that its valid token names.
    fn admit_account<'a>(
        &'a self,
        by: &'a Credential,
        token: &'a str,
    ) -> BoxFuture<'a, Result<(), ErrorBody>>;

    /// Refuses a push token that its sender cannot use.
    fn check_push_token(&self, request: &SetPush) -> Result<(), ErrorBody>;

    /// Refuses a bucket whose files the scheduled backups must not copy.
    fn admit_bucket<'a>(&'a self, at: &'a Destination) -> BoxFuture<'a, Result<(), ErrorBody>>;

    /// A user's device as a WeChat follower, if it is one.
    fn follower(
        &self,
        view: &View<'_>,
        user: &UserId,
        device: &DeviceId,
        now_ms: u64,
    ) -> Result<Option<Follower>, Fault>;

    /// The health of the scheduled backups, if there are any.
    fn backup_health(&self) -> Option<BackupHealth>;

    /// A hub's sites, or a site's own link. It blocks, and reads no record in a cluster without sites.
    fn sites(&self) -> Result<Sites, ErrorBody>;

    /// Starts what this node's settings now ask for. It is called after each change, and now and then.
    fn follow_settings(&self);

    /// What they have to tell the operator.
    fn warnings(&self) -> Vec<roost_api::Warning>;
}

impl Service {
    /// The crates above. They are gone once the node has stopped, and whatever they would check is then refused.
    pub(crate) fn features(&self) -> Result<Arc<dyn Features>, ErrorBody> {
        self.features
            .get()
            .and_then(Weak::upgrade)
            .ok_or_else(|| submit_error(&SubmitError::Stopped))
    }

    /// Checks that a provider's account may be the user that its valid token names. Other tokens pass.
    pub(crate) async fn admit_account(
        &self,
        by: &Credential,
        token: &str,
    ) -> Result<(), ErrorBody> {
        if by.provider().is_none() {
            return Ok(());
        }
        self.features()?.admit_account(by, token).await
    }
}

/// The service, with what bypasses a request's checks. Adapters get only the [`Service`].
pub struct Core(Arc<Service>);

impl Deref for Core {
    type Target = Arc<Service>;

    fn deref(&self) -> &Arc<Service> {
        &self.0
    }
}

impl Core {
    pub(crate) fn of(service: Arc<Service>) -> Arc<Self> {
        Arc::new(Self(service))
    }

    /// Names the crates above. The caller keeps them alive.
    pub fn serve_with(&self, features: Weak<dyn Features>) {
        self.0.features.get_or_init(|| features);
    }

    /// The replicated state.
    pub fn cluster(&self) -> &Cluster {
        &self.0.cluster
    }

    /// This node's connected sessions.
    pub fn hub(&self) -> &Hub {
        &self.0.hub
    }

    /// The keys for tokens.
    pub fn auth(&self) -> &Auth {
        &self.0.auth
    }

    /// How outside services are reached.
    pub fn network(&self) -> &Network {
        &self.0.network
    }

    /// How calls to outside services go.
    pub fn health(&self) -> &Health {
        &self.0.health
    }

    /// This node's copy of the cluster's settings.
    pub fn settings(&self) -> &Cache {
        &self.0.settings
    }

    /// The work in flight.
    pub fn budget(&self) -> &Budget {
        &self.0.budget
    }

    /// Users' rates.
    pub fn rate_limiters(&self) -> &RateLimiters {
        &self.0.rate_limiters
    }

    /// When the service started.
    pub fn began(&self) -> &Instant {
        &self.0.began
    }

    /// [Submits](Self::submit) a command with a request's usual deadline.
    pub async fn commit(&self, command: Command) -> Result<Committed, ErrorBody> {
        self.0.commit(command).await
    }

    /// Submits a backend's or administrator's command that is no operation of the protocol, within the budget.
    pub async fn submit(
        &self,
        command: Command,
        deadline: Instant,
    ) -> Result<Committed, SubmitError> {
        self.0.submit(command, deadline).await
    }

    /// Submits a command, bypassing the budget.
    pub async fn propose(
        &self,
        command: Command,
        deadline: Instant,
    ) -> Result<Committed, SubmitError> {
        self.0.propose(command, deadline).await
    }

    /// Like [`Self::propose`], in the order of the calls. The command may `wait` in the lazy lane.
    pub fn submit_lazily(&self, command: Command, wait: Wait, deadline: Instant) -> Pending {
        self.0.cluster.submit_lazily(command, wait, deadline)
    }

    /// Validates and checks the send of a bot or a bridge.
    pub async fn check_send(
        &self,
        caller: Caller,
        user: &UserId,
        send: SendMessage,
        settings: &Active,
    ) -> Result<FullAnswer, ErrorBody> {
        self.0.check_send(caller, user, send, settings).await
    }

    /// Executes a write with the backend's rights, without an acting user.
    pub async fn as_backend<O: Operation>(&self, operation: O) -> Result<O::Response, ErrorBody> {
        self.0.as_backend(operation).await
    }

    /// Executes a write with the backend's rights, in a user's name.
    pub async fn as_user<O: Operation>(
        &self,
        user: UserId,
        operation: O,
    ) -> Result<O::Response, ErrorBody> {
        self.0.as_user(user, operation).await
    }

    /// Revokes the tokens that were issued until now; returns that time and the log index.
    pub async fn revoke(
        &self,
        by: &Authenticated,
        user: UserId,
        device: Option<DeviceId>,
    ) -> Result<(u64, u64), ErrorBody> {
        self.0.revoke(by, user, device).await
    }

    /// All bytes of a small file that a user can read through this reference, after a read barrier.
    pub async fn read_file(
        &self,
        reader: &UserId,
        id: FileId,
        holder: Holder,
    ) -> Result<Vec<u8>, ErrorBody> {
        self.0.read_file(reader, id, holder).await
    }

    /// Stores a file that a bridge has fetched for a user, with this name and media type.
    pub async fn store_file(
        &self,
        owner: &UserId,
        name: (&str, Option<&str>),
        bytes: Bytes,
    ) -> Result<FileId, ErrorBody> {
        self.0.store_file(owner, name, bytes).await
    }

    /// Removes a webhook only if it is of the selected kind when the entry is applied: senders and webhooks share names.
    pub async fn remove_webhook_if(
        &self,
        id: WebhookId,
        is_selected: fn(&WebhookSettings) -> bool,
        missing: fn() -> ErrorBody,
    ) -> Result<Deleted, ErrorBody> {
        self.0.remove_webhook_if(id, is_selected, missing).await
    }
}
