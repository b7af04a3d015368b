//! Bridges to WeChat official accounts.
//!
//! Each follower is a [linked device](roost_storage::wechat::Link) of one user: its own, or one that a backend has bound.
//! Any node takes callbacks. The leader sends the replies, from that device's queue.
//!
//! | module | |
//! | --- | --- |
//! | [`account`] | an official account's settings |
//! | [`follower`] | what is remembered of a follower |
//! | [`envelope`], [`fields`] | verifying, decrypting and reading a callback |
//! | [`callback`] | storing it once |
//! | [`media`] | fetching its picture, recording or video afterwards |
//! | [`api`], [`failure`] | WeChat's API, and what its errors mean |
//! | [`compose`], [`turn`], [`replies`] | what a follower is sent, sending it, and when |

mod needs;
mod account;
mod api;
mod callback;
mod compose;
mod envelope;
mod failure;
mod fields;
mod follower;
mod media;
mod replies;
mod turn;
mod admin;
mod followers;

use std::collections::HashMap;
use std::ops::Deref;
use std::sync::Arc;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use self::account::Account;
use self::api::Api;

pub use self::account::pause_all;
pub use self::followers::follower_of;
use crate::needs::Core;

/// A node's bridges.
pub struct WeChat {
    core: Arc<Core>,
    /// Each account's client, with its access token.
    clients: Mutex<HashMap<String, Arc<Api>>>,
    uploads: Semaphore,
    downloads: Semaphore,
}

impl WeChat {
    /// It starts no job.
    pub fn new(core: Arc<Core>) -> Arc<Self> {
        Arc::new(Self {
            core,
            clients: Mutex::default(),
            uploads: Semaphore::new(UPLOAD_BYTES),
            downloads: Semaphore::new(media::MAX_DOWNLOADS),
        })
    }

    fn api(&self, account: &Account) -> Result<Arc<Api>, String> {
        let mut clients = self.clients.lock();
        if let Some(api) = clients.get(&account.name).filter(|api| api.is_for(account)) {
            return Ok(Arc::clone(api));
        }
        let api = Arc::new(Api::new(self, account)?);
        clients.insert(account.name.clone(), Arc::clone(&api));
        Ok(api)
    }
}

impl Deref for WeChat {
    type Target = Core;

    fn deref(&self) -> &Core {
        &self.core
    }
}

/// Maximum bytes of picture uploads in flight.
const UPLOAD_BYTES: usize = 64 * 1024 * 1024;

/// Sends replies while this node leads, and fetches media.
pub fn start(service: &Arc<WeChat>) {
    service.jobs.spawn(replies::job(), Arc::clone(service), |it| replies::run(it).boxed());
    service.jobs.spawn(media::job(), Arc::clone(service), |it| media::run(it).boxed());
}
