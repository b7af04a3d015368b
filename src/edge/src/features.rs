//! Joins the service's core and the crates above it.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use roost_api::backups::BackupHealth;
use roost_api::wechat::Follower;
use roost_config::auth::Credential;
use roost_protocol::{ErrorBody, SetPush};
use roost_push::PushSenders;
use roost_schedule::ScheduledBackups;
use roost_service::Core;
use roost_sign_in::SignIn;
use roost_sites::Sites;
use roost_storage::Fault;
use roost_storage::files::bucket::Destination;
use roost_storage::model::{DeviceId, UserId};
use roost_storage::store::View;
use roost_wechat::WeChat;

/// A node's features above the core.
pub(crate) struct Features {
    pub(crate) wechat: Arc<WeChat>,
    pub(crate) senders: Arc<PushSenders>,
    pub(crate) backups: Arc<ScheduledBackups>,
    pub(crate) sign_in: Arc<SignIn>,
    pub(crate) sites: Arc<Sites>,
}

impl Features {
    /// Builds them on the core, which asks them from now on.
    pub(crate) fn new(core: &Arc<Core>) -> Arc<Self> {
        let features = Arc::new(Self {
            wechat: WeChat::new(Arc::clone(core)),
            senders: PushSenders::new(Arc::clone(core)),
            backups: ScheduledBackups::new(Arc::clone(core)),
            sign_in: SignIn::new(Arc::clone(core)),
            sites: Sites::new(Arc::clone(core)),
        });
        core.serve_with(Arc::<Self>::downgrade(&features));
        features
    }

    /// Starts their jobs, which use files and the network.
    pub(crate) fn start(&self) {
        roost_schedule::start(&self.backups);
        roost_push::start(&self.senders);
        roost_wechat::start(&self.wechat);
    }
}

impl roost_service::Features for Features {
    fn admit_account<'a>(
        &'a self,
        by: &'a Credential,
        token: &'a str,
    ) -> BoxFuture<'a, Result<(), ErrorBody>> {
        self.sign_in.admit_provider_account(by, token).boxed()
    }

    fn check_push_token(&self, request: &SetPush) -> Result<(), ErrorBody> {
        roost_push::check_registration(&self.senders, request)
    }

    fn admit_bucket<'a>(&'a self, at: &'a Destination) -> BoxFuture<'a, Result<(), ErrorBody>> {
        self.backups.admit_bucket(at).boxed()
    }

    fn follower(
        &self,
        view: &View<'_>,
        user: &UserId,
        device: &DeviceId,
        now_ms: u64,
    ) -> Result<Option<Follower>, Fault> {
        roost_wechat::follower_of(view, user, device, now_ms)
    }

    fn backup_health(&self) -> Option<BackupHealth> {
        self.backups.schedule_health()
    }

    fn sites(&self) -> Result<roost_api::sites::Sites, ErrorBody> {
        self.sites.status_inline()
    }

    fn follow_settings(&self) {
        self.sites.follow();
    }

    fn warnings(&self) -> Vec<roost_api::Warning> {
        [self.backups.warnings(), self.sites.warnings()].concat()
    }
}
